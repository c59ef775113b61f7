package io.millrace.transaction;

import static io.millrace.common.ErrorCode.CONCURRENT_TRANSACTION;
import static io.millrace.common.ErrorCode.INVALID_SETTING;
import static io.millrace.common.ErrorCode.INVALID_TRANSACTION_STATE;
import static io.millrace.common.ErrorCode.MALFORMED_REQUEST;
import static io.millrace.common.ErrorCode.NOT_READY;
import static io.millrace.common.ErrorCode.OUTCOME_UNKNOWN;
import static io.millrace.common.ErrorCode.PRODUCER_FENCED;
import static io.millrace.common.ErrorCode.THROTTLED;
import static io.millrace.common.ErrorCode.UNKNOWN_TRANSACTIONAL_ID;
import static io.millrace.protocol.message.TransactionPhase.TRANSACTION_ABORTING;
import static io.millrace.protocol.message.TransactionPhase.TRANSACTION_COMMITTED;
import static io.millrace.protocol.message.TransactionPhase.TRANSACTION_COMMITTING;
import static io.millrace.protocol.message.TransactionPhase.TRANSACTION_EMPTY;
import static io.millrace.protocol.message.TransactionPhase.TRANSACTION_OPEN;
import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Status;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.protocol.message.TransactionPhase;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.message.ProducerEpoch;
import io.millrace.transaction.message.TransactionState;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.LongUnaryOperator;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Decides the outcome of every transaction, for one term of the metadata leader.
 *
 * <pre>
 *            first write          commit                  all markers applied
 *   EMPTY ---------------&gt; OPEN ---------&gt; COMMITTING ----------------------&gt; COMMITTED
 *     ^                    ^  \-----------&gt; ABORTING  ----------------------&gt; ABORTED
 *     |                    |   abort, timeout or init                            |
 *     +------- init -------+----------------- first write -----------------------+
 * </pre>
 *
 * <p>The requests of one id run one after another, and each logs its change before it responds. A
 * response that needs no change waits until a majority confirms the leadership instead. Otherwise a
 * deposed coordinator could take a new commit for a repetition of the last one that it knows.
 *
 * <p>COMMITTED and ABORTED are logged lazily, because the id's next change implies them. That
 * leaves two entries per transaction.
 *
 * <p>Confined to one thread, on which all futures complete. They fail with a {@link
 * MillraceException}.
 */
public final class TransactionCoordinator {

  /** The default of Flink's producers, which is four times the default limit of Kafka. */
  public static final int MAX_TIMEOUT_MILLIS = 60 * 60_000;

  /** The highest epoch that a producer may use. The one above it is left for a forced abort. */
  static final int MAX_EPOCH = Short.MAX_VALUE - 1;

  /** How long a request waits for markers. It is below the attempt timeout of the Java client. */
  static final long MARKER_WAIT_MILLIS = 1500;

  private static final int MAX_EXPIRIES_PER_TICK = 200;
  static final int MAX_QUEUED_PER_ID = 100;

  /** The cluster around the coordinator. Futures complete on the coordinator's thread. */
  interface Environment {
    /** Returns the cluster time. It decides when to abort and expire, never whether to commit. */
    long nowMillis();

    CompletableFuture<Void> delay(long millis);

    /** Logs a state in this term. Returns its index, or 0 unless it is known to be applied. */
    CompletableFuture<Long> append(TransactionState state);

    /** Asks a majority whether this term is still the current one. */
    CompletableFuture<Boolean> confirmLeader();

    CompletableFuture<Long> allocateProducerId();

    /**
     * Makes one attempt to log a marker. The callback runs once for each partition, with true if
     * the marker is applied there, or the partition no longer exists.
     */
    void send(
        TransactionMarker marker,
        Collection<PartitionKey> partitions,
        BiConsumer<PartitionKey, Boolean> done);

    /** Reports a decision that was logged. */
    void decided(TransactionState state);
  }

  /**
   * The sender of a request.
   *
   * @param user pays for the id
   * @param assignProducerId turns an allocated producer id into one that only this user may use
   */
  public record Client(String user, LongUnaryOperator assignProducerId) {}

  /** What {@link #add} may change. */
  public enum AddMode {
    OPEN_OR_EXTEND,
    EXTEND,
    VERIFY
  }

