package io.millrace.client.internal.network;

import com.google.protobuf.Message;
import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.client.internal.util.TicksEventLoop;
import io.millrace.common.Outcome;
import io.netty.buffer.ByteBuf;
import io.netty.channel.EventLoop;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A client's event loop and its connections, one per broker address. Connections open on demand.
 * Thread-safe.
 */
public final class Connections {

  private static final Logger LOG = LoggerFactory.getLogger(Connections.class);
  private static final long SHUTDOWN_MILLIS = 10_000;

  private final ClientSettings config;
  private final FatalErrorHandler errors;
  private final Handshake handshake = new Handshake();
  private final EventLoop loop;
  private final TcpConnector connector;
  private final Map<BrokerAddress, BrokerConnection> connections = new ConcurrentHashMap<>();
  private final List<Runnable> writableListeners = new CopyOnWriteArrayList<>();
  private volatile boolean closed;

  public Connections(ClientSettings config, FatalErrorHandler errors) {
    this.config = config;
    this.errors = errors;
    this.loop = new TicksEventLoop("millrace-io-" + config.clientId());
    this.connector = new TcpConnector(config, errors);
  }

  /**
   * Sends one request, without retries.
   *
   * @param expectedBroker the broker id that must be at this address, or 0 for any
   * @param payload released by this class; may be null
   * @param timeoutMillis includes the time to connect
   */
  public <R extends Message> void send(
      BrokerAddress address,
      int expectedBroker,
      Api<R> api,
      Message header,
      @Nullable ByteBuf payload,
      long timeoutMillis,
      ResponseHandler<R> handler) {
    PendingRequest<R> request =
        new PendingRequest<>(api, header, payload, timeoutMillis, expectedBroker, handler);
    execute(
        () -> connection(address).send(request),
        () -> request.fail(errors.closedError("the client is closed", Outcome.NOT_DONE)));
  }

  /** Connects in the background, unless already connected or backing off after a failure. */
  public void open(BrokerAddress address) {
    execute(() -> connection(address).open());
  }

  private BrokerConnection connection(BrokerAddress address) {
    Runnable onWritable = () -> writableListeners.forEach(Runnable::run);
    return connections.computeIfAbsent(
        address,
        key -> new BrokerConnection(key, config, handshake, connector, loop, errors, onWritable));
  }

  /** Closes the connections to all other addresses. */
  public void retain(Collection<BrokerAddress> addresses) {
    execute(
        () -> {
          for (BrokerAddress address : connections.keySet()) {
            if (!addresses.contains(address)) {
              connections.remove(address).shutdown("the address no longer belongs to a broker");
            }
          }
        });
  }

  public boolean isReady(BrokerAddress address) {
    BrokerConnection connection = connections.get(address);
    return connection != null && connection.isReady();
  }

  /** Returns true if requests are pending and no response has arrived for the given time. */
  public boolean isSilent(BrokerAddress address, long nanos) {
    BrokerConnection connection = connections.get(address);
    return connection != null && connection.isSilent(nanos);
  }

  public boolean isWritable(BrokerAddress address) {
    BrokerConnection connection = connections.get(address);
    return connection == null || connection.isWritable();
  }

  /** Returns whether a broker has let this client in without a login. */
  public boolean loginsAreOff() {
    return handshake.loginsAreOff();
  }

  /** Returns the broker's maximum request size, or 0 before the handshake. */
  public int maxFrameBytes(BrokerAddress address) {
    BrokerConnection connection = connections.get(address);
    return connection == null ? 0 : connection.maxFrameBytes();
  }

  /** Returns the state or last error of each connection, for error messages. */
  public Map<String, String> failures(Collection<BrokerAddress> addresses) {
    Map<String, String> reasons = new TreeMap<>();
    for (BrokerAddress address : addresses) {
      BrokerConnection connection = connections.get(address);
      reasons.put(
          address.toString(), connection == null ? "not tried yet" : connection.lastFailure());
    }
    return reasons;
  }

  /** Adds a listener that runs on the event loop when a connection becomes writable or closes. */
  public void addWritableListener(Runnable listener) {
    writableListeners.add(listener);
  }

  public void removeWritableListener(Runnable listener) {
    writableListeners.remove(listener);
  }

  /** Like {@link #execute(Runnable)}, after a delay. */
  public void schedule(Runnable task, long delayNanos) {
    execute(() -> loop.schedule(() -> errors.run(task), delayNanos, TimeUnit.NANOSECONDS));
  }

  /** Runs a task on the event loop, unless the client closes first. Anything it throws is fatal. */
  public void execute(Runnable task) {
    execute(task, () -> LOG.trace("Dropping a task because the client is closed"));
  }

  private void execute(Runnable task, Runnable ifClosed) {
    try {
      loop.execute(() -> errors.run(closed ? ifClosed : task));
    } catch (RejectedExecutionException e) {
      ifClosed.run();
    }
  }

  /** Fails pending requests and waits for the event loop to terminate. */
  public synchronized void close() {
    if (closed) {
      return;
    }
    // Queued, so that requests submitted earlier are still written, such as a final heartbeat.
    loop.submit(() -> errors.run(this::closeConnections)).awaitUninterruptibly(SHUTDOWN_MILLIS);
    loop.shutdownGracefully(0, SHUTDOWN_MILLIS, TimeUnit.MILLISECONDS)
        .awaitUninterruptibly(SHUTDOWN_MILLIS);
  }

  private void closeConnections() {
    closed = true;
    connections.values().forEach(connection -> connection.shutdown("the client was closed"));
  }
}
