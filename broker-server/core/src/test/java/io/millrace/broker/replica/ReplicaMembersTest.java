package io.millrace.broker.replica;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.core.Replicator;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.option.ReplicatorOptions;
import com.alipay.sofa.jraft.storage.LogManager;
import com.alipay.sofa.jraft.util.ThreadId;
import com.alipay.sofa.jraft.util.Utils;
import io.millrace.broker.jraft.PeerIds;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.jraft.JRaftRuntime;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests a leader's non-blocking view of its followers. */
class ReplicaMembersTest {

  private static final PeerId SELF = PeerIds.of(1, 0);
  private static final PeerId OTHER = PeerIds.of(2, 0);
  private static final long TERM = 7;

  /** An unstarted node that claims to be the leader. */
  private static final class Leader extends NodeImpl {
    Leader() {
      super("g", SELF);
    }

    @Override
    public boolean isLeader(boolean blocking) {
      return blocking ? super.isLeader(true) : true;
    }

    @Override
    public NodeOptions getOptions() {
      return new NodeOptions();
    }

    void lock() {
      writeLock.lock();
    }
  }

  private Leader node;

  @BeforeEach
  void start() {
    JRaftRuntime.ensureStarted();
    node = new Leader();
  }

  private ReplicaMembers members(PeerId... members) {
    ReplicaSpec spec =
        new ReplicaSpec(
            "g",
            "g",
            "g",
            Path.of("g"),
            new LogIdentity("cluster-1", new UUID(7, 8), 0),
            new LogConfig(FsyncPolicy.ALWAYS, 0, 1 << 20),
            SELF,
            List.of(members),
            0);
    return new ReplicaMembers(spec, node, () -> TERM, new ConfigurationHistory(), null, 30_000);
  }

  /** Event loops make this call, and the lock is held during hard state fsyncs. */
  @Test
  void quorumCheckDoesNotTakeNodeLock() {
    node.lock();
    ReplicaMembers members = members(SELF);
    assertThat(CompletableFuture.supplyAsync(() -> members.hasQuorumContact(TERM)).join()).isTrue();
  }

  @Test
  void quorumCheckFailsForStaleLeaderTerm() {
    assertThat(members(SELF).hasQuorumContact(TERM - 2)).isFalse();
  }

  private boolean isCaughtUp(long lastResponseMillis, long lag) {
    ReplicatorOptions options = new ReplicatorOptions();
    options.setNode(node);
    options.setPeerId(OTHER);
    options.setLogManager(fake(LogManager.class, Map.of("getLastLogIndex", 1000L)));
    Replicator replicator = new Replicator(options, new RaftOptions());
    ReplicaMembers members = members(SELF, OTHER);
    members.setReplicators(
        fake(
            ReplicatorGroup.class,
            Map.of(
                "getReplicator",
                new ThreadId(replicator, replicator),
                "getLastRpcSendTimestamp",
                Utils.monotonicMs() - lastResponseMillis)));
    assertThat(members.isCaughtUp(3, 1000)).as("not a member").isFalse();
    return members.isCaughtUp(2, 1000 + lag);
  }

  private static <T> T fake(Class<T> type, Map<String, Object> results) {
    return type.cast(
        Proxy.newProxyInstance(
            type.getClassLoader(),
            new Class<?>[] {type},
            (proxy, method, arguments) -> results.get(method.getName())));
  }

  @Test
  void caughtUpRequiresRecentResponseAndSmallLag() {
    assertThat(isCaughtUp(100, 0)).isTrue();
    assertThat(isCaughtUp(100, ReplicaMembers.MAX_LAG_ENTRIES)).isTrue();
    assertThat(isCaughtUp(100, ReplicaMembers.MAX_LAG_ENTRIES + 1)).isFalse();
    assertThat(isCaughtUp(60_000, 0)).isFalse();
  }
}