  /** A queued call of {@link #add}, which later ones may join until it starts. */
  private record Add(
      TransactionRef sender,
      Set<PartitionKey> partitions,
      CompletableFuture<TransactionState> result) {}

  /** The requests of one id. */
  private static final class RequestQueue {
    CompletableFuture<?> last = completedFuture(null);
    int size;
    @Nullable Add joinable;
  }

  private final TransactionRegistry registry;
  private final Quota memory;
  private final Environment environment;
  private final ConnectionOrder connections;
  private final Map<String, RequestQueue> queues = new HashMap<>();

  private final MarkerSender markers;

  /** The ids whose forced abort is queued. */
  private final Set<String> timingOut = new HashSet<>();

  /** The registry must have all entries of earlier terms. */
  TransactionCoordinator(
      TransactionRegistry registry, Quota memory, Environment environment, long lastConnectionId) {
    this.registry = registry;
    this.memory = memory;
    this.environment = environment;
    this.markers = new MarkerSender(environment);
    this.connections = new ConnectionOrder(lastConnectionId);
  }

  // Starting a producer

  /**
   * Gives a producer an epoch that fences all earlier ones, after ending the id's transaction.
   *
   * <pre>
   * the sender has          because                               result
   * no epoch                it is new                             the next epoch
   * no epoch                its request is a late copy            the current epoch
   * the current epoch       a write has failed                    the next epoch
   * the previous epoch      its transaction has timed out         the next epoch
   * the previous epoch      it has missed a response              the current epoch
   * any other epoch         it has a successor                    PRODUCER_FENCED
   * </pre>
   *
   * @param sender has a producer id if it recovers from an error (KIP-360), and otherwise 0
   * @param instance identifies a native producer, or is 0
   */
  public CompletableFuture<TransactionState> init(
      TransactionRef sender, int timeoutMillis, long instance, Client client) {
    if (validateId(sender.getId()) instanceof Failure problem) {
      return failedFuture(problem.toException());
    }
    if (timeoutMillis < 1 || timeoutMillis > MAX_TIMEOUT_MILLIS) {
      String message = "the transaction timeout is %s ms; set it to between 1 and %s";
      return failedFuture(error(INVALID_SETTING, message, timeoutMillis, MAX_TIMEOUT_MILLIS));
    }
    return enqueue(sender.getId(), () -> initNow(sender, timeoutMillis, instance, client));
  }

  /** Checks a transactional id. The rules are those of a group id. */
  static Status validateId(String id) {
    return GroupNames.validateFreeForm(id) instanceof Failure error
        ? new Failure(
            MALFORMED_REQUEST, error.message().replace("Group name", "The transactional id"))
        : Status.OK;
  }

  private CompletableFuture<TransactionState> initNow(
      TransactionRef sender, int timeoutMillis, long instance, Client client) {
    TransactionState state = registry.get(sender.getId());
    boolean recovers = sender.getProducerId() != 0;
    var next = TransactionState.newBuilder().setId(sender.getId()).setOwner(client.user());
    next.setTimeoutMillis(timeoutMillis).setInstance(instance);
    if (recovers) {
      next.setPrevious(epochOf(sender));
    }
    if (state == null) {
      return withNewProducerId(next, client).thenCompose(this::write);
    }
    next.setTransactions(state.getTransactions());
    if (recovers && !isCurrent(sender, state) && !isPrevious(sender, state)) {
      throw fenced(sender, state);
    }
    // After a forced abort, an earlier attempt may have proposed the next epoch already. Answering
    // with the current one would let that entry fence the sender.
    boolean hasEpoch =
        recovers
            ? isPrevious(sender, state) && !state.getForced()
            : instance != 0 && instance == state.getInstance();
    if (hasEpoch) {
      return confirmed(state);
    }
    var decided =
        state.getPhase() == TRANSACTION_OPEN ? forceAbort(state, recovers) : completedFuture(state);
    return decided
        .thenCompose(this::requireMarkers)
        .thenCompose(last -> withNextEpoch(next.setVersion(last.getVersion()), last, client))
        .thenCompose(this::write);
  }

