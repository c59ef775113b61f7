package io.millrace.client;

import io.millrace.client.admin.Admin;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.UnreachableException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.admin.AdminImpl;
import io.millrace.client.internal.fetch.ReaderImpl;
import io.millrace.client.internal.group.ConsumerImpl;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.network.Connections;
import io.millrace.client.internal.produce.ProducerImpl;
import io.millrace.client.internal.util.CallbackExecutor;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The door to a Millrace cluster: connections and metadata, shared by the producers, readers,
 * consumers and the admin made from it. One per application is enough.
 *
 * <p>Owns: one or two event loop threads, one callback thread, one thread per producer; all are
 * daemons and end with close.
 *
 * <p>Threads: all methods from any, close also in a callback.
 *
 * <p>Errors: connect does not wait for a broker, so an application starts without one; {@link
 * #awaitConnected} tells whether one answers.
 */
public final class MillraceClient implements AutoCloseable {

  private static final long CALLBACKS_MILLIS = 10_000;

  private final ClientContext context;
  private final Admin admin;
  private final Set<ProducerImpl> producers = ConcurrentHashMap.newKeySet();
  private final Set<ReaderImpl> readers = ConcurrentHashMap.newKeySet();
  private final Set<ConsumerImpl> consumers = ConcurrentHashMap.newKeySet();
  private final AtomicInteger producerNumber = new AtomicInteger();
  private final AtomicBoolean closeBegun = new AtomicBoolean();
  private final CountDownLatch closeDone = new CountDownLatch(1);

  private MillraceClient(ClientConfig config) {
    this.context = newContext(config);
    this.admin = new AdminImpl(context);
  }

  /** Threads start here; when one cannot, none is left behind. */
  private static ClientContext newContext(ClientConfig config) {
    CallbackExecutor callbacks = new CallbackExecutor(config.clientId());
    Connections connections = null;
    try {
      connections = new Connections(config);
      MetadataCache metadata = new MetadataCache(config, connections);
      return new ClientContext(config, connections, metadata, callbacks);
    } catch (RuntimeException | Error e) {
      if (connections != null) {
        connections.close();
      }
      callbacks.close(0);
      throw e;
    }
  }

  public static MillraceClient connect(ClientConfig config) {
    return new MillraceClient(Checks.notNull("config", config));
  }

  public static MillraceClient connect(String... bootstrap) {
    return connect(ClientConfig.of(bootstrap));
  }

  /**
   * Waits until a broker has answered.
   *
   * @throws UnreachableException with every address and why it failed
   */
  public MillraceClient awaitConnected(long timeoutMillis) {
    try {
      context.metadata().refresh().get(timeoutMillis, TimeUnit.MILLISECONDS);
      return this;
    } catch (TimeoutException e) {
      throw new UnreachableException(
          "no broker answered within " + timeoutMillis + " ms", context.metadata().failures());
    } catch (ExecutionException e) {
      if (e.getCause() instanceof MillraceException failure) {
        throw failure;
      }
      throw new IllegalStateException(e.getCause());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new MillraceException(ErrorCode.INTERRUPTED, "interrupted while connecting");
    }
  }

  public Producer producer(ProducerConfig config) {
    checkOpen();
    String name =
        "millrace-producer-" + context.config().clientId() + "-" + producerNumber.incrementAndGet();
    ProducerImpl producer =
        new ProducerImpl(context, Checks.notNull("config", config), name, producers::remove);
    producers.add(producer);
    if (closeBegun.get()) {
      producer.close(0);
      checkOpen();
    }
    return producer;
  }

  public Reader reader(ReaderConfig config) {
    checkOpen();
    ReaderImpl reader = new ReaderImpl(context, Checks.notNull("config", config), readers::remove);
    readers.add(reader);
    if (closeBegun.get()) {
      reader.close();
      checkOpen();
    }
    return reader;
  }

  /** A member of a group that is polled. */
  public Consumer consumer(ConsumerConfig config) {
    return newConsumer(config, null);
  }

  /** A member of a group that calls this handler from now on. */
  public Consumer consumer(ConsumerConfig config, RecordHandler handler) {
    return newConsumer(config, Checks.notNull("handler", handler));
  }

  private Consumer newConsumer(ConsumerConfig config, RecordHandler handlerOrNull) {
    checkOpen();
    ConsumerImpl consumer =
        new ConsumerImpl(
            context,
            admin,
            () -> producer(new ProducerConfig()),
            Checks.notNull("config", config),
            handlerOrNull,
            consumers::remove);
    consumers.add(consumer);
    if (closeBegun.get()) {
      consumer.close(0);
      checkOpen();
    }
    return consumer;
  }

  public Admin admin() {
    return admin;
  }

  private void checkOpen() {
    if (closeBegun.get()) {
      throw new ClientClosedException("the client is closed", Outcome.NOT_DONE);
    }
  }

  /**
   * Closes consumers when their handlers have returned, producers after a flush within their
   * delivery timeouts, readers, and connections.
   */
  @Override
  public void close() {
    close(ProducerConfig.DEFAULT_DELIVERY_TIMEOUT_MILLIS);
  }

  /**
   * @param timeoutMillis for handlers and the producers' flush, all together
   */
  public void close(long timeoutMillis) {
    Checks.atLeast("timeoutMillis", timeoutMillis, 0);
    if (!closeBegun.compareAndSet(false, true)) {
      awaitOtherClose(timeoutMillis);
      return;
    }
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    for (ConsumerImpl consumer : consumers) {
      long left = TimeUnit.NANOSECONDS.toMillis(deadline - System.nanoTime());
      consumer.close(Math.max(0, left));
    }
    for (ProducerImpl producer : producers) {
      long left = TimeUnit.NANOSECONDS.toMillis(deadline - System.nanoTime());
      producer.close(Math.max(0, left));
    }
    readers.forEach(ReaderImpl::close);
    context.metadata().close();
    context.connections().close();
    context.callbacks().close(CALLBACKS_MILLIS);
    closeDone.countDown();
  }

  private void awaitOtherClose(long timeoutMillis) {
    if (context.callbacks().onCallbackThread()) {
      return;
    }
    try {
      closeDone.await(timeoutMillis, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Cuts every connection without a word, as when the process dies; for tests. */
  public void abandon() {
    context.connections().close();
  }

  /** Asks a broker now; for tests and diagnosis. */
  void refreshMetadata() {
    context.metadata().refreshSoon();
  }

  /** What is known of brokers and topics now; for tests and diagnosis. */
  ClusterView view() {
    return context.metadata().view();
  }
}
