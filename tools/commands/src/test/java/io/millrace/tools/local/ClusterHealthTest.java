package io.millrace.tools.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.inspect.ClusterHealth;
import io.millrace.inspect.ProcessState;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.PeerFaults;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaMembership;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.tools.cli.Output;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Each test starts from a healthy cluster of three brokers, in which broker 2 leads everything. */
class ClusterHealthTest {
  private final Map<Integer, BrokerStatusResponse.Builder> statuses = new TreeMap<>();
  private final MetadataResponse.Builder metadata =
      MetadataResponse.newBuilder().setMetadataLeader(2);
  private final PartitionInfo.Builder assignment =
      metadata.addTopicsBuilder().setName("orders").addPartitionsBuilder();
  private final Map<Integer, MetadataResponse> staleMetadata = new HashMap<>();
  private final Map<Integer, String> errors = new HashMap<>();
  private final List<ClusterHealth.Broker> brokers = new ArrayList<>();
  private ClusterHealth baseline;

  @BeforeEach
  void createHealthyCluster() {
    metadata.getContextBuilder().setMetadataIndex(9);
    for (int id = 1; id <= 3; id++) {
      brokers.add(new ClusterHealth.Broker(id, "h:" + id, ProcessState.RUNNING));
      metadata
          .addBrokersBuilder()
          .setId(id)
          .setIncarnation("first")
          .setReachable(true)
          .setVersion("0.9");
      metadata.addMetadataReplicasBuilder().setBroker(id);
      assignment.addReplicasBuilder().setBroker(id);
      var replica =
          ReplicaStatus.newBuilder()
              .setHealth(ReplicaHealth.HEALTH_OK)
              .setRole(id == 2 ? ReplicaRole.ROLE_LEADER : ReplicaRole.ROLE_FOLLOWER)
              .addAllMembers(List.of("b1:0", "b2:0", "b3:0"))
              .setTerm(4)
              .setLeader(2)
              .setLastIndex(9)
              .setCommitIndex(9)
              .setLogEndOffset(90)
              .setHighWatermark(85);
      statuses.put(
          id,
          BrokerStatusResponse.newBuilder()
              .setIncarnation("first")
              .setVersion("1.0")
              .setPid(100 + id)
              .setUptimeMillis(61_000)
              .addReplicas(replica.clone().setGroup("meta"))
              .addReplicas(replica.setTopic("orders")));
    }
  }

  private ReplicaStatus.Builder replica(int broker) {
    return statuses.get(broker).getReplicasBuilder(1);
  }

  private ClusterHealth view() {
    var responses = new TreeMap<Integer, BrokerStatusResponse>();
    var known = new TreeMap<>(staleMetadata);
    for (int id : statuses.keySet()) {
      responses.put(id, statuses.get(id).build());
      known.putIfAbsent(id, metadata.build());
    }
    return new ClusterHealth(brokers, responses, known, errors, baseline);
  }

  private List<String> table(boolean all) {
    var out = new ByteArrayOutputStream();
    StatusCommand.print(
        view(), new Output(Output.Format.table, new PrintStream(out)), all, text -> text);
    return out.toString(UTF_8).lines().map(line -> line.strip().replaceAll(" +", " ")).toList();
  }

  @Test
  void healthyClusterHasNoProblems() {
    assertThat(view().problems()).isEmpty();
    assertThat(view().startupProblems()).isEmpty();
    assertThat(table(false))
        .contains(
            "2 running h:2 102 1 min 1 s 2 2 1.0 - - -",
            "(metadata) 0 2 4 1,2,3 - - 0,0,0 ok",
            "orders 0 2 4 1,2,3 90 85 0,0,0 ok");
  }

  @Test
  void namesAReplicaThatIsNotRunningAlsoWithoutALeader() {
    replica(2).setRole(ReplicaRole.ROLE_NONE).setReason("failed to start");

    assertThat(view().problems())
        .containsExactly(
            "orders/0: no leader", "orders/0: broker 2 is not running (failed to start)");
  }

  @Test
  void warnsOfAnExpiringCertificateWithoutFailing() {
    statuses.get(3).addExpiringCertificatesBuilder().setSubject("CN=ca").setFile("ca.pem");
    assertThat(table(false))
        .anyMatch(line -> line.startsWith("3 CN=ca ca.pem 1970-01-01T00:00:00Z renew it"));
    assertThat(view().problems()).isEmpty();
  }

  @Test
  void namesPartitionsThatOneRackCanStop() {
    metadata.getBrokersBuilder(0).setRack("east");
    assertThat(view().rackMajorities()).isEmpty();
    metadata.getBrokersBuilder(1).setRack("east");
    assertThat(table(false)).contains("(metadata) 0 east", "orders 0 east");
    assertThat(view().problems()).isEmpty();
  }

  @Test
  void reportsInitialVoterThatNeverJoined() {
    brokers.remove(2);
    statuses.remove(3);
    statuses.values().forEach(status -> status.removeReplicas(1));
    metadata.clearTopics().removeBrokers(2);
    metadata.getMetadataReplicasBuilder(2).setIncarnation(new UUID(0, 0).toString());

    assertThat(view().problems())
        .containsExactly("(metadata): broker 3 has never joined the cluster");
  }