  private CompletableFuture<TransactionState.Builder> withNextEpoch(
      TransactionState.Builder next, TransactionState state, Client client) {
    ProducerEpoch current = state.getProducer();
    return current.getEpoch() < MAX_EPOCH && state.getOwner().equals(client.user())
        ? completedFuture(next.setProducer(successor(current)))
        : withNewProducerId(next.setOwner(client.user()), client);
  }

  private CompletableFuture<TransactionState.Builder> withNewProducerId(
      TransactionState.Builder next, Client client) {
    return environment
        .allocateProducerId()
        .thenApply(
            id -> ProducerEpoch.newBuilder().setId(client.assignProducerId().applyAsLong(id)))
        .thenApply(next::setProducer);
  }

  // Adding partitions

  /**
   * Makes sure that the sender's open transaction includes these partitions. A producer's first
   * batches arrive together, so the calls that wait for one entry share the next.
   */
  public CompletableFuture<TransactionState> add(
      TransactionRef sender, Collection<PartitionKey> partitions, AddMode mode) {
    RequestQueue queue = queues.get(sender.getId());
    boolean opens = mode == AddMode.OPEN_OR_EXTEND;
    if (opens && queue != null && queue.joinable != null && queue.joinable.sender.equals(sender)) {
      queue.joinable.partitions.addAll(partitions);
      return queue.joinable.result;
    }
    Set<PartitionKey> added = new HashSet<>(partitions);
    boolean waits = queue != null;
    var result = enqueue(sender.getId(), () -> addNow(sender, added, mode));
    if (opens && waits && !result.isDone()) {
      requireNonNull(queue).joinable = new Add(sender, added, result);
    }
    return result;
  }

  private CompletableFuture<TransactionState> addNow(
      TransactionRef sender, Set<PartitionKey> added, AddMode mode) {
    TransactionState state = requireCurrent(sender);
    if (state.getPhase() != TRANSACTION_OPEN) {
      if (mode != AddMode.OPEN_OR_EXTEND) {
        throw noTransaction(state);
      }
      return requireMarkers(state).thenCompose(finished -> open(state, added));
    }
    if (sender.getNumber() != 0 && sender.getNumber() != state.getNumber()) {
      throw error(INVALID_TRANSACTION_STATE, "the write belongs to an earlier transaction");
    }
    SortedSet<PartitionKey> partitions = TransactionRegistry.partitions(state);
    if (!partitions.addAll(added)) {
      return confirmed(state);
    }
    if (mode == AddMode.VERIFY) {
      throw error(INVALID_TRANSACTION_STATE, "the partition was not added to the transaction");
    }
    return write(
        state.toBuilder().clearTopics().addAllTopics(TransactionRegistry.byTopic(partitions)));
  }

  private CompletableFuture<TransactionState> open(
      TransactionState state, Set<PartitionKey> added) {
    if (state.getProducer().getEpoch() > MAX_EPOCH) {
      throw error(
          ErrorCode.TRANSACTION_ABORTED, "the epochs are used up; abort to get a new producer id");
    }
    return write(
        state.toBuilder()
            .setPhase(TRANSACTION_OPEN)
            .setTransactions(state.getTransactions() + 1)
            .setWriterId(state.getProducer().getId())
            .setStartedMillis(environment.nowMillis())
            .clearNumber()
            .clearPrevious()
            .clearForced()
            .clearTopics()
            .addAllTopics(TransactionRegistry.byTopic(new TreeSet<>(added))));
  }

  // Ending

  /**
   * Commits or aborts the sender's transaction. It then waits for the markers, so that the caller
   * can read its own records, but an unavailable partition does not make it fail.
   *
   * @param raiseEpoch false for clients from before KIP-890, which need {@link #isInOrder}
   */
  public CompletableFuture<TransactionState> end(
      TransactionRef sender, boolean commit, boolean raiseEpoch, Client client) {
    return enqueue(sender.getId(), () -> endNow(sender, commit, raiseEpoch, client));
  }

