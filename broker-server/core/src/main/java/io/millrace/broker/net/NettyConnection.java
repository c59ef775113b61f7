package io.millrace.broker.net;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.api.ClientActivity;
import io.millrace.broker.api.Connection;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.credentials.PeerTls;
import io.millrace.broker.credentials.PeerTranscript;
import io.millrace.broker.credentials.ServerTls;
import io.millrace.broker.peer.ProgressMonitor;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.FrameFormat;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.PeerPingRequest;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.socket.SocketChannel;
import io.netty.handler.ssl.SslHandler;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * An accepted connection: its handshake state, backpressure and timeouts.
 *
 * <p>The socket is not read while any pause reason applies: too many in-flight requests, too many
 * unsent response bytes, no memory for the current frame, throttling, a request that must complete
 * first, the end of its turn on the event loop, or a move to the peer event loops.
 *
 * <p>Methods run on the channel's event loop unless noted otherwise.
 */
final class NettyConnection implements Connection {

  // Bits of pauseReasons.
  static final int OUTPUT = 1;
  static final int REQUESTS = 2;
  static final int FRAME_BUDGET = 4;
  static final int MOVING = 8;
  static final int THROTTLED = 16;
  static final int ORDER = 32;
  static final int TURN = 64;

  /**
   * The number of requests after which a client lets the other connections of its event loop run.
   * Without turns, 200 clients that pipeline small requests delay everyone else by seconds.
   */
  static final int REQUESTS_PER_TURN = 16;

  /** How long to discard input after the final response. Unread input would cause a TCP reset. */
  private static final int LINGER_MILLIS = 1_000;

  private static final int LAST_RESPONSE_MILLIS = 5_000;

  /**
   * The size of a progress report. One unsent report does not pause reading, because the end of a
   * pause restarts the stall timer. A client could then trickle a request for ever.
   */
  private static final int REPORT_BYTES = FrameFormat.PREFIX_BYTES + 1;

  static final AtomicLong LAST_ID = new AtomicLong();

  private final long id = LAST_ID.incrementAndGet();
  private final Channel channel;
  private final ServerContext shared;
  private final NetworkConfig config;
  private final ResponseWriter writer;
  private final StallDetector received = new StallDetector();
  private final ClientActivity activity = new ClientActivity();
  private final String remote;
  private final InetAddress address;
  private final long openedNanos = Platform.current().nanoTime();

  private volatile Role role = Role.NEW;
  private @Nullable HostPort dialedAddress;
  private volatile Account account = Account.NEW_CONNECTIONS;
  private volatile boolean statusClient;
  private volatile boolean overLimit;
  private volatile int peerBrokerId;
  private volatile boolean closing;
  private volatile int pauseReasons;
  private volatile boolean receiving;
  private volatile int inFlightRequests;

  @GuardedBy("this")
  private @Nullable Set<Runnable> closeActions = new LinkedHashSet<>();

  private Transport transport = Transport.PLAINTEXT;
  private @Nullable PeerTranscript challenge;
  private long throttleMillis;
  private long clientRequests;
  private long reportedNanos = openedNanos;
  private boolean reportsProgress;
  private boolean requiresLogin;
  private Runnable onResume = () -> {};
  private CompletableFuture<Void> lastRequest = CompletableFuture.completedFuture(null);
  private CompletableFuture<?> lastAdmission = lastRequest;

  NettyConnection(Channel channel, ServerContext shared) {
    this.channel = channel;
    this.shared = shared;
    this.config = shared.config;
    this.remote = String.valueOf(channel.remoteAddress()).replaceFirst("^/", "");
    this.address =
        channel.remoteAddress() instanceof InetSocketAddress socket
            ? socket.getAddress()
            : InetAddress.getLoopbackAddress();
    this.writer = new ResponseWriter(this, channel, shared);
    channel.closeFuture().addListener(closed -> runCloseActions());
  }

  @Override
  public long id() {
    return id;
  }

  @Override
  public String remote() {
    return remote;
  }

  @Override
  public InetAddress address() {
    return address;
  }

  @Override
  public ScheduledExecutorService eventLoop() {
    return channel.eventLoop();
  }

  void requireLogin() {
    requiresLogin = true;
  }

  @Override
  public boolean requiresLogin() {
    return requiresLogin;
  }

  @Override
  public void disconnect() {
    close(CloseReason.UNAUTHENTICATED);
  }

  @Override
  public boolean isForwarded() {
    return Boolean.TRUE.equals(channel.attr(NettyServer.FORWARDED).get());
  }

