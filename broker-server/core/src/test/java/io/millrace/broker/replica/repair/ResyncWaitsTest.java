package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** Tests the situations in which a resync must not complete yet. */
class ResyncWaitsTest {

  @Test
  void replicaWaitsForTheMetadataLeaderIfNoLogReachesItsFloor() throws Exception {
    var scenario = new RepairScenario(RepairScenario.Kind.TAIL, 1);
    scenario.replacePeers(55, 2);
    scenario.hasMetadataLeader = false;
    assertThatThrownBy(scenario::start).hasMessageContaining("no metadata leader");
    scenario.died();

    scenario.hasMetadataLeader = true;
    scenario.start();
    scenario.died();
    assertThat(scenario.storedState().isHealthy()).isTrue();
    assertThat(scenario.storedState().recoveryPoint().index()).isEqualTo(55);
  }

  @Test
  void entryOfALaterTermNeedsNeitherALeaderNorTheMetadata() throws Exception {
    var scenario = new RepairScenario(RepairScenario.Kind.TAIL, 1);
    scenario.replacePeers(60, 2);
    scenario.hasMetadataLeader = false;

    scenario.start();
    scenario.check();
    scenario.died();
  }

  @Test
  void replicaAlsoWaitsIfARangeRepairFindsItsLogTruncated() throws Exception {
    var scenario = new RepairScenario(RepairScenario.Kind.TAIL, 1);
    scenario.failFsyncOfAcknowledgedEntries();
    scenario.reportCorruption(1);
    scenario.replacePeers(55, 2);
    scenario.hasMetadataLeader = false;

    assertThatThrownBy(scenario::start).hasMessageContaining("no metadata leader");
    scenario.died();
    assertThat(scenario.storedState().reason()).contains("the log was truncated");
  }

  @Test
  void survivorOfAForcedRecoveryDoesNotCopyFromARetiredReplica() throws Exception {
    var scenario = new RepairScenario(RepairScenario.Kind.TAIL, 1);
    scenario.replacePeers(60, 2);
    scenario.hasMetadataLeader = false;
    var successor = new ReplicaEntry(2, new UUID(1, 2), 1, false);
    scenario.assignment =
        scenario.assignment.withReplicas(List.of(scenario.assignment.onBroker(1), successor), 1);

    assertThatThrownBy(scenario::start).hasMessageContaining("no metadata leader");
    scenario.died();
    assertThat(scenario.storedState().term()).isEqualTo(8);
  }

  @Test
  void replicaWaitsAndKeepsItsLogIfTheSourceAlsoLacksTheFirstEntries() throws Exception {
    var scenario = new RepairScenario(RepairScenario.Kind.FIRST_SEGMENT_LOST, 1);
    scenario.deleteLeadersFirstSegments();
    var segments =
        scenario.disk().allContent().keySet().stream()
            .filter(path -> path.toString().endsWith(".log"))
            .toList();

    assertThatThrownBy(scenario::start)
        .hasMessageContaining("it has neither a checkpoint nor the whole log");

    scenario.died();
    assertThat(scenario.disk().allContent().keySet()).containsAll(segments);
  }
}