  private CompletableFuture<TransactionState> endNow(
      TransactionRef sender, boolean commit, boolean raiseEpoch, Client client) {
    TransactionState state = requireId(sender.getId());
    boolean decided = state.getPhase() != TRANSACTION_OPEN && state.getPhase() != TRANSACTION_EMPTY;
    if (decided && (raiseEpoch ? isPrevious(sender, state) : isCurrent(sender, state))) {
      return repeatEnd(state, commit);
    }
    requireCurrent(sender);
    var next = state.toBuilder().clearForced();
    CompletableFuture<?> ready = completedFuture(null);
    if (state.getPhase() == TRANSACTION_OPEN) {
      next.setPhase(commit ? TRANSACTION_COMMITTING : TRANSACTION_ABORTING);
    } else if (raiseEpoch && !commit) {
      // A write of this epoch may still be on its way. The next epoch keeps it out.
      next.setPhase(TransactionPhase.TRANSACTION_ABORTED).clearNumber().clearTopics();
      ready = requireMarkers(state);
    } else {
      throw noTransaction(state);
    }
    return ready
        .thenCompose(
            done ->
                raiseEpoch
                    ? withNextEpoch(next.setPrevious(state.getProducer()), state, client)
                    : completedFuture(next))
        .thenCompose(this::write)
        .thenCompose(this::awaitMarkers);
  }

  private CompletableFuture<TransactionState> repeatEnd(TransactionState state, boolean commit) {
    if (commit == TransactionRegistry.isCommit(state)) {
      return confirmed(state).thenCompose(this::awaitMarkers);
    }
    if (state.getForced()) {
      throw aborted(state);
    }
    String message = "the transaction of %s has already %s";
    throw error(
        INVALID_TRANSACTION_STATE, message, state.getId(), commit ? "aborted" : "committed");
  }

  /** Aborts an id's open transaction for an operator. */
  public CompletableFuture<TransactionState> abort(String id) {
    return enqueue(
        id,
        () -> {
          TransactionState state = requireId(id);
          if (state.getPhase() != TRANSACTION_OPEN) {
            throw noTransaction(state);
          }
          return forceAbort(state, true).thenCompose(this::awaitMarkers);
        });
  }

  /**
   * Aborts without the producer's knowledge. The epoch must change. Otherwise the producer's next
   * write would open a new transaction, and its commit would commit only that second half.
   *
   * @param mayRecover false if a new producer takes over, so that the old one cannot return
   */
  private CompletableFuture<TransactionState> forceAbort(
      TransactionState state, boolean mayRecover) {
    var next = state.toBuilder().setPhase(TRANSACTION_ABORTING).setForced(true);
    next.setProducer(successor(state.getProducer()));
    return write(mayRecover ? next.setPrevious(state.getProducer()) : next.clearPrevious());
  }

  /** Waits for the markers, or for {@link #MARKER_WAIT_MILLIS}. */
  private CompletableFuture<TransactionState> awaitMarkers(TransactionState state) {
    CompletableFuture<Void> delivered = markers.send(state);
    return delivered.isDone()
        ? completedFuture(state)
        : delivered.applyToEither(environment.delay(MARKER_WAIT_MILLIS), done -> state);
  }

  /**
   * The state of an id has room for one transaction, so the next one cannot overtake the markers.
   */
  private CompletableFuture<TransactionState> requireMarkers(TransactionState state) {
    return awaitMarkers(state)
        .thenApply(
            waited -> {
              if (!markers.send(state).isDone()) {
                String message =
                    "the last transaction of %s is waiting for an unavailable partition";
                throw error(CONCURRENT_TRANSACTION, message, state.getId());
              }
              return state;
            });
  }

  /** Returns a state as it will be logged, if its markers have all been applied. */
  private TransactionState withMarkersApplied(TransactionState state) {
    if (!TransactionRegistry.isEnding(state) || !markers.areApplied(state)) {
      return state;
    }
    var phase =
        TransactionRegistry.isCommit(state)
            ? TRANSACTION_COMMITTED
            : TransactionPhase.TRANSACTION_ABORTED;
    return state.toBuilder().setPhase(phase).clearTopics().build();
  }

  // Timers

  /** Aborts overdue transactions, finishes decided ones and expires idle ids. Call it regularly. */
  void tick() {
    long now = environment.nowMillis();
    for (TransactionState state : registry.unfinished()) {
      if (TransactionRegistry.isEnding(state)) {
        if (markers.send(state).isDone()) {
          maintain(state, () -> write(withMarkersApplied(state).toBuilder()));
        }
      } else if (now - state.getStartedMillis() >= state.getTimeoutMillis()) {
        timeOut(state);
      }
    }
    markers.retainOnly(registry.unfinished());
    IdExpiry.due(registry.all(), memory, now)
        .limit(MAX_EXPIRIES_PER_TICK)
        .forEach(state -> maintain(state, () -> expire(state)));
  }

