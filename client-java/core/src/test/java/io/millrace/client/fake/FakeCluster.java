package io.millrace.client.fake;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.client.internal.util.TicksEventLoop;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.LeaderHint;
import io.millrace.protocol.message.ResponseContext;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.EventLoopGroup;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * In-memory brokers on loopback sockets, with scripted faults. They share one event loop, and their
 * state is guarded by this object's lock.
 */
public final class FakeCluster implements AutoCloseable {

  /** Chooses the fault for each request. Called under the cluster's lock. */
  public interface Script {
    Fault fault(FakeBroker broker, ApiKind kind, Message request);
  }

  /** A received request. */
  public record Seen(int broker, ApiKind kind, Message request) {}

  final EventLoopGroup loops = new TicksEventLoop("fake-broker");
  final Map<Integer, FakeBroker> brokers = new LinkedHashMap<>();
  final Map<String, List<FakePartition>> topics = new LinkedHashMap<>();
  final List<Seen> seen = Collections.synchronizedList(new ArrayList<>());
  final FakeFetches fetches = new FakeFetches(this);
  final FakeGroups groups = new FakeGroups(this);
  final FakeClaims claims = new FakeClaims(this);
  final FakeTransactions transactions = new FakeTransactions();
  private final FakeRequests requests = new FakeRequests(this);
  final List<Integer> sequences = new ArrayList<>();
  private long metadataIndex = 1;
  long nextProducerId = 1;
  volatile Script script = (broker, kind, request) -> Fault.NONE;
  private volatile boolean hints = true;
  volatile String clusterId = "fake";
  volatile int isolated;

  public FakeCluster(int count) {
    for (int id = 1; id <= count; id++) {
      FakeBroker broker = new FakeBroker(id, this, loops);
      brokers.put(id, broker);
    }
  }

  // Used by tests.

  public FakeBroker broker(int id) {
    return brokers.get(id);
  }

  public List<String> bootstrap() {
    return brokers.values().stream().map(FakeBroker::address).toList();
  }

  public void script(Script newScript) {
    script = newScript;
  }

  /** Whether NOT_LEADER names the leader. */
  public void hints(boolean on) {
    hints = on;
  }

  /** Isolates a broker from its peers. It responds to clients but knows no leaders. */
  public void isolate(int brokerId) {
    isolated = brokerId;
  }

  /**
   * Makes long polls wait until records arrive, however short their wait time. A client that
   * depends on the end of a long poll then stalls until its own request timeout of over five
   * seconds.
   */
  public synchronized void holdLongPolls() {
    fetches.holdLongPolls = true;
  }

  public void clusterId(String id) {
    clusterId = id;
  }

  /** Returns the base sequences of all batches in arrival order. */
  public synchronized List<Integer> sequences() {
    return List.copyOf(sequences);
  }

  public List<Seen> seen(ApiKind kind) {
    synchronized (seen) {
      return seen.stream().filter(s -> s.kind() == kind).collect(Collectors.toList());
    }
  }

  public void brokersDown() {
    brokers.values().forEach(FakeBroker::stop);
  }

  public void brokersUp() {
    brokers.values().forEach(FakeBroker::start);
  }

  public synchronized void createTopic(String name, int partitions) {
    createTopic(name, partitions, 1 << 20);
  }