  @Test
  void reportsEveryStageOfReplacingADisk() {
    statuses.get(3).setIncarnation("second");
    assertThat(view().problems()).singleElement().asString().contains("3: has not registered");

    metadata.getBrokersBuilder(2).setIncarnation("second");
    assignment.getReplicasBuilder(2).setGeneration(1);
    assertThat(view().problems()).containsExactly("orders/0: membership change in progress");

    replica(1).setMembers(2, "b3:0:1");
    replica(2).setMembers(2, "b3:0:1");
    assertThat(view().problems()).containsExactly("orders/0: broker 3 is catching up");

    replica(3).setMembers(2, "b3:0:1");
    assignment.addReplicasBuilder().setBroker(3).setPlace(ReplicaMembership.REPLICA_LEAVING);
    assertThat(view().problems()).containsExactly("orders/0: membership change in progress");

    assignment.removeReplicas(3);
    replica(2).setChange("uncommitted");
    assertThat(view().problems())
        .containsExactly("orders/0: membership change in progress (uncommitted)");

    replica(2).clearChange();
    assertThat(view().problems()).isEmpty();
  }

  @Test
  void learnerIsHealthyOnlyIfAssignedAsLearner() {
    for (var status : statuses.values()) {
      status
          .getReplicasBuilder(0)
          .clearMembers()
          .addAllMembers(List.of("b1:0", "b2:0"))
          .addLearners("b3:0");
    }
    assertThat(view().problems()).containsExactly("(metadata): membership change in progress");

    metadata.getMetadataReplicasBuilder(2).setPlace(ReplicaMembership.REPLICA_LEARNER);
    assertThat(view().problems()).isEmpty();
  }

  @Test
  void reportsUnfinishedDecommission() {
    metadata.getBrokersBuilder(0).setDraining(true).setReplicas(1);

    assertThat(view().problems()).containsExactly("broker 1: decommission in progress");
  }

  @Test
  void reportsAGroupWhoseEntriesDoNotCommit() {
    statuses.get(2).getReplicasBuilder(0).setLastIndex(11);
    baseline = view();
    statuses.get(2).getReplicasBuilder(0).setLastIndex(12);

    assertThat(view().awaitsProgress()).isTrue();
    assertThat(view().problems())
        .containsExactly(
            "(metadata): not committing: the leader has 12 entries, of which 9 are committed");
  }

  @Test
  void busyGroupIsHealthyAlthoughItsLagGrows() {
    replica(2).setLastIndex(100).setCommitIndex(98);
    replica(1).setLastIndex(96);
    baseline = view();
    replica(2).setLastIndex(140).setCommitIndex(137);
    replica(1).setLastIndex(131).setCommitIndex(128);
    replica(3).setLastIndex(137).setCommitIndex(131);

    assertThat(view().awaitsProgress()).isFalse();
    assertThat(view().problems()).isEmpty();
  }

  @Test
  void followerThatAppendsButDoesNotApplyIsCatchingUp() {
    replica(1).setCommitIndex(4);
    assertThat(view().problems()).containsExactly("orders/0: broker 1 is catching up");
  }

  @Test
  void showsWhatRemainsToBeCopied() {
    replica(2).setFirstIndex(101).setLastIndex(200).setCommitIndex(190).setBytes(100 << 20);
    replica(3).setFirstIndex(101).setLastIndex(195).setCommitIndex(190);
    replica(1).setFirstIndex(1).setLastIndex(170).setBytes(170 << 20);
    assertThat(table(false)).contains("1 1 30.0 MiB").doesNotContain("5.0 MiB");

    replica(1).setLastIndex(50); // Retention has deleted the entries up to 100.
    assertThat(table(false)).contains("1 1 100.0 MiB");

    replica(1).setHealth(ReplicaHealth.HEALTH_JOINING).getResyncBuilder().setNextIndex(161);
    assertThat(table(false)).contains("1 1 40.0 MiB");
  }

  @Test
  void baselineIsReplacedWhenAGroupGainsALeader() {
    replica(2).setRole(ReplicaRole.ROLE_FOLLOWER);
    baseline = view();
    assertThat(view().needsNewBaseline()).isFalse();

    replica(2).setRole(ReplicaRole.ROLE_LEADER);
    assertThat(view().needsNewBaseline()).isTrue();
  }

