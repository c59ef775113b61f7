package io.millrace.broker.raft.transport;

import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.jraft.RaftPools;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.RaftHeader;
import io.millrace.protocol.message.RaftResponseHeader;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.PooledByteBufAllocator;
import io.netty.util.Timer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.IntConsumer;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * The part of the Raft transport that all groups of a broker share. It routes inbound messages to
 * each group's {@link RaftGroupInbox} and keeps one {@link HeartbeatSender} per peer.
 *
 * <p>Thread-safe. {@link #handle} runs on event loops and never blocks.
 */
public final class RaftTransport implements AutoCloseable {

  /** Sends the response to one request, from any thread. */
  public interface Responder {
    /** Takes ownership of the payload, which may be null. */
    void respond(RaftResponseHeader header, @Nullable ByteBuf payload);
  }

  /** Votes block on a shared fsync, so many simultaneous elections briefly need many threads. */
  private static final int MAX_THREADS = 64;

  private final IntConsumer heard;
  private final IntFunction<HeartbeatSender> senderFactory;
  private final Executor appendPool;

  /** For heartbeats and votes. Delaying them on an overloaded broker would cause elections. */
  private final Executor controlPool;

  private final HeartbeatReceiver heartbeats;
  private final Map<String, RaftGroupInbox> inboxes = new ConcurrentHashMap<>();
  private final Map<Integer, HeartbeatSender> senders = new ConcurrentHashMap<>();
  private final LongAdder parsed = new LongAdder();

  public RaftTransport(PeerNetwork network, Timer timer) {
    this(network.identity().brokerId(), network::heard, timer, id -> newSender(network, id));
  }

  /**
   * Creates a transport that is independent of a {@link PeerNetwork}.
   *
   * @param heard receives the sender of every request
   */
  public RaftTransport(
      int brokerId, IntConsumer heard, Timer timer, IntFunction<HeartbeatSender> senderFactory) {
    this.heard = heard;
    this.senderFactory = senderFactory;
    // The senders' replication windows bound the queue.
    this.appendPool = RaftPools.newPool(MAX_THREADS);
    this.controlPool = RaftPools.newDedicatedPool("raft-in-" + brokerId, MAX_THREADS);
    this.heartbeats = new HeartbeatReceiver(inboxes::get, controlPool, timer, this::heartbeatsTo);
  }

  private static HeartbeatSender newSender(PeerNetwork network, int id) {
    return new HeartbeatSender(
        (header, payload, timeout, handler) ->
            network.request(
                id, PeerChannel.PEER_CONTROL, ApiKind.RAFT, header, payload, timeout, handler),
        network.controlLoop());
  }

  HeartbeatSender heartbeatsTo(int brokerId) {
    return senders.computeIfAbsent(brokerId, senderFactory::apply);
  }

  /** Starts delivering messages to a Raft group. */
  public void add(String groupId, RaftMessageHandler handler) {
    if (inboxes.putIfAbsent(groupId, new RaftGroupInbox(handler, controlPool)) != null) {
      throw new IllegalStateException("Raft group " + groupId + " is already registered");
    }
  }

  /** Stops delivering messages to a Raft group. Queued requests still run. */
  public void remove(String groupId) {
    inboxes.remove(groupId);
  }

  /**
   * Handles one request and releases its payload.
   *
   * @param sender authenticated broker id
   */
  public void handle(int sender, RaftHeader header, ByteBuf payload, Responder responder) {
    heard.accept(sender);
    try {
      switch (header.getType()) {
        case HeartbeatBatch.REQUESTS -> parsed.add(heartbeats.handle(sender, payload, responder));
        case HeartbeatBatch.RESPONSES -> {
          List<HeartbeatBatch.Item> responses = HeartbeatBatch.decode(payload);
          heartbeatsTo(sender).onResponses(responses);
          responder.respond(
              RaftResponseHeader.newBuilder().setType(header.getType()).build(), null);
        }
        default -> enqueue(sender, header, payload, responder);
      }
    } catch (InvalidProtocolBufferException e) {
      reject(responder, "unreadable heartbeat batch: " + e.getMessage());
    } finally {
      payload.release();
    }
  }

  private void enqueue(int sender, RaftHeader header, ByteBuf payload, Responder responder) {
    RaftMessageType type = RaftMessageType.of(header.getType());
    RaftGroupInbox inbox = inboxes.get(header.getGroup());
    if (type == null || type.code() >= RaftMessageType.REQUEST_VOTE_RESPONSE.code()) {
      reject(responder, "Raft message of unknown type " + header.getType());
    } else if (inbox == null) {
      respond(responder, RaftMessages.unknownGroup(header.getGroup()));
    } else {
      payload.retain();
      Runnable task = () -> dispatch(inbox, sender, type, header, payload, responder);
      if (type != RaftMessageType.APPEND_ENTRIES) {
        inbox.execute(task);
      } else if (inbox.add(task)) {
        appendPool.execute(inbox::run);
      }
    }
  }

  private void dispatch(
      RaftGroupInbox inbox,
      int sender,
      RaftMessageType type,
      RaftHeader header,
      ByteBuf payload,
      Responder responder) {
    try {
      parsed.increment();
      Message request = RaftMessages.decode(type, payload);
      if (header.getFsync() && request instanceof AppendEntriesRequest append) {
        inbox.handler.requireFsyncUpTo(append.getPrevLogIndex() + append.getEntriesCount());
      }
      inbox.dispatch(sender, request, response -> respond(responder, response));
    } catch (InvalidProtocolBufferException e) {
      reject(responder, "unreadable " + type + ": " + e.getMessage());
    } finally {
      payload.release(); // JRaft has copied the entries.
    }
  }

  private static void respond(Responder responder, Message response) {
    responder.respond(
        RaftResponseHeader.newBuilder().setType(RaftMessageType.of(response).code()).build(),
        RaftMessages.encode(PooledByteBufAllocator.DEFAULT, response));
  }

  private static void reject(Responder responder, String text) {
    respond(responder, RaftMessages.error(RaftError.EINVAL, text));
  }

  /** Returns the number of Raft messages that have reached the parser. */
  public long parsedCount() {
    return parsed.sum();
  }

  /** Stops sending heartbeats. The Raft groups must have stopped already. */
  @Override
  public void close() {
    senders.values().forEach(HeartbeatSender::close);
  }
}
