package io.millrace.client.internal.queue;

import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Implements {@link QueueConsumer} on the application's threads. */
public final class PollingQueueConsumer<K, V> implements QueueConsumer<K, V>, StagedClose {

  private final Serde<K> keySerde;
  private final Serde<V> valueSerde;
  private final Consumer<StagedClose> onClose;
  private final QueueSession session;

  public PollingQueueConsumer(
      ClientContext context,
      RunningJobs jobs,
      QueueConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      Consumer<StagedClose> onClose) {
    this.keySerde = Checks.notNull("keySerde", keySerde);
    this.valueSerde = Checks.notNull("valueSerde", valueSerde);
    this.onClose = onClose;
    this.session = new QueueSession(context, jobs, Checks.notNull("config", config), Duration.ZERO);
  }

  @Override
  public List<QueueRecord<K, V>> poll(Duration timeout) {
    long deadline =
        Ticks.now() + TimeUnit.MILLISECONDS.toNanos(Checks.millis("timeout", timeout, 0));
    while (true) {
      List<Delivery> deliveries = session.take(session.batchSize(), deadline);
      session.checkOpen();
      List<QueueRecord<K, V>> records = new ArrayList<>(deliveries.size());
      for (Delivery delivery : deliveries) {
        try {
          records.add(LeasedRecord.deserialize(session, delivery, keySerde, valueSerde));
        } catch (RuntimeException e) {
          session.settleFailed(delivery, e);
        }
      }
      if (deliveries.isEmpty() || !records.isEmpty() || Ticks.now() >= deadline) {
        return records;
      }
    }
  }

  @Override
  public void wakeup() {
    session.wakeup();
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
    session.abandonTaken();
  }

  @Override
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    session.beginClose();
    session.finishClose(timeoutMillis);
    onClose.accept(this);
  }
}