  @Test
  void followerUnderLoadIsInSyncOnceItReachesTheBaseline() {
    replica(1).setLastIndex(7).setLogEndOffset(70);
    assertThat(table(false)).contains("orders 0 2 4 1,2,3 90 85 20,0,0 broker 1 is catching up");

    baseline = view();
    replica(2).setLastIndex(20).setCommitIndex(20);
    replica(1).setLastIndex(8);
    assertThat(view().problems()).containsExactly("orders/0: broker 1 is catching up");

    replica(1).setLastIndex(9);
    assertThat(view().problems()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "ROLE_LEADER,3,1",
    "ROLE_FOLLOWER,4,0",
    "ROLE_FOLLOWER,4,3",
    "ROLE_FOLLOWER,3,2",
    "ROLE_CANDIDATE,6,0"
  })
  void reportsReplicaWithAnotherTermOrLeader(ReplicaRole role, long term, int leader) {
    replica(1).setRole(role).setTerm(term).setLeader(leader).setLogEndOffset(100);

    assertThat(view().problems()).containsExactly("orders/0: broker 1 does not follow the leader");
    assertThat(view().groups().get(1).lags()).containsOnly(0L);
  }

  @Test
  void reportsMissingLeaderAndUnhealthyReplicas() {
    replica(1).setHealth(ReplicaHealth.HEALTH_NO_VOTE).setReason("truncated");
    replica(2).setRole(ReplicaRole.ROLE_ERROR);
    statuses.get(3).removeReplicas(1);

    assertThat(view().problems())
        .containsExactly(
            "orders/0: no leader",
            "orders/0: broker 1 NO_VOTE (truncated)",
            "orders/0: broker 2 has failed",
            "orders/0: broker 3 has not started its replica");
  }

  @Test
  void reportsUnresponsiveBroker() {
    statuses.remove(3);
    errors.put(3, "timed out");

    assertThat(table(false))
        .contains(
            "3 unreachable h:3 - - - - 0.9 - - timed out",
            "orders 0 2 4 1,2,3 90 85 0,0,- broker 3 does not respond");
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 2, 3})
  void usesTheNewestMetadata(int staleBroker) {
    staleMetadata.put(staleBroker, metadata.clone().clearContext().clearTopics().build());

    assertThat(view().problems()).isEmpty();
  }

  @Test
  void blamesOnlyTheIsolatedBroker() {
    statuses.get(1).addUnreachablePeers(3);
    assertThat(view().problems()).containsExactly("broker 3: unreachable from broker 1");

    statuses.get(3).addUnreachablePeers(1);
    assertThat(view().problems())
        .containsExactly(
            "broker 1: unreachable from broker 3", "broker 3: unreachable from broker 1");

    statuses.get(2).addUnreachablePeers(3);
    statuses.get(3).addUnreachablePeers(2);
    assertThat(view().problems()).containsExactly("broker 3: unreachable from brokers 1 and 2");

    statuses.get(1).addUnreachablePeers(2);
    statuses.get(2).addUnreachablePeers(1);
    assertThat(view().problems()).hasSize(3);
  }

  @Test
  void startupWaitsForSlowLinksButNotForDroppedOnes() {
    metadata.getBrokersBuilder(0).setReachable(false);
    PeerFaults.Builder link = statuses.get(2).addNetworkFaultsBuilder().setBrokerId(1);
    link.getFromBuilder().setLatencyMillis(50).setLossPercent(1.5);
    assertThat(view().startupProblems()).contains("broker 2 is waiting for broker 1");

    link.getToBuilder().setDropped(true);
    assertThat(view().startupProblems()).isEmpty();
    assertThat(table(false)).endsWith("2 2 1 true 0 ms 0 ms 0.00", "2 1 2 false 50 ms 0 ms 1.50");
  }

  @Test
  void summarizesManyPartitionsByTopic() {
    for (int partition = 1; partition < 50; partition++) {
      metadata.getTopicsBuilder(0).addPartitions(assignment.clone().setPartition(partition));
    }

    assertThat(table(false))
        .contains("orders 50 2=1 0 49")
        .noneMatch(line -> line.endsWith(" ok"))
        .filteredOn(line -> line.contains("no leader"))
        .hasSize(40);
    assertThat(table(true)).filteredOn(line -> line.startsWith("orders")).hasSize(50);
  }

  @Test
  void statusShowsWhatRemainsEvenIfTheMissingEntriesAreLarge() {
    for (int broker = 1; broker <= 3; broker++) {
      replica(broker).setFirstIndex(1).setBytes(101 << 20);
    }
    replica(3).setLastIndex(8).setCommitIndex(8).setBytes(1 << 20);

    assertThat(table(false)).contains("3 1 100.0 MiB");
  }

  @Test
  void statusListsReachedLimits() {
    assertThat(table(false)).noneMatch(line -> line.matches("(?i).*limit.*"));
    statuses
        .get(2)
        .addReachedLimitsBuilder()
        .setSubject("queues")
        .setUsed(9)
        .setMax(9)
        .setRemedy("Delete some");
    assertThat(table(false)).contains("2 queues - 9 9 Delete some");
  }

  @Test
  void partitionIsNotOkWhileItsLeaderHasASlowLink() {
    statuses.get(3).setLagsBehindSeveral(true);
    assertThat(view().problems()).singleElement().asString().startsWith("broker 3: lags behind");

    statuses.get(2).setLagsBehindSeveral(true);
    assertThat(view().problems()).contains("orders/0: broker 2 leads, but is slow to acknowledge");
  }
}
