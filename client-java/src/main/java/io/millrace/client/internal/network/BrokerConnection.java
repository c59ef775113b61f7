package io.millrace.client.internal.network;

import com.google.protobuf.Message;
import io.millrace.client.ClientConfig;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.ResponseContext;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoop;
import io.netty.util.concurrent.Future;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The requests to one broker address and the connection that carries them, opened on demand and
 * again after a failure.
 *
 * <p>Owns: the channel, the requests without an answer, the requests that wait for the greeting.
 * They are bounded by their senders: the producer by its memory, reader and admin by one request
 * each. A received frame is released here, after its answer was handled.
 *
 * <p>Threads: everything happens on one event loop; send may be called from any thread.
 *
 * <p>Errors: while a failed connection waits for its next try, requests fail at once as UNREACHABLE
 * (not done). A connection on which no byte came for the whole timeout of a request, and for a
 * second, is closed, because behind it may be a machine that is gone. While a large answer arrives
 * over a slow link, requests outlive their timeouts: their answers are it, or wait behind it.
 */
final class BrokerConnection {

  private static final Logger LOG = LoggerFactory.getLogger(BrokerConnection.class);

  /** An answer that takes longer to arrive says that the link is slow. */
  private static final long SLOW_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

  private enum State {
    IDLE,
    CONNECTING,
    HANDSHAKING,
    READY,
    CLOSED
  }

  private final BrokerAddress address;
  private final ClientConfig config;
  private final ClusterIdentity cluster;
  private final Connector connector;
  private final EventLoop loop;
  private final Runnable onWritable;
  private final Backoff backoff;

  private State state = State.IDLE;
  private Channel channel;
  private final Map<Integer, PendingRequest<?>> pending = new HashMap<>();
  private final ArrayDeque<PendingRequest<?>> waiting = new ArrayDeque<>();
  private int nextCorrelation = 1;
  private int failures;
  private long notBeforeNanos;
  private final LivenessTracker liveness = new LivenessTracker();

  private volatile int brokerId;
  private volatile int maxFrameBytes;
  private volatile boolean writable = true;
  private volatile boolean ready;
  private volatile String lastFailure = "not tried yet";

  BrokerConnection(
      BrokerAddress address,
      ClientConfig config,
      ClusterIdentity cluster,
      Connector connector,
      EventLoop loop,
      Runnable onWritable) {
    this.address = address;
    this.config = config;
    this.cluster = cluster;
    this.connector = connector;
    this.loop = loop;
    this.onWritable = onWritable;
    this.backoff = new Backoff(config.reconnectBackoffMillis(), config.reconnectBackoffMaxMillis());
  }

  String lastFailure() {
    return ready ? "connected" : lastFailure;
  }

  boolean isReady() {
    return ready;
  }

  /** Answers are owed and none came for so long: it may be paused, its machine gone, or busy. */
  boolean isSilent(long nanos) {
    return liveness.isSilentFor(nanos);
  }

  /** False while more bytes wait for the socket than are useful. */
  boolean isWritable() {
    return writable;
  }

  /** What the broker takes at most, 0 before the greeting. */
  int maxFrameBytes() {
    return maxFrameBytes;
  }

  void send(PendingRequest<?> request) {
    try {
      loop.execute(() -> start(request));
    } catch (RejectedExecutionException e) {
      request.fail(new MillraceException(ErrorCode.CLIENT_CLOSED, "the client is closed"));
    }
  }

  /** Connects when there is no connection and the pause after a failure is over; any thread. */
  void open() {
    try {
      loop.execute(
          () -> {
            if (state == State.IDLE && (failures == 0 || Ticks.now() >= notBeforeNanos)) {
              connect();
            }
          });
    } catch (RejectedExecutionException e) {
      LOG.trace("{} is not opened: the client is closed", address);
    }
  }

  private void start(PendingRequest<?> request) {
    request.startedNanos = Ticks.now();
    switch (state) {
      case CLOSED -> request.failConnection(address, lastFailure);
      case READY -> write(request);
      case CONNECTING, HANDSHAKING -> enqueue(request);
      case IDLE -> {
        if (failures > 0 && Ticks.now() < notBeforeNanos) {
          request.failConnection(address, lastFailure);
        } else {
          enqueue(request);
          connect();
        }
      }
    }
  }

