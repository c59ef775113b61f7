package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;

/** Tests the situations in which a resync must not complete yet. */
class ResyncWaitsTest {

  @Test
  void replicaWaitsUntilItKnowsTheCurrentReplicas() throws Exception {
    var scenario = new RepairScenario(RepairScenario.Kind.TAIL, 1);
    scenario.isAssignmentCurrent = false;
    assertThatThrownBy(scenario::start).hasMessageContaining("waiting for the metadata");
    scenario.died();

    scenario.isAssignmentCurrent = true;
    scenario.start();
    scenario.check();
    scenario.died();
  }

  @Test
  void replicaAlsoWaitsIfARangeRepairFindsItsLogTruncated() throws Exception {
    var scenario = new RepairScenario(RepairScenario.Kind.TAIL, 1);
    scenario.failFsyncOfAcknowledgedEntries();
    scenario.reportCorruption(1);
    scenario.isAssignmentCurrent = false;

    assertThatThrownBy(scenario::start).hasMessageContaining("waiting for the metadata");
    scenario.died();
    assertThat(scenario.storedState().reason()).contains("the log was truncated");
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
