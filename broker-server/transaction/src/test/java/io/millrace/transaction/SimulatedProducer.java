package io.millrace.transaction;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.TransactionCoordinator.AddMode;
import io.millrace.transaction.message.TransactionState;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import java.util.function.Supplier;

/** Runs a few transactions as a client does, and records what it was told about each. */
final class SimulatedProducer {

  static final int TIMEOUT_MILLIS = 12_000;

  private static final int TRANSACTIONS = 4;
  private static final int ATTEMPTS = 4;
  private static final TransactionCoordinator.Client CLIENT =
      new TransactionCoordinator.Client("", producerId -> producerId);

  /** The protocols. Only the older Kafka protocol keeps its epoch between transactions. */
  enum Kind {
    NATIVE,
    KAFKA_VERSION_2,
    KAFKA_VERSION_1,
    /** A planted bug: version 1 without {@link ConnectionOrder}, as Kafka runs it. */
    KAFKA_VERSION_1_UNORDERED
  }

  /** What the producer knows. Until it requests the commit, the transaction must stay hidden. */
  enum Outcome {
    NOT_DONE,
    UNKNOWN,
    COMMITTED
  }

  /** One transaction. Each write's name starts with the transaction's. */
  static final class Attempt {
    final String name;
    final List<String> writes = new ArrayList<>();
    Outcome outcome = Outcome.NOT_DONE;

    Attempt(String name) {
      this.name = name;
    }
  }

  final String id;
  final Kind kind;
  final List<Attempt> attempts = new ArrayList<>();

  boolean fenced;
  boolean stopped;

  private final Schedule schedule;
  private final SimulatedCoordinator coordinator;
  private final List<SimulatedPartition> partitions;
  private final int instance;
  private TransactionRef current;
  private boolean needsInit = true;
  private long connection;

  SimulatedProducer(
      String id,
      int instance,
      Kind kind,
      Schedule schedule,
      SimulatedCoordinator coordinator,
      List<SimulatedPartition> partitions) {
    this.id = id;
    this.instance = instance;
    this.kind = kind;
    this.schedule = schedule;
    this.coordinator = coordinator;
    this.partitions = partitions;
    current = TransactionRef.newBuilder().setId(id).build();
    connection = coordinator.newConnection();
  }

  void start() {
    if (stopped || attempts.size() == TRANSACTIONS) {
      stopped = true;
      return;
    }
    Attempt attempt = new Attempt(id + instance + "." + attempts.size());
    attempts.add(attempt);
    schedule.watch(
        (needsInit ? init() : completedFuture((Void) null))
            .thenCompose(ready -> write(attempt))
            .thenCompose(written -> end(attempt, schedule.random.nextInt(5) > 0))
            .exceptionally(failure -> recover(attempt, failure))
            .thenRun(() -> schedule.after(schedule.latency(), this::start)));
  }

  private Void recover(Attempt attempt, Throwable failure) {
    ErrorCode code = codeOf(failure);
    schedule.log("%s fails with %s", attempt.name, code);
    needsInit = true;
    return null;
  }

  private CompletableFuture<Void> init() {
    TransactionRef sender = current;
    long known = kind == Kind.NATIVE ? instance : 0;
    return toCoordinator(false, leader -> leader.init(sender, TIMEOUT_MILLIS, known, CLIENT))
        .thenAccept(
            state -> {
              needsInit = false;
              adoptEpoch(state);
            });
  }

  private void adoptEpoch(TransactionState state) {
    var producer = state.getProducer();
    current =
        current.toBuilder().setProducerId(producer.getId()).setEpoch(producer.getEpoch()).build();
  }

  private boolean raisesEpoch() {
    return kind == Kind.NATIVE || kind == Kind.KAFKA_VERSION_2;
  }

  /** Writes in two rounds, so that a late request can fall between them. */
  private CompletableFuture<Void> write(Attempt attempt) {
    return writeRound(attempt)
        .thenCompose(first -> schedule.delay(schedule.latency()))
        .thenCompose(paused -> writeRound(attempt));
  }

  private CompletableFuture<Void> writeRound(Attempt attempt) {
    List<SimulatedPartition> targets = new ArrayList<>();
    for (int count = 1 + schedule.random.nextInt(2); count > 0; count--) {
      targets.add(partitions.get(schedule.random.nextInt(partitions.size())));
    }
    return addPartitions(targets)
        .thenCompose(
            ref ->
                CompletableFuture.allOf(
                    targets.stream()
                        .map(target -> writeOne(attempt, ref, target))
                        .toArray(CompletableFuture<?>[]::new)));
  }

