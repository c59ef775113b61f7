package io.millrace.embedded;

import io.millrace.broker.net.RawClient;
import io.millrace.common.ErrorCode;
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
 * A member of a group on its own thread, at the level of the protocol: one heartbeat, then a little
 * work on each partition that it holds, and so on. It processes a record by writing it to the
 * ledger.
 */
final class GroupTestMember implements AutoCloseable {

  static final int SESSION_MILLIS = 3000;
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

  private final EmbeddedCluster cluster;
  private final String topic;
  private final String group;
  private final GroupLedger ledger;
  private final GroupWire wire;
  private final String id = UUID.randomUUID().toString();
  private final Map<Integer, Held> held = new TreeMap<>();
  private final Map<Integer, Long> wanted = new TreeMap<>();
  private final Map<Integer, Long> refused = new TreeMap<>();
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

  GroupTestMember(EmbeddedCluster cluster, String topic, String group, GroupLedger ledger) {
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

  /** Partitions that it may work on now. */
  Set<Integer> holds() {
    return holds;
  }

  /** Requests that were refused because a newer claim was there. */
  int fenced() {
    return fenced;
  }

  /** Times that the coordinator did not know it any more. */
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
            .setSessionTimeoutMillis(SESSION_MILLIS)
            .setMaxWaitMillis(held.isEmpty() ? 50 : 1)
            .setRevision(revision);
    held.forEach(
        (partition, mine) ->
            request.addHeld(
                HeldPartition.newBuilder()
                    .setTopicId(wire.topicId(topic))
                    .setPartition(partition)
                    .setClaimEpoch(mine.epoch)));
    refused.forEach(
        (partition, fence) ->
            request.addRejected(
                RejectedClaim.newBuilder()
                    .setTopicId(wire.topicId(topic))
                    .setPartition(partition)
                    .setFenceEpoch(fence)));
    RawClient.Response answer = wire.call(coordinator, ApiKind.GROUP_HEARTBEAT, request.build());
    ErrorCode error = answer == null ? ErrorCode.NOT_LEADER : GroupWire.code(answer.error());
    switch (error) {
      case NONE -> takeOver(answer.header(GroupHeartbeatResponse.parser()));
      case UNKNOWN_MEMBER -> {
        removals++;
        held.clear();
        wanted.clear();
        refused.clear();
        joined = false;
        revision = 0;
      }
      case NOT_LEADER, NOT_READY -> coordinator = coordinator % cluster.ids().size() + 1;
      default -> throw new AssertionError("heartbeat: " + error + " " + answer.error().getText());
    }
  }

  private void takeOver(GroupHeartbeatResponse answer) {
    joined = true;
    if (answer.getRevision() != revision) {
      refused.clear();
    }
    revision = answer.getRevision();
    wanted.clear();
    for (AssignedPartition each : answer.getAssignedList()) {
      if (!leaving) {
        wanted.put(each.getPartition(), each.getClaimEpoch());
      }
    }
    held.forEach(
        (partition, mine) -> {
          Long epoch = wanted.get(partition);
          mine.releasing |= epoch == null || epoch != mine.epoch;
        });
    wanted.forEach((partition, epoch) -> held.putIfAbsent(partition, new Held(epoch)));
  }

  // --------------------------------------------------------------------------------------- work

  private void work(int partition) {
    Held mine = held.get(partition);
    if (mine.releasing || leaving) {
      if (!mine.claimed || commit(partition, mine, true)) {
        released(partition);
      }
    } else if (!mine.claimed) {
      claim(partition, mine);
    } else if (fetch(partition, mine) && mine.position > mine.committed) {
      commit(partition, mine, false);
    }
  }

  private void released(int partition) {
    held.remove(partition);
    Long again = wanted.get(partition);
    if (again != null && !leaving) {
      held.put(partition, new Held(again));
    }
  }