  private void enqueue(PendingRequest<?> request) {
    waiting.add(request);
    request.timeout =
        loop.schedule(
            () -> {
              if (waiting.remove(request)) {
                request.failConnection(
                    address, "no connection within " + request.timeoutMillis + " ms");
              }
            },
            request.timeoutMillis,
            TimeUnit.MILLISECONDS);
  }

  private void connect() {
    state = State.CONNECTING;
    lastFailure = failures == 0 ? "no answer yet" : lastFailure;
    try {
      connector.connect(address, loop, new ConnectionHandler(this)).addListener(this::connected);
    } catch (RuntimeException | Error e) {
      // Such as a moment without a free thread: without this nobody would ever try again.
      disconnected(Reasons.of(e));
    }
  }

  private void connected(Future<? super Channel> connecting) {
    if (!connecting.isSuccess()) {
      if (state == State.CONNECTING) {
        disconnected(Reasons.of(connecting.cause()));
      }
      return;
    }
    Channel opened = (Channel) connecting.getNow();
    if (state != State.CONNECTING) {
      opened.close();
      return;
    }
    channel = opened;
    state = State.HANDSHAKING;
    liveness.bytesRead();
    try {
      startHandshake(opened);
    } catch (RuntimeException | Error e) {
      close(opened, Reasons.of(e));
    }
  }

  private void startHandshake(Channel opened) {
    PendingRequest<HelloResponse> request =
        new PendingRequest<>(
            Api.HELLO,
            Handshake.request(config, cluster),
            null,
            config.connectTimeoutMillis(),
            0,
            new HandshakeHandler(opened));
    request.startedNanos = Ticks.now();
    write(request);
  }

  private final class HandshakeHandler implements ResponseHandler<HelloResponse> {
    private final Channel target;

    HandshakeHandler(Channel target) {
      this.target = target;
    }

    @Override
    public void onResponse(HelloResponse hello, ByteBuf payload) {
      String error = Handshake.refusal(hello, cluster);
      if (error != null) {
        close(target, error);
        return;
      }
      brokerId = hello.getBrokerId();
      maxFrameBytes = hello.getMaxFrameBytes();
      state = State.READY;
      ready = true;
      LOG.debug("connected to broker {} at {}", brokerId, address);
      List<PendingRequest<?>> queued = new ArrayList<>(waiting);
      waiting.clear();
      for (PendingRequest<?> request : queued) {
        request.timeout.cancel(false);
        if (state == State.READY) {
          write(request);
        } else {
          request.failConnection(address, lastFailure);
        }
      }
    }

    @Override
    public void onFailure(MillraceException failure) {
      close(target, "greeting failed: " + failure.getMessage());
    }
  }

  private <R extends Message> void write(PendingRequest<R> request) {
    if (request.expectedBroker != 0 && brokerId != 0 && request.expectedBroker != brokerId) {
      request.failConnection(
          address, "broker " + brokerId + " answers there, not " + request.expectedBroker);
      return;
    }
    request.correlation = nextCorrelation++;
    ByteBuf frame;
    try {
      request.timeout =
          loop.schedule(() -> timedOut(request), request.timeoutMillis, TimeUnit.MILLISECONDS);
      pending.put(request.correlation, request);
      frame =
          Frames.encode(
              channel.alloc(),
              request.api.kind(),
              false,
              request.correlation,
              request.header,
              request.takePayload());
    } catch (RuntimeException e) {
      LOG.error("encoding {} failed", request.api.kind(), e);
      pending.remove(request.correlation);
      request.fail(
          new MillraceException(ErrorCode.INVALID_ARGUMENT, "request cannot be encoded", e));
      return;
    } catch (Error e) {
      // Such as a moment without memory: whoever waits for the answer has to hear of it.
      LOG.error("{} is not sent to {}", request.api.kind(), address, e);
      pending.remove(request.correlation);
      request.failConnection(address, e.toString());
      return;
    }
    liveness.requestSent();
    ChannelFuture write = channel.writeAndFlush(frame);
    request.write = write;
  }

