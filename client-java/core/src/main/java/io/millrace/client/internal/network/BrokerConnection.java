package io.millrace.client.internal.network;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import com.ongres.scram.common.exception.ScramException;
import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.AuthenticateRequest;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.ResponseContext;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelOption;
import io.netty.channel.ConnectTimeoutException;
import io.netty.channel.EventLoop;
import io.netty.util.concurrent.Future;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connection to one broker address. It opens on demand, matches responses to requests by
 * correlation id, and reconnects with backoff. During the backoff, requests fail as UNREACHABLE, or
 * as UNAUTHENTICATED after a failed login.
 *
 * <p>A host name can have several IP addresses, such as one for each broker. They are tried in turn
 * until a handshake succeeds. Requests wait meanwhile, and the backoff begins after the last one.
 *
 * <p>The number of pending requests is bounded by the callers, for example by the producer's
 * memory.
 *
 * <p>The getters may be called from any thread. Everything else runs on the event loop.
 */
final class BrokerConnection {

  private static final Logger LOG = LoggerFactory.getLogger(BrokerConnection.class);

  /** A response that takes longer than this to arrive indicates a slow network. */
  private static final long SLOW_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

  private static final Set<Api<?>> TRANSFERS =
      Set.of(Api.PRODUCE, Api.FETCH, Api.QUEUE_RECEIVE, Api.BACKUP, Api.RESTORE);

  /** Opens a channel that delivers frames to the handler. Tests supply one without a socket. */
  interface Connector {
    /** Passes the IP addresses of a host, or else the failure, to a callback on the event loop. */
    void resolve(String host, EventLoop loop, BiConsumer<List<InetAddress>, Throwable> callback);

    Future<Channel> connect(
        BrokerAddress address, InetAddress ip, EventLoop loop, ChannelHandler handler);
  }

  private enum State {
    IDLE,
    CONNECTING,
    HANDSHAKING,
    READY,
    CLOSED
  }

  private final BrokerAddress address;
  private final ClientSettings config;
  private final Handshake handshake;
  private final Connector connector;
  private final EventLoop loop;
  private final FatalErrorHandler errors;
  private final Runnable onWritable;
  private final LivenessTracker liveness = new LivenessTracker();

  /** Requests by correlation id, in send order. They are written once the handshake completes. */
  private final Map<Integer, PendingRequest<?>> pending = new LinkedHashMap<>();

  /** The IP addresses that the current attempt to connect has yet to try. */
  private final Queue<InetAddress> untried = new ArrayDeque<>();

  /**
   * Why a handshake of the current attempt failed, or null. It is reported in place of later
   * failures. Otherwise a wrong password at 127.0.0.1 would be hidden by a refused connection at
   * ::1.
   */
  private @Nullable String handshakeFailure;

  private @Nullable Channel channel;
  private int brokerId;
  private int nextCorrelation = 1;
  private int failures;
  private long notBeforeNanos;
  private boolean unauthenticated;

  private volatile State state = State.IDLE;
  private volatile int maxFrameBytes;
  private volatile boolean writable = true;
  private volatile String lastFailure = "no response yet";

  BrokerConnection(
      BrokerAddress address,
      ClientSettings config,
      Handshake handshake,
      Connector connector,
      EventLoop loop,
      FatalErrorHandler errors,
      Runnable onWritable) {
    this.address = address;
    this.config = config;
    this.handshake = handshake;
    this.connector = connector;
    this.loop = loop;
    this.errors = errors;
    this.onWritable = onWritable;
  }

  String lastFailure() {
    return isReady() ? "connected" : lastFailure;
  }

  boolean isReady() {
    return state == State.READY;
  }

  boolean isSilent(long nanos) {
    return liveness.isSilentFor(nanos);
  }

  /** Returns false while the outbound buffer is full. */
  boolean isWritable() {
    return writable;
  }

  int maxFrameBytes() {
    return maxFrameBytes;
  }

  void send(PendingRequest<?> request) {
    open();
    if (state == State.IDLE || state == State.CLOSED) {
      failDisconnected(request);
      return;
    }
    register(request);
    if (isReady()) {
      write(request);
    }
  }

