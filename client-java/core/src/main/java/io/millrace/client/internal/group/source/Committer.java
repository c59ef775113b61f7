package io.millrace.client.internal.group.source;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.ProducerFencedException;
import io.millrace.client.errors.RequestFailedException;
import io.millrace.client.errors.TransactionUnknownException;
import io.millrace.client.internal.engine.Failure;
import io.millrace.client.internal.engine.Stall;
import io.millrace.client.internal.group.GroupErrors;
import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.group.TransactionAcks;
import io.millrace.client.internal.transaction.TransactionalProducerImpl;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.Transaction;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Commits the results of a transactional handler, in the order in which its calls have ended. A
 * transaction starts as soon as the previous one has ended, with all results that have gathered.
 *
 * <p>The handler does not run again for a transaction that fails. The cause decides:
 *
 * <pre>
 * a partition is lost, or the outcome is unknown   The results are dropped, and their partitions
 *                                                  claimed again. The group redelivers the rest.
 * a sent record is invalid                         Its result is tried alone, and then given up.
 * a topic takes no records, or a partition         The results that need it wait, with the later
 * no acks                                          ones of their keys. The others go on.
 * anything else                                    The transaction is repeated after a backoff.
 * </pre>
 *
 * <p>In the worst case, a partition has no leader. Each retry then holds back the other results
 * until it times out, so they get at least as long before the next one. Guarded by the session
 * lock, unless stated otherwise.
 */
final class Committer {

  private static final Backoff BACKOFF = new Backoff(100, 5_000);

  /** Keeps a transaction well within its timeout, also on a slow link. */
  private static final long MAX_TRANSACTION_BYTES = 4 << 20;

  private static final Duration ABORT_TIMEOUT = Duration.ofSeconds(2);

  private static final long AT_ONCE = 0;

  /** A send that has made its transaction abort. */
  private record Rejection(String topic, Throwable cause) {}

  private final GroupSession session;
  private final SessionLock lock;
  private final FinalActions finalActions;
  private final TransactionalProducerImpl<byte[], byte[]> producer;
  private final Runnable onSpace;
  private final Condition changed;
  private final Condition finished;
  private final RateLimitedLog log;

  private final Queue<CallResult> ready =
      new PriorityQueue<>(Comparator.comparingLong(result -> result.sequence));

  /** The results that wait for a topic or a partition, or behind such a result. */
  private final List<CallResult> blocked = new ArrayList<>();

  private List<CallResult> inTransaction = List.of();
  private final Set<String> blockedTopics = new HashSet<>();
  private final Set<TopicPartition> blockedPartitions = new HashSet<>();
  private final Set<OrderingKey> blockedKeys = new HashSet<>();
  private long unblockNanos = Ticks.NEVER;
  private long startedNanos;
  private long nextTransactionNanos;
  private int failures;
  private @Nullable Stall stall;
  private @Nullable Throwable stopCause;
  private long bytes;
  private long nextSequence;

  /**
   * @param onSpace called when {@link #waitingBytes} has fallen
   */
  Committer(
      GroupSession session,
      FinalActions finalActions,
      TransactionalProducerImpl<byte[], byte[]> producer,
      Runnable onSpace) {
    this.session = session;
    this.lock = session.lock();
    this.finalActions = finalActions;
    this.producer = producer;
    this.onSpace = onSpace;
    this.changed = lock.newCondition();
    this.finished = lock.newCondition();
    this.log = session.newLog();
    producer.failWhenFull();
    finalActions.stop = this::stopAfterResults;
  }

  /**
   * Fails the member once the waiting results have had their transaction. Otherwise, an operator
   * who moves the group past the bad record would skip the records before it too.
   */
  private void stopAfterResults(Throwable cause) {
    stopCause = stopCause == null ? cause : stopCause;
    changed.signal();
  }

  /** Returns whether no further call may start. */
  boolean isStopping() {
    return stopCause != null;
  }

  /** Takes over the result of a call that has succeeded. */
  void add(PendingRecord record) {
    CallResult result = takeResult(record);
    if (result == null) {
      return; // Another call had acknowledged the record, so its handler has not run.
    }
    bytes += result.bytes;
    boolean ackedTwice = false;
    for (PendingRecord ack : result.acks) {
      ackedTwice |= !ack.beginCommit();
    }
    session.hold(record);
    if (ackedTwice) {
      drop(result);
    } else if (result.sends.isEmpty() && result.acks.isEmpty()) {
      finish(result, null);
    } else {
      result.sequence = nextSequence++;
      ready.add(result);
      changed.signal();
    }
  }

  /** Forgets the result of a call that has not succeeded. */
  void discard(PendingRecord record) {
    CallResult result = takeResult(record);
    if (result != null) {
      report(result, aborted("the handler has not succeeded"));
    }
  }

  private static @Nullable CallResult takeResult(PendingRecord record) {
    var result = (CallResult) record.result;
    record.result = null;
    return result;
  }

  /** Returns how much memory the uncommitted results take. */
  long waitingBytes() {
    return bytes;
  }

