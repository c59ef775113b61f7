package io.millrace.client.internal.group.source;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.HandlerObserver;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Handler;
import io.millrace.client.internal.engine.RecordDecoder;
import io.millrace.client.internal.engine.Stall;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.produce.ProducerRecords;
import io.millrace.client.internal.transaction.TransactionalProducerImpl;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.producer.HandlerTransaction;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.producer.SendObserver;
import io.millrace.client.producer.TransactionalHandler;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/**
 * A subscription whose handler writes into a {@link CallResult}, which a {@link Committer} then
 * commits. The engine sees an ordinary handler of single records.
 */
public final class TransactionalSubscription<K, V> extends HandlerSubscription<K, V> {

  /** The default prefetch. The records of a transaction keep their credit until it has ended. */
  private static final int PREFETCH = 10_000;

  private static final Duration MIN_TRANSACTION_TIMEOUT = Duration.ofSeconds(10);

  /** The application's handler, and the serdes of the records that it sends. */
  public record Body<K, V, A, B>(
      TransactionalHandler<K, V, A, B> handler, Serde<A> keySerde, Serde<B> valueSerde) {

    public Body {
      Checks.notNull("handler", handler);
      Checks.notNull("sentKeySerde", keySerde);
      Checks.notNull("sentValueSerde", valueSerde);
    }

    @SuppressWarnings("unchecked") // The subscription's own decoder has made the record.
    private void call(ConsumerConfig config, CallResult result) throws Exception {
      var transaction = new OpenCall<>(config, this, result);
      try {
        handler.handle((ConsumerRecord<K, V>) result.delivered, transaction);
      } finally {
        transaction.seal();
      }
    }
  }

  private final Committer committer;

  /**
   * @param producer an unused producer with the {@link #transactionalId} and the {@link
   *     #producerConfig}, which this subscription closes
   */
  public TransactionalSubscription(
      ClientContext context,
      ConsumerConfig config,
      RecordDecoder<K, V> decoder,
      FailurePublisher publisher,
      Body<K, V, ?, ?> body,
      TransactionalProducerImpl<byte[], byte[]> producer) {
    super(
        context,
        config,
        decoder,
        publisher,
        PREFETCH,
        CallResult::new,
        Handler.<CallResult>blocking(result -> body.call(config, result))
            .observed(
                config.observers(),
                results ->
                    new HandlerObserver.Call(
                        config.group(), null, List.of(results.get(0).delivered))));
    this.committer = new Committer(session, finalActions, producer, this::onRecordsReady);
    source.committer = committer;
    session.revocations.endAcksWithNotice();
  }

  /**
   * Returns an id that begins with the group's name, for ACLs. The claims of the partitions fence a
   * predecessor, so the id need not be stable (KIP-447). If it is, a restart need not wait for the
   * timeout of the transaction that a crash has left open.
   */
  public static String transactionalId(ConsumerConfig config) {
    String instance = config.instanceId();
    return config.group() + "-" + (instance.isEmpty() ? UUID.randomUUID() : instance);
  }

  /**
   * Returns these settings with the subscription's timeouts. The transaction of a crashed member
   * then ends when its partitions move. A send fails before that, which shows whose topic is at
   * fault.
   */
  public static ProducerConfig producerConfig(ConsumerConfig config, ProducerConfig sends) {
    Duration timeout =
        config.sessionTimeout().compareTo(MIN_TRANSACTION_TIMEOUT) > 0
            ? config.sessionTimeout()
            : MIN_TRANSACTION_TIMEOUT;
    Duration deliveryTimeout = timeout.minus(timeout.dividedBy(5));
    return new ProducerConfig(
        sends.linger(),
        sends.batchBytes(),
        sends.compression(),
        sends.bufferBytes(),
        deliveryTimeout,
        deliveryTimeout,
        sends.requestTimeout(),
        sends.maxInFlightPerPartition(),
        sends.retryBackoff(),
        sends.retryBackoffMax(),
        timeout);
  }

  @Override
  List<Thread> newThreads() {
    return Stream.concat(
            super.newThreads().stream(), Stream.of(workers.newThread("commit", committer::run)))
        .toList();
  }

  @Override
  public boolean ack(ConsumerRecord<?, ?> record) {
    throw new IllegalStateException(
        "this ack would commit without what the handler has sent; use HandlerTransaction.ack");
  }

  @Override
  public void commit(Duration timeout) {
    Deadline deadline = Deadline.after(Checks.millis("timeout", timeout, 0));
    boolean inHandler = workers.isInHandler(); // A seek waits for the handler, not the reverse.
    lock.run(() -> committer.awaitResults(deadline, !inHandler));
    super.commit(Duration.ofMillis(deadline.remainingMillis()));
  }

  @Override
  void seekTo(Map<TopicPartition, Long> offsets) {
    session.seekAfterResults(offsets);
  }

  @Override
  public List<PendingRecord> withdraw(AssignedPartition partition) {
    committer.retryNow();
    return super.withdraw(partition);
  }

  @Override
  Stream<Stall> problems() {
    return Stream.concat(committer.stall().stream(), super.problems());
  }

  @Override
  void releaseResources() {
    super.releaseResources();
    committer.close();
  }

  /** The handler's view of its result. */
  private static final class OpenCall<A, B> implements HandlerTransaction<A, B> {
    private final ConsumerConfig config;
    private final Body<?, ?, A, B> body;
    private final CallResult result;
    private boolean sealed;

    OpenCall(ConsumerConfig config, Body<?, ?, A, B> body, CallResult result) {
      this.config = config;
      this.body = body;
      this.result = result;
      if (config.ackMode() != AckMode.MANUAL) {
        result.acks.add(result.record);
      }
    }

    @Override
    @SuppressWarnings("unchecked") // The key is an A or null; see ProducerRecord.
    public synchronized void send(ProducerRecord<? super A, B> record) {
      checkNotSealed();
      Checks.notNull("record", record);
      var unused = observe((ProducerRecord<A, B>) record, config.observers().size());
    }

    /** Adds a record inside the first observers, of which the last is the outermost. */
    private CompletableFuture<RecordMetadata> observe(ProducerRecord<A, B> record, int observers) {
      if (observers == 0) {
        add(record);
        return result.outcome;
      }
      return config.observers().get(observers - 1) instanceof SendObserver observer
          ? observer.observeSend(record, observed -> observe(observed, observers - 1))
          : observe(record, observers - 1);
    }

    private void add(ProducerRecord<A, B> record) {
      var copy = ProducerRecords.copyOf(Serdes.serialize(record, body.keySerde, body.valueSerde));
      result.bytes += CallResult.OVERHEAD_BYTES + ProducerRecords.bytesOf(copy);
      result.sends.add(copy);
    }

    @Override
    public synchronized boolean ack(ConsumerRecord<?, ?> record) {
      checkNotSealed();
      Checks.notNull("record", record);
      requireManualAcks(config);
      var session = result.record.partition().session();
      PendingRecord pending = session.lock().get(() -> session.findPending(record));
      return pending != null && result.acks.add(pending);
    }

    synchronized void seal() {
      sealed = true;
    }

    private void checkNotSealed() {
      if (sealed) {
        throw new IllegalStateException(
            "the handler has returned; use its transaction only during the call");
      }
    }
  }
}
