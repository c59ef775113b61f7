package io.millrace.client.internal.group.source;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.internal.engine.Engine;
import io.millrace.client.internal.engine.Failure;
import io.millrace.client.internal.engine.Lane;
import io.millrace.client.internal.engine.RecordSource;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.group.source.KeyQueues.KeyQueue;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Holds the records of a group member for the {@link Engine}, and stores their outcomes as the
 * {@link FailurePolicy} says.
 *
 * <p>A record that waits for a retry or for its dead letter stays at the head of its key queue.
 * That keeps the key in order without occupying a worker. A record that waits for a retry is
 * {@linkplain PendingRecord#park parked}, and so are the records behind it until its key has caught
 * up. Otherwise, they would take all credit while the backlog drains.
 *
 * <p>Guarded by the session lock.
 */
final class GroupSource implements RecordSource<PendingRecord> {

  /** Longer than the retries of the default failure policy, which take about a minute. */
  private static final long MAX_EXCUSE_NANOS = TimeUnit.SECONDS.toNanos(70);

  final Engine<PendingRecord> engine;

  /** The records of a polling consumer's last poll, which it has not finished yet. */
  final List<PendingRecord> lastPoll = new ArrayList<>();

  /** Stores the successes of a transactional handler. Null for any other consumer. */
  @Nullable Committer committer;

  private final FairQueue<KeyQueue<PendingRecord>> readyQueues = new FairQueue<>();
  private final KeyQueues<PendingRecord> queues =
      new KeyQueues<>(readyQueues, PendingRecord::partition);
  private final GroupSession session;
  private final ConsumerConfig config;
  private final FinalActions finalActions;
  private final Backoff backoff;
  private final long batchWaitNanos;
  private final boolean atMostOnce;
  private final Runnable onReady;

  private long nextSequence;

  /**
   * @param onReady called when {@link #take} or {@link #nextTakeNanos} may have a new result
   */
  GroupSource(GroupSession session, FinalActions finalActions, Runnable onReady) {
    this.session = session;
    this.config = session.config();
    this.finalActions = finalActions;
    this.onReady = onReady;
    FailurePolicy policy = config.failurePolicy();
    this.backoff = new Backoff(policy.initialBackoff().toMillis(), policy.maxBackoff().toMillis());
    this.batchWaitNanos = config.batchWait().toNanos();
    this.atMostOnce = config.ackMode() == AckMode.AT_MOST_ONCE;
    this.engine = new Engine<>(this, session.counters(), session.newLog(), backoff);
  }

  void add(PendingRecord record, long now) {
    OrderingKey key = OrderingKey.of(config.ordering(), record.record());
    PendingRecord previous = queues.last(key);
    record.sequence = nextSequence++;
    record.arrivedNanos = now;
    record.orderingKey = queues.add(key, record);
    if (previous != null && previous.isParked()) {
      record.park();
    }
  }

  /** Adds a record that is already being attempted. No other record with its key may be here. */
  void addStarted(PendingRecord record) {
    add(record, Ticks.now());
    queues.start(queueOf(record));
  }

  @SuppressWarnings("unchecked") // Set by add.
  private static KeyQueue<PendingRecord> queueOf(PendingRecord record) {
    return (KeyQueue<PendingRecord>) record.orderingKey;
  }

  /** Returns whether a record must wait for one that was added earlier. */
  boolean hasKeyOf(PendingRecord record) {
    return !queues.isEmpty()
        && queues.last(OrderingKey.of(config.ordering(), record.record())) != null;
  }

  boolean hasRecordsOf(AssignedPartition partition) {
    return queues.contains(record -> record.partition() == partition);
  }

  boolean hasNewRecords() {
    return queues.hasReady();
  }

  /** Removes and returns the partition's queued records. */
  List<PendingRecord> withdraw(AssignedPartition partition) {
    onReady.run();
    return queues.remove(record -> record.partition() == partition);
  }

  // Starting

  @Override
  public List<PendingRecord> take(int max) {
    if (!mayTake()) {
      return List.of();
    }
    List<PendingRecord> batch = queues.takeBatch(max, lane -> startNanos(lane, max), Ticks.now());
    if (!batch.isEmpty()) {
      batch.sort((one, other) -> Long.compare(one.sequence, other.sequence));
      readyQueues.workerStarted(batch.get(0).partition());
    }
    return batch;
  }

  @Override
  public long nextTakeNanos(int max) {
    return mayTake() ? queues.nextBatchNanos(lane -> startNanos(lane, max)) : Ticks.NEVER;
  }

  /**
   * Starts nothing while results pile up that cannot be written. The byte limit only stops fetches,
   * and each of the 100,000 small records that may be here already can gain a stack trace of 4 KB.
   */
  private boolean mayTake() {
    if (session.isStopped() || (committer != null && committer.isStopping())) {
      return false;
    }
    long results = committer == null ? 0 : committer.waitingBytes();
    return finalActions.waitingBytes() + results <= config.prefetch().bytes() / 4;
  }

  private long startNanos(Lane lane, int size) {
    return Math.max(engine.startNanos(lane), lane == Lane.NEW ? batchDueNanos(size) : 0);
  }

  /** A batch of new records is due when it has waited long enough, or cannot grow any further. */
  private long batchDueNanos(int size) {
    if (!queues.hasReady() || size == 1) {
      return queues.hasReady() ? 0 : Ticks.NEVER;
    }
    int runnable = 0;
    long oldestNanos = Ticks.NEVER;
    for (KeyQueue<PendingRecord> queue : readyQueues.peek(size)) {
      runnable += queue.items().size();
      if (runnable >= size || queue.first().partition().isOutOfCredit()) {
        return 0;
      }
      oldestNanos = Math.min(oldestNanos, queue.first().arrivedNanos);
    }
    return oldestNanos + batchWaitNanos;
  }

  /** The records of a partition that is being released are left to its next owner. */
  @Override
  public boolean mayRun(PendingRecord record) {
    return atMostOnce || record.partition().isActive();
  }

  @Override
  public void workerFinished(List<PendingRecord> taken, long elapsedNanos) {
    readyQueues.workerFinished(taken.get(0).partition(), elapsedNanos);
    if (committer != null) {
      taken.forEach(committer::discard);
    }
  }

  // Outcomes

  @Override
  public int maxAttempts() {
    return atMostOnce ? 1 : config.failurePolicy().maxAttempts();
  }

  @Override
  public void succeeded(List<PendingRecord> records) {
    dequeue(records);
    if (committer != null) {
      records.forEach(committer::add);
      return;
    }
    session.counters().handled += records.size();
    if (config.ackMode() == AckMode.MANUAL) {
      session.awaitAcks(records);
    } else {
      session.acknowledge(records);
    }
  }

  /** Lets the next records of these keys run. */
  void dequeue(List<PendingRecord> records) {
    records.forEach(record -> queues.done(queueOf(record)));
  }

  @Override
  public void retry(List<PendingRecord> records, Failure failure) {
    int failures = records.stream().mapToInt(record -> record.failures).max().orElseThrow();
    session.counters().failed += records.size();
    defer(records, failure, backoff.nanos(failures - 1));
  }

  @Override
  public void defer(List<PendingRecord> records, Failure failure, long delayNanos) {
    if (atMostOnce) {
      records.forEach(record -> giveUp(record, failure));
      return;
    }
    long now = Ticks.now();
    String status = failure.status();
    for (PendingRecord record : records) {
      record.failingSinceNanos = Math.min(record.failingSinceNanos, now);
      record.partition().lastFailure = status;
      queueOf(record).items().forEach(PendingRecord::park);
    }
    putBack(records, now + delayNanos);
  }

  @Override
  public void release(List<PendingRecord> records) {
    putBack(records, Ticks.now());
  }

  private void putBack(List<PendingRecord> records, long retryNanos) {
    List<PendingRecord> stopped = new ArrayList<>();
    for (PendingRecord record : records) {
      stopped.addAll(queueOf(record).runOnlyHead());
      if (record.isRetry()) {
        queues.retryAt(queueOf(record), record.lane, retryNanos);
      } else {
        queues.putBack(queueOf(record));
      }
    }
    withdrawRevoked(stopped);
  }

  @Override
  public void giveUp(PendingRecord record, Failure failure) {
    session.counters().failed++;
    if (record.isStale() || session.isStopped()) {
      release(List.of(record));
      return;
    }
    List<PendingRecord> stopped = queueOf(record).runOnlyHead();
    finalActions.apply(
        record,
        failure,
        () -> {
          dequeue(List.of(record));
          onReady.run();
        });
    withdrawRevoked(stopped);
  }

  /** Leaves records to the next owner if their partition was revoked while they were running. */
  private void withdrawRevoked(List<PendingRecord> stopped) {
    stopped.stream()
        .filter(record -> !mayRun(record))
        .map(PendingRecord::partition)
        .distinct()
        .forEach(partition -> withdraw(partition).forEach(session::abandon));
    onReady.run();
  }

  /**
   * A record that keeps failing counts only since the last success in its partition, because most
   * such records soon end as dead letters. A postponed one may never end, and holds back the
   * partition's committed offset. So successes excuse it only for a while.
   */
  @Override
  public Stream<Unfinished> unfinished() {
    Stream<Unfinished> failing =
        queues
            .heads()
            .filter(PendingRecord::isRetry)
            .map(record -> record.unfinished(excusedUntil(record), record.partition().lastFailure));
    Stream<Unfinished> running =
        Stream.of(queues.runningHeads(), session.awaitingAck(), lastPoll.stream())
            .flatMap(records -> records)
            .filter(record -> !record.isSettled())
            .map(record -> record.unfinished(record.startedNanos, null));
    return Stream.concat(failing, running);
  }

  private static long excusedUntil(PendingRecord record) {
    long since = record.failingSinceNanos;
    return Math.max(since, Math.min(record.partition().succeededNanos, since + MAX_EXCUSE_NANOS));
  }
}
