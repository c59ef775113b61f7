package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;

/** Tests a resync from a source that has no checkpoint. */
class MissingCheckpointTest {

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
