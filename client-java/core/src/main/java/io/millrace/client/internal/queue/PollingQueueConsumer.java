package io.millrace.client.internal.queue;

import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.handle.Failure;
import io.millrace.client.internal.handle.RecordDecoder;
import io.millrace.client.internal.util.Checks;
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
import java.util.function.Consumer;

/** Implements {@link QueueConsumer} on the application's threads. */
public final class PollingQueueConsumer<K, V> implements QueueConsumer<K, V>, StagedClose {

  /** Leaves room for records that the application never settles, and that wait for their lease. */
  private static final int DEFAULT_PREFETCH = 100;

  private final QueueConsumerConfig config;
  private final RecordDecoder<K, V> decoder;
  private final Consumer<StagedClose> onClose;
  private final QueueSession session;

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
            context,
            jobs,
            config,
            config.prefetch().orElse(DEFAULT_PREFETCH),
            Duration.ZERO,
            false);
  }

  @Override
  public List<QueueRecord<K, V>> poll(Duration timeout) {
    long deadline =
        Ticks.now() + TimeUnit.MILLISECONDS.toNanos(Checks.millis("timeout", timeout, 0));
    while (true) {
      List<Delivery> deliveries =
          session.take(config.prefetch().isPresent() ? session.recordsPerRequest() : 1, deadline);
      session.checkOpen();
      List<QueueRecord<K, V>> records = new ArrayList<>(deliveries.size());
      for (Delivery delivery : deliveries) {
        try {
          records.add(new LeasedRecord<>(session, delivery, decoder.decode(delivery.record)));
        } catch (Exception | StackOverflowError e) {
          session.settleFailed(delivery, Failure.classify(e, config.classifier()));
        }
      }
      if (deliveries.isEmpty() || !records.isEmpty() || Ticks.now() >= deadline) {
        return records;
      }
    }
  }

  @Override
  public String queue() {
    return config.queue();
  }

  @Override
  public ConsumerStats stats() {
    return session.stats();
  }

  @Override
  public Optional<String> problem() {
    return session.problem();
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