  @Override
  public @Nullable HostPort dialedAddress() {
    return dialedAddress;
  }

  @Override
  public void setDialedAddress(HostPort address) {
    dialedAddress = address;
  }

  @Override
  public Role role() {
    return role;
  }

  @Override
  public ClientActivity activity() {
    return activity;
  }

  @Override
  public int peerBrokerId() {
    return peerBrokerId;
  }

  @Override
  public void markAsStatusClient() {
    if (role == Role.NEW && !statusClient) {
      statusClient = true;
      shared.admission.addStatusClient(this);
    }
  }

  boolean isStatusClient() {
    return statusClient;
  }

  @Override
  public void acceptClient() {
    // Without logins, a status client stands in for the administrator and may use the reserves.
    acceptUser(new Account("the client at " + remote, statusClient));
  }

  @Override
  public void acceptUser(Account user) {
    if (role != Role.NEW) {
      return;
    }
    try {
      shared.admission.admit(this, user);
    } catch (RejectedException e) {
      overLimit = true;
      throw e;
    }
    account = user;
    role = Role.CLIENT;
  }

  @Override
  public Account account() {
    return account;
  }

  @Override
  public @Nullable Set<String> certificateNames() {
    SslHandler tls = channel.pipeline().get(SslHandler.class);
    return transport == Transport.PEER_TLS ? PeerTls.peerNames(tls) : null;
  }

  @Override
  public @Nullable String certificatePrincipal() {
    return transport == Transport.CLIENT_TLS ? ServerTls.principalOf(channel) : null;
  }

  Transport transport() {
    return transport;
  }

  void setTransport(Transport transport) {
    this.transport = transport;
  }

  @Override
  public void challengePeer(PeerTranscript newChallenge) {
    challenge = newChallenge;
    role = Role.CHALLENGED;
  }

  @Override
  public @Nullable PeerTranscript takeChallenge() {
    PeerTranscript taken = challenge;
    challenge = null;
    return taken;
  }

  @Override
  public void acceptPeer(int brokerId) {
    account = new Account("broker " + brokerId, true); // No per-user share limits replication.
    peerBrokerId = brokerId;
    role = Role.PEER;
    writer.suspend();
    pause(MOVING);
    // Defer the move until the current read ends, because the decoder may still hold bytes.
    channel.eventLoop().execute(this::moveToPeerLoop);
  }

  private void moveToPeerLoop() {
    channel
        .deregister()
        .addListener(
            left -> {
              if (!left.isSuccess()) {
                channel.close();
                return;
              }
              shared
                  .peerLoops
                  .register(channel)
                  .addListener(
                      (ChannelFuture arrived) -> {
                        if (arrived.isSuccess()) {
                          writer.resume();
                          resume(MOVING);
                        } else {
                          channel.close();
                        }
                      });
            });
  }

  @Override
  public Runnable onClose(Runnable action) {
    synchronized (this) {
      if (closeActions != null) {
        closeActions.add(action);
        return () -> removeCloseAction(action);
      }
    }
    action.run();
    return () -> {};
  }

  /** Makes {@link #onFinished} wait for the newest request of an {@link OrderedProtocol}. */
  void setLastRequest(CompletableFuture<?> response, CompletableFuture<?> admitted) {
    lastRequest = response.handle((result, failure) -> null); // Does not retain the response.
    lastAdmission = admitted;
  }

  /** Runs an action, on any thread, once the frame of the newest request is no longer needed. */
  void whenAdmitted(Runnable action) {
    lastAdmission.whenComplete((result, failure) -> action.run());
  }

  /**
   * Runs an action, on any thread, once the connection is closed and its last request is done. An
   * ordered protocol may exceed its budget with that request, so only the connection limit bounds
   * such requests. Otherwise a client could start a long poll and disconnect, again and again.
   */
  void onFinished(Runnable action) {
    onClose(() -> FatalErrorHandler.watch(lastRequest.thenRun(action)));
  }

  private synchronized void removeCloseAction(Runnable action) {
    if (closeActions != null) {
      closeActions.remove(action);
    }
  }

  private void runCloseActions() {
    Set<Runnable> actions;
    synchronized (this) {
      actions = requireNonNull(closeActions); // A channel closes only once.
      closeActions = null;
    }
    for (Runnable action : actions) {
      try {
        action.run();
      } catch (RuntimeException e) {
        shared.metrics.errors.record("Connection close action", e);
      }
    }
  }

  Channel channel() {
    return channel;
  }