  /** Starts connecting, unless already connected or backing off. */
  void open() {
    if (state == State.IDLE && Ticks.now() >= notBeforeNanos) {
      state = State.CONNECTING;
      unauthenticated = false;
      connector.resolve(
          address.host(), loop, (ips, failure) -> errors.run(() -> resolved(ips, failure)));
    }
  }

  private void resolved(List<InetAddress> ips, @Nullable Throwable failure) {
    if (failure != null) {
      onError(failure);
    } else if (state != State.CLOSED) {
      untried.addAll(ips);
      connectToNextAddress();
    }
  }

  private void connectToNextAddress() {
    state = State.CONNECTING;
    // So far, only the handshake with the previous address can have been written.
    for (PendingRequest<?> request : List.copyOf(pending.values())) {
      if (request.write != null) {
        pending.remove(request.correlation);
        request.failConnection(address, lastFailure);
      }
    }
    Future<Channel> connecting =
        connector.connect(address, untried.remove(), loop, new InboundHandler());
    connecting.addListener(done -> errors.run(() -> connected(connecting)));
  }

  private void endAttempt() {
    untried.clear();
    handshakeFailure = null;
  }

  private void connected(Future<Channel> connecting) {
    if (!connecting.isSuccess()) {
      onError(connecting.cause());
    } else if (state == State.CLOSED) {
      connecting.getNow().close();
    } else {
      channel = connecting.getNow();
      state = State.HANDSHAKING;
      liveness.bytesRead();
      sendHandshake(Api.HELLO, handshake.request(config, address), this::onHello);
    }
  }

  private <R extends Message> void sendHandshake(
      Api<R> api, Message header, HandshakeStep<R> next) {
    ResponseHandler<R> handler =
        ResponseHandler.of(
            (response, payload) -> continueHandshake(next, response), this::handshakeFailed);
    var request =
        new PendingRequest<>(api, header, null, config.connectTimeoutMillis(), 0, handler);
    register(request);
    write(request);
  }

  private <R> void continueHandshake(HandshakeStep<R> next, R response) {
    try {
      next.accept(response);
    } catch (ScramException | IllegalArgumentException e) {
      authenticationFailed("the login failed: " + e.getMessage());
    }
  }

  private void handshakeFailed(MillraceException failure) {
    if (state != State.HANDSHAKING) {
      return;
    }
    if (failure instanceof BrokerErrorException e && e.code() == ErrorCode.UNAUTHENTICATED) {
      authenticationFailed(e.text());
    } else {
      disconnect("handshake failed: " + failure.getMessage());
    }
  }

  private void onHello(HelloResponse hello) {
    String error = handshake.verify(hello);
    if (error != null) {
      disconnect(error);
      return;
    }
    brokerId = hello.getBrokerId();
    maxFrameBytes = hello.getMaxFrameBytes();
    if (hello.getLoginRequired()) {
      Login login = new Login(config.credentialsOrNull());
      logIn(login, login.first());
    } else {
      handshake.acceptedWithoutLogin(config, address);
      ready();
    }
  }

  private void logIn(Login login, @Nullable AuthenticateRequest nextOrNull) {
    if (nextOrNull == null) {
      ready();
    } else {
      sendHandshake(Api.AUTHENTICATE, nextOrNull, response -> logIn(login, login.next(response)));
    }
  }

  private void ready() {
    state = State.READY;
    unauthenticated = false;
    endAttempt();
    liveness.reset();
    LOG.debug("Connected to broker {} at {}", brokerId, address);
    for (PendingRequest<?> request : List.copyOf(pending.values())) {
      if (isReady()) {
        write(request);
      }
    }
  }

  private void register(PendingRequest<?> request) {
    request.correlation = nextCorrelation++;
    pending.put(request.correlation, request);
    startTimer(request, TimeUnit.MILLISECONDS.toNanos(request.timeoutMillis));
  }

  private void startTimer(PendingRequest<?> request, long nanos) {
    request.timeout =
        loop.schedule(() -> errors.run(() -> timedOut(request)), nanos, TimeUnit.NANOSECONDS);
  }

