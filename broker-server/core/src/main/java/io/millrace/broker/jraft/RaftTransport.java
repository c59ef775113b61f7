package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.jraft.JRaftRuntime;
import io.millrace.jraft.TickTimer;
import io.millrace.pools.RaftPools;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.RaftHeader;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.IntConsumer;
import java.util.stream.Stream;

/**
 * The part of the Raft transport that all groups of a broker share. It routes inbound messages to
 * each group's {@link RaftGroupInbox} and keeps one {@link PeerSendQueue} per peer and {@link
 * Lane}.
 *
 * <p>Thread-safe. {@link #handle} runs on event loops and never blocks.
 */
public final class RaftTransport implements AutoCloseable {

  // A broker creates its transport before it uses anything else of JRaft.
  static {
    JRaftRuntime.ensureStarted();
  }

  /** Sends the responses to one frame, from any thread. */
  public interface Responder {
    /** Takes ownership of the payload. No call follows the {@code last} one. */
    void respond(ByteBuf payload, boolean last);
  }

  /** Connects a send queue to a broker. */
  public interface Links {
    PeerSendQueue.Link to(int brokerId, PeerChannel channel);
  }

  /**
   * How long a periodic heartbeat waits for others. A response on the control connection waits as
   * long, but only for a slow group whose request was in the same frame.
   */
  static final int WINDOW_MILLIS = 5;

  /** Votes block on a shared fsync, so many simultaneous elections briefly need many threads. */
  private static final int MAX_THREADS = 64;

  private final IntConsumer heard;
  private final Links links;
  private final ScheduledExecutorService controlLoop;
  private final Executor appendPool;

  /** For heartbeats and votes. Delaying them on an overloaded broker would cause elections. */
  private final Executor controlPool;

  /** Its tasks run after the queued steps of replication, which may add to the same frame. */
  private final Executor flushPool = RaftPools.newPool(MAX_THREADS);

  private final Map<String, RaftGroupInbox> inboxes = new ConcurrentHashMap<>();
  private final Map<Integer, List<PeerSendQueue>> sendQueues = new ConcurrentHashMap<>();
  private final LongAdder parsed = new LongAdder();

  public RaftTransport(PeerNetwork network) {
    this(
        network.identity().brokerId(),
        network::heard,
        network.controlLoop(),
        (id, channel) ->
            (payload, timeout, handler) ->
                network.request(
                    id,
                    channel,
                    ApiKind.RAFT,
                    RaftHeader.getDefaultInstance(),
                    payload,
                    timeout,
                    handler));
  }

  /**
   * Creates a transport that is independent of a {@link PeerNetwork}.
   *
   * @param heard receives the sender of every frame
   */
  public RaftTransport(
      int brokerId, IntConsumer heard, ScheduledExecutorService controlLoop, Links links) {
    this.heard = heard;
    this.links = links;
    this.controlLoop = controlLoop;
    // The senders' budgets bound the queue.
    this.appendPool = RaftPools.newPool(MAX_THREADS);
    this.controlPool = RaftPools.newDedicatedPool("raft-in-" + brokerId, MAX_THREADS);
  }

  PeerSendQueue sendQueue(int brokerId, Lane lane) {
    return sendQueues.computeIfAbsent(brokerId, this::newSendQueues).get(lane.ordinal());
  }

  private List<PeerSendQueue> newSendQueues(int brokerId) {
    return Stream.of(Lane.values())
        .map(lane -> new PeerSendQueue(lane, links.to(brokerId, lane.channel()), flusherOf(lane)))
        .toList();
  }

  private Executor flusherOf(Lane lane) {
    return switch (lane) {
      case ENTRIES, CONFIRMATIONS -> flushPool;
      case ELECTIONS, PROBES -> flush -> flushAfter(0, flush);
      case HEARTBEATS ->
          flush -> {
            if (!TickTimer.atEndOfTick(flush)) {
              flushAfter(WINDOW_MILLIS, flush);
            }
          };
    };
  }

  private void flushAfter(long millis, Runnable flush) {
    try {
      controlLoop.schedule(flush, millis, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      flush.run(); // The broker is shutting down, so this fails the requests.
    }
  }

  /** Starts delivering messages to a Raft group. */
  public void add(String groupId, RaftMessageHandler handler) {
    if (inboxes.putIfAbsent(groupId, new RaftGroupInbox(handler, controlPool)) != null) {
      throw new IllegalStateException("Raft group " + groupId + " is already registered");
    }
  }

  /** Stops delivering messages to a Raft group, and rejects those that still await a response. */
  public void remove(String groupId) {
    RaftGroupInbox inbox = inboxes.remove(groupId);
    if (inbox != null) {
      inbox.close();
    }
  }

  /**
   * Handles one frame of requests, without releasing its payload.
   *
   * @param sender authenticated broker id
   * @throws IOException if the payload is malformed. No request has been handled then.
   */
  public void handle(int sender, ByteBuf payload, Responder responder) throws IOException {
    heard.accept(sender);
    List<RaftBatch.Item> requests = RaftBatch.decode(payload);
    if (requests.isEmpty()) { // It only tests the connection.
      responder.respond(Unpooled.EMPTY_BUFFER, true);
      return;
    }
    parsed.add(requests.size());
    Lane lane = Lane.of(requests.get(0).message());
    boolean replicates = lane == Lane.ENTRIES || lane == Lane.PROBES;
    Executor flusher = replicates ? flushPool : flush -> flushAfter(WINDOW_MILLIS, flush);
    var responses = new ResponseCollector(requests.size(), responder, flusher);
    var tasks = new TaskBatcher(lane.messagesPerTask());
    for (RaftBatch.Item request : requests) {
      String group = RaftMessages.groupOf(request.message());
      RaftGroupInbox inbox = inboxes.get(group);
      if (inbox == null) {
        responses.add(request.number(), RaftMessages.unknownGroup(group));
      } else if (inbox.add(() -> dispatch(inbox, sender, request, responses))) {
        tasks.add(replicates ? appendPool : controlPool, inbox::run);
      }
    }
    tasks.submit();
  }

  private static void dispatch(
      RaftGroupInbox inbox, int sender, RaftBatch.Item request, ResponseCollector responses) {
    if (request.fsync() && request.message() instanceof AppendEntriesRequest append) {
      inbox.handler.requireFsyncUpTo(append.getPrevLogIndex() + append.getEntriesCount());
    }
    int number = request.number(); // The callback must not keep the frame in memory.
    inbox.dispatch(sender, request.message(), response -> responses.add(number, response));
  }

  /** Returns the number of Raft messages that have reached the parser. */
  public long parsedCount() {
    return parsed.sum();
  }

  /** Sends what is queued, such as resignations. The Raft groups must have stopped already. */
  @Override
  public void close() {
    sendQueues.values().forEach(lanes -> lanes.forEach(PeerSendQueue::flush));
  }
}