  private void timedOut(PendingRequest<?> request) {
    if (!pending.containsKey(request.correlation)) {
      return;
    }
    long remainingNanos = liveness.remainingNanos(request.timeoutMillis);
    // What comes behind a large answer is not waited for: who asked may have to ask again in time.
    boolean large = request.api == Api.FETCH;
    if (large && remainingNanos > 0 && isResponseArrivingSlowly()) {
      request.timeout =
          loop.schedule(() -> timedOut(request), remainingNanos, TimeUnit.NANOSECONDS);
      return;
    }
    pending.remove(request.correlation);
    request.fail(
        new MillraceException(
            request.maybeSent() ? ErrorCode.REQUEST_TIMEOUT : ErrorCode.UNREACHABLE,
            "no answer to "
                + request.api.kind()
                + " from "
                + address
                + " within "
                + request.timeoutMillis
                + " ms"));
    if (liveness.isDead(request.timeoutMillis) && channel != null) {
      // What is still to be sent goes with it, or it would arrive behind what is sent again.
      channel.config().setOption(ChannelOption.SO_LINGER, 0);
      close(channel, "silent for longer than " + request.timeoutMillis + " ms");
    }
  }

  private boolean isResponseArrivingSlowly() {
    return isSilent(SLOW_NANOS)
        && channel.pipeline().get(FrameDecoder.class).pendingFrameBytes() > 0;
  }

  void bytesRead(Channel from) {
    if (from == channel) {
      liveness.bytesRead();
    }
  }

  void received(Channel from, Frame frame) {
    if (from != channel) {
      return;
    }
    if (!frame.isResponse()) {
      close(channel, "it sent a request instead of a response");
      return;
    }
    PendingRequest<?> request = pending.get(frame.correlation());
    if (request == null) {
      liveness.responseRead(!pending.isEmpty());
    } else {
      finish(request, frame);
    }
  }

  private <R extends Message> void finish(PendingRequest<R> request, Frame frame) {
    R response;
    BrokerErrorException error;
    try {
      response = frame.header(request.api.parser());
      ResponseContext context = request.api.context().apply(response);
      boolean rejected = context.hasError() && context.getError().getCode() != 0;
      error = rejected ? new BrokerErrorException(context, address) : null;
    } catch (RuntimeException | Error e) {
      // Also a moment without memory: the request is still pending, and fails with the connection.
      close(channel, "unreadable answer: " + Reasons.of(e));
      return;
    }
    pending.remove(request.correlation);
    liveness.responseRead(!pending.isEmpty());
    if (request.api != Api.HELLO) {
      failures = 0;
    }
    if (error != null) {
      request.fail(error);
    } else {
      request.finish(response, frame.payload());
    }
  }

  void writabilityChanged(Channel from) {
    if (from == channel) {
      writable = from.isWritable();
      if (writable) {
        onWritable.run();
      }
    }
  }

  void closed(Channel from, String reason) {
    if (from == channel) {
      disconnected(reason);
    }
  }

  private void close(Channel target, String reason) {
    target.close();
    if (target == channel) {
      disconnected(reason);
    }
  }

  private void disconnected(String reason) {
    lastFailure = reason;
    channel = null;
    ready = false;
    liveness.reset();
    writable = true;
    if (state != State.CLOSED) {
      state = State.IDLE;
      notBeforeNanos = Ticks.now() + backoff.nanos(failures);
      failures++;
      LOG.debug("connection to {} failed ({} in a row): {}", address, failures, reason);
    }
    List<PendingRequest<?>> failed = new ArrayList<>(pending.values());
    pending.clear();
    failed.addAll(waiting);
    waiting.clear();
    failed.sort((a, b) -> Long.compare(a.startedNanos, b.startedNanos));
    for (PendingRequest<?> request : failed) {
      request.failConnection(address, reason);
    }
    onWritable.run();
  }

  /** Fails what is left; no request is taken afterwards. */
  void shutdown(String reason) {
    if (state == State.CLOSED) {
      return;
    }
    state = State.CLOSED;
    Channel open = channel;
    if (open != null) {
      open.close();
    }
    disconnected(reason);
  }

  EventLoop loop() {
    return loop;
  }
}