  /** Ignores the limit on queued requests, so that no client can keep its transaction open. */
  private void timeOut(TransactionState overdue) {
    if (timingOut.add(overdue.getId())) {
      runInTurn(
              overdue.getId(),
              () -> {
                TransactionState state = requireId(overdue.getId());
                return state.getPhase() == TRANSACTION_OPEN
                        && state.getNumber() == overdue.getNumber()
                    ? forceAbort(state, true).thenCompose(this::awaitMarkers)
                    : completedFuture(state);
              })
          .whenComplete((done, failure) -> timingOut.remove(overdue.getId()))
          .whenComplete(FatalErrorHandler::reportIfError);
    }
  }

  /** Runs a change unless the id is busy. If it fails, the next tick tries again. */
  private void maintain(
      TransactionState state, Supplier<CompletableFuture<TransactionState>> change) {
    if (!queues.containsKey(state.getId())) {
      runInTurn(state.getId(), change).whenComplete(FatalErrorHandler::reportIfError);
    }
  }

  private CompletableFuture<TransactionState> expire(TransactionState state) {
    return write(state.toBuilder().setDeleted(true))
        .whenComplete(
            (none, failure) -> {
              if (failure == null) {
                connections.forget(state.getId());
              }
            });
  }

  /** Stops sending markers at the end of the term. */
  void close() {
    markers.close();
  }

  // Queries

  /**
   * Returns whether a request may be taken for one of the open transaction; see {@link
   * ConnectionOrder}. Call it just before passing the request on. A fenced producer is let through
   * to get its error, and must not displace the connection of its successor.
   */
  public boolean isInOrder(TransactionRef sender, ConnectionOrder.Lane lane, long connection) {
    TransactionState state = registry.get(sender.getId());
    return state == null
        || !isCurrent(sender, state)
        || connections.admit(sender.getId(), lane, connection);
  }

  /**
   * Passes the states of the ids above the given one, in ascending order, to a function. It runs
   * after the confirmation, so that waiting requests do not each hold a copy of the list.
   */
  public <T> CompletableFuture<T> list(String after, Function<Stream<TransactionState>, T> reader) {
    return confirmed(after)
        .thenApply(id -> reader.apply(registry.after(id).map(this::withMarkersApplied)));
  }

  /** Returns the states of those of the ids that exist. */
  public CompletableFuture<Map<String, TransactionState>> find(Set<String> ids) {
    return confirmed(ids.stream())
        .thenApply(
            each ->
                each.map(registry::get)
                    .filter(Objects::nonNull)
                    .collect(Collectors.toMap(TransactionState::getId, this::withMarkersApplied)));
  }

  // Plumbing

  private CompletableFuture<TransactionState> enqueue(
      String id, Supplier<CompletableFuture<TransactionState>> request) {
    if (queues.containsKey(id) && queues.get(id).size >= MAX_QUEUED_PER_ID) {
      String message = "%s requests of this transactional id are waiting; retry later";
      return failedFuture(error(THROTTLED, message, MAX_QUEUED_PER_ID));
    }
    return runInTurn(id, request);
  }

  /** Runs a request after the earlier ones of its id. */
  private CompletableFuture<TransactionState> runInTurn(
      String id, Supplier<CompletableFuture<TransactionState>> request) {
    RequestQueue queue = queues.computeIfAbsent(id, absent -> new RequestQueue());
    CompletableFuture<?> earlier = queue.last;
    CompletableFuture<Void> ended = new CompletableFuture<>();
    queue.last = ended;
    queue.joinable = null;
    queue.size++;
    return earlier
        .thenCompose(
            turn -> {
              if (queue.last == ended) {
                queue.joinable = null;
              }
              return request.get();
            })
        .whenComplete(
            (result, failure) -> {
              if (--queue.size == 0) {
                queues.remove(id);
              }
              ended.complete(null);
            })
        .exceptionallyCompose(this::confirmFailure);
  }