  /** Returns the transaction as a commit of offsets names it. A batch has no number. */
  private CompletableFuture<TransactionRef> addPartitions(List<SimulatedPartition> targets) {
    TransactionRef sender = current;
    if (raisesEpoch()) {
      return completedFuture(sender);
    }
    List<PartitionKey> ids = targets.stream().map(target -> target.id).toList();
    return toCoordinator(true, leader -> leader.add(sender, ids, AddMode.OPEN_OR_EXTEND))
        .thenApply(
            state -> sender.toBuilder().setVerifyOnly(true).setNumber(state.getNumber()).build());
  }

  private CompletableFuture<Void> writeOne(
      Attempt attempt, TransactionRef ref, SimulatedPartition target) {
    String name = attempt.name + "/" + attempt.writes.size();
    attempt.writes.add(name);
    boolean isOffset = schedule.random.nextInt(4) == 0;
    TransactionRef batchRef = ref.toBuilder().clearNumber().build();
    return retry(
        ATTEMPTS,
        () ->
            schedule.call(
                () -> isOffset ? target.stageOffset(ref, name) : target.produce(batchRef, name)));
  }

  private CompletableFuture<Void> end(Attempt attempt, boolean commit) {
    TransactionRef sender = current;
    schedule.log("%s requests the %s", attempt.name, commit ? "commit" : "abort");
    attempt.outcome = commit ? Outcome.UNKNOWN : Outcome.NOT_DONE;
    return toCoordinator(true, leader -> leader.end(sender, commit, raisesEpoch(), CLIENT))
        .whenComplete(
            (state, failure) -> {
              if (failure != null && codeOf(failure) == ErrorCode.TRANSACTION_ABORTED) {
                attempt.outcome = Outcome.NOT_DONE; // The Java client relies on this.
              }
            })
        .thenAccept(
            state -> {
              attempt.outcome = commit ? Outcome.COMMITTED : Outcome.NOT_DONE;
              if (raisesEpoch()) {
                adoptEpoch(state);
              } else {
                needsInit = state.getProducer().getEpoch() != sender.getEpoch();
              }
            });
  }

  private CompletableFuture<TransactionState> toCoordinator(
      boolean ordered,
      Function<TransactionCoordinator, CompletableFuture<TransactionState>> request) {
    TransactionRef sender = current;
    return retry(
            ATTEMPTS,
            () ->
                kind == Kind.NATIVE
                    ? schedule.call(() -> coordinator.handle(request))
                    : onConnection(ordered, sender, request))
        .whenComplete(
            (state, failure) -> {
              if (failure != null && codeOf(failure) == ErrorCode.PRODUCER_FENCED) {
                fenced = true;
                stopped = true;
              }
            });
  }

  /** A Kafka client replaces its connection after a timeout, or when the broker closes it. */
  private CompletableFuture<TransactionState> onConnection(
      boolean ordered,
      TransactionRef sender,
      Function<TransactionCoordinator, CompletableFuture<TransactionState>> request) {
    long used = connection;
    boolean checked = ordered && kind == Kind.KAFKA_VERSION_1;
    return schedule
        .callOnce(
            () ->
                coordinator.handle(
                    leader ->
                        checked && !leader.isInOrder(sender, ConnectionOrder.Lane.TRANSACTION, used)
                            ? failedFuture(new Schedule.NoResponse())
                            : request.apply(leader)))
        .whenComplete(
            (state, failure) -> {
              if (failure != null && codeOf(failure) == ErrorCode.REQUEST_TIMEOUT) {
                connection = coordinator.newConnection();
              }
            });
  }

  private <T> CompletableFuture<T> retry(int attemptsLeft, Supplier<CompletableFuture<T>> request) {
    if (stopped) {
      return new CompletableFuture<>();
    }
    return request
        .get()
        .exceptionallyCompose(
            failure ->
                attemptsLeft > 1 && codeOf(failure).retriable()
                    ? schedule.delay(50).thenCompose(waited -> retry(attemptsLeft - 1, request))
                    : failedFuture(failure));
  }

  /** Any other exception is a bug, and fails the schedule. */
  private static ErrorCode codeOf(Throwable failure) {
    Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
    if (cause instanceof MillraceException error) {
      return error.code();
    }
    if (cause instanceof Schedule.NoResponse) {
      return ErrorCode.REQUEST_TIMEOUT;
    }
    throw new AssertionError(cause);
  }
}