  NetworkMetrics metrics() {
    return shared.metrics;
  }

  /** Returns the reason to count if the connection is closed after a rejected request. */
  CloseReason rejectionReason() {
    return overLimit ? CloseReason.TOO_MANY_CONNECTIONS : CloseReason.REJECTED;
  }

  /** Returns the current frame size limit, which is small until the handshake completes. */
  int maxFrameBytes() {
    if (!role.isAdmitted()) {
      return NetworkConfig.HANDSHAKE_FRAME_BYTES;
    }
    return role == Role.PEER ? config.maxPeerFrameBytes() : config.maxFrameBytes();
  }

  /** Counts a request. Peers are never paused, because they limit their own in-flight requests. */
  void requestStarted() {
    received.begin(Platform.current().nanoTime());
    inFlightRequests++;
    if (role != Role.PEER && inFlightRequests >= config.requestsPerConnection()) {
      pause(REQUESTS);
    }
    if (role != Role.CLIENT) {
      return;
    }
    activity.requestStarted();
    if (++clientRequests % REQUESTS_PER_TURN == 0) {
      pause(TURN);
      runOnEventLoop(() -> resume(TURN));
    }
  }

  /** Returns whether a client is still waiting for a response. Thread-safe. */
  boolean hasPendingClientWork() {
    return role != Role.PEER && (inFlightRequests > 0 || writer.pendingBytes() > 0);
  }

  int inFlightRequests() {
    return inFlightRequests;
  }

  /** Queues a response and takes ownership of it. Thread-safe. */
  void send(OutboundResponse response) {
    if (exceedsHardLimit(response)) {
      response.discard();
      close(CloseReason.STALLED_RESPONSE);
      return;
    }
    writer.send(response);
    if (channel.eventLoop().inEventLoop()) {
      pendingChanged(); // Apply backpressure before the next buffered request is dispatched.
    }
  }

  /**
   * Pausing reads does not stop responses to requests that are already in flight. Without a hard
   * limit, clients that never read could exhaust direct memory, which is fatal. An administrator
   * who reads the responses is exempt, or such clients could keep it from listing what to delete. A
   * status client without a login is not, because anybody can claim to be one.
   */
  private boolean exceedsHardLimit(OutboundResponse response) {
    boolean trusted = account.administrator() && (requiresLogin || !statusClient);
    return role != Role.PEER
        && !(trusted && writer.pendingBytes() < config.outBytesPerConnection())
        && (shared.metrics.bufferedBytesOut.get() - config.maxFrameBytes()) / 2 > config.outBytes()
        && writer.pendingBytes() + response.bufferedBytes() > InboundGate.SMALL_FRAME_BYTES;
  }

  /** Completes a one-way request. Thread-safe. */
  void completeWithoutResponse() {
    runOnEventLoop(this::responseSent);
  }

  void responseSent() {
    inFlightRequests--;
    if (inFlightRequests <= config.requestsPerConnection() * 3 / 4) {
      resume(REQUESTS);
    }
  }

  void pause(int reason) {
    if ((pauseReasons & reason) == 0 && !closing) {
      if (reason != ORDER && reason != TURN) {
        shared.metrics.pauses.increment();
      }
      pauseReasons |= reason;
      channel.config().setAutoRead(false);
    }
  }

  void resume(int reason) {
    if ((pauseReasons & reason) != 0) {
      pauseReasons &= ~reason;
      if (pauseReasons == 0) {
        received.begin(Platform.current().nanoTime());
        channel.config().setAutoRead(true);
        onResume.run();
      }
    }
  }

  /** Sets the action that runs whenever the last pause reason ends. */
  void onResume(Runnable action) {
    onResume = action;
  }

  /**
   * Returns whether the decoder must leave further requests as bytes. One socket read can contain
   * thousands of tiny frames, which would take up to a megabyte of heap while the connection waits.
   */
  boolean defersRequests() {
    return role != Role.PEER && isPaused();
  }

  @Override
  public void throttle(int millis) {
    runOnEventLoop(
        () -> {
          if ((pauseReasons & (REQUESTS | THROTTLED)) != 0) {
            throttleMillis += millis;
            if ((pauseReasons & THROTTLED) == 0) {
              pause(THROTTLED);
              waitOutThrottle();
            }
          }
        });
  }

  private void waitOutThrottle() {
    if (throttleMillis == 0) {
      resume(THROTTLED);
    } else {
      channel.eventLoop().schedule(this::waitOutThrottle, throttleMillis, TimeUnit.MILLISECONDS);
      throttleMillis = 0;
    }
  }

