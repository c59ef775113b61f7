package io.millrace.client.internal.group.source;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Engine;
import io.millrace.client.internal.engine.Failure;
import io.millrace.client.internal.engine.RecordDecoder;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.internal.util.Ticks;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Implements {@link Consumer} on the application's thread.
 *
 * <p>Records are returned in offset order. Only one that fails to deserialize goes to the {@link
 * GroupSource}, and the later records with its key follow it there.
 *
 * <p>State is guarded by the session lock. Serdes run without it.
 */
public final class PollingConsumer<K, V> extends AbstractGroupMember<K, V>
    implements Consumer<K, V>, StagedClose {

  private final AtomicBoolean polling = new AtomicBoolean();
  private final AtomicBoolean wakeupRequested = new AtomicBoolean();

  private final Engine<PendingRecord> engine = source.engine;
  private final ArrayDeque<PendingRecord> ready = new ArrayDeque<>();

  /** The records of the last poll. The next poll acknowledges them, except in MANUAL mode. */
  private final List<PendingRecord> lastPoll = source.lastPoll;

  /** What the application got for them. Both lists end with the records that it has not reached. */
  private PolledRecords<ConsumerRecord<K, V>> lastResult = new PolledRecords<>(List.of());

  private final List<PendingRecord> lastPollAtClose = new ArrayList<>();

  /** The timeout of a close that {@code onRevoked} has begun, or null. */
  private volatile @Nullable Duration closeAfterNotice;

  public PollingConsumer(
      ClientContext context,
      ConsumerConfig config,
      RecordDecoder<K, V> decoder,
      FailurePublisher publisher) {
    super(context, config, decoder, publisher, 0);
  }

  @Override
  public List<ConsumerRecord<K, V>> poll(Duration timeout) {
    long timeoutNanos = TimeUnit.MILLISECONDS.toNanos(Checks.millis("timeout", timeout, 0));
    if (!polling.compareAndSet(false, true)) {
      throw new IllegalStateException(
          "another thread is polling; use one Consumer per thread, or a Subscription with workers");
    }
    try {
      List<ConsumerRecord<K, V>> unreached = lock.get(this::takeUnreached);
      var result =
          new PolledRecords<>(
              unreached.isEmpty() ? pollUntil(Ticks.now() + timeoutNanos) : unreached);
      lock.run(() -> lastResult = result);
      return result;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return List.of();
    } catch (Error e) {
      // Records may be in flight without having been returned. They must never be acknowledged.
      lock.run(() -> session.fail(e));
      throw e;
    } finally {
      polling.set(false);
    }
  }

  private List<ConsumerRecord<K, V>> pollUntil(long deadlineNanos) throws InterruptedException {
    while (true) {
      int max = config.prefetch().maxPollRecords();
      session.takeRecords(max);
      Duration closeTimeout = closeAfterNotice;
      if (closeTimeout != null) {
        close(closeTimeout);
        return List.of();
      }
      List<ConsumerRecord<K, V>> records = new ArrayList<>();
      decodeScheduled(max, records);
      decodeNew(lock.get(() -> nextBatch(max - records.size(), records.isEmpty())), records);
      if (wakeupRequested.getAndSet(false) || !records.isEmpty() || Ticks.now() >= deadlineNanos) {
        return records;
      }
      session.fetcher().await(Math.min(deadlineNanos, lock.get(this::nextDueNanos)) - Ticks.now());
    }
  }

  private long nextDueNanos() {
    return ready.isEmpty() ? engine.nextTakeNanos(1) : 0;
  }

  @Override
  void onRecordsReady() {
    session.fetcher().wakeup();
  }

  /**
   * Finishes the records of the last poll that the application has reached, and returns the rest.
   */
  private List<ConsumerRecord<K, V>> finishLastPoll() {
    session.checkMayCommit();
    List<ConsumerRecord<K, V>> unreached =
        config.ackMode() == AckMode.AT_LEAST_ONCE && !lastPoll.isEmpty()
            ? lastResult.unreached()
            : List.of();
    List<PendingRecord> reached = lastPoll.subList(0, lastPoll.size() - unreached.size());
    if (config.ackMode() == AckMode.MANUAL) {
      session.awaitAcks(reached);
    } else {
      session.counters().handled += reached.size();
      session.acknowledge(reached);
    }
    reached.clear();
    return unreached;
  }

  /**
   * Returns the unreached records again, unless a seek or a rebalance has replaced their partition.
   */
  private List<ConsumerRecord<K, V>> takeUnreached() {
    List<ConsumerRecord<K, V>> again = new ArrayList<>();
    List<ConsumerRecord<K, V>> unreached = finishLastPoll();
    Iterator<PendingRecord> pending = lastPoll.iterator();
    for (ConsumerRecord<K, V> record : unreached) {
      PendingRecord next = pending.next();
      if (next.partition().isActive()) {
        again.add(record);
      } else {
        session.abandon(next);
        pending.remove();
      }
    }
    lastResult = new PolledRecords<>(List.of());
    return again;
  }

  @Override
  void acknowledge(PendingRecord record) {
    session.counters().handled++;
    session.acknowledge(record);
  }

  /**
   * @param mayThrow false if this poll has records already, which the next one would acknowledge
   *     unseen
   */
  private List<PendingRecord> nextBatch(int max, boolean mayThrow) {
    session.checkOpen();
    if (mayThrow) {
      session.throwReadError(false, this::hasReadyRecords);
      session.throwReadError(ready.isEmpty(), this::hasReadyRecords);
    }
    long now = Ticks.now();
    List<PendingRecord> batch = new ArrayList<>();
    if (engine.isHeldBack()) {
      ready.forEach(record -> source.add(record, now)); // The engine sets their pace.
      ready.clear();
    }
    while (!ready.isEmpty() && batch.size() < max) {
      PendingRecord record = ready.poll();
      if (source.hasKeyOf(record)) {
        source.add(record, now);
      } else {
        batch.add(record);
      }
    }
    if (!batch.isEmpty()) {
      engine.callStarted(batch);
    }
    return batch;
  }

  private boolean hasReadyRecords(AssignedPartition partition) {
    return source.hasRecordsOf(partition)
        || ready.stream().anyMatch(record -> record.partition() == partition);
  }

  /** Deserializes records up to the first failure, and keeps the rest for the next round. */
  private void decodeNew(List<PendingRecord> batch, List<ConsumerRecord<K, V>> out) {
    int sizeBefore = out.size();
    Failure failure = decode(batch, out);
    lock.run(() -> onDecoded(batch, out.size() - sizeBefore, failure));
  }

  /**
   * Deserializes records into {@code out} until one fails. The caller must not hold the lock,
   * because serdes are application code.
   *
   * @return the failure, or null if all records were deserialized
   */
  private @Nullable Failure decode(List<PendingRecord> records, List<ConsumerRecord<K, V>> out) {
    try {
      for (PendingRecord record : records) {
        out.add(record.decodeForPoll(decoder));
      }
      return null;
    } catch (Exception | StackOverflowError e) {
      return Failure.classify(e, config.failurePolicy().classifier());
    }
  }

  /** Handles a batch whose first records were decoded. The failure, if any, is that of the next. */
  private void onDecoded(List<PendingRecord> batch, int decoded, @Nullable Failure failure) {
    if (decoded > 0) {
      engine.succeeded(batch.subList(0, decoded));
      addToPoll(batch.subList(0, decoded));
    }
    for (int i = batch.size() - 1; i > decoded; i--) {
      PendingRecord record = batch.get(i);
      if (record.partition().isActive() || config.ackMode() == AckMode.AT_MOST_ONCE) {
        ready.addFirst(record);
      } else {
        session.abandon(record);
      }
    }
    if (failure != null) {
      source.addStarted(batch.get(decoded));
      engine.failed(batch.get(decoded), failure);
      session.checkNotFailed(); // The final action may be to stop.
    }
  }

  /** Deserializes the retries that are due, and the records that have waited behind one. */
  private void decodeScheduled(int max, List<ConsumerRecord<K, V>> out) {
    for (int i = 0; i < max; i++) {
      List<PendingRecord> next = lock.get(this::takeScheduled);
      if (next.isEmpty()) {
        return;
      }
      Failure failure = decode(next, out);
      lock.run(() -> onScheduledDecoded(next, failure));
    }
  }

  private List<PendingRecord> takeScheduled() {
    List<PendingRecord> next = engine.take(1);
    if (!next.isEmpty()) {
      engine.callStarted(next);
    }
    return next;
  }

  private void onScheduledDecoded(List<PendingRecord> next, @Nullable Failure failure) {
    source.workerFinished(next, 0);
    if (failure == null) {
      engine.callEnded(next.get(0));
      engine.succeeded(next);
      source.dequeue(next);
      addToPoll(next);
    } else {
      engine.failed(next.get(0), failure);
    }
  }

  private void addToPoll(List<PendingRecord> records) {
    if (session.isClosing()) {
      records.forEach(session::abandon);
    } else {
      lastPoll.addAll(records);
    }
  }

  @Override
  public void wakeup() {
    wakeupRequested.set(true);
    session.fetcher().wakeup();
  }

  @Override
  public void enqueue(List<PendingRecord> records) {
    ready.addAll(records);
  }

  @Override
  public List<PendingRecord> withdraw(AssignedPartition partition) {
    Predicate<PendingRecord> inPartition = record -> record.partition() == partition;
    List<PendingRecord> withdrawn =
        Stream.concat(source.withdraw(partition).stream(), ready.stream().filter(inPartition))
            .toList();
    ready.removeIf(inPartition);
    return withdrawn;
  }

  @Override
  public void commit(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    lock.run(this::finishLastPoll);
    session.commit(timeoutMillis);
  }

  @Override
  public StagedClose closer() {
    return this;
  }

  @Override
  public boolean isInHandler() {
    return lock.get(session.revocations::isInNotice);
  }

  @Override
  public void beginClose() {
    lock.run(
        () -> {
          session.beginClose();
          if (config.ackMode() == AckMode.MANUAL) {
            session.awaitAcks(lastPoll); // The listener may still acknowledge them.
            lastPollAtClose.addAll(lastPoll);
          } else {
            lastPoll.forEach(session::abandon);
          }
          lastPoll.clear();
        });
  }

  @Override
  public void drain(long timeoutMillis) {
    Deadline deadline = Deadline.after(timeoutMillis);
    session.revocations.giveAllNotices(deadline);
    lock.run(() -> lastPollAtClose.forEach(session::abandon));
    session.drain(deadline.remainingMillis());
  }

  @Override
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    beginClose();
    if (isInHandler()) {
      closeAfterNotice = timeout; // The release waits for the notice, which cannot wait for itself.
      return;
    }
    drain(timeoutMillis);
    session.finishClose(0);
    releaseResources();
  }
}