  /**
   * Waits until the results of the calls that have ended so far are committed or dropped.
   *
   * @param andSeeks whether to wait for earlier seeks too
   */
  void awaitResults(Deadline deadline, boolean andSeeks) {
    long end = nextSequence;
    boolean done =
        lock.awaitUntil(
                finished,
                () ->
                    session.isStopped()
                        || Stream.of(inTransaction, ready, blocked)
                            .flatMap(Collection::stream)
                            .noneMatch(result -> result.sequence < end),
                Ticks.now() + TimeUnit.MILLISECONDS.toNanos(deadline.remainingMillis()))
            && (!andSeeks || session.awaitSeeks(deadline.remainingMillis()));
    session.checkMayCommit();
    if (!done) {
      throw new RequestFailedException(
          Thread.currentThread().isInterrupted()
              ? ErrorCode.INTERRUPTED
              : ErrorCode.REQUEST_TIMEOUT,
          "the handler's results are not committed yet"
              + stall().map(each -> "; " + each.reason()).orElse(""),
          Outcome.UNKNOWN,
          null);
    }
  }

  Optional<Stall> stall() {
    return Optional.ofNullable(stall);
  }

  /** Tries the blocked results again at once, because a release or a seek waits for them. */
  void retryNow() {
    unblockNanos = blocked.isEmpty() ? unblockNanos : AT_ONCE;
    changed.signal();
  }

  /** Commits until the session stops. Called without the lock. */
  void run() {
    commit(List.of()); // Takes over the transactional id, and shows a missing permission at once.
    while (!lock.get(session::isStopped)) {
      List<CallResult> results = lock.get(this::takeOrWait);
      if (!results.isEmpty()) {
        commit(results);
      }
    }
  }

  /**
   * Aborts a transaction that is still open. Called without the lock, once the session has stopped.
   */
  void close() {
    lock.run(() -> List.of(changed, finished).forEach(Condition::signalAll));
    producer.close(ABORT_TIMEOUT);
  }

  private List<CallResult> takeOrWait() {
    long now = Ticks.now();
    if (now >= unblockNanos) {
      unblockNanos = Ticks.NEVER;
      ready.addAll(blocked);
      blocked.clear();
      blockedTopics.clear();
      blockedPartitions.clear();
      blockedKeys.clear();
    }
    List<CallResult> results = now < nextTransactionNanos ? List.of() : take();
    inTransaction = results;
    startedNanos = now;
    finished.signalAll(); // The previous transaction has ended.
    if (results.isEmpty() && stopCause != null) {
      session.fail(stopCause);
    } else if (results.isEmpty() && !session.isStopped()) {
      if (ready.isEmpty()) {
        clearFailures();
      }
      lock.await(changed, ready.isEmpty() ? unblockNanos : nextTransactionNanos);
    }
    return results;
  }

  private List<CallResult> take() {
    List<CallResult> results = new ArrayList<>();
    long size = 0;
    while (!ready.isEmpty()
        && size < MAX_TRANSACTION_BYTES
        && (results.isEmpty() || !(results.get(0).runsAlone || ready.element().runsAlone))) {
      CallResult result = ready.remove();
      if (result.isStale()) {
        drop(result);
      } else if (mustWait(result)) {
        block(result);
      } else {
        results.add(result);
        size += result.bytes;
      }
    }
    return results;
  }

  private boolean mustWait(CallResult result) {
    return isBlocking()
        && (blockedKeys.contains(keyOf(result))
            || result.sends.stream().anyMatch(send -> blockedTopics.contains(send.topic()))
            || result.acks.stream()
                .anyMatch(ack -> blockedPartitions.contains(ack.record().topicPartition())));
  }

  private boolean isBlocking() {
    return !blockedTopics.isEmpty() || !blockedPartitions.isEmpty();
  }

  private OrderingKey keyOf(CallResult result) {
    return OrderingKey.of(session.config().ordering(), result.record.record());
  }

  private void block(CallResult result) {
    if (!result.record.partition().isAssigned()) {
      drop(result); // The next owner tries again.
      return;
    }
    blocked.add(result);
    blockedKeys.add(keyOf(result));
    result.record.partition().lastFailure = requireNonNull(stall).reason();
    result.record.park();
  }

  /** Runs one transaction. Called without the lock. */
  private void commit(List<CallResult> results) {
    var acks = new TransactionAcks(session);
    lock.run(() -> results.forEach(result -> result.acks.forEach(acks::addPending)));
    Map<CallResult, Rejection> rejections = new ConcurrentHashMap<>();
    try {
      producer.transact(
          acks, transaction -> results.forEach(each -> send(each, transaction, rejections)));
    } catch (MillraceException | IllegalArgumentException e) {
      lock.run(() -> failed(results, rejections, acks.unstaged(), e));
      return;
    }
    lock.run(
        () -> {
          results.forEach(result -> finish(result, null));
          clearFailures();
          onSpace.run();
        });
  }

