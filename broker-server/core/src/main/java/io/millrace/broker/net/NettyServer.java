package io.millrace.broker.net;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.api.Connection;
import io.millrace.broker.api.Routes;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Meters;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.credentials.PeerTls;
import io.millrace.broker.credentials.ServerTls;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.peer.PeerFaultHandler;
import io.millrace.broker.peer.SlowLinkHandler;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.message.ReachedLimit;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.buffer.ByteBufAllocator;
import io.netty.channel.AdaptiveRecvByteBufAllocator;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFactory;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.ServerChannel;
import io.netty.channel.socket.nio.NioChannelOption;
import io.netty.handler.flow.FlowControlHandler;
import io.netty.util.AttributeKey;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;
import jdk.net.ExtendedSocketOptions;
import org.jspecify.annotations.Nullable;

/**
 * The broker's TCP server. Clients and other brokers share one port.
 *
 * <p>A connection starts on a client event loop. It moves to a peer event loop after authenticating
 * as a broker, so that busy clients cannot delay Raft traffic.
 *
 * <p>The broker's lifecycle thread calls {@link #start} and {@link #close}. The other methods are
 * thread-safe.
 */
public final class NettyServer implements AutoCloseable {

  private static final int BACKLOG = 1024;
  private static final int MAX_SWEEP_MILLIS = 1_000;
  private static final int FIRST_READ_BYTES = 2 * 1024;
  private static final int MAX_READ_BYTES = 64 * 1024;
  private static final int CLOSE_SECONDS = 5;
  private static final int TLS_READ_THREADS = 4;
  private static final long DRAIN_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  /** TCP keepalive is tuned to detect a dead client in 90 seconds instead of hours. */
  static final ChannelOption<Integer> KEEP_IDLE =
      NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPIDLE);

  private static final ChannelOption<Integer> KEEP_INTERVAL =
      NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPINTERVAL);
  private static final ChannelOption<Integer> KEEP_COUNT =
      NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPCOUNT);

  static final AttributeKey<Boolean> FORWARDED = AttributeKey.valueOf("forwarded");

  private final ServerContext shared;
  private final NetworkConfig config;
  private final Routes routes;
  private final @Nullable PeerTls peerTls;
  private final ByteBufAllocator allocator;
  private final EventLoopGroup acceptLoop;
  private final EventLoopGroup clientLoops;
  private final Set<NettyConnection> connections =
      new ConcurrentSkipListSet<>(Comparator.comparingLong(NettyConnection::id));
  private final ClientDirectory clients = new ClientDirectory(connections);
  private final List<Channel> listening = new CopyOnWriteArrayList<>();
  private final ExecutorService tlsReadPool;
  private volatile @Nullable ServerTls clientTls;
  private volatile boolean shuttingDown;
  private volatile @Nullable Consumer<Connection> sessionStarter;

  /**
   * Creates a server that does not listen yet.
   *
   * @param peerTls the TLS context for brokers, or null to disable TLS
   * @param allocator allocates the buffers of all connections
   */
  public NettyServer(
      NetworkConfig config,
      Routes routes,
      NetworkMetrics metrics,
      BrokerExecutors executors,
      NetworkFaults faults,
      @Nullable PeerTls peerTls,
      ByteBufAllocator allocator) {
    this.peerTls = peerTls;
    this.allocator = allocator;
    this.config = config;
    this.routes = routes;
    this.acceptLoop = executors.newEventLoops("net-accept", 1);
    this.clientLoops = executors.newEventLoops("net-client", config.clientThreads());
    EventLoopGroup peerLoops = executors.newEventLoops("net-peer", config.peerThreads());
    this.shared = new ServerContext(config, metrics, faults, peerLoops);
    this.tlsReadPool = executors.newPool("net-read", TLS_READ_THREADS);
    registerGauges(metrics.registry);
  }

  /**
   * Requires TLS of the clients on all ports, unless {@code tls} is null. Call it before starting.
   */
  public void requireTls(@Nullable ServerTls tls) {
    clientTls = tls;
  }

  /**
   * Makes a login part of the handshake on all ports. Call it before {@link #start}.
   *
   * @param starter receives each new connection on its event loop
   */
  public void requireLogin(Consumer<Connection> starter) {
    sessionStarter = starter;
  }

  /** Starts listening and returns the bound address. */
  public InetSocketAddress start(InetSocketAddress address) throws IOException {
    int sweepMillis =
        Math.max(
            10,
            Math.min(
                MAX_SWEEP_MILLIS, Math.min(config.handshakeMillis(), config.stallMillis()) / 4));
    acceptLoop.scheduleWithFixedDelay(
        this::checkTimeouts, sweepMillis, sweepMillis, TimeUnit.MILLISECONDS);
    return bind(address, false, this::addHandlers);
  }

  /** Also listens for clients that connect through a port forward. */
  public void startForwarded(InetSocketAddress address) throws IOException {
    bind(address, true, this::addHandlers);
  }

  /**
   * Serves another protocol on its own port, and returns the bound address. Its connections share
   * the client event loops, memory budgets, connection limit and stall detection.
   *
   * @param maxFrameBytes the largest request, which may exceed {@code max.frame.bytes}
   */
  public InetSocketAddress listen(
      InetSocketAddress address, boolean forwarded, OrderedProtocol protocol, int maxFrameBytes)
      throws IOException {
    return bind(
        address,
        forwarded,
        (channel, connection) -> addHandlers(channel, connection, protocol, maxFrameBytes));
  }

  private InetSocketAddress bind(
      InetSocketAddress address, boolean forwarded, BiConsumer<Channel, NettyConnection> handlers)
      throws IOException {
    ServerBootstrap bootstrap =
        new ServerBootstrap()
            .group(acceptLoop, clientLoops)
            .channelFactory((ChannelFactory<ServerChannel>) Platform.current()::newServerSocket)
            .option(ChannelOption.SO_REUSEADDR, true)
            .option(ChannelOption.SO_BACKLOG, BACKLOG)
            .childOption(ChannelOption.ALLOCATOR, allocator)
            .childOption(ChannelOption.TCP_NODELAY, true)
            .childOption(ChannelOption.SO_KEEPALIVE, true)
            .childOption(
                ChannelOption.RECVBUF_ALLOCATOR,
                new AdaptiveRecvByteBufAllocator(256, FIRST_READ_BYTES, MAX_READ_BYTES))
            .childAttr(FORWARDED, forwarded)
            .handler(new AcceptGate())
            .childHandler(new Initializer(handlers));
    ChannelFuture bound = bootstrap.bind(address);
    Platform.current().awaitUninterruptibly(bound, Long.MAX_VALUE);
    if (!bound.isSuccess()) {
      throw new IOException(
          "Cannot listen on %s:%s: %s. Free the port or change the listen setting"
              .formatted(address.getHostString(), address.getPort(), bound.cause().getMessage()),
          bound.cause());
    }
    listening.add(bound.channel());
    return (InetSocketAddress) bound.channel().localAddress();
  }

  public int inFlightRequests() {
    return connections.stream().mapToInt(NettyConnection::inFlightRequests).sum();
  }

  /**
   * Rejects new client requests with SHUTTING_DOWN and waits until the responses to earlier ones
   * are sent. Brokers are still served.
   *
   * @return false if the wait timed out
   */
  public boolean drain(long maxMillis) {
    shuttingDown = true;
    long deadline = Platform.current().nanoTime() + TimeUnit.MILLISECONDS.toNanos(maxMillis);
    while (connections.stream().anyMatch(NettyConnection::hasPendingClientWork)) {
      if (Platform.current().nanoTime() - deadline >= 0) {
        return false;
      }
      try {
        Platform.current().sleep(DRAIN_POLL_NANOS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return false;
      }
    }
    return true;
  }

  /** Returns a number that separates the ids of the existing connections from all later ones. */
  public long lastConnectionId() {
    return NettyConnection.LAST_ID.get();
  }

  /** Returns the budget that an {@link OrderedProtocol} must charge its decoded requests to. */
  public SharedBudget requestBudget() {
    return shared.admission.requests;
  }

  /** Describes {@code max.connections} if clients have filled it. */
  public Stream<ReachedLimit> reachedLimits() {
    return shared.admission.reached();
  }

  public ClientDirectory clients() {
    return clients;
  }

  public int connectionCount() {
    return connections.size();
  }

  private void registerGauges(MeterRegistry meters) {
    Meters.gauge(meters, "millrace.connections", "Open connections", connections::size);
    Meters.gauge(meters, "millrace.connections.limit", "max.connections", config::maxConnections);
    Meters.gauge(
        meters, "millrace.requests.in.flight", "Requests in progress", this::inFlightRequests);
    shared.clientInBudget.register(meters, "network_in");
    shared.peerInBudget.register(meters, "network_in_peer");
    Meters.budget(meters, "network_out", shared.outBudget);
    shared.admission.requests.register(meters, "network_request");
  }

  /** Stops listening, closes all connections and stops the event loops. */
  @Override
  public void close() {
    shuttingDown = true;
    for (Channel port : listening) {
      Platform.current()
          .awaitUninterruptibly(port.close(), TimeUnit.SECONDS.toNanos(CLOSE_SECONDS));
    }
    connections.forEach(connection -> connection.close(CloseReason.SHUTDOWN));
    List<EventLoopGroup> groups = List.of(acceptLoop, clientLoops, shared.peerLoops);
    groups.forEach(group -> group.shutdownGracefully(0, CLOSE_SECONDS, TimeUnit.SECONDS));
    groups.forEach(
        group ->
            Platform.current()
                .awaitUninterruptibly(
                    group.terminationFuture(), TimeUnit.SECONDS.toNanos(CLOSE_SECONDS)));
    tlsReadPool.shutdown();
  }

  private void checkTimeouts() {
    long now = Platform.current().nanoTime();
    connections.forEach(connection -> connection.checkTimeouts(now));
  }

  private final class Initializer extends ChannelInitializer<Channel> {
    private final BiConsumer<Channel, NettyConnection> handlers;

    Initializer(BiConsumer<Channel, NettyConnection> handlers) {
      this.handlers = handlers;
    }

    @Override
    protected void initChannel(Channel channel) {
      shared.metrics.accepted.increment();
      // These calls have no effect on platforms without the option.
      channel.config().setOption(KEEP_IDLE, 60);
      channel.config().setOption(KEEP_INTERVAL, 10);
      channel.config().setOption(KEEP_COUNT, 3);
      NettyConnection connection = new NettyConnection(channel, shared);
      shared.admission.opened(connection);
      connections.add(connection);
      channel.closeFuture().addListener(closed -> connections.remove(connection));
      connection.onFinished(() -> clients.onClosed(connection));
      if (sessionStarter != null) {
        connection.requireLogin();
        sessionStarter.accept(connection);
      }
      handlers.accept(channel, connection);
    }
  }

  void addHandlers(Channel channel, NettyConnection connection) {
    FrameDecoder decoder = new FrameDecoder(connection::maxFrameBytes, connection::defersRequests);
    connection.enableProgressReports();
    channel
        .pipeline()
        .addLast(new TlsDetector(connection, peerTls, clientTls, tlsReadPool))
        .addLast(new InboundGate(connection, shared, decoder::pendingFrameBytes))
        .addLast(decoder)
        .addLast(new PeerFaultHandler(shared.faults, connection::peerBrokerId))
        // Buffers the frames that complete while the connection is paused.
        .addLast(new FlowControlHandler())
        .addLast(new RequestDispatcher(connection, shared, routes, () -> shuttingDown))
        .addFirst(new SlowLinkHandler(shared.faults, () -> connection.peerBrokerId() != 0));
  }

  void addHandlers(
      Channel channel, NettyConnection connection, OrderedProtocol protocol, int maxFrameBytes) {
    if (!connection.requiresLogin()) {
      try {
        connection.acceptClient(); // There is no other handshake.
      } catch (RejectedException tooMany) {
        connection.close(CloseReason.TOO_MANY_CONNECTIONS);
        return;
      }
    }
    // A client with a certificate sends no login, so its first request may be large.
    SizePrefixDecoder decoder =
        new SizePrefixDecoder(
            () ->
                connection.role().isAdmitted() || connection.certificatePrincipal() != null
                    ? maxFrameBytes
                    : NetworkConfig.HANDSHAKE_FRAME_BYTES,
            connection::defersRequests);
    channel
        .pipeline()
        .addLast(new InboundGate(connection, shared, decoder::pendingFrameBytes))
        .addLast(decoder)
        .addLast(new FlowControlHandler())
        .addLast(new OrderedDispatcher(connection, protocol));
    if (clientTls != null) {
      channel.pipeline().addFirst(new TlsDetector(connection, null, clientTls, tlsReadPool));
    }
  }
}
