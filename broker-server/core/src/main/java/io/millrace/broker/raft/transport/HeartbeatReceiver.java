package io.millrace.broker.raft.transport;

import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.millrace.protocol.message.RaftResponseHeader;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.PooledByteBufAllocator;
import io.netty.util.Timeout;
import io.netty.util.Timer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Dispatches a batch of heartbeats to the Raft groups and batches their responses.
 *
 * <p>Each heartbeat passes through its group's inbox like any other request. The response is sent
 * when all groups have responded or after {@link #WINDOW_MILLIS}, so that a slow group does not
 * delay the others. Later responses are sent in separate frames.
 *
 * <p>{@link #handle} runs on an event loop and does not block.
 */
final class HeartbeatReceiver {

  private static final Logger LOG = LoggerFactory.getLogger(HeartbeatReceiver.class);

  static final int WINDOW_MILLIS = 5;

  /** Groups per pool task. This bounds how many groups one busy node can delay. */
  static final int GROUPS_PER_RUN = 8;

  private final Function<String, @Nullable RaftGroupInbox> inboxes;
  private final Executor pool;
  private final Timer timer;
  private final IntFunction<HeartbeatSender> senders;

  HeartbeatReceiver(
      Function<String, @Nullable RaftGroupInbox> inboxes,
      Executor pool,
      Timer timer,
      IntFunction<HeartbeatSender> senders) {
    this.inboxes = inboxes;
    this.pool = pool;
    this.timer = timer;
    this.senders = senders;
  }

  /**
   * Handles one frame without releasing the payload.
   *
   * @param sender authenticated broker id
   * @return the number of heartbeats in the frame
   */
  int handle(int sender, ByteBuf payload, RaftTransport.Responder responder)
      throws InvalidProtocolBufferException {
    List<HeartbeatBatch.Item> items = HeartbeatBatch.decode(payload);
    Responses responses = new Responses(sender, items.size(), responder);
    List<Runnable> runs = new ArrayList<>(GROUPS_PER_RUN);
    for (HeartbeatBatch.Item item : items) {
      enqueue(sender, item, responses, runs);
      if (runs.size() == GROUPS_PER_RUN) {
        execute(runs);
        runs = new ArrayList<>(GROUPS_PER_RUN);
      }
    }
    if (!runs.isEmpty()) {
      execute(runs);
    }
    responses.startWindow();
    return items.size();
  }

  private void execute(List<Runnable> runs) {
    pool.execute(() -> runs.forEach(Runnable::run));
  }

  /** Queues a heartbeat, and adds its inbox to {@code runs} unless the inbox is running. */
  private void enqueue(
      int sender, HeartbeatBatch.Item item, Responses responses, List<Runnable> runs) {
    Consumer<Message> responder =
        response -> responses.add(new HeartbeatBatch.Item(item.number(), response));
    if (!HeartbeatBatch.isHeartbeat(item.message())) {
      responder.accept(RaftMessages.error(RaftError.EINVAL, "the message is not a heartbeat"));
      return;
    }
    AppendEntriesRequest request = (AppendEntriesRequest) item.message();
    RaftGroupInbox inbox = inboxes.apply(request.getGroupId());
    if (inbox == null) {
      responder.accept(RaftMessages.unknownGroup(request.getGroupId()));
    } else if (inbox.add(() -> inbox.dispatch(sender, request, responder))) {
      runs.add(inbox::run);
    }
  }

  /** Collects the responses to one frame. */
  private final class Responses {
    private final int sender;
    private final RaftTransport.Responder responder;
    private int missing; // guarded by this
    private List<HeartbeatBatch.Item> ready; // guarded by this
    private boolean responded; // guarded by this
    private @Nullable Timeout window; // guarded by this

    Responses(int sender, int missing, RaftTransport.Responder responder) {
      this.sender = sender;
      this.missing = missing;
      this.responder = responder;
      this.ready = new ArrayList<>(missing);
    }

    synchronized void startWindow() {
      if (responded) {
        return;
      }
      if (missing == 0) { // An empty frame.
        respond();
      } else {
        window = later(this::windowOver);
      }
    }

    void add(HeartbeatBatch.Item response) {
      synchronized (this) {
        ready.add(response);
        missing--;
        if (!responded) {
          if (missing == 0) {
            respond();
          }
          return;
        }
        if (ready.size() > 1) {
          return; // The first late response has started the timer.
        }
      }
      later(this::sendLate);
    }

    private synchronized void windowOver() {
      if (!responded) {
        respond();
      }
    }

    private void respond() {
      responded = true;
      if (window != null) {
        window.cancel();
      }
      responder.respond(
          RaftResponseHeader.newBuilder().setType(HeartbeatBatch.RESPONSES).build(), encodeReady());
    }

    private void sendLate() {
      ByteBuf payload;
      synchronized (this) {
        payload = encodeReady();
      }
      senders.apply(sender).sendLateResponses(payload);
    }

    private ByteBuf encodeReady() {
      ByteBuf payload = HeartbeatBatch.encode(PooledByteBufAllocator.DEFAULT, ready);
      ready = new ArrayList<>();
      return payload;
    }

    /** Schedules an action for the end of the window, or returns null during shutdown. */
    private @Nullable Timeout later(Runnable action) {
      try {
        return timer.newTimeout(t -> action.run(), WINDOW_MILLIS, TimeUnit.MILLISECONDS);
      } catch (IllegalStateException e) {
        LOG.debug("Dropping heartbeat responses during shutdown");
        return null;
      }
    }
  }
}
