package io.millrace.broker.peer;

import com.google.protobuf.Message;
import io.millrace.broker.common.Backoff;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.credentials.PeerTls;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.frame.NameResolver;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.RaftHeader;
import io.netty.bootstrap.Bootstrap;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFactory;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.ConnectTimeoutException;
import io.netty.channel.EventLoop;
import io.netty.handler.flush.FlushConsolidationHandler;
import io.netty.handler.ssl.SslHandler;
import io.netty.util.ReferenceCountUtil;
import io.netty.util.Timeout;
import io.netty.util.Timer;
import io.netty.util.TimerTask;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An outbound connection to one peer that reconnects until it is closed.
 *
 * <p>State changes happen on its event loop. {@link #send} is thread-safe, never blocks and always
 * releases its payload.
 */
final class PeerConnection {

  private static final Logger LOG = LoggerFactory.getLogger(PeerConnection.class);

  private static final int CONNECT_TIMEOUT_MILLIS = 1000;
  private static final int HANDSHAKE_TIMEOUT_MILLIS = 2000;
  private static final int HANDSHAKE_FRAME_BYTES = 4 * 1024;
  private static final int INITIAL_BACKOFF_MILLIS = 20;
  private static final int MAX_BACKOFF_MILLIS = 500;

  /** The first TLS handshake of a JVM can take seconds, and the peer logs an aborted one. */
  private static final int TLS_TIMEOUT_MILLIS = 10_000;

  /** A safety limit. The send budget normally keeps the number far lower. */
  private static final int MAX_IN_FLIGHT = 65_536;

  private static final long NO_TIMEOUT = Long.MAX_VALUE;

  /** The dependencies shared by all connections of a broker. */
  record Context(
      PeerNetwork.LocalIdentity identity,
      PeerNetwork.AddressBook addresses,
      NameResolver names,
      PeerNetwork.PeerCheck check,
      PeerCredentials credentials,
      Timer timer,
      NetworkFaults faults,
      int maxFrameBytes,
      FailureDetector detector,
      UplinkMonitor uplink) {}

  private enum State {
    DISCONNECTED,
    CONNECTING,
    HANDSHAKING,
    READY,
    CLOSED
  }

  private final Context shared;
  private final int brokerId;
  private final PeerChannel channelType;
  private final EventLoop eventLoop;
  private final IntConsumer onReady;
  private final AtomicInteger correlations = new AtomicInteger();
  private final Map<Integer, InFlight> inFlight = new ConcurrentHashMap<>();
  private volatile State state = State.DISCONNECTED;
  private volatile @Nullable Channel channel;
  private final Backoff backoff = new Backoff(INITIAL_BACKOFF_MILLIS, MAX_BACKOFF_MILLIS);
  private int failedAttempts;
  private final ProgressMonitor monitor = new ProgressMonitor(); // Event loop only.
  private volatile String lastFailure = "";
  private volatile boolean rejected;
  private final Set<String> loggedFailures = new HashSet<>();

  private static final class InFlight {
    final PeerNetwork.ResponseHandler handler;
    volatile @Nullable Timeout timeout;

    InFlight(PeerNetwork.ResponseHandler handler) {
      this.handler = handler;
    }
  }

  PeerConnection(
      Context shared,
      int brokerId,
      PeerChannel channelType,
      EventLoop eventLoop,
      IntConsumer onReady) {
    this.shared = shared;
    this.brokerId = brokerId;
    this.channelType = channelType;
    this.eventLoop = eventLoop;
    this.onReady = onReady;
  }

  void start() {
    eventLoop.execute(this::connect);
    if (channelType != PeerChannel.PEER_CONTROL) {
      long tick = ProgressMonitor.TICK_MILLIS;
      eventLoop.scheduleWithFixedDelay(this::checkProgress, tick, tick, TimeUnit.MILLISECONDS);
    }
  }

  /**
   * Reopens a stalled connection. The data connection sends a keep-alive at each tick, to which the
   * peer responds without its disk. So it stays open while that disk hangs, and no entry is sent
   * twice. The repair connection sends none, because a repair should then try another source.
   */
  private void checkProgress() {
    boolean keepsAlive = channelType == PeerChannel.PEER_DATA;
    if (monitor.tick(isReady() && (keepsAlive || !inFlight.isEmpty()))) {
      Probe.mark(Mark.SILENT_CONNECTION);
      LOG.warn(
          "The connection to broker {} ({}) makes no progress; reopening it",
          brokerId,
          channelType);
      reopen();
    }
    if (keepsAlive) {
      shared.uplink().observe(brokerId, monitor.queuedMillis());
      sendKeepAlive();
    }
  }

  private void sendKeepAlive() {
    Channel target = channel;
    if (isReady() && target != null) {
      var empty = RaftHeader.getDefaultInstance();
      write(target, ApiKind.RAFT, empty, null, NO_TIMEOUT, new KeepAlive());
    }
  }

  /** Times an empty request, which waits in the same queues as the entries. */
  private final class KeepAlive implements PeerNetwork.ResponseHandler {
    private final long sentNanos = Platform.current().nanoTime();
    private final boolean sentWhileIdle = inFlight.isEmpty();

    @Override
    public void onResponse(Frame frame) {
      frame.release();
      long nanos = Platform.current().nanoTime() - sentNanos;
      monitor.keepAliveReturned(TimeUnit.NANOSECONDS.toMillis(nanos), sentWhileIdle);
    }

    @Override
    public void onFailure(PeerRequestException failure) {
      // The connection has closed, and reconnects by itself.
    }
  }

  boolean isReady() {
    return state == State.READY;
  }

  boolean wasRejected() {
    return rejected;
  }

  /** Resets the backoff and connects immediately if disconnected. */
  void reconnectNow() {
    eventLoop.execute(
        () -> {
          backoff.reset();
          failedAttempts = 0;
          connect();
        });
  }

  /** Closes the channel, which fails in-flight requests and triggers a reconnect. */
  void reopen() {
    Channel current = channel;
    if (state == State.READY && current != null) {
      current.close();
    }
  }

  void close() {
    eventLoop.execute(
        () -> {
          transitionTo(State.CLOSED, "shutdown");
          Channel open = channel;
          if (open != null) {
            open.close();
          }
          failAll("the broker is shutting down");
        });
  }

  /** Sends a best-effort message and ignores any response. */
  void sendOneWay(ApiKind kind, Message header) {
    Channel target = channel;
    if (state == State.READY && target != null) {
      target.writeAndFlush(
          Frames.encode(target.alloc(), kind, false, correlations.incrementAndGet(), header, null),
          target.voidPromise());
    }
  }

  void send(
      ApiKind kind,
      Message header,
      @Nullable ByteBuf payload,
      long timeoutNanos,
      PeerNetwork.ResponseHandler handler)
      throws PeerRequestException {
    Channel target = channel;
    if (state != State.READY || target == null) {
      ReferenceCountUtil.release(payload);
      throw PeerRequestException.notSent("not connected to broker " + brokerId);
    }
    if (inFlight.size() >= MAX_IN_FLIGHT) {
      ReferenceCountUtil.release(payload);
      throw PeerRequestException.notSent(
          inFlight.size() + " requests to broker " + brokerId + " are already in flight");
    }
    long timeout = channelType == PeerChannel.PEER_CONTROL ? timeoutNanos : NO_TIMEOUT;
    write(target, kind, header, payload, timeout, new ContainedHandler(brokerId, handler));
  }

  private void write(
      Channel target,
      ApiKind kind,
      Message header,
      @Nullable ByteBuf payload,
      long timeoutNanos,
      PeerNetwork.ResponseHandler handler) {
    int correlation = correlations.incrementAndGet();
    ByteBuf frame = Frames.encode(target.alloc(), kind, false, correlation, header, payload);
    InFlight request = new InFlight(handler);
    inFlight.put(correlation, request);
    if (timeoutNanos != NO_TIMEOUT) {
      TimerTask expire = timeout -> fail(correlation, timedOut(kind, timeoutNanos));
      request.timeout = shared.timer().newTimeout(expire, timeoutNanos, TimeUnit.NANOSECONDS);
    }
    // A failed write closes the channel, which fails all in-flight requests.
    target.writeAndFlush(frame, target.voidPromise());
    // The channel may have closed before the request was registered.
    if (!target.isActive()) {
      fail(correlation, PeerRequestException.lost("connection to broker " + brokerId + " closed"));
    }
  }

  private PeerRequestException timedOut(ApiKind kind, long timeoutNanos) {
    long millis = TimeUnit.NANOSECONDS.toMillis(timeoutNanos);
    return PeerRequestException.timedOut(
        kind + " request to broker " + brokerId + " timed out after " + millis + " ms");
  }

  private void fail(int correlation, PeerRequestException failure) {
    InFlight request = inFlight.remove(correlation);
    if (request != null) {
      cancelTimeout(request);
      request.handler.onFailure(failure);
    }
  }

  private void failAll(String reason) {
    for (Integer correlation : inFlight.keySet()) {
      fail(correlation, PeerRequestException.lost(reason));
    }
  }

  private static void cancelTimeout(InFlight request) {
    Timeout timeout = request.timeout;
    if (timeout != null) {
      timeout.cancel();
    }
  }

  private void connect() {
    if (state != State.DISCONNECTED) {
      return;
    }
    if (shared.faults().isStopped(brokerId)) {
      connectFailed(new ConnectException("it has stopped"));
      return;
    }
    ClusterSecret secret = shared.credentials().secret();
    if (secret == null) {
      retryLater("this broker has no cluster secret; set cluster.secret.file");
      return;
    }
    InetSocketAddress address = shared.addresses().addressOf(brokerId, failedAttempts);
    if (address == null) {
      retryLater("its address is not known yet");
      return;
    }
    transitionTo(State.CONNECTING, address.toString());
    lastFailure = "";
    shared
        .names()
        .resolve(address.getHostString())
        .whenComplete(
            (hosts, unknown) -> {
              // After a shutdown, the event loop rejects this, and nothing is left to do.
              eventLoop.execute(
                  () -> {
                    if (unknown == null) {
                      open(new InetSocketAddress(hosts.get(0), address.getPort()), secret);
                    } else {
                      connectFailed(unknown);
                    }
                  });
            });
  }

  private void open(InetSocketAddress address, ClusterSecret secret) {
    Bootstrap bootstrap =
        new Bootstrap()
            .group(eventLoop)
            .channelFactory((ChannelFactory<Channel>) Platform.current()::newSocket)
            .option(ChannelOption.TCP_NODELAY, true)
            .option(ChannelOption.SO_KEEPALIVE, true)
            .option(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS)
            .handler(new Initializer());
    bootstrap
        .connect(address)
        .addListener(
            (ChannelFuture connected) -> {
              if (!connected.isSuccess()) {
                connectFailed(connected.cause());
              } else if (state == State.CLOSED) {
                connected.channel().close();
              } else {
                handshake(connected.channel(), secret);
              }
            });
  }

  private void connectFailed(Throwable cause) {
    transitionTo(State.DISCONNECTED, "connect failed");
    rejected = false;
    if (channelType == PeerChannel.PEER_CONTROL && isConnectionRefused(cause)) {
      shared.detector().refused(brokerId);
    }
    failedAttempts++;
    retryLater(String.valueOf(cause.getMessage()));
  }

  /**
   * Netty reports a timeout as a ConnectException too, but it does not prove that the peer is down.
   */
  private static boolean isConnectionRefused(Throwable cause) {
    return cause instanceof ConnectException && !(cause instanceof ConnectTimeoutException);
  }

  private void handshake(Channel opened, ClusterSecret secret) {
    channel = opened;
    transitionTo(State.HANDSHAKING, opened.remoteAddress().toString());
    long timeoutNanos = TimeUnit.MILLISECONDS.toNanos(HANDSHAKE_TIMEOUT_MILLIS);
    new OutgoingHandshake(shared.identity(), brokerId, channelType, secret, shared.check())
        .begin(
            opened.pipeline().get(SslHandler.class),
            (kind, request, handler) -> write(opened, kind, request, null, timeoutNanos, handler),
            status -> {
              rejected = status.code() == ErrorCode.REJECTED;
              if (status instanceof Failure error) {
                recordFailure(error.message());
                opened.close();
              } else {
                ready(opened);
              }
            });
  }

  /** Keeps only the first failure of an attempt, which is the root cause. */
  private void recordFailure(String reason) {
    if (lastFailure.isEmpty()) {
      lastFailure = reason;
    }
  }

  private void ready(Channel opened) {
    backoff.reset();
    lastFailure = "";
    loggedFailures.clear();
    transitionTo(State.READY, "handshake done");
    if (channelType == PeerChannel.PEER_CONTROL) {
      LOG.info("Connected to broker {} at {}", brokerId, opened.remoteAddress());
      shared.detector().connected(brokerId);
    }
    onReady.accept(brokerId);
  }

  private void disconnected(Channel closed) {
    if (channel != closed) {
      return;
    }
    channel = null;
    failAll("connection to broker " + brokerId + " was lost");
    if (state != State.CLOSED) {
      boolean wasReady = state == State.READY;
      if (!wasReady) {
        failedAttempts++;
      } else if (channelType == PeerChannel.PEER_CONTROL) {
        LOG.warn("Lost the connection to broker {}", brokerId);
      }
      transitionTo(State.DISCONNECTED, "connection lost");
      retryLater(wasReady ? "connection lost" : lastFailure);
    }
  }

  private void retryLater(String reason) {
    long delay = backoff.nextMillis();
    // Early failures are normal when brokers start together.
    if (delay == MAX_BACKOFF_MILLIS && !reason.isEmpty() && loggedFailures.add(reason)) {
      if (rejected && channelType == PeerChannel.PEER_CONTROL) {
        LOG.warn("The handshake with broker {} is rejected: {}", brokerId, reason);
      } else {
        LOG.info("Broker {} ({}) is not reachable: {}", brokerId, channelType, reason);
      }
    }
    eventLoop.schedule(this::connect, delay, TimeUnit.MILLISECONDS);
  }

  private void transitionTo(State next, String reason) {
    if (state == State.CLOSED) {
      return;
    }
    LOG.debug(
        "Connection to broker {} ({}): {} -> {} ({})", brokerId, channelType, state, next, reason);
    state = next;
  }

  private final class Initializer extends ChannelInitializer<Channel> {
    @Override
    protected void initChannel(Channel created) {
      created.pipeline().addLast(new SlowLinkHandler(shared.faults(), () -> true));
      if (shared.credentials().tls() != null) {
        SslHandler tls = shared.credentials().tls().newClient(created.alloc());
        tls.setHandshakeTimeoutMillis(TLS_TIMEOUT_MILLIS);
        created.pipeline().addLast(tls);
      }
      // Accept only small frames until the peer is authenticated.
      var decoder =
          new FrameDecoder(() -> isReady() ? shared.maxFrameBytes() : HANDSHAKE_FRAME_BYTES);
      created
          .pipeline()
          .addLast(new FlushConsolidationHandler(64, true))
          .addLast(decoder)
          .addLast(new PeerFaultHandler(shared.faults(), () -> brokerId))
          .addLast(new Responses(decoder));
    }
  }

  private final class Responses extends ChannelInboundHandlerAdapter {
    private final FrameDecoder decoder;

    Responses(FrameDecoder decoder) {
      this.decoder = decoder;
    }

    @Override
    public void channelReadComplete(ChannelHandlerContext context) {
      if (decoder.pendingFrameBytes() > 0) {
        monitor.progressed(); // A part of a large response has arrived.
      }
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
      Frame frame = (Frame) message;
      monitor.progressed();
      if (!frame.isResponse()) {
        frame.release(); // The peer reports that it is receiving a large request.
        return;
      }
      if (isReady()) { // Only an authenticated peer counts as alive.
        shared.detector().heard(brokerId);
      }
      InFlight request = inFlight.remove(frame.correlation());
      if (request == null) {
        frame.release(); // The request timed out or was one-way.
        return;
      }
      int correlation = frame.correlation();
      request.handler.onResponse(frame);
      if (request.handler.expectsMore()) {
        awaitMore(correlation, request);
      } else {
        cancelTimeout(request);
      }
    }

    private void awaitMore(int correlation, InFlight request) {
      inFlight.put(correlation, request);
      Timeout timeout = request.timeout;
      if (timeout != null && timeout.isExpired()) { // The timer may have missed the request.
        fail(
            correlation,
            PeerRequestException.timedOut("broker " + brokerId + " responded only in part"));
      }
    }

    @Override
    public void channelInactive(ChannelHandlerContext context) {
      disconnected(context.channel());
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
      FatalErrorHandler.reportIfError(cause);
      recordFailure(PeerTls.rootCause(cause));
      context.close();
    }
  }
}