  public synchronized void createTopic(String name, int partitions, int maxRecordBytes) {
    UUID id = UUID.randomUUID();
    ByteBuffer bytes = ByteBuffer.allocate(16);
    bytes.putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits()).flip();
    ByteString topicId = ByteString.copyFrom(bytes);
    List<FakePartition> list = new ArrayList<>();
    for (int p = 0; p < partitions; p++) {
      list.add(new FakePartition(name, topicId, p, maxRecordBytes, 1 + p % brokers.size()));
    }
    topics.put(name, list);
    metadataIndex++;
  }

  /** Returns the log end offset of each partition. */
  public synchronized List<Long> endOffsets(String name) {
    return topics.get(name).stream().map(partition -> partition.end).toList();
  }

  public synchronized void addPartitions(String name, int count) {
    List<FakePartition> list = topics.get(name);
    FakePartition first = list.get(0);
    for (int i = 0; i < count; i++) {
      int leader = 1 + list.size() % brokers.size();
      list.add(new FakePartition(name, first.topicId, list.size(), first.maxRecordBytes, leader));
    }
    list.forEach(partition -> partition.barrier = list.size());
    metadataIndex++;
  }

  /** Removes a topic without advancing the metadata index, as a lagging broker would report it. */
  public synchronized void deleteTopicQuietly(String name) {
    topics.remove(name);
  }

  public synchronized void deleteTopic(String name) {
    topics.remove(name);
    metadataIndex++;
  }

  public synchronized void metadataIndex(long index) {
    metadataIndex = index;
  }

  public synchronized FakePartition partition(String topic, int partition) {
    return topics.get(topic).get(partition);
  }

  /** Starts a new term. Broker 0 means no leader. */
  public synchronized void moveLeader(String topic, int partition, int broker) {
    FakePartition p = partition(topic, partition);
    p.leader = broker;
    p.term++;
    p.producers.newLeader();
  }

  public synchronized int leader(String topic, int partition) {
    return partition(topic, partition).leader;
  }

  public synchronized List<RecordView> records(String topic, int partition) {
    return partition(topic, partition).records();
  }

  public synchronized List<String> values(String topic, int partition) {
    return records(topic, partition).stream().map(r -> new String(r.value())).toList();
  }

  public synchronized List<BatchHeader> headers(String topic, int partition) {
    return partition(topic, partition).batches.stream().map(b -> BatchHeader.read(b, 0)).toList();
  }

  /** Makes fetches leave out the batch that holds this offset, as if it had been aborted. */
  public synchronized void abortBatch(String topic, int partition, long offset) {
    FakePartition p = partition(topic, partition);
    p.abortedBatches.add(p.indexOf(offset));
  }

  public synchronized void forgetProducers(String topic, int partition) {
    partition(topic, partition).producers.forgetAll();
  }

  /** From now on this broker coordinates groups. */
  public synchronized void coordinator(int broker) {
    groups.moveCoordinator(broker);
  }

  /** Returns a group's committed offset, or -1 if it or the topic does not exist. */
  public synchronized long committed(String group, String topic, int partition) {
    if (!topics.containsKey(topic)) {
      return -1;
    }
    return claims.groupState(group, partition(topic, partition).topicId, partition).offset;
  }

  /** Forgets the processed ranges, as a leader does that is short of memory. */
  public synchronized void dropRanges(String group, String topic, int partition) {
    claims.groupState(group, partition(topic, partition).topicId, partition).processed.clear();
  }

  /** Returns the processed offsets above the committed offset. */
  public synchronized List<Long> processedAbove(String group, String topic, int partition) {
    return List.copyOf(
        claims.groupState(group, partition(topic, partition).topicId, partition).processed);
  }

  /** Whether a member holds the partition's claim. */
  public synchronized boolean isHeld(String group, String topic, int partition) {
    return claims.groupState(group, partition(topic, partition).topicId, partition).held;
  }

  /** Fences the owner, as a newer claim would. */
  public synchronized void fence(String group, String topic, int partition, long epoch) {
    FakeClaims.GroupState groupState =
        claims.groupState(group, partition(topic, partition).topicId, partition);
    groupState.fence = epoch;
    groupState.holder = "other-member";
  }

  public synchronized long claimEpoch(String group, String topic, int partition) {
    return claims.groupState(group, partition(topic, partition).topicId, partition).fence;
  }

  public synchronized List<String> members(String group) {
    return groups.members(group);
  }

  public synchronized GroupHeartbeatRequest lastHeartbeat(String group, String member) {
    return groups.lastHeartbeat(group, member);
  }

  /** Removes a member, as a session timeout would. */
  public synchronized void removeMember(String group, String member) {
    groups.remove(group, member);
  }

  /** Advances the log start offset, as retention would. */
  public synchronized void deleteBelow(String topic, int partition, long offset) {
    FakePartition p = partition(topic, partition);
    p.logStartOffset = offset;
    p.batches.removeIf(b -> FakePartition.nextOffset(b) <= offset);
  }

  /** An unsynced tail is lost and another leader takes over. */
  public synchronized void truncate(String topic, int partition, long end) {
    FakePartition p = partition(topic, partition);
    p.batches.removeIf(b -> BatchHeader.baseOffset(b, 0) >= end);
    p.end = end;
    p.term++;
  }

  public synchronized void readableEnd(String topic, int partition, long end) {
    partition(topic, partition).readableEnd = end;
  }

  public synchronized void corrupt(String topic, int partition, int batch) {
    ByteBuffer b = partition(topic, partition).batches.get(batch);
    int at = b.limit() - 1;
    byte good = b.get(at);
    b.put(at, (byte) (good ^ 0x55));
  }

  @Override
  public void close() {
    loops.shutdownGracefully(0, 2, TimeUnit.SECONDS).syncUninterruptibly();
  }

  // Used by the other fakes.

  synchronized void handle(FakeBroker broker, Channel channel, Frame frame) {
    requests.handle(broker, channel, frame);
  }

  /** Unblocks all producers, as a leader change would. */
  public synchronized void resetProducerState(String topic) {
    topics.get(topic).forEach(p -> p.producers.newLeader());
  }

  /** Runs an action under the cluster's lock after a delay. */
  public void later(long millis, Runnable action) {
    loops
        .next()
        .schedule(
            () -> {
              synchronized (this) {
                action.run();
              }
            },
            millis,
            TimeUnit.MILLISECONDS);
  }

  ResponseContext context() {
    return ResponseContext.newBuilder().setMetadataIndex(metadataIndex).build();
  }

  FakePartition find(ByteString topicId, int partition) {
    for (List<FakePartition> partitions : topics.values()) {
      if (partitions.get(0).topicId.equals(topicId) && partition < partitions.size()) {
        return partitions.get(partition);
      }
    }
    return null;
  }

  ErrorInfo notLeader(FakePartition p) {
    ErrorInfo.Builder error =
        Errors.info(ErrorCode.NOT_LEADER, "leader is " + p.leader).toBuilder();
    if (hints && p.leader != 0) {
      error.setLeader(LeaderHint.newBuilder().setBrokerId(p.leader).setTerm(p.term));
    }
    return error.build();
  }

  void reject(Channel channel, ApiKind kind, int correlation, Fault.Reject reject) {
    ResponseContext.Builder context =
        ResponseContext.newBuilder()
            .setError(reject.error())
            .setThrottleMillis(reject.throttleMillis());
    BareResponse header = BareResponse.newBuilder().setContext(context).build();
    channel.writeAndFlush(Frames.encode(channel.alloc(), kind, true, correlation, header, null));
  }

  /** Sends a response, or drops it if the channel is null. */
  void send(Channel channel, ApiKind kind, int correlation, Message header, ByteBuffer payload) {
    if (channel != null) {
      ByteBuf body = payload == null ? null : Unpooled.wrappedBuffer(payload);
      channel.writeAndFlush(Frames.encode(channel.alloc(), kind, true, correlation, header, body));
    }
  }
}