  private void write(PendingRequest<?> request) {
    if (request.expectedBroker != 0 && brokerId != 0 && request.expectedBroker != brokerId) {
      pending.remove(request.correlation);
      request.failConnection(
          address, "expected broker " + request.expectedBroker + " but found broker " + brokerId);
      return;
    }
    ByteBuf frame =
        Frames.encode(
            requireNonNull(channel).alloc(),
            request.api.kind(),
            false,
            request.correlation,
            request.header,
            request.takePayload());
    liveness.requestSent();
    // TLS merges writes, so a failed write does not prove that this frame is incomplete.
    if (config.tlsOrNull() == null) {
      request.write = channel.writeAndFlush(frame);
    } else {
      request.write = channel.newSucceededFuture();
      channel.writeAndFlush(frame);
    }
  }

  private void timedOut(PendingRequest<?> request) {
    if (request.write == null) {
      pending.remove(request.correlation);
      request.failConnection(address, "no connection within " + request.timeoutMillis + " ms");
      return;
    }
    // On a slow network, a transfer of records may outlast its timeout or wait behind another one,
    // and a retry would be no faster. So its timeout counts from the last progress. Other requests
    // still time out, because their callers may have to retry elsewhere.
    if (isResponseArrivingSlowly()) {
      liveness.transferAdvanced();
    }
    long remainingNanos =
        Math.min(
            liveness.remainingTransferNanos(request.timeoutMillis),
            request.deadlineNanos() - Ticks.now());
    if (TRANSFERS.contains(request.api) && remainingNanos > 0) {
      startTimer(request, remainingNanos);
      return;
    }
    pending.remove(request.correlation);
    request.fail(
        new MillraceException(
            request.maybeSent() ? ErrorCode.REQUEST_TIMEOUT : ErrorCode.UNREACHABLE,
            "no response to %s from %s within %s ms"
                .formatted(request.api.kind(), address, request.timeoutMillis)));
    if (channel != null
        && channel.isOpen()
        && liveness.isDead(request.timeoutMillis)
        && pending.values().stream().noneMatch(other -> keepsConnectionOpen(other, request))) {
      // Discard unsent bytes, which could otherwise arrive after the retried requests.
      channel.config().setOption(ChannelOption.SO_LINGER, 0);
      disconnect("no data received for " + request.timeoutMillis + " ms");
    }
  }

  /**
   * Returns whether a waiting request keeps the connection open although another has timed out. A
   * restore's upload and a change such as creating a topic are never retried, so one second of
   * silence during a metadata refresh would fail them. A change yields to the timeout of a write,
   * whose unsent bytes must be discarded.
   */
  private static boolean keepsConnectionOpen(PendingRequest<?> waiting, PendingRequest<?> expired) {
    if (waiting.api == Api.RESTORE) {
      return expired.api != Api.RESTORE;
    }
    return waiting.api.effect() == Api.Effect.NON_IDEMPOTENT
        && expired.api.effect() == Api.Effect.NONE;
  }

  private boolean isResponseArrivingSlowly() {
    return isSilent(SLOW_NANOS)
        && requireNonNull(channel).isActive()
        && channel.pipeline().get(FrameDecoder.class).pendingFrameBytes() > 0;
  }

  private void received(Frame frame) {
    PendingRequest<?> request = pending.get(frame.correlation());
    if (frame.kind() == ApiKind.PEER_PING) { // The broker is still receiving a request.
      liveness.bytesRead();
      liveness.transferAdvanced();
    } else if (!frame.isResponse()) {
      disconnect("the broker sent a request instead of a response");
    } else if (request == null || request.write == null) {
      liveness.responseRead(!pending.isEmpty());
    } else {
      complete(request, frame);
    }
  }