  private void claim(int partition, Held mine) {
    if (refused.containsKey(partition)) {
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
                .setEpoch(mine.epoch)
                .setStart(StartPolicy.START_EARLIEST));
    if (result == null || again(GroupWire.code(result.getError()))) {
      return;
    }
    if (GroupWire.code(result.getError()) == ErrorCode.CLAIM_FENCED) {
      fenced++;
      refused.put(partition, result.getFenceEpoch());
      return;
    }
    ledger.claimed(partition, id, before, result);
    mine.claimed = true;
    mine.position = result.getOffset();
    mine.committed = result.getOffset();
    mine.skip = result.getProcessedList();
  }

  /** True for what another attempt or another leader may mend. */
  private static boolean again(ErrorCode code) {
    if (code == ErrorCode.NONE || code == ErrorCode.CLAIM_FENCED) {
      return false;
    }
    if (code.retriable() || code == ErrorCode.UNKNOWN_PARTITION) {
      return true;
    }
    throw new AssertionError("unexpected " + code);
  }

  /** True when it is still the owner. */
  private boolean fetch(int partition, Held mine) {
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
                    .setPosition(mine.position)
                    .setProcessed(mine.position)
                    .setLastFetchedTerm(mine.lastTerm)
                    .setClaimEpoch(mine.epoch))
            .build();
    RawClient.Response answer = wire.call(leader, ApiKind.FETCH, request);
    try {
      if (answer == null || answer.error().getCode() != 0) {
        return true;
      }
      FetchResult result = answer.header(FetchResponse.parser()).getResults(0);
      ErrorCode code = GroupWire.code(result.getError());
      if (code == ErrorCode.CLAIM_FENCED) {
        fenced++;
        released(partition);
        return false;
      }
      if (!again(code)) {
        process(partition, mine, ByteBuffer.wrap(answer.payload()), result.getDeliverUpTo());
      }
      return true;
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  private void process(int partition, Held mine, ByteBuffer batches, long deliverUpTo) {
    for (int at = 0; at < batches.limit(); at += (int) BatchHeader.sizeInBytes(batches, at)) {
      mine.lastTerm = BatchHeader.partitionLeaderEpoch(batches, at);
      long end = Math.min(BatchHeader.nextOffset(batches, at), deliverUpTo);
      for (; mine.position < end; mine.position++) {
        ledger.processed(partition, mine.position);
      }
    }
  }

  /** True when that is over: taken, or never to be. */
  private boolean commit(int partition, Held mine, boolean release) {
    long newest = ledger.newestClaim(partition);
    CommitResult result =
        wire.commit(
            topic,
            group,
            id,
            CommitPartition.newBuilder()
                .setPartition(partition)
                .setClaimEpoch(mine.epoch)
                .setOffset(mine.position)
                .setRelease(release));
    if (result == null || again(GroupWire.code(result.getError()))) {
      return false;
    }
    if (GroupWire.code(result.getError()) == ErrorCode.CLAIM_FENCED) {
      fenced++;
      if (!release) {
        released(partition);
      }
      return true;
    }
    ledger.committed(partition, mine.epoch, newest, mine.position);
    mine.committed = mine.position;
    return true;
  }

  // ----------------------------------------------------------------------------------------- end

  /** Ends without a word. */
  void kill() throws InterruptedException {
    killed = true;
    thread.join(20_000);
  }

  /**
   * As if it had been paused and not killed, and did not know yet that others work on what it held:
   * it commits there. True when it was refused everywhere; a commit that is taken is a problem in
   * the ledger. After {@link #kill} only.
   */
  boolean commitsTooLate() {
    for (Map.Entry<Integer, Held> each : new ArrayList<>(held.entrySet())) {
      int partition = each.getKey();
      Held mine = each.getValue();
      if (!mine.claimed) {
        held.remove(partition);
      } else if (ledger.newestClaim(partition) > mine.epoch) {
        commit(partition, mine, false);
      }
    }
    return held.isEmpty();
  }

  void leave() throws InterruptedException {
    leaving = true;
    thread.join(20_000);
  }

  /** What made it end by itself. */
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
