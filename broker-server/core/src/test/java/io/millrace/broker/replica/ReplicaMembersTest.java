package io.millrace.broker.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** Tests a leader's view of its followers. */
class ReplicaMembersTest {

  private static final RaftMember SELF = new RaftMember(1, 0);
  private static final RaftMember OTHER = new RaftMember(2, 0);
  private static final long TERM = 7;

  /** What the methods of the leader's node return. */
  private final Map<String, Object> answers =
      new HashMap<>(Map.of("isLeader", true, "term", TERM, "leaseMillis", 900));

  private final RaftNode node =
      (RaftNode)
          Proxy.newProxyInstance(
              getClass().getClassLoader(),
              new Class<?>[] {RaftNode.class},
              (proxy, method, arguments) -> answers.get(method.getName()));

  private ReplicaMembers members(RaftMember... members) {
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
    return new ReplicaMembers(spec, node, new ConfigurationHistory(), null, 30_000);
  }

  @Test
  void quorumCheckFailsForStaleLeaderTerm() {
    assertThat(members(SELF).hasQuorumContact(TERM)).isTrue();
    assertThat(members(SELF).hasQuorumContact(TERM - 2)).isFalse();
  }

  private boolean isCaughtUp(long lastResponseMillis, long lag) {
    answers.put("millisSinceResponse", lastResponseMillis);
    answers.put("nextIndex", 1001L);
    ReplicaMembers members = members(SELF, OTHER);
    assertThat(members.isCaughtUp(3, 1000)).as("not a member").isFalse();
    return members.isCaughtUp(2, 1000 + lag);
  }

  @Test
  void caughtUpRequiresRecentResponseAndSmallLag() {
    assertThat(isCaughtUp(100, 0)).isTrue();
    assertThat(isCaughtUp(100, ReplicaMembers.MAX_LAG_ENTRIES)).isTrue();
    assertThat(isCaughtUp(100, ReplicaMembers.MAX_LAG_ENTRIES + 1)).isFalse();
    assertThat(isCaughtUp(60_000, 0)).isFalse();
  }
}
