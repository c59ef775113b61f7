package io.millrace.transaction;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.AbortedOffsets;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionError;
import io.millrace.broker.partition.PartitionTransactions;
import io.millrace.broker.partition.Status;
import io.millrace.broker.state.BatchId;
import io.millrace.broker.state.GroupOutcome;
import io.millrace.broker.state.message.GroupCommand;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.message.Begin;
import io.millrace.transaction.message.TableEntry;
import io.millrace.transaction.message.TableImage;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Connects a replica to its {@link TransactionTable}. On the leader, it holds a transaction's first
 * writes until the coordinator has logged the partition and the partition has logged BEGIN. So the
 * coordinator knows every partition that needs a marker (KIP-890).
 *
 * <p>Thread-safe.
 */
final class Participant implements PartitionTransactions {

  private static final Logger LOG = LoggerFactory.getLogger(Participant.class);

  private static final long ORPHAN_CHECK_MILLIS = 5000;

  /** Charged for each held write, so that the budget also bounds the number of tiny ones. */
  private static final int HELD_BYTES = 512;

  private record Held(TransactionRef transaction, int bytes, Consumer<Status> then) {}

  private final TransactionService service;
  private final Partition partition;
  private final TransactionTable table;
  private final AtomicBoolean orphanCheckScheduled = new AtomicBoolean();

  /** By producer id. A producer has a queue while one of its writes is held. Guarded by itself. */
  private final Map<Long, Queue<Held>> held = new HashMap<>();

  private final Quota.Charge memory; // Guarded by itself.
  private volatile boolean stopped;

  Participant(TransactionService service, Partition partition) {
    this.service = service;
    this.partition = partition;
    table = new TransactionTable(command -> partition.groups().applyStaged(command));
    memory = service.partitionMemory.open(partition.id().topicName());
  }

  // On the leader

  @Override
  public void enlist(TransactionRef transaction, int bytes, Consumer<Status> then) {
    try {
      synchronized (memory) {
        memory.check(HELD_BYTES);
      }
    } catch (LimitExceededException e) {
      then.accept(error(e.code(), e.text()));
      return;
    }
    Held write = new Held(transaction, HELD_BYTES + bytes, then);
    Runnable next;
    synchronized (held) {
      Queue<Held> queue = held.get(transaction.getProducerId());
      if (queue == null && table.accepts(transaction)) {
        next = () -> then.accept(Status.OK);
      } else if (!service.heldBytes.tryAcquire(write.bytes)) {
        next =
            () ->
                then.accept(
                    error(
                        ErrorCode.THROTTLED,
                        "too many writes are waiting for the transaction coordinator"));
      } else {
        next = queue == null ? () -> begin(transaction) : () -> {};
        held.computeIfAbsent(transaction.getProducerId(), id -> new ArrayDeque<>()).add(write);
      }
    }
    next.run();
  }

  private void begin(TransactionRef transaction) {
    var begin =
        Begin.newBuilder()
            .setId(transaction.getId())
            .setProducer(TransactionCoordinator.epochOf(transaction));
    FatalErrorHandler.watch(
        service
            .enlistAtCoordinator(transaction, partition.id())
            .thenCompose(
                number -> append(TableEntry.newBuilder().setBegin(begin.setNumber(number))))
            .thenApply(this::withCertainOutcome)
            .exceptionally(this::notEnlisted)
            .thenAccept(
                // Leave the apply thread, which must not propose.
                status -> service.scheduler.schedule(0, () -> release(transaction, status))));
  }

  /** The write itself was not proposed, so its outcome is certain even if that of BEGIN is not. */
  private Status withCertainOutcome(Status begun) {
    return begun instanceof PartitionError error && error.code().outcome() == Outcome.UNKNOWN
        ? error(ErrorCode.NOT_READY, "the leader changed while the transaction began")
        : begun;
  }

  /**
   * The coordinator's NOT_LEADER must not reach a client, which would take it for this broker's.
   */
  private Status notEnlisted(Throwable failure) {
    ErrorInfo cause = TransactionService.toError(failure);
    ErrorCode code = ErrorCode.of(cause.getCode());
    boolean isFinal = !code.retriable() && code.outcome() == Outcome.NOT_DONE;
    return error(isFinal ? code : ErrorCode.CONCURRENT_TRANSACTION, cause.getText());
  }

  /** Passes on a producer's held writes in order, up to the first of another transaction. */
  private void release(TransactionRef transaction, Status status) {
    while (true) {
      Held write;
      synchronized (held) {
        Queue<Held> queue = held.get(transaction.getProducerId());
        write = queue.peek();
        if (write == null) {
          held.remove(transaction.getProducerId());
          return;
        }
        if (write.transaction.equals(transaction)) {
          queue.remove();
        }
      }
      if (!write.transaction.equals(transaction)) {
        begin(write.transaction);
        return;
      }
      service.heldBytes.release(write.bytes);
      write.then.accept(status);
    }
  }