  /** A deposed coordinator must not tell a producer that it is fenced, which is final. */
  private CompletableFuture<TransactionState> confirmFailure(Throwable failure) {
    if (!(failure.getCause() instanceof MillraceException error)) {
      FatalErrorHandler.watch(failedFuture(failure));
      return failedFuture(failure);
    }
    return error.retriable()
        ? failedFuture(error)
        : confirmed(error).thenCompose(CompletableFuture::failedFuture);
  }

  private <T> CompletableFuture<T> confirmed(T result) {
    return environment
        .confirmLeader()
        .thenApply(
            leading -> {
              if (!leading) {
                throw error(NOT_READY, "a majority has not confirmed the transaction coordinator");
              }
              return result;
            });
  }

  /** Logs the next state of an id, within its owner's quota. Returns the state as applied. */
  private CompletableFuture<TransactionState> write(TransactionState.Builder change) {
    TransactionState next = change.setUpdatedMillis(environment.nowMillis()).build();
    TransactionState current = registry.get(next.getId());
    Quota.Charge reserved = memory.open(next.getOwner());
    long paid =
        current != null && current.getOwner().equals(next.getOwner())
            ? TransactionRegistry.bytes(current)
            : 0;
    reserved.resize(Math.max(0, TransactionRegistry.bytes(next) - paid));
    return environment
        .append(next)
        .thenApply(
            index -> {
              reserved.set(0);
              if (index == 0) {
                throw error(OUTCOME_UNKNOWN, "the transaction coordinator has changed; retry");
              }
              if (TransactionRegistry.isEnding(next)) {
                environment.decided(next);
              }
              // Not from the registry, which a successor may have changed since.
              return TransactionRegistry.appliedAt(index, next);
            });
  }

  private TransactionState requireId(String id) {
    TransactionState state = registry.get(id);
    if (state == null) {
      throw error(
          UNKNOWN_TRANSACTIONAL_ID, "the transactional id %.512s is unknown, or has expired", id);
    }
    return state;
  }

  private TransactionState requireCurrent(TransactionRef sender) {
    TransactionState state = requireId(sender.getId());
    if (isCurrent(sender, state)) {
      return state;
    }
    if (isPrevious(sender, state)) {
      throw state.getForced() ? aborted(state) : fenced(sender, state);
    }
    if (sender.getProducerId() != state.getProducer().getId()) {
      String message = "producer %s does not have the transactional id %s";
      throw error(UNKNOWN_TRANSACTIONAL_ID, message, sender.getProducerId(), state.getId());
    }
    throw fenced(sender, state);
  }

  private static boolean isCurrent(TransactionRef sender, TransactionState state) {
    return epochOf(sender).equals(state.getProducer());
  }

  /** Includes the epochs that a restore has skipped; see {@link TransactionRestorer#retired}. */
  private static boolean isPrevious(TransactionRef sender, TransactionState state) {
    ProducerEpoch previous = state.getPrevious();
    int last = state.getForced() ? state.getProducer().getEpoch() - 1 : previous.getEpoch();
    return state.hasPrevious()
        && sender.getProducerId() == previous.getId()
        && sender.getEpoch() >= previous.getEpoch()
        && sender.getEpoch() <= last;
  }

  static ProducerEpoch epochOf(TransactionRef sender) {
    return ProducerEpoch.newBuilder()
        .setId(sender.getProducerId())
        .setEpoch(sender.getEpoch())
        .build();
  }

  private static ProducerEpoch successor(ProducerEpoch producer) {
    return producer.toBuilder().setEpoch(producer.getEpoch() + 1).build();
  }

  private static MillraceException fenced(TransactionRef sender, TransactionState state) {
    String message =
        "epoch %s of %s is fenced by epoch %s; each producer needs its own transactional id";
    return error(
        PRODUCER_FENCED, message, sender.getEpoch(), state.getId(), state.getProducer().getEpoch());
  }

  private static MillraceException aborted(TransactionState state) {
    String message = "the transaction of %s was aborted by its timeout of %s ms, or by an operator";
    return error(ErrorCode.TRANSACTION_ABORTED, message, state.getId(), state.getTimeoutMillis());
  }

  private static MillraceException noTransaction(TransactionState state) {
    return error(INVALID_TRANSACTION_STATE, "%s has no open transaction", state.getId());
  }

  private static MillraceException error(ErrorCode code, String format, Object... arguments) {
    return new MillraceException(code, format.formatted(arguments));
  }
}
