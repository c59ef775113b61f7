package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The log has 20 entries of term 2. Entry 8 begins a change from {1, 2, 3} to {1}. */
class RemovedVoterTest {

  private static final List<String> ALL = List.of("b1:0", "b2:0", "b3:0");
  private static final List<String> FIRST = List.of("b1:0");
  private static final LogId LAST = new LogId(20, 2);

  private final ConfigurationHistory configurations = new ConfigurationHistory();
  private long writtenIndex = LAST.getIndex();

  @BeforeEach
  void beginChange() {
    configure(1, List.of(), ALL);
    configure(8, ALL, FIRST);
  }

  private void configure(long index, List<String> oldVoters, List<String> voters) {
    var configuration = GroupConfiguration.newBuilder().addAllOldPeers(oldVoters);
    configurations.add(
        ConfigurationAt.newBuilder()
            .setIndex(index)
            .setTerm(LAST.getTerm())
            .setConfiguration(configuration.addAllPeers(voters))
            .build());
  }

  /** Compares the logs as JRaft does. */
  private boolean grants(String voter, long lastIndex, long lastTerm) {
    var request =
        RequestVoteRequest.newBuilder()
            .setGroupId("g")
            .setServerId("candidate")
            .setPeerId(voter)
            .setTerm(4)
            .setPreVote(false)
            .setLastLogIndex(lastIndex)
            .setLastLogTerm(lastTerm)
            .build();
    var rule =
        new RemovedVoter(
            voter, configurations, () -> LAST, index -> index <= writtenIndex ? LAST.getTerm() : 0);
    RequestVoteRequest seen = rule.adjust(request);
    return new LogId(seen.getLastLogIndex(), seen.getLastLogTerm()).compareTo(LAST) >= 0;
  }

  @Test
  void removedReplicaAsksOnlyForTheJointConfiguration() {
    configure(12, List.of(), FIRST);

    assertThat(grants("b2:0", 8, 2)).isTrue();
    assertThat(grants("b2:0", 11, 2)).isTrue();
    assertThat(grants("b2:0", 9, 3)).isTrue();
    assertThat(grants("b2:0", 7, 2)).isFalse();
    assertThat(grants("b2:0", 30, 1)).isFalse();
  }

  @Test
  void remainingVoterAsksForItsWholeLog() {
    configure(12, List.of(), FIRST);

    assertThat(grants("b1:0", 19, 2)).isFalse();
    assertThat(grants("b1:0", 20, 2)).isTrue();
  }

  @Test
  void leavingVoterAsksForItsWholeLogWhileTheConfigurationIsJoint() {
    assertThat(grants("b2:0", 19, 2)).isFalse();
    configure(12, ALL, FIRST);
    assertThat(grants("b2:0", 19, 2)).isFalse();
  }

  @Test
  void replicaThatIsAddedAgainAsksForItsWholeLog() {
    configure(12, List.of(), FIRST);
    writtenIndex = 19;
    assertThat(grants("b2:0", 19, 2)).as("its last entry may add it").isFalse();

    writtenIndex = 20;
    configure(20, FIRST, ALL);
    assertThat(grants("b2:0", 19, 2)).isFalse();
  }
}