  @Override
  public Status checkBatch(BatchId batch, boolean transactional) {
    if (transactional && !table.accepts(batch.producerId(), batch.epoch())) {
      // The retry asks the coordinator, which knows why.
      return error(ErrorCode.CONCURRENT_TRANSACTION, "the transaction has just ended");
    }
    if (!transactional && table.hasOpen(batch.producerId())) {
      String message = batch + " is not transactional, but its producer has an open transaction";
      return error(ErrorCode.INVALID_TRANSACTION_STATE, message);
    }
    return Status.OK;
  }

  /** Logs a marker. It needs no memory and no disk space check, so it works at every limit. */
  CompletableFuture<Status> end(TransactionMarker marker) {
    if (partition.checkLeader() instanceof PartitionError notLeader) {
      return CompletableFuture.completedFuture(notLeader);
    }
    table.markerProposed(marker);
    return append(TableEntry.newBuilder().setMarker(marker));
  }

  private CompletableFuture<Status> append(TableEntry.Builder entry) {
    CompletableFuture<Status> applied = new CompletableFuture<>();
    partition.appendTransactionEntry(entry.build(), applied::complete);
    return applied;
  }

  /**
   * Ends the transactions that the coordinator has finished or forgotten. They exist only if a log
   * has lost entries, in an unsafe recovery or a power loss without fsync. No marker would come for
   * them, and their records would block the readers for ever.
   */
  private void endOrphans() {
    orphanCheckScheduled.set(false);
    if (partition.checkLeader().isOk()) {
      for (Begin begin : table.open()) {
        service
            .registry
            .markerIfFinished(begin)
            .filter(marker -> table.open().contains(begin)) // Or its marker has arrived meanwhile.
            .ifPresent(
                marker -> {
                  LOG.warn(
                      "{}: transaction {} of {} has lost its marker; it is now {}",
                      partition.id(),
                      begin.getNumber(),
                      begin.getId(),
                      marker.getCommit() ? "committed" : "aborted");
                  end(marker); // If that fails, the next check tries again.
                });
      }
    }
    if (!stopped && !table.open().isEmpty()) {
      scheduleOrphanCheck();
    }
  }

  private void scheduleOrphanCheck() {
    if (orphanCheckScheduled.compareAndSet(false, true)) {
      service.scheduler.schedule(ORPHAN_CHECK_MILLIS, this::endOrphans);
    }
  }

  private PartitionError error(ErrorCode code, String message) {
    return new PartitionError(code, partition.id() + ": " + message);
  }

  // On the apply thread

  @Override
  public void apply(ByteString entry) {
    long firstOpen = table.firstOpenOffset();
    table.apply(TransactionRegistry.parse(TableEntry.parser(), entry));
    charge();
    scheduleOrphanCheck();
    if (table.firstOpenOffset() != firstOpen) {
      partition.wakeReaders();
    }
  }

  @Override
  public void applyBatch(BatchId batch, long baseOffset, long nextOffset) {
    table.applyBatch(batch.producerId(), batch.epoch(), baseOffset, nextOffset);
    charge();
  }

  @Override
  public GroupOutcome applyGroupCommand(GroupCommand command, GroupOutcome outcome) {
    GroupOutcome result = table.apply(command, outcome);
    charge();
    return result;
  }

  @Override
  public void applyLogStart(long offset) {
    table.applyLogStart(offset);
    charge();
  }

  @Override
  public ByteString checkpoint() {
    return table.toImage().toByteString();
  }

  @Override
  public void restore(ByteString image) {
    table.restore(TransactionRegistry.parse(TableImage.parser(), image));
    charge();
    scheduleOrphanCheck();
  }

  @Override
  public void stop() {
    stopped = true;
    charge();
  }

  private void charge() {
    synchronized (memory) {
      long bytes = stopped ? 0 : table.bytes();
      if (bytes != memory.bytes()) {
        memory.set(bytes);
      }
    }
  }

  // For readers

  @Override
  public long firstOpenOffset() {
    return table.firstOpenOffset();
  }

  long firstOffset(long producerId) {
    return table.firstOffset(producerId);
  }

  @Override
  public AbortedOffsets aborted() {
    return table.aborted();
  }

  @Override
  public boolean hasStagedOffsets(String group) {
    return table.hasStagedOffsets(group);
  }

  @Override
  public String describeHold(long offset) {
    long first = table.firstOpenOffset();
    if (aborted().skip(offset) < first) {
      return "";
    }
    return table.open().stream()
        .filter(begin -> table.firstOffset(begin.getProducer().getId()) == first)
        .map(
            begin ->
                "records from offset %s wait for the open transaction of %s; see `transaction list`"
                    .formatted(first, begin.getId()))
        .findFirst()
        .orElse("");
  }
}
