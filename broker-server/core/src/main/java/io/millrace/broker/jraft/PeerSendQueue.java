package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.error.InvokeTimeoutException;
import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.Message;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.peer.PeerRequestException;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.MalformedFrameException;
import io.millrace.protocol.message.RaftResponseHeader;
import io.netty.buffer.ByteBuf;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Combines the requests that all Raft groups send to one broker in one {@link Lane}. They share a
 * frame, a system call and a timer. Their responses may come in several frames; see {@link
 * ResponseCollector}.
 *
 * <p>Each callback is invoked exactly once on its executor, with a response, a connection failure
 * or a timeout. Thread-safe and non-blocking.
 */
final class PeerSendQueue {

  /** A frame exceeds this size only if it has a single request. */
  static final int MAX_FRAME_BYTES = 128 << 10;

  /** Sends a frame and takes ownership of its payload, like {@link PeerNetwork#request}. */
  interface Link {
    void request(ByteBuf payload, long timeoutMillis, PeerNetwork.ResponseHandler handler);
  }

  private final Lane lane;
  private final Link link;
  private final Executor flusher;

  // The next frame. The lock is held while sending, to keep the frames in order.
  @GuardedBy("this")
  private final List<RaftBatch.Item> requests = new ArrayList<>();

  @GuardedBy("this")
  private final List<InvokeCallback> callbacks = new ArrayList<>();

  @GuardedBy("this")
  private int bytes;

  @GuardedBy("this")
  private long longestTimeoutMillis;

  /** The requests that arrive until the {@code flusher} runs its task share a frame. */
  PeerSendQueue(Lane lane, Link link, Executor flusher) {
    this.lane = lane;
    this.link = link;
    this.flusher = flusher;
  }

  /** Queues a request, whose data must not change until the callback runs. */
  synchronized void send(
      Message request, boolean fsync, InvokeCallback callback, long timeoutMillis) {
    int size = request.getSerializedSize();
    if (bytes + size > MAX_FRAME_BYTES) {
      flush();
    }
    requests.add(new RaftBatch.Item(requests.size(), request, fsync));
    callbacks.add(callback);
    bytes += size;
    longestTimeoutMillis = Math.max(longestTimeoutMillis, timeoutMillis);
    if (bytes >= MAX_FRAME_BYTES / 2 || requests.size() == RaftBatch.MAX_ITEMS) {
      flush();
    } else if (requests.size() == 1) {
      flusher.execute(this::flush);
    }
  }

  synchronized void flush() {
    if (requests.isEmpty()) {
      return;
    }
    var frame = new SentFrame(callbacks.toArray(new InvokeCallback[0]));
    try {
      link.request(RaftBatch.encode(requests), longestTimeoutMillis, frame);
    } catch (RuntimeException e) {
      frame.fail(new RemotingException(e.getMessage(), e));
    }
    requests.clear();
    callbacks.clear();
    bytes = 0;
    longestTimeoutMillis = 0;
  }

  private final class SentFrame implements PeerNetwork.ResponseHandler {

    /** By the position of the request. An element is null once it has been invoked. */
    @GuardedBy("this")
    private final @Nullable InvokeCallback[] waiting;

    @GuardedBy("this")
    private int missing;

    SentFrame(InvokeCallback[] callbacks) {
      waiting = callbacks;
      missing = callbacks.length;
    }

    @Override
    public synchronized boolean expectsMore() {
      return missing > 0;
    }

    @Override
    public synchronized void onResponse(Frame frame) {
      try {
        List<RaftBatch.Item> responses = RaftBatch.decode(frame.payload());
        if (responses.isEmpty()) {
          fail(new RemotingException("rejected: " + frame.header(RaftResponseHeader.parser())));
        }
        var tasks = new TaskBatcher(lane.messagesPerTask());
        responses.forEach(response -> complete(response.number(), response.message(), null, tasks));
        tasks.submit();
      } catch (MalformedFrameException | IOException e) {
        fail(new RemotingException("malformed response: " + e.getMessage(), e));
      } finally {
        frame.release();
      }
    }

    @Override
    public void onFailure(PeerRequestException failure) {
      String text = failure.text();
      fail(failure.isTimeout() ? new InvokeTimeoutException(text) : new RemotingException(text));
    }

    private synchronized void fail(Throwable error) {
      var tasks = new TaskBatcher(lane.messagesPerTask());
      for (int number = 0; number < waiting.length; number++) {
        complete(number, null, error, tasks);
      }
      tasks.submit();
    }

    @GuardedBy("this")
    private void complete(
        int number, @Nullable Message response, @Nullable Throwable error, TaskBatcher tasks) {
      InvokeCallback callback = number >= 0 && number < waiting.length ? waiting[number] : null;
      if (callback != null) {
        waiting[number] = null;
        missing--;
        tasks.add(callback.executor(), () -> callback.complete(response, error));
      }
    }
  }
}