  void runOnEventLoop(Runnable task) {
    try {
      channel.eventLoop().execute(task);
    } catch (RejectedExecutionException stopped) {
      channel.close(); // The server has shut down.
    }
  }

  /** Pauses or resumes reading after the number of unsent response bytes has changed. */
  void pendingChanged() {
    long pending = writer.pendingBytes();
    boolean overBudget = shared.outBudget.available() < 0;
    if (pending >= config.outBytesPerConnection() || overBudget && pending > REPORT_BYTES) {
      pause(OUTPUT);
    } else if (pending <= config.outBytesPerConnection() / 2) {
      resume(OUTPUT);
    }
  }

  boolean isPaused() {
    return pauseReasons != 0;
  }

  /** Records a socket read for stall detection. */
  void received(int bytes, boolean partialFrame) {
    long now = Platform.current().nanoTime();
    // A peer is trusted, so any progress is enough. A client must keep up a minimum rate.
    if (receiving && role != Role.PEER) {
      received.transferred(bytes, now);
    } else {
      received.begin(now);
    }
    if (!receiving && role != Role.PEER) {
      reportedNanos = now; // A request that arrives quickly gets no report.
    }
    receiving = partialFrame;
    if (partialFrame && role.isAdmitted() && reportsProgress) {
      reportProgress(now);
    }
  }

  /** Turns on {@link #reportProgress}, for which only the native protocol has a message. */
  void enableProgressReports() {
    reportsProgress = true;
  }

  /**
   * Tells the sender that its request is still arriving, so that it does not time out and send a
   * second copy over the same slow link; see {@link ProgressMonitor}.
   */
  private void reportProgress(long nowNanos) {
    if (nowNanos - reportedNanos >= TimeUnit.MILLISECONDS.toNanos(ProgressMonitor.REPORT_MILLIS)) {
      reportedNanos = nowNanos;
      var empty = PeerPingRequest.getDefaultInstance();
      send(
          OutboundResponse.partial(
              Frames.encode(channel.alloc(), ApiKind.PEER_PING, false, 0, empty, null)));
    }
  }

  /** Closes the connection if it has timed out. Called periodically by the accept thread. */
  void checkTimeouts(long nowNanos) {
    if (closing) {
      return;
    }
    long stallNanos = TimeUnit.MILLISECONDS.toNanos(config.stallMillis());
    if (!role.isAdmitted()
        && nowNanos - openedNanos > TimeUnit.MILLISECONDS.toNanos(config.handshakeMillis())) {
      close(CloseReason.HANDSHAKE_TIMEOUT);
    } else if (receiving && !isPaused() && received.lagNanos(nowNanos) > stallNanos) {
      close(CloseReason.STALLED_REQUEST);
    } else if (writer.pendingBytes() > 0 && writer.lagNanos(nowNanos) > stallNanos) {
      close(CloseReason.STALLED_RESPONSE);
    }
  }

  boolean isClosing() {
    return closing;
  }

  /** Sends a final response and closes the connection. Further input is discarded. */
  void closeAfter(OutboundResponse response) {
    closing = true;
    send(response);
    runOnEventLoop(
        () -> {
          // Keep reading, because a TCP reset could overtake the response.
          pauseReasons = 0;
          channel.config().setAutoRead(true);
          // The remote side may never read the response.
          closeLater(LAST_RESPONSE_MILLIS);
        });
  }

  private void closeLater(int millis) {
    channel.eventLoop().schedule(() -> channel.close(), millis, TimeUnit.MILLISECONDS);
  }

  /** Called after the connection's final response is written. */
  void closeAfterLast(CloseReason reason) {
    shared.metrics.closed(reason).increment();
    if (channel instanceof SocketChannel socket) {
      socket.shutdownOutput();
      closeLater(LINGER_MILLIS);
    } else {
      channel.close();
    }
  }

  void closeTls(String reason) {
    if (!closing) {
      shared.metrics.errors.recordEvent(
          "close " + transport, "TLS with " + remote + " failed: " + reason);
      close(CloseReason.TLS);
    }
  }

  /** Closes immediately. Thread-safe. */
  void close(CloseReason reason) {
    if (!closing) {
      closing = true;
      shared.metrics.closed(reason).increment();
    }
    channel.close();
  }

  void writeFailed(Throwable cause) {
    FatalErrorHandler.reportIfError(cause);
    if (channel.isOpen()) {
      close(CloseReason.IO_ERROR);
    }
  }
}
