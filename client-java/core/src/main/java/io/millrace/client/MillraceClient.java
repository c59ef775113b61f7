package io.millrace.client;

import io.millrace.client.admin.Admin;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.AsyncRecordHandler;
import io.millrace.client.consumer.BatchHandler;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.HandlerObserver.Call;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.UnreachableException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.admin.AdminImpl;
import io.millrace.client.internal.engine.Handler;
import io.millrace.client.internal.engine.RecordDecoder;
import io.millrace.client.internal.fetch.ReaderImpl;
import io.millrace.client.internal.group.source.AbstractGroupMember;
import io.millrace.client.internal.group.source.FailurePublisher;
import io.millrace.client.internal.group.source.HandlerSubscription;
import io.millrace.client.internal.group.source.PollingConsumer;
import io.millrace.client.internal.group.source.TransactionalSubscription;
import io.millrace.client.internal.produce.ProducerImpl;
import io.millrace.client.internal.queue.PollingQueueConsumer;
import io.millrace.client.internal.queue.QueueWorkers;
import io.millrace.client.internal.queue.RunningJobs;
import io.millrace.client.internal.transaction.TransactionalProducerImpl;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.internal.view.TableViewImpl;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.TransactionalHandler;
import io.millrace.client.producer.TransactionalProducer;
import io.millrace.client.queue.AsyncQueueHandler;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueHandler;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.client.view.TableView;
import io.millrace.client.view.TableViewConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * The entry point of the client API. It creates producers, consumers, readers and the admin, which
 * share its connections and metadata. It is thread-safe, and one per application is enough.
 *
 * <pre>{@code
 * try (MillraceClient client = MillraceClient.connect("localhost:19801")) {
 *   client.admin().declareTopic(TopicSpec.of("orders", 12, 3)).join();
 *
 *   Producer<String, String> producer = client.producer(Serdes.string(), Serdes.string());
 *   producer.send(ProducerRecord.of("orders", "anna", "bread")).join();
 * }
 * }</pre>
 *
 * <b>Threads.</b> A client runs one network thread, one callback thread and one thread per
 * producer. They are daemon threads and stop when it closes.
 *
 * <p><b>Errors.</b> Broker and network failures are retried. An {@link Error} or a bug on one of
 * the client's threads is fatal: the client fails its pending operations with that cause, closes,
 * and notifies {@link ClientConfig.Builder#errorListener}. It never exits the JVM.
 */
public final class MillraceClient implements AutoCloseable {

  private static final Duration DEFAULT_CLOSE_TIMEOUT = Duration.ofMinutes(2);

  private final ClientContext context;
  private final RunningJobs queueJobs = new RunningJobs();
  private final Admin admin;
  private final Set<Producer<?, ?>> producers = ConcurrentHashMap.newKeySet();
  private final Set<TransactionalProducerImpl<?, ?>> transactionalProducers =
      ConcurrentHashMap.newKeySet();
  private final Set<Reader<?, ?>> readers = ConcurrentHashMap.newKeySet();
  private final Set<TableView<?, ?>> views = ConcurrentHashMap.newKeySet();
  private final Set<StagedClose> consumers = ConcurrentHashMap.newKeySet();
  private final AtomicInteger producerNumber = new AtomicInteger();
  private final AtomicBoolean closeBegun = new AtomicBoolean();
  private final CountDownLatch closeDone = new CountDownLatch(1);

  private MillraceClient(ClientConfig config) {
    this.context = new ClientContext(config.settings(), () -> close(Duration.ZERO));
    try {
      this.admin = new AdminImpl(context); // Loads the protobuf runtime.
    } catch (LinkageError e) {
      context.close();
      throw e;
    }
  }

  /**
   * Creates a client. Connections open in the background, so this succeeds while the brokers are
   * down; see {@link #awaitConnected}.
   *
   * @throws IllegalStateException if a required library fails to load
   */
  public static MillraceClient connect(ClientConfig config) {
    try {
      return new MillraceClient(Checks.notNull("config", config));
    } catch (LinkageError e) {
      throw new IllegalStateException(
          "cannot start the client: " + FatalErrorHandler.describe(e), e);
    }
  }

  /** Creates a client from properties; see {@link ClientConfig#builder(Properties)}. */
  public static MillraceClient connect(Properties properties) {
    return connect(ClientConfig.from(properties));
  }

  /** Creates a client with default settings for the given {@code host:port} addresses. */
  public static MillraceClient connect(String... bootstrap) {
    return connect(ClientConfig.of(bootstrap));
  }

  /**
   * Waits until a broker has responded, and returns this client.
   *
   * @param timeout how long to wait, which may be longer than the request timeout
   * @throws UnreachableException on timeout, with the error for each address
   * @throws io.millrace.client.errors.AuthenticationException if TLS or the login fails
   */
  public MillraceClient awaitConnected(Duration timeout) {
    Deadline deadline = Deadline.after(Checks.millis("timeout", timeout, 0));
    do {
      if (refreshMetadata(deadline)) {
        return this;
      }
    } while (deadline.remainingMillis() > 0);
    throw new UnreachableException(
        "no broker responded within " + deadline.timeoutMillis() + " ms",
        context.metadata().failures());
  }

  /** Returns false if no broker responds before the deadline or within the request timeout. */
  private boolean refreshMetadata(Deadline deadline) {
    try {
      context.metadata().refresh().get(deadline.remainingMillis(), TimeUnit.MILLISECONDS);
      return true;
    } catch (TimeoutException e) {
      return false;
    } catch (ExecutionException e) {
      if (e.getCause() instanceof UnreachableException) {
        return false;
      }
      if (e.getCause() instanceof MillraceException failure) {
        throw failure;
      }
      throw new IllegalStateException(e.getCause());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new MillraceException(ErrorCode.INTERRUPTED, "interrupted while connecting");
    }
  }

  /** Creates a producer of byte arrays with default settings. */
  public Producer<byte[], byte[]> producer() {
    return producer(Serdes.bytes(), Serdes.bytes());
  }

  /** Creates a producer of byte arrays. */
  public Producer<byte[], byte[]> producer(ProducerConfig config) {
    return producer(config, Serdes.bytes(), Serdes.bytes());
  }

  /** Creates a producer with default settings. */
  public <K, V> Producer<K, V> producer(Serde<K> keySerde, Serde<V> valueSerde) {
    return producer(ProducerConfig.builder().build(), keySerde, valueSerde);
  }

  /**
   * Creates a producer.
   *
   * @throws MillraceException if the library of the configured codec is not available
   */
  public <K, V> Producer<K, V> producer(
      ProducerConfig config, Serde<K> keySerde, Serde<V> valueSerde) {
    checkOpen();
    Producer<K, V> producer =
        new ProducerImpl<>(context, config, keySerde, valueSerde, senderName(), producers::remove);
    producers.add(producer);
    checkStillOpen(() -> producer.close(Duration.ZERO));
    return producer;
  }

  /** Creates a transactional producer with default settings. */
  public <K, V> TransactionalProducer<K, V> transactionalProducer(
      String transactionalId, Serde<K> keySerde, Serde<V> valueSerde) {
    return transactionalProducer(
        transactionalId, ProducerConfig.builder().build(), keySerde, valueSerde);
  }

  /**
   * Creates a transactional producer. It takes over the id only with its first transaction.
   *
   * @throws MillraceException if the library of the configured codec is not available
   */
  public <K, V> TransactionalProducer<K, V> transactionalProducer(
      String transactionalId, ProducerConfig config, Serde<K> keySerde, Serde<V> valueSerde) {
    return newTransactionalProducer(transactionalId, config, keySerde, valueSerde);
  }

  private <K, V> TransactionalProducerImpl<K, V> newTransactionalProducer(
      String transactionalId, ProducerConfig config, Serde<K> keySerde, Serde<V> valueSerde) {
    checkOpen();
    Checks.transactionalId(transactionalId);
    var sends = new ProducerImpl<>(context, config, keySerde, valueSerde, senderName(), p -> {});
    var producer =
        new TransactionalProducerImpl<>(
            context, transactionalId, config, sends, transactionalProducers::remove);
    transactionalProducers.add(producer);
    checkStillOpen(() -> producer.close(Duration.ZERO));
    return producer;
  }

  private String senderName() {
    int number = producerNumber.incrementAndGet();
    return "millrace-producer-" + context.config().clientId() + "-" + number;
  }

  /** Creates a reader of byte arrays with default settings. */
  public Reader<byte[], byte[]> reader() {
    return reader(Serdes.bytes(), Serdes.bytes());
  }

  /** Creates a reader of byte arrays. */
  public Reader<byte[], byte[]> reader(ReaderConfig config) {
    return reader(config, Serdes.bytes(), Serdes.bytes());
  }

  /** Creates a reader with default settings. */
  public <K, V> Reader<K, V> reader(Serde<K> keySerde, Serde<V> valueSerde) {
    return reader(ReaderConfig.builder().build(), keySerde, valueSerde);
  }

  /** Creates a reader. It has no partitions until the application assigns some. */
  public <K, V> Reader<K, V> reader(ReaderConfig config, Serde<K> keySerde, Serde<V> valueSerde) {
    checkOpen();
    Reader<K, V> reader = new ReaderImpl<>(context, config, keySerde, valueSerde, readers::remove);
    readers.add(reader);
    checkStillOpen(reader::close);
    return reader;
  }

  /** Creates a table view with default settings. It loads the topic in the background. */
  public <K, V> TableView<K, V> tableView(String topic, Serde<K> keySerde, Serde<V> valueSerde) {
    return tableView(TableViewConfig.of(topic), keySerde, valueSerde, null);
  }

  /** Creates a table view that reports its changes to the listener, unless that is null. */
  public <K, V> TableView<K, V> tableView(
      TableViewConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      TableView.@Nullable Listener<K, V> listener) {
    checkOpen();
    var view = new TableViewImpl<>(context, config, keySerde, valueSerde, listener);
    views.add(view);
    view.start(() -> views.remove(view));
    checkStillOpen(view::close);
    return view;
  }

  /** Joins a consumer group and returns a consumer of byte arrays to poll. */
  public Consumer<byte[], byte[]> consumer(ConsumerConfig config) {
    return consumer(config, Serdes.bytes(), Serdes.bytes());
  }

  /** Joins a consumer group in the background and returns a consumer to poll. */
  public <K, V> Consumer<K, V> consumer(
      ConsumerConfig config, Serde<K> keySerde, Serde<V> valueSerde) {
    checkOpen();
    FailurePublisher publisher = new FailurePublisher(context, admin, this::producer);
    return start(
        new PollingConsumer<>(
            context, config, new RecordDecoder<>(keySerde, valueSerde), publisher));
  }

  /** Joins a consumer group and calls the handler with byte array records. */
  public Subscription subscribe(ConsumerConfig config, RecordHandler<byte[], byte[]> handler) {
    return subscribe(config, Serdes.bytes(), Serdes.bytes(), handler);
  }

  /** Joins a consumer group in the background and calls the handler on worker threads. */
  public <K, V> Subscription subscribe(
      ConsumerConfig config, Serde<K> keySerde, Serde<V> valueSerde, RecordHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return joinGroup(config, keySerde, valueSerde, Handler.blocking(handler::handle));
  }

  /**
   * Joins a consumer group in the background and calls the handler with batches of records.
   *
   * @throws IllegalArgumentException in {@link AckMode#AT_MOST_ONCE}
   */
  public <K, V> Subscription subscribeBatch(
      ConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      BatchHandler<ConsumerRecord<K, V>> handler) {
    Checks.notNull("handler", handler);
    if (Checks.notNull("config", config).ackMode() == AckMode.AT_MOST_ONCE) {
      throw new IllegalArgumentException(
          "ackMode is AT_MOST_ONCE, but a batch handler gets the records of a failed batch again; use another mode, or poll");
    }
    return joinGroup(config, keySerde, valueSerde, Handler.batch(handler::handle));
  }

  /** Joins a consumer group in the background and calls a handler that returns a stage. */
  public <K, V> Subscription subscribeAsync(
      ConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      AsyncRecordHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return joinGroup(config, keySerde, valueSerde, Handler.async(handler::handle));
  }

  /**
   * Joins a consumer group in the background and calls a handler whose sends and acks commit
   * together. The last two serdes are those of the records that it sends.
   *
   * @throws IllegalArgumentException in {@link AckMode#AT_MOST_ONCE}
   */
  public <K, V, A, B> Subscription subscribeTransactional(
      ConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      Serde<A> sentKeySerde,
      Serde<B> sentValueSerde,
      TransactionalHandler<K, V, A, B> handler) {
    ProducerConfig sends = ProducerConfig.builder().build();
    return subscribeTransactional(
        config, keySerde, valueSerde, sends, sentKeySerde, sentValueSerde, handler);
  }

  /**
   * Like the method without {@code sends}, with settings such as the compression of the sent
   * records. The subscription chooses their timeouts itself, from its session timeout.
   */
  public <K, V, A, B> Subscription subscribeTransactional(
      ConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      ProducerConfig sends,
      Serde<A> sentKeySerde,
      Serde<B> sentValueSerde,
      TransactionalHandler<K, V, A, B> handler) {
    if (Checks.notNull("config", config).ackMode() == AckMode.AT_MOST_ONCE) {
      throw new IllegalArgumentException(
          "ackMode is AT_MOST_ONCE, but a transactional handler acknowledges a record together with what it sends; use another mode");
    }
    var decoder = new RecordDecoder<>(keySerde, valueSerde);
    var body = new TransactionalSubscription.Body<>(handler, sentKeySerde, sentValueSerde);
    var producer =
        newTransactionalProducer(
            TransactionalSubscription.transactionalId(config),
            TransactionalSubscription.producerConfig(config, Checks.notNull("sends", sends)),
            Serdes.bytes(),
            Serdes.bytes());
    FailurePublisher publisher = new FailurePublisher(context, admin, this::producer);
    return start(
        new TransactionalSubscription<>(context, config, decoder, publisher, body, producer));
  }

  private <K, V> Subscription joinGroup(
      ConsumerConfig config,
      Serde<K> keys,
      Serde<V> values,
      Handler<ConsumerRecord<K, V>> handler) {
    checkOpen();
    Checks.notNull("config", config);
    FailurePublisher publisher = new FailurePublisher(context, admin, this::producer);
    Handler<ConsumerRecord<K, V>> observed =
        handler.observed(
            config.observers(), records -> new Call(config.group(), null, List.copyOf(records)));
    return start(
        new HandlerSubscription<>(
            context, config, new RecordDecoder<>(keys, values), publisher, observed));
  }

  private <M extends AbstractGroupMember<?, ?>> M start(M member) {
    consumers.add(member.closer());
    member.start(() -> consumers.remove(member.closer()));
    checkStillOpen(() -> member.close(Duration.ZERO));
    return member;
  }

  /** Returns a consumer of a queue's byte array records to poll. */
  public QueueConsumer<byte[], byte[]> queueConsumer(QueueConsumerConfig config) {
    return queueConsumer(config, Serdes.bytes(), Serdes.bytes());
  }

  /** Returns a consumer of a queue to poll. It leases no records before the first poll. */
  public <K, V> QueueConsumer<K, V> queueConsumer(
      QueueConsumerConfig config, Serde<K> keySerde, Serde<V> valueSerde) {
    checkOpen();
    return register(
        new PollingQueueConsumer<>(
            context,
            queueJobs,
            config,
            new RecordDecoder<>(keySerde, valueSerde),
            consumers::remove));
  }

  /** Consumes a queue and calls the handler with byte array records. */
  public QueueSubscription subscribeQueue(
      QueueConsumerConfig config, QueueHandler<byte[], byte[]> handler) {
    return subscribeQueue(config, Serdes.bytes(), Serdes.bytes(), handler);
  }

  /** Consumes a queue in the background and calls the handler on worker threads. */
  public <K, V> QueueSubscription subscribeQueue(
      QueueConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      QueueHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return startWorkers(config, keySerde, valueSerde, Handler.blocking(handler::handle));
  }

  /**
   * Consumes a queue in the background and calls the handler with batches of records. An ordered
   * queue leases one record per key, so a batch has no more records than there are keys.
   */
  public <K, V> QueueSubscription subscribeQueueBatch(
      QueueConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      BatchHandler<QueueRecord<K, V>> handler) {
    Checks.notNull("handler", handler);
    return startWorkers(config, keySerde, valueSerde, Handler.batch(handler::handle));
  }

  /** Consumes a queue in the background and calls a handler that returns a stage. */
  public <K, V> QueueSubscription subscribeQueueAsync(
      QueueConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      AsyncQueueHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return startWorkers(config, keySerde, valueSerde, Handler.async(handler::handle));
  }

  private <K, V> QueueSubscription startWorkers(
      QueueConsumerConfig config,
      Serde<K> keys,
      Serde<V> values,
      Handler<QueueRecord<K, V>> handler) {
    checkOpen();
    Checks.notNull("config", config);
    Handler<QueueRecord<K, V>> observed =
        handler.observed(
            config.observers(),
            jobs ->
                new Call(
                    null,
                    config.queue(),
                    jobs.stream().<ConsumerRecord<?, ?>>map(QueueRecord::record).toList()));
    var decoder = new RecordDecoder<>(keys, values);
    return register(
        QueueWorkers.start(context, queueJobs, config, decoder, observed, consumers::remove));
  }

  private <M extends StagedClose> M register(M member) {
    consumers.add(member);
    checkStillOpen(() -> member.close(Duration.ZERO));
    return member;
  }

  /** Returns the operations on topics, offsets, consumer groups and queues. */
  public Admin admin() {
    return admin;
  }

  private void checkOpen() {
    if (closeBegun.get() || context.errors().hasFailed()) {
      throw context.closedError("client");
    }
  }

  /**
   * Closes a new producer, consumer or reader and throws, if the client has begun to close since
   * {@link #checkOpen}. The closing thread may have missed it.
   */
  private void checkStillOpen(Runnable closeCreated) {
    if (closeBegun.get()) {
      closeCreated.run();
      checkOpen();
    }
  }

  /** Closes the client with a timeout of two minutes; see {@link #close(Duration)}. */
  @Override
  public void close() {
    close(DEFAULT_CLOSE_TIMEOUT);
  }

  /**
   * Closes all consumers, producers, readers and connections, and aborts open transactions. May be
   * called from a callback, and more than once. When called from a handler, this method returns
   * immediately, and closing continues in the background after that handler has returned.
   *
   * @param timeout the total time to wait for running handlers and unacknowledged records. If
   *     brokers do not respond, the last requests of the consumers take about two seconds more.
   */
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    boolean inHandler = consumers.stream().anyMatch(StagedClose::isInHandler);
    if (!closeBegun.compareAndSet(false, true)) {
      context.awaitOtherClose(closeDone, inHandler ? 0 : timeoutMillis);
      return;
    }
    Deadline deadline = Deadline.after(timeoutMillis);
    List<StagedClose> members = List.copyOf(consumers);
    if (inHandler) {
      members.forEach(StagedClose::beginClose);
      Thread thread = new Thread(() -> close(members, deadline), "millrace-close");
      thread.setDaemon(false); // The JVM must not exit before the last commit.
      thread.start();
    } else {
      close(members, deadline);
    }
  }

  private void close(List<StagedClose> members, Deadline deadline) {
    try {
      members.forEach(StagedClose::beginClose);
      members.forEach(member -> member.drain(deadline.remainingMillis()));
      members.forEach(member -> member.close(Duration.ofMillis(deadline.remainingMillis())));
      producers.forEach(producer -> producer.close(Duration.ofMillis(deadline.remainingMillis())));
      transactionalProducers.forEach(p -> p.close(Duration.ofMillis(deadline.remainingMillis())));
      readers.forEach(Reader::close);
      views.forEach(TableView::close);
    } finally {
      context.close();
      closeDone.countDown();
    }
  }

  /** Visible for tests. */
  ClientContext context() {
    return context;
  }
}
