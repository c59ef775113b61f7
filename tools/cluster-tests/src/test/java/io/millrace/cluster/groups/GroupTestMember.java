package io.millrace.cluster.groups;

import io.millrace.broker.net.RawClient;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.HeldPartition;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.RejectedClaim;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.StartPolicy;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * A consumer group member that uses the wire protocol directly. Its thread alternates between
 * sending a heartbeat and processing its partitions. It processes a record by writing it to the
 * ledger.
 */
final class GroupTestMember implements AutoCloseable {

  /** For a member whose session is meant to expire. */
  static final int SHORT_SESSION_MILLIS = 3000;

  static final int LONG_SESSION_MILLIS = 600_000;

  private static final int PREFETCH = 50;

  private static final class Held {
    final long epoch;
    boolean claimed;
    boolean releasing;
    long position;
    long lastTerm;
    long committed;
    List<OffsetRange> skip = List.of();

    Held(long epoch) {
      this.epoch = epoch;
    }
  }

  private final ClusterFixture cluster;
  private final String topic;
  private final String group;
  private final GroupLedger ledger;
  private final int sessionMillis;
  private final GroupWire wire;
  private final String id = UUID.randomUUID().toString();
  private final Map<Integer, Held> held = new TreeMap<>();
  private final Map<Integer, Long> wanted = new TreeMap<>();
  private final Map<Integer, Long> rejectedClaims = new TreeMap<>();
  private final Thread thread;
  private volatile boolean leaving;
  private volatile boolean killed;
  private volatile AssertionError failure;
  private volatile Set<Integer> holds = Set.of();
  private volatile int fenced;
  private volatile int removals;
  private boolean joined;
  private long revision;
  private int coordinator = 1;

  GroupTestMember(
      ClusterFixture cluster, String topic, String group, GroupLedger ledger, int sessionMillis) {
    this.sessionMillis = sessionMillis;
    this.cluster = cluster;
    this.topic = topic;
    this.group = group;
    this.ledger = ledger;
    this.wire = new GroupWire(cluster);
    this.thread = new Thread(this::run, "member-" + id.substring(0, 4));
  }

  GroupTestMember start() {
    thread.start();
    return this;
  }

  /** The partitions that this member currently owns. */
  Set<Integer> holds() {
    return holds;
  }

  /** The number of requests that a newer claim fenced. */
  int fenced() {
    return fenced;
  }

  /** The number of UNKNOWN_MEMBER responses. */
  int removals() {
    return removals;
  }

  private void run() {
    try {
      while (!killed && !(leaving && held.isEmpty())) {
        heartbeat(HeartbeatKind.HEARTBEAT_STAY);
        new ArrayList<>(held.keySet()).forEach(this::work);
        holds =
            held.entrySet().stream()
                .filter(each -> each.getValue().claimed)
                .map(Map.Entry::getKey)
                .collect(Collectors.toUnmodifiableSet());
      }
      if (!killed) {
        heartbeat(HeartbeatKind.HEARTBEAT_LEAVE);
      }
    } catch (RuntimeException | IOException e) {
      failure = new AssertionError("member " + id, e);
    } catch (AssertionError e) {
      failure = e;
    }
  }

  // ---------------------------------------------------------------------------------- heartbeat

  private void heartbeat(HeartbeatKind kind) throws IOException {
    GroupHeartbeatRequest.Builder request =
        GroupHeartbeatRequest.newBuilder()
            .setContext(RequestContext.newBuilder().setClientId("test").setDeadlineMillis(5000))
            .setGroup(group)
            .setMember(id)
            .setKind(joined ? kind : HeartbeatKind.HEARTBEAT_JOIN)
            .addTopics(topic)
            .setSessionTimeoutMillis(sessionMillis)
            .setMaxWaitMillis(held.isEmpty() ? 50 : 1)
            .setRevision(revision);
    held.forEach(
        (partition, owned) ->
            request.addHeld(
                HeldPartition.newBuilder()
                    .setTopicId(wire.topicId(topic))
                    .setPartition(partition)
                    .setClaimEpoch(owned.epoch)));
    rejectedClaims.forEach(
        (partition, fence) ->
            request.addRejected(
                RejectedClaim.newBuilder()
                    .setTopicId(wire.topicId(topic))
                    .setPartition(partition)
                    .setFenceEpoch(fence)));
    RawClient.Response response = wire.call(coordinator, ApiKind.GROUP_HEARTBEAT, request.build());
    ErrorCode error = response == null ? ErrorCode.NOT_LEADER : GroupWire.code(response.error());
    switch (error) {
      case NONE -> applyAssignment(response.header(GroupHeartbeatResponse.parser()));
      case UNKNOWN_MEMBER -> {
        removals++;
        held.clear();
        wanted.clear();
        rejectedClaims.clear();
        joined = false;
        revision = 0;
      }
      case NOT_LEADER, NOT_READY -> coordinator = coordinator % cluster.ids().size() + 1;
      default -> throw new AssertionError("heartbeat: " + error + " " + response.error().getText());
    }
  }

  private void applyAssignment(GroupHeartbeatResponse response) {
    joined = true;
    if (response.getRevision() != revision) {
      rejectedClaims.clear();
    }
    revision = response.getRevision();
    wanted.clear();
    for (AssignedPartition each : response.getAssignedList()) {
      if (!leaving) {
        wanted.put(each.getPartition(), each.getClaimEpoch());
      }
    }
    held.forEach(
        (partition, owned) -> {
          Long epoch = wanted.get(partition);
          owned.releasing |= epoch == null || epoch != owned.epoch;
        });
    wanted.forEach((partition, epoch) -> held.putIfAbsent(partition, new Held(epoch)));
  }

