package io.millrace.broker.jraft;

import static io.millrace.broker.raft.election.ElectionPolicy.QUIESCENT_HEARTBEAT_MILLIS;
import static io.millrace.jraft.Fakes.fake;
import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.core.Replicator;
import com.alipay.sofa.jraft.core.Scheduler;
import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.rpc.RaftClientService;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcResponseClosure;
import com.alipay.sofa.jraft.storage.LogManager;
import com.alipay.sofa.jraft.util.ThreadId;
import io.millrace.broker.raft.RaftMember;
import io.millrace.jraft.Fakes;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Runs JRaft's real replicator for a follower that has all 40 entries, with a manual clock. */
class QuiescentFollowersTest {

  private static final PeerId LEADER = PeerIds.of(new RaftMember(1, 0));
  private static final PeerId FOLLOWER = PeerIds.of(new RaftMember(2, 0));
  private static final int INTERVAL_MILLIS = 500;
  private static final AppendEntriesResponse SUCCESS =
      (AppendEntriesResponse) RaftTransportTest.success(1);

  private final Queue<RpcResponseClosure<AppendEntriesResponse>> sent = new ArrayDeque<>();
  private final List<Object> timers = new ArrayList<>();
  private long now;
  private long upMillis = 60_000;
  private final QuiescentFollowers quiescent = new QuiescentFollowers(id -> upMillis, () -> now);
  private ThreadId id;
  private LogManager.NewLogCallback onNewEntry;
  private long lastIndex = 40;

  @BeforeEach
  void startReplicator() {
    var options = Fakes.replicatorOptions(LEADER, FOLLOWER);
    options.setLogManager(fake(LogManager.class, this::callLog));
    options.setRaftRpcService(fake(RaftClientService.class, this::callFollower));
    options.setTimerManager(
        fake(
            Scheduler.class,
            (schedule, task) -> {
              timers.add(task);
              return fake(ScheduledFuture.class, (cancel, none) -> timers.remove(task));
            }));
    id = Replicator.start(options, new RaftOptions());
    respond(); // To the probe.
  }

  @Test
  void idleFollowerGetsOneHeartbeatPerQuiescentInterval() {
    heartbeatSucceeds(40);
    pass(QUIESCENT_HEARTBEAT_MILLIS - INTERVAL_MILLIS);
    assertThat(timers).isEmpty();
    pass(2 * QUIESCENT_HEARTBEAT_MILLIS);
    assertThat(timers).hasSize(1);
  }

  @Test
  void followerThatLacksTheCommitIndexKeepsItsHeartbeats() {
    heartbeatSucceeds(39);
    assertThat(timers).hasSize(1);
  }

  @Test
  void newEntryResumesTheHeartbeats() {
    assertResumedBy(
        () -> {
          lastIndex++;
          onNewEntry.onNewLog(id, 0);
          respond();
        });
  }

  @Test
  void preVoteResumesTheHeartbeats() {
    assertResumedBy(() -> quiescent.campaigned("g"));
  }

  @Test
  void outageOfTheFollowersBrokerResumesTheHeartbeats() {
    assertResumedBy(() -> upMillis = 100);
  }

  private void assertResumedBy(Runnable event) {
    heartbeatSucceeds(40);
    assertThat(timers).isEmpty();
    event.run();
    pass(INTERVAL_MILLIS);
    assertThat(timers).hasSize(1);
  }

  private void heartbeatSucceeds(long commitIndex) {
    var heartbeat = RaftTransportTest.append("g", 1, 0).toBuilder().setCommittedIndex(commitIndex);
    quiescent.responded(
        fake(ReplicatorGroup.class, (name, arguments) -> id), FOLLOWER, heartbeat.build(), SUCCESS);
  }

  private void pass(long millis) {
    for (long end = now + millis; now < end; quiescent.check()) {
      now += INTERVAL_MILLIS;
    }
  }

  private void respond() {
    sent.element().setResponse(SUCCESS);
    sent.remove().run(Status.OK());
  }

  private Object callLog(String method, Object[] arguments) {
    if (method.equals("wait")) {
      onNewEntry = (LogManager.NewLogCallback) arguments[1];
    }
    return switch (method) {
      case "getLastLogIndex" -> lastIndex;
      case "getEntry" ->
          (Long) arguments[0] > lastIndex ? null : new LogEntry(EntryType.ENTRY_TYPE_NO_OP);
      default -> 1L; // The first index, each term and the id of a waiter.
    };
  }

  @SuppressWarnings("unchecked") // Only AppendEntries requests are sent.
  private Object callFollower(String method, Object[] arguments) {
    if (method.equals("connect")) {
      return true;
    }
    sent.add((RpcResponseClosure<AppendEntriesResponse>) arguments[3]);
    return new CompletableFuture<>();
  }
}
