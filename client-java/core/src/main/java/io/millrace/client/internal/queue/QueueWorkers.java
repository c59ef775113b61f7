package io.millrace.client.internal.queue;

import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Handler;
import io.millrace.client.internal.engine.RecordDecoder;
import io.millrace.client.internal.engine.Workers;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.common.MillraceException;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Implements {@link QueueSubscription} with {@link Workers}. They need no key queues, because the
 * leader of an ordered queue leases one record per key.
 */
public final class QueueWorkers<K, V> extends Workers<Delivery, QueueRecord<K, V>>
    implements QueueSubscription {

  private static final int MAX_PREFETCH = 100_000;

  /** Without any timeout, a handler that hangs would keep its job from other workers forever. */
  private static final Duration DEFAULT_TIMEOUT = Duration.ofHours(1);

  private final QueueSession session;
  private final Settings settings;
  private final RecordDecoder<K, V> decoder;
  private final Consumer<StagedClose> onClose;

  /** Creates a subscription and starts its workers. */
  public static <K, V> QueueWorkers<K, V> start(
      ClientContext context,
      RunningJobs jobs,
      QueueConsumerConfig config,
      RecordDecoder<K, V> decoder,
      Handler<QueueRecord<K, V>> handler,
      Consumer<StagedClose> onClose) {
    int wanted = handler.takesBatches() ? config.batchSize() : 1;
    int twoEach = (int) Math.min(MAX_PREFETCH, 2L * wanted * config.workers());
    int prefetch = config.prefetch().orElse(Math.max(QueueSource.DEFAULT_PREFETCH, twoEach));
    var settings =
        new Settings(
            config.queue(),
            config.workers(),
            config.executor(),
            wanted,
            config.handlerTimeout().isZero() ? DEFAULT_TIMEOUT : config.handlerTimeout(),
            config.classifier());
    var session = new QueueSession(context, jobs, config, prefetch, wanted, false);
    var workers = new QueueWorkers<>(context, session, settings, decoder, handler, onClose);
    session.start(workers::signal);
    workers.start();
    return workers;
  }

  private QueueWorkers(
      ClientContext context,
      QueueSession session,
      Settings settings,
      RecordDecoder<K, V> decoder,
      Handler<QueueRecord<K, V>> handler,
      Consumer<StagedClose> onClose) {
    super(context, session, session.source.engine, settings, handler);
    this.session = session;
    this.settings = settings;
    this.decoder = decoder;
    this.onClose = onClose;
  }

  @Override
  protected @Nullable QueueRecord<K, V> decode(Delivery delivery) throws IOException {
    delivery.inCall = true;
    return delivery.settled
        ? null
        : new LeasedRecord<>(
            session.source, delivery, decoder.decode(delivery.record, delivery.count));
  }

  @Override
  protected void setIdleWorkers(int count) {
    session.source.setDemand((long) count * settings.batchSize());
  }

  @Override
  protected void abandon(List<Delivery> deliveries, boolean counts) {
    for (Call call : calls()) {
      if (deliveries.contains(call.records.get(0))) {
        session.source.markHung(call.records); // The rest of a split batch cannot be the cause.
      }
    }
    session.source.settleByDefault(deliveries, counts ? Settler.RETRY : Settler.ABANDON);
  }

  @Override
  protected void onClosed() {
    onClose.accept(this);
  }

  @Override
  public void pause() {
    super.pause();
    session.lock().run(session.source::releaseUntaken);
  }

  @Override
  public String queue() {
    return settings.name();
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
  public Optional<MillraceException> lastError() {
    return session.lastError();
  }
}
