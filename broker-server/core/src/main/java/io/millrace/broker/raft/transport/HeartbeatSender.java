package io.millrace.broker.raft.transport;

import com.alipay.sofa.jraft.error.InvokeTimeoutException;
import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.ErrorResponse;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.millrace.broker.common.Platform;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.peer.PeerRequestException;
import io.millrace.jraft.TickTimer;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.MalformedFrameException;
import io.millrace.protocol.message.RaftHeader;
import io.millrace.protocol.message.RaftResponseHeader;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.PooledByteBufAllocator;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Batches the heartbeats of all Raft groups to one broker. Heartbeats submitted within {@link
 * #WINDOW_MILLIS}, or in one timer tick, share a frame.
 *
 * <p>Each callback is invoked exactly once on its executor, with a response, a connection failure
 * or a timeout. Responses of slow groups arrive in separate frames. Duplicate and expired responses
 * are ignored.
 *
 * <p>Thread-safe and non-blocking.
 */
public final class HeartbeatSender {

  static final int WINDOW_MILLIS = 5;
  private static final long LATE_RESPONSE_TIMEOUT_MILLIS = 2000;
  private static final Logger LOG = LoggerFactory.getLogger(HeartbeatSender.class);

  /** Sends a frame on the control connection. */
  public interface Link {
    void request(
        RaftHeader header, ByteBuf payload, long timeoutMillis, PeerNetwork.ResponseHandler handler)
        throws PeerRequestException;
  }

  public static final RaftHeader HEADER =
      RaftHeader.newBuilder().setType(HeartbeatBatch.REQUESTS).build();

  private record Pending(
      long number,
      AppendEntriesRequest request,
      InvokeCallback callback,
      long timeoutMillis,
      long deadlineNanos) {}

  private final Link link;
  private final ScheduledExecutorService clock;
  private final AtomicLong numbers = new AtomicLong();
  private final Map<Long, Pending> inFlight = new ConcurrentHashMap<>();
  private List<Pending> waiting = new ArrayList<>(); // guarded by this
  private boolean closed; // guarded by this

  public HeartbeatSender(Link link, ScheduledExecutorService clock) {
    this.link = link;
    this.clock = clock;
  }

  /** Queues a heartbeat. The timeout starts now. */
  public void send(AppendEntriesRequest request, InvokeCallback callback, long timeoutMillis) {
    Pending heartbeat =
        new Pending(
            numbers.incrementAndGet(),
            request,
            callback,
            timeoutMillis,
            Platform.current().nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis));
    boolean first;
    boolean full;
    synchronized (this) {
      if (closed) {
        failCallbacks(List.of(heartbeat), new RemotingException("the broker is shutting down"));
        return;
      }
      waiting.add(heartbeat);
      first = waiting.size() == 1;
      full = waiting.size() == HeartbeatBatch.MAX_ITEMS;
    }
    if (full) {
      flush();
    } else if (first) {
      flushLater();
    }
  }

  private void flushLater() {
    if (TickTimer.atEndOfTick(this::flush)) {
      return; // The timer flushes after submitting all heartbeats that are due.
    }
    try {
      clock.schedule(this::flush, WINDOW_MILLIS, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      flush(); // Shutting down: the send fails and completes the callbacks.
    }
  }

  private void flush() {
    List<Pending> taken;
    synchronized (this) {
      taken = waiting;
      waiting = new ArrayList<>();
    }
    // A frame has one timeout. Timeouts differ only while the election timeout changes.
    while (!taken.isEmpty()) {
      List<Pending> frame = new ArrayList<>(taken.size());
      List<Pending> rest = new ArrayList<>();
      for (Pending heartbeat : taken) {
        boolean fits =
            frame.size() < HeartbeatBatch.MAX_ITEMS
                && heartbeat.timeoutMillis() == taken.get(0).timeoutMillis();
        (fits ? frame : rest).add(heartbeat);
      }
      sendFrame(frame);
      taken = rest;
    }
  }

  private void sendFrame(List<Pending> heartbeats) {
    List<HeartbeatBatch.Item> items = new ArrayList<>(heartbeats.size());
    for (Pending heartbeat : heartbeats) {
      inFlight.put(heartbeat.number(), heartbeat);
      items.add(new HeartbeatBatch.Item(heartbeat.number(), heartbeat.request()));
    }
    try {
      ByteBuf payload = HeartbeatBatch.encode(PooledByteBufAllocator.DEFAULT, items);
      link.request(HEADER, payload, millisLeft(heartbeats), new SentFrame(heartbeats));
    } catch (PeerRequestException e) {
      fail(heartbeats, new RemotingException(e.getMessage(), e));
    }
  }

  /** Sends responses to the peer's heartbeats that missed their batch. Best effort. */
  void sendLateResponses(ByteBuf payload) {
    RaftHeader header = RaftHeader.newBuilder().setType(HeartbeatBatch.RESPONSES).build();
    try {
      link.request(header, payload, LATE_RESPONSE_TIMEOUT_MILLIS, new SentFrame(List.of()));
    } catch (PeerRequestException e) {
      LOG.debug("Dropping late heartbeat responses", e);
    }
  }

  /** Returns the time until the earliest deadline. */
  private static long millisLeft(List<Pending> heartbeats) {
    long nanos = heartbeats.get(0).deadlineNanos() - Platform.current().nanoTime();
    return Math.max(1, TimeUnit.NANOSECONDS.toMillis(nanos));
  }

  /** Completes the heartbeats that these responses belong to. */
  public void onResponses(List<HeartbeatBatch.Item> responses) {
    Map<Executor, List<Runnable>> byExecutor = new LinkedHashMap<>();
    for (HeartbeatBatch.Item response : responses) {
      Pending heartbeat = inFlight.remove(response.number());
      if (heartbeat != null) {
        InvokeCallback callback = heartbeat.callback();
        byExecutor
            .computeIfAbsent(callback.executor(), e -> new ArrayList<>())
            .add(() -> complete(callback, response.message()));
      }
    }
    byExecutor.forEach(HeartbeatSender::runAll);
  }

  private static void complete(InvokeCallback callback, Message message) {
    if (message instanceof AppendEntriesResponse || message instanceof ErrorResponse) {
      callback.complete(message, null);
    } else {
      callback.complete(
          null, new RemotingException("unexpected heartbeat response " + message.getClass()));
    }
  }

  private void fail(List<Pending> heartbeats, Throwable error) {
    failCallbacks(
        heartbeats.stream().filter(h -> inFlight.remove(h.number()) != null).toList(), error);
  }

  private static void failCallbacks(List<Pending> heartbeats, Throwable error) {
    Map<Executor, List<Runnable>> byExecutor = new LinkedHashMap<>();
    for (Pending heartbeat : heartbeats) {
      InvokeCallback callback = heartbeat.callback();
      byExecutor
          .computeIfAbsent(callback.executor(), e -> new ArrayList<>())
          .add(() -> callback.complete(null, error));
    }
    byExecutor.forEach(HeartbeatSender::runAll);
  }

  private static void runAll(Executor executor, List<Runnable> callbacks) {
    executor.execute(
        () -> {
          for (Runnable callback : callbacks) {
            try {
              callback.run();
            } catch (RuntimeException e) {
              LOG.error("A heartbeat callback failed", e);
            }
          }
        });
  }

  /** Returns the number of heartbeats in flight. */
  int inFlight() {
    return inFlight.size();
  }

  /** Fails the queued heartbeats. Those in flight fail when the connection closes. */
  public void close() {
    List<Pending> left;
    synchronized (this) {
      closed = true;
      left = waiting;
      waiting = new ArrayList<>();
    }
    failCallbacks(left, new RemotingException("the broker is shutting down"));
  }

  private final class SentFrame implements PeerNetwork.ResponseHandler {
    private final List<Pending> heartbeats;

    SentFrame(List<Pending> heartbeats) {
      this.heartbeats = heartbeats;
    }

    @Override
    public void onResponse(Frame frame) {
      try {
        RaftResponseHeader header = frame.header(RaftResponseHeader.parser());
        if (header.getType() != HeartbeatBatch.RESPONSES) {
          fail(heartbeats, new RemotingException("response of unknown type " + header.getType()));
          return;
        }
        onResponses(HeartbeatBatch.decode(frame.payload()));
      } catch (MalformedFrameException | InvalidProtocolBufferException e) {
        fail(heartbeats, new RemotingException("malformed response: " + e.getMessage(), e));
        return;
      } finally {
        frame.release();
      }
      if (heartbeats.stream().anyMatch(h -> inFlight.containsKey(h.number()))) {
        awaitLateResponses();
      }
    }

    private void awaitLateResponses() {
      try {
        clock.schedule(this::timeOut, millisLeft(heartbeats), TimeUnit.MILLISECONDS);
      } catch (RejectedExecutionException e) {
        fail(heartbeats, new RemotingException("the broker is shutting down"));
      }
    }

    private void timeOut() {
      fail(heartbeats, new InvokeTimeoutException("heartbeat timed out"));
    }

    @Override
    public void onFailure(PeerRequestException failure) {
      if (failure.isTimeout()) {
        timeOut();
      } else {
        fail(heartbeats, new RemotingException(failure.text()));
      }
    }
  }
}
