package io.millrace.client.internal.network;

import com.google.protobuf.Message;
import io.millrace.client.ClientConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.netty.buffer.ByteBuf;
import io.netty.channel.EventLoop;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.nio.NioIoHandler;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.EventExecutor;
import io.netty.util.concurrent.Future;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * All connections of a client, one per broker address.
 *
 * <p>Owns: the event loops and the links. Threads: any. Errors: see {@link ResponseHandler}.
 */
public final class Connections {

  private static final long SHUTDOWN_MILLIS = 10_000;

  private final ClientConfig config;
  private final ClusterIdentity cluster = new ClusterIdentity();
  private final MultiThreadIoEventLoopGroup loops;
  private final TcpConnector connector;
  private final Map<BrokerAddress, BrokerConnection> connections = new ConcurrentHashMap<>();
  private final List<Runnable> writableListeners = new CopyOnWriteArrayList<>();
  private volatile boolean closed;

  public Connections(ClientConfig config) {
    this.config = config;
    this.loops =
        new MultiThreadIoEventLoopGroup(
            config.ioThreads(),
            new DefaultThreadFactory("millrace-io-" + config.clientId(), true),
            NioIoHandler.newFactory());
    this.connector = new TcpConnector(config);
  }

  /**
   * Sends one request.
   *
   * @param expectedBroker the id that must answer at this address, 0 = any
   * @param payload taken over, may be null
   */
  public <R extends Message> void send(
      BrokerAddress address,
      int expectedBroker,
      Api<R> api,
      Message header,
      ByteBuf payload,
      long timeoutMillis,
      ResponseHandler<R> handler) {
    PendingRequest<R> request =
        new PendingRequest<>(api, header, payload, timeoutMillis, expectedBroker, handler);
    if (closed) {
      request.fail(closedError());
      return;
    }
    connection(address).send(request);
  }

  /** Connects in the background, unless it is connected or failed a moment ago. */
  public void open(BrokerAddress address) {
    if (!closed) {
      connection(address).open();
    }
  }

  private BrokerConnection connection(BrokerAddress address) {
    BrokerConnection connection = connections.get(address);
    return connection != null ? connection : connections.computeIfAbsent(address, this::newLink);
  }

  private BrokerConnection newLink(BrokerAddress address) {
    return new BrokerConnection(
        address,
        config,
        cluster,
        connector,
        (EventLoop) loops.next(),
        () -> writableListeners.forEach(Runnable::run));
  }

  /** Closes connections to addresses that no broker has any more. */
  public void retain(Collection<BrokerAddress> addresses) {
    for (Map.Entry<BrokerAddress, BrokerConnection> e : connections.entrySet()) {
      if (!addresses.contains(e.getKey()) && connections.remove(e.getKey(), e.getValue())) {
        BrokerConnection connection = e.getValue();
        connection.loop().execute(() -> connection.shutdown("no broker has this address any more"));
      }
    }
  }

  public boolean isReady(BrokerAddress address) {
    BrokerConnection connection = connections.get(address);
    return connection != null && connection.isReady();
  }

  /** Answers are owed there, and nothing was read for so long. */
  public boolean isSilent(BrokerAddress address, long nanos) {
    BrokerConnection connection = connections.get(address);
    return connection != null && connection.isSilent(nanos);
  }

  public boolean isWritable(BrokerAddress address) {
    BrokerConnection connection = connections.get(address);
    return connection == null || connection.isWritable();
  }

  /** What the broker there takes at most, 0 while unknown. */
  public int maxFrameBytes(BrokerAddress address) {
    BrokerConnection connection = connections.get(address);
    return connection == null ? 0 : connection.maxFrameBytes();
  }

  /** Why the last connection to each of these addresses failed. */
  public Map<String, String> failures(Collection<BrokerAddress> addresses) {
    Map<String, String> reasons = new TreeMap<>();
    for (BrokerAddress address : addresses) {
      BrokerConnection connection = connections.get(address);
      reasons.put(
          address.toString(), connection == null ? "not tried yet" : connection.lastFailure());
    }
    return reasons;
  }

  /** Called on an event loop when a connection takes bytes again, or ended. */
  public void addWritableListener(Runnable listener) {
    writableListeners.add(listener);
  }

  public void removeWritableListener(Runnable listener) {
    writableListeners.remove(listener);
  }

  public ClusterIdentity cluster() {
    return cluster;
  }

  /** For timers that must not block. */
  public EventExecutor timer() {
    return loops.next();
  }

  /**
   * Runs the task on an event loop after that time.
   *
   * @param onClosed told instead when the client is closed before: whoever waits for what the task
   *     would have brought must hear of it
   */
  public void schedule(Runnable task, long delayNanos, Consumer<MillraceException> onClosed) {
    EventLoop loop = (EventLoop) loops.next();
    try {
      // On the loop, which cancels at its end what it has by then: a task that comes from another
      // thread at that moment would neither run nor be cancelled.
      loop.execute(
          () -> {
            if (closed) {
              onClosed.accept(closedError());
              return;
            }
            loop.schedule(task, delayNanos, TimeUnit.NANOSECONDS)
                .addListener(
                    done -> {
                      if (done.isCancelled()) {
                        onClosed.accept(closedError());
                      }
                    });
          });
    } catch (RejectedExecutionException e) {
      onClosed.accept(closedError());
    }
  }

  private static MillraceException closedError() {
    return new MillraceException(ErrorCode.CLIENT_CLOSED, "the client is closed");
  }

  /** Fails open requests and ends the event loops; returns when their threads have ended. */
  public void close() {
    closed = true;
    connector.close();
    List<Future<?>> closing = new ArrayList<>();
    for (BrokerConnection connection : connections.values()) {
      if (!connection.loop().isShuttingDown()) {
        closing.add(connection.loop().submit(() -> connection.shutdown("the client was closed")));
      }
    }
    closing.forEach(f -> f.awaitUninterruptibly(SHUTDOWN_MILLIS));
    loops.shutdownGracefully(0, SHUTDOWN_MILLIS, TimeUnit.MILLISECONDS);
    try {
      loops.awaitTermination(SHUTDOWN_MILLIS, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
