package io.millrace.client.internal.queue;

import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Engine;
import io.millrace.client.internal.engine.Failure;
import io.millrace.client.internal.engine.RecordDecoder;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.function.Consumer;

/** Implements {@link QueueConsumer} on the application's threads. */
public final class PollingQueueConsumer<K, V> implements QueueConsumer<K, V>, StagedClose {

  private final QueueConsumerConfig config;

  private final RecordDecoder<K, V> decoder;
  private final Consumer<StagedClose> onClose;
  private final QueueSession session;
  private final Engine<Delivery> engine;
  private final SessionLock lock;
  private final Condition available;

  // Guarded by the lock.
  private int waitingPolls;
  private boolean woken;

  public PollingQueueConsumer(
      ClientContext context,
      RunningJobs jobs,
      QueueConsumerConfig config,
      RecordDecoder<K, V> decoder,
      Consumer<StagedClose> onClose) {
    this.config = Checks.notNull("config", config);
    this.decoder = decoder;
    this.onClose = onClose;
    this.session =
        new QueueSession(
            context, jobs, config, config.prefetch().orElse(QueueSource.DEFAULT_PREFETCH), 1, true);
    this.engine = session.source.engine;
    this.lock = session.lock();
    this.available = lock.newCondition();
    session.start(available::signalAll);
  }

  @Override
  public List<QueueRecord<K, V>> poll(Duration timeout) {
    long deadline =
        Ticks.now() + TimeUnit.MILLISECONDS.toNanos(Checks.millis("timeout", timeout, 0));
    while (true) {
      List<Delivery> deliveries = lock.get(() -> takeOrWait(deadline));
      session.checkOpen();
      List<QueueRecord<K, V>> records = new ArrayList<>(deliveries.size());
      for (Delivery delivery : deliveries) {
        try {
          var record = decoder.decodeForPoll(delivery.record, delivery.count);
          records.add(new LeasedRecord<>(session.source, delivery, record));
        } catch (Exception | StackOverflowError e) {
          Failure failure = Failure.classify(e, config.classifier());
          lock.run(() -> engine.failed(delivery, failure));
        }
      }
      if (!records.isEmpty()) {
        lock.run(engine::decoded);
      }
      if (deliveries.isEmpty() || !records.isEmpty() || Ticks.now() >= deadline) {
        return records;
      }
    }
  }

  /** Returns no records at the deadline, or after a wakeup, an interrupt or a close. */
  private List<Delivery> takeOrWait(long deadlineNanos) {
    waitingPolls++;
    List<Delivery> deliveries = engine.take(pollSize());
    while (deliveries.isEmpty() && mayWait(deadlineNanos)) {
      session.source.setDemand(engine.mayStart() ? (long) waitingPolls * pollSize() : 0);
      lock.await(available, Math.min(deadlineNanos, engine.nextTakeNanos(pollSize())));
      deliveries = engine.take(pollSize());
    }
    waitingPolls--;
    woken = false;
    // After an empty poll, the next records are leased for the next one.
    int polls = Math.max(waitingPolls, deliveries.isEmpty() ? 1 : 0);
    session.source.setDemand(engine.mayStart() ? (long) polls * pollSize() : 0);
    deliveries.forEach(delivery -> engine.callStarted(List.of(delivery)));
    return deliveries;
  }

  private int pollSize() {
    return config.prefetch().isEmpty() || engine.isHeldBack()
        ? 1
        : session.source.recordsPerRequest();
  }

  private boolean mayWait(long deadlineNanos) {
    return !woken
        && !session.source.isClosing()
        && Ticks.now() < deadlineNanos
        && !Thread.currentThread().isInterrupted();
  }

  @Override
  public String queue() {
    return config.queue();
  }

  @Override
  public ConsumerStats stats() {
    return session.source.stats();
  }

  @Override
  public Optional<String> problem() {
    return session.problem();
  }

  @Override
  public void wakeup() {
    lock.run(
        () -> {
          woken = true;
          available.signal();
        });
  }

  @Override
  public Optional<MillraceException> lastError() {
    return session.lastError();
  }

  @Override
  public void beginClose() {
    session.beginClose();
  }

  @Override
  public void drain(long timeoutMillis) {
    session.drain(timeoutMillis);
  }

  @Override
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    session.beginClose();
    session.finishClose(timeoutMillis);
    onClose.accept(this);
  }
}
