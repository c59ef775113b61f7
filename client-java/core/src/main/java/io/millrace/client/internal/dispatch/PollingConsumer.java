package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.serialization.Serde;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;

/**
 * Implements {@link Consumer} on the application's thread.
 *
 * <p>State is guarded by the session lock. Serdes run without it.
 */
public final class PollingConsumer<K, V> extends AbstractGroupMember<K, V>
    implements Consumer<K, V> {

  private final AtomicBoolean polling = new AtomicBoolean();
  private final AtomicBoolean wakeupRequested = new AtomicBoolean();

  private final ArrayDeque<PendingRecord> ready = new ArrayDeque<>();

  /** The records of the last poll. The next poll acknowledges them, except in MANUAL mode. */
  private final List<PendingRecord> lastPoll = new ArrayList<>();

  public PollingConsumer(
      ClientContext context,
      ConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      FailurePublisher publisher) {
    super(context, config, keySerde, valueSerde, publisher);
  }

  @Override
  public List<ConsumerRecord<K, V>> poll(Duration timeout) {
    long timeoutNanos = TimeUnit.MILLISECONDS.toNanos(Checks.millis("timeout", timeout, 0));
    if (!polling.compareAndSet(false, true)) {
      throw new IllegalStateException(
          "another thread is polling; use one Consumer per thread, or a Subscription with workers");
    }
    try {
      lock.run(this::finishLastPoll);
      return pollUntil(Ticks.now() + timeoutNanos);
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
      session.takeRecords(config.prefetch().maxPollRecords());
      List<PendingRecord> batch = lock.get(this::nextBatch);
      List<ConsumerRecord<K, V>> records = deserializeAll(batch);
      if (wakeupRequested.getAndSet(false) || !records.isEmpty() || Ticks.now() >= deadlineNanos) {
        return records;
      }
      if (batch.isEmpty()) {
        session.fetcher().await(deadlineNanos - Ticks.now());
      }
    }
  }

  private void finishLastPoll() {
    session.checkOpen();
    if (config.ackMode() != AckMode.MANUAL) {
      session.counters().handled += lastPoll.size();
      session.acknowledge(lastPoll);
    }
    lastPoll.clear();
  }

  @Override
  void acknowledge(PendingRecord record) {
    session.counters().handled++;
    session.acknowledge(record);
  }

  private List<PendingRecord> nextBatch() {
    session.checkOpen();
    session.throwReadError(false, this::hasReadyRecords);
    if (ready.isEmpty()) {
      session.throwReadError(true, this::hasReadyRecords);
    }
    List<PendingRecord> batch = new ArrayList<>();
    while (!ready.isEmpty() && batch.size() < config.prefetch().maxPollRecords()) {
      batch.add(ready.poll());
    }
    lastPoll.addAll(batch);
    return batch;
  }

  private boolean hasReadyRecords(AssignedPartition partition) {
    return ready.stream().anyMatch(record -> record.partition() == partition);
  }

  private List<ConsumerRecord<K, V>> deserializeAll(List<PendingRecord> batch) {
    List<ConsumerRecord<K, V>> records = new ArrayList<>(batch.size());
    for (PendingRecord record : batch) {
      try {
        records.add(deserialize(record));
      } catch (RuntimeException e) {
        lock.run(() -> giveUp(record, e));
      }
    }
    return records;
  }

  private void giveUp(PendingRecord record, Exception cause) {
    session.checkOpen();
    lastPoll.remove(record);
    session.counters().failed++;
    var failure =
        new FinalActions.LastFailure(cause, FailureKind.PERMANENT, 1, System.currentTimeMillis());
    finalActions.apply(record, failure, () -> {});
    session.checkNotFailed(); // The final action may be to stop.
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
    List<PendingRecord> withdrawn = ready.stream().filter(inPartition).toList();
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
  public void beginClose() {
    lock.run(
        () -> {
          session.beginClose();
          lastPoll.forEach(session::abandon);
        });
  }

  @Override
  public void drain(long timeoutMillis) {
    session.drain(timeoutMillis);
  }

  @Override
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    beginClose();
    session.finishClose(timeoutMillis);
    releaseResources();
  }
}