  private <R extends Message> void complete(PendingRequest<R> request, Frame frame) {
    // A malformed header throws here. The request is still pending and fails with the connection.
    R response = frame.header(request.api.parser());
    ResponseContext context = Api.contextOf(response);
    pending.remove(request.correlation);
    liveness.responseRead(!pending.isEmpty());
    if (request.api == Api.RESTORE) { // The next upload may have waited for the broker's disk.
      liveness.bytesRead();
      liveness.transferAdvanced();
    }
    if (isReady()) {
      failures = 0;
    }
    if (context.getError().getCode() == 0) {
      errors.run(() -> request.finish(response, frame.payload()));
    } else {
      var error = new BrokerErrorException(context.getError(), context.getThrottleMillis());
      errors.run(() -> request.fail(error));
    }
  }

  private void onError(Throwable cause) {
    if (cause instanceof Error) {
      errors.fatal(cause);
    }
    boolean tlsHandshake = state == State.HANDSHAKING && config.tlsOrNull() != null;
    String rejection = tlsHandshake ? ClientTls.describeRejection(cause) : null;
    if (rejection != null) {
      authenticationFailed(rejection);
    } else {
      disconnect(describe(cause));
    }
  }

  private void authenticationFailed(String reason) {
    unauthenticated = true;
    handshakeFailure = reason;
    disconnect(reason);
  }

  private void failDisconnected(PendingRequest<?> request) {
    if (unauthenticated) {
      ErrorInfo error = Errors.info(ErrorCode.UNAUTHENTICATED, address + ": " + lastFailure);
      request.fail(new BrokerErrorException(error, 0));
    } else {
      request.failConnection(address, lastFailure);
    }
  }

  private static String describe(Throwable cause) {
    if (cause instanceof ConnectTimeoutException) {
      return "connection timed out";
    }
    if (cause instanceof UnknownHostException) {
      return "unknown host";
    }
    if (cause instanceof ConnectException) {
      return "connection refused";
    }
    return cause.getMessage() == null ? cause.toString() : cause.getMessage();
  }

  /** Closes the channel. Tries the next IP address, or else fails all pending requests. */
  private void disconnect(String reason) {
    Channel closing = channel;
    channel = null;
    if (closing != null) {
      // Closing fails the unfinished writes, which tells the requests whether they were sent.
      closing.close();
    }
    if (state == State.HANDSHAKING && handshakeFailure == null) {
      handshakeFailure = reason;
    }
    lastFailure = handshakeFailure != null ? handshakeFailure : reason;
    liveness.reset();
    writable = true;
    if (!untried.isEmpty()) {
      LOG.debug("Trying the next IP address of {}: {}", address, reason);
      connectToNextAddress();
      return;
    }
    endAttempt();
    if (state != State.CLOSED) {
      state = State.IDLE;
      notBeforeNanos = Ticks.now() + config.reconnectBackoff().nanos(failures++);
      LOG.debug("Connection to {} failed ({} in a row): {}", address, failures, reason);
    }
    List<PendingRequest<?>> failed = List.copyOf(pending.values());
    pending.clear();
    failed.forEach(request -> errors.run(() -> failDisconnected(request)));
    onWritable.run();
  }

  /** Fails pending requests and rejects new ones. */
  void shutdown(String reason) {
    state = State.CLOSED;
    endAttempt();
    disconnect(reason);
  }

  private interface HandshakeStep<R> {
    void accept(R response) throws ScramException;
  }

  /** Handles the events of one channel, and ignores them once that channel has been replaced. */
  private final class InboundHandler extends ChannelInboundHandlerAdapter {

    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
      Frame frame = (Frame) message;
      try {
        if (ctx.channel() == channel) {
          received(frame);
        }
      } finally {
        frame.release();
      }
    }

    @Override
    public void channelReadComplete(ChannelHandlerContext ctx) {
      if (ctx.channel() == channel) {
        liveness.bytesRead();
        if (isResponseArrivingSlowly()) {
          liveness.transferAdvanced();
        }
      }
    }

    @Override
    public void channelWritabilityChanged(ChannelHandlerContext ctx) {
      if (ctx.channel() == channel) {
        writable = channel.isWritable();
        if (writable) {
          onWritable.run();
        }
      }
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
      if (ctx.channel() == channel) {
        onError(cause);
      }
    }

    @Override
    public void channelInactive(ChannelHandlerContext ctx) {
      if (ctx.channel() == channel) {
        disconnect("closed by the broker");
      }
    }
  }
}