  private static void send(
      CallResult result,
      Transaction<byte[], byte[]> transaction,
      Map<CallResult, Rejection> rejections) {
    for (var record : result.sends) {
      try {
        transaction
            .send(record)
            .whenComplete(
                (stored, error) -> {
                  if (error != null && Futures.codeOf(error) != ErrorCode.TRANSACTION_ABORTED) {
                    rejections.put(result, new Rejection(record.topic(), Futures.unwrap(error)));
                  }
                });
      } catch (IllegalArgumentException e) {
        rejections.put(result, new Rejection(record.topic(), e));
        throw e;
      }
    }
  }

  private void clearFailures() {
    if (!isBlocking()) {
      failures = 0;
      stall = null;
    }
  }

  private void failed(
      List<CallResult> results,
      Map<CallResult, Rejection> rejections,
      Set<TopicPartition> unstaged,
      RuntimeException error) {
    if (session.isStopped()) {
      return;
    }
    if (error instanceof TransactionUnknownException) {
      log.warn("claiming the partitions of a transaction again: " + error.getMessage(), null);
      results.forEach(this::drop);
      return;
    }
    List<CallResult> again = new ArrayList<>(results);
    boolean explained = false;
    for (CallResult result : results) {
      Rejection rejection = rejections.get(result);
      explained |= rejection != null;
      if (rejection == null) {
        continue;
      }
      if (!isInvalidRecord(rejection.cause())) {
        blockTopic(rejection);
      } else if (results.size() > 1) {
        result.runsAlone = true; // A leader rejects a whole batch for one of its records.
      } else {
        again.clear();
        giveUp(result, rejection.cause());
      }
    }
    ready.addAll(again);
    if (error instanceof ProducerFencedException
        || (!explained
            && error.getCause() instanceof MillraceException e
            && GroupErrors.isFatal(e))) {
      session.fail(error);
    } else if (explained || results.stream().anyMatch(CallResult::isStale)) {
      return; // The next transaction leaves out the cause.
    } else if (blockedPartitions.addAll(unstaged)) {
      unblockLater("cannot acknowledge the records of " + unstaged, error);
    } else {
      nextTransactionNanos = noteFailure("cannot commit the handler's results", error);
    }
  }

  private static boolean isInvalidRecord(Throwable cause) {
    return switch (Futures.codeOf(cause)) {
      case RECORD_TOO_LARGE, INVALID_BATCH, UNKNOWN_PARTITION -> true;
      default -> cause instanceof IllegalArgumentException;
    };
  }

  private void blockTopic(Rejection rejection) {
    if (blockedTopics.add(rejection.topic())) {
      unblockLater("cannot send to topic '" + rejection.topic() + "'", rejection.cause());
    }
  }

  /** Gives the other results the backoff, and as much time as the failed transaction has taken. */
  private void unblockLater(String what, Throwable cause) {
    long retryNanos = noteFailure(what, cause) + (Ticks.now() - startedNanos);
    unblockNanos = unblockNanos == AT_ONCE ? AT_ONCE : retryNanos;
  }

  /** Returns when to try again. */
  private long noteFailure(String what, Throwable cause) {
    long now = Ticks.now();
    stall = new Stall(stall == null ? now : stall.sinceNanos(), what + ": " + cause.getMessage());
    log.warn(stall.reason() + "; retrying", null);
    return now + BACKOFF.nanos(failures++);
  }

  /** Gives up the record of a call together with all that it has acknowledged, such as a pair. */
  private void giveUp(CallResult result, Throwable cause) {
    if (result.record.beginCommit()) {
      result.acks.add(result.record);
    } else if (result.acks.isEmpty()) {
      log.warn("dropping what the handler has sent for the acknowledged " + result.record, cause);
    }
    for (PendingRecord record : result.acks) {
      record.failures++;
      session.counters().failed++;
      finalActions.apply(record, new Failure(cause, FailureKind.PERMANENT), onSpace);
    }
    bytes -= result.bytes;
    report(result, cause);
    onSpace.run();
  }

  /** Has the group deliver the records of a result again, unless they are committed. */
  private void drop(CallResult result) {
    MillraceException reason = aborted("a result of the handler is no longer valid");
    session.reclaimIfClaimed(result.record.partition(), reason);
    result.acks.forEach(ack -> session.reclaimIfClaimed(ack.partition(), reason));
    // They are stale, so this only counts and reports them.
    session.acknowledge(List.copyOf(result.acks));
    finish(result, reason);
    onSpace.run();
  }

  private void finish(CallResult result, @Nullable Throwable failure) {
    for (PendingRecord ack : result.acks) {
      if (!ack.isSettled()) {
        session.abandon(ack); // Its partition is lost, but it still has its credit.
      }
    }
    bytes -= result.bytes;
    report(result, failure);
  }

  private void report(CallResult result, @Nullable Throwable failure) {
    if (result.outcome.getNumberOfDependents() == 0) {
      return; // Nothing observes the sends.
    }
    if (failure == null) {
      lock.defer(() -> result.outcome.complete(null));
    } else {
      lock.defer(() -> result.outcome.completeExceptionally(failure));
    }
  }

  private static MillraceException aborted(String reason) {
    return new MillraceException(ErrorCode.TRANSACTION_ABORTED, reason);
  }
}