  // --------------------------------------------------------------------------------------- work

  private void work(int partition) {
    Held owned = held.get(partition);
    if (owned.releasing || leaving) {
      if (!owned.claimed || commit(partition, owned, true)) {
        released(partition);
      }
    } else if (!owned.claimed) {
      claim(partition, owned);
    } else if (fetch(partition, owned) && owned.position > owned.committed) {
      commit(partition, owned, false);
    }
  }

  private void released(int partition) {
    held.remove(partition);
    Long isRetriable = wanted.get(partition);
    if (isRetriable != null && !leaving) {
      held.put(partition, new Held(isRetriable));
    }
  }

  private void claim(int partition, Held owned) {
    if (rejectedClaims.containsKey(partition)) {
      return;
    }
    long before = ledger.acknowledged(partition);
    ClaimResult result =
        wire.claim(
            topic,
            group,
            id,
            ClaimPartition.newBuilder()
                .setPartition(partition)
                .setEpoch(owned.epoch)
                .setStart(StartPolicy.START_EARLIEST));
    if (result == null || isRetriable(GroupWire.code(result.getError()))) {
      return;
    }
    if (GroupWire.code(result.getError()) == ErrorCode.CLAIM_FENCED) {
      fenced++;
      rejectedClaims.put(partition, result.getFenceEpoch());
      return;
    }
    ledger.claimed(partition, id, before, result);
    owned.claimed = true;
    owned.position = result.getOffset();
    owned.committed = result.getOffset();
    owned.skip = result.getProcessedList();
  }

  /** Returns whether the error is retriable. */
  private static boolean isRetriable(ErrorCode code) {
    if (code == ErrorCode.NONE || code == ErrorCode.CLAIM_FENCED) {
      return false;
    }
    if (code.retriable() || code == ErrorCode.UNKNOWN_PARTITION) {
      return true;
    }
    throw new AssertionError("unexpected " + code);
  }

  /** Returns whether this member still owns the partition. */
  private boolean fetch(int partition, Held owned) {
    int leader = cluster.leaderOf(topic, partition);
    FetchRequest request =
        FetchRequest.newBuilder()
            .setGroup(group)
            .setMember(id)
            .setMinBytes(1)
            .setMaxWaitMillis(5)
            .setMaxBytes(1 << 20)
            .setPrefetchRecords(PREFETCH)
            .addPartitions(
                FetchPartition.newBuilder()
                    .setTopicId(wire.topicId(topic))
                    .setPartition(partition)
                    .setPosition(owned.position)
                    .setProcessed(owned.position)
                    .setLastFetchedTerm(owned.lastTerm)
                    .setClaimEpoch(owned.epoch))
            .build();
    RawClient.Response response = wire.call(leader, ApiKind.FETCH, request);
    try {
      if (response == null || response.error().getCode() != 0) {
        return true;
      }
      FetchResult result = response.header(FetchResponse.parser()).getResults(0);
      ErrorCode code = GroupWire.code(result.getError());
      if (code == ErrorCode.CLAIM_FENCED) {
        fenced++;
        released(partition);
        return false;
      }
      if (!isRetriable(code)) {
        process(partition, owned, ByteBuffer.wrap(response.payload()));
      }
      return true;
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  private void process(int partition, Held owned, ByteBuffer batches) {
    for (int at = 0; at < batches.limit(); at += (int) BatchHeader.sizeInBytes(batches, at)) {
      owned.lastTerm = BatchHeader.partitionLeaderEpoch(batches, at);
      long end = BatchHeader.nextOffset(batches, at);
      for (; owned.position < end; owned.position++) {
        ledger.processed(partition, owned.position);
      }
    }
  }

  /** Returns true if the request succeeded or failed permanently. */
  private boolean commit(int partition, Held owned, boolean release) {
    long newest = ledger.newestClaim(partition);
    CommitResult result =
        wire.commit(
            topic,
            group,
            id,
            CommitPartition.newBuilder()
                .setPartition(partition)
                .setClaimEpoch(owned.epoch)
                .setOffset(owned.position)
                .setRelease(release));
    if (result == null || isRetriable(GroupWire.code(result.getError()))) {
      return false;
    }
    if (GroupWire.code(result.getError()) == ErrorCode.CLAIM_FENCED) {
      fenced++;
      if (!release) {
        released(partition);
      }
      return true;
    }
    ledger.committed(partition, owned.epoch, newest, owned.position);
    owned.committed = owned.position;
    return true;
  }

  // ----------------------------------------------------------------------------------------- end

  /** Simulates a crash: stops without committing or leaving the group. */
  void kill() throws InterruptedException {
    killed = true;
    thread.join();
  }

  /**
   * Commits with stale claims, like a member that resumes after a long pause. Returns true if all
   * commits were rejected, and reports accepted ones to the ledger. Call this only after {@link
   * #kill}.
   */
  boolean commitsTooLate() {
    for (Map.Entry<Integer, Held> each : new ArrayList<>(held.entrySet())) {
      int partition = each.getKey();
      Held owned = each.getValue();
      if (!owned.claimed) {
        held.remove(partition);
      } else if (ledger.newestClaim(partition) > owned.epoch) {
        commit(partition, owned, false);
      }
    }
    return held.isEmpty();
  }

  void leave() throws InterruptedException {
    leaving = true;
    thread.join();
  }

  /** Rethrows the failure that stopped this member, if any. */
  void check() {
    if (failure != null) {
      throw failure;
    }
  }

  @Override
  public void close() throws Exception {
    kill();
    wire.close();
    check();
  }
}
