package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.raft.message.StoredHealth;
import org.junit.jupiter.api.Test;

/** Tests the limit that an operator sets on data loss. */
class PermittedLossTest {

  @Test
  void neverDiscardsRecordsBelowPermittedOffset() throws Exception {
    RepairScenario scenario = new RepairScenario(RepairScenario.Kind.LOSS_ACCEPTED, 1);
    long lost = scenario.lostFrom();
    assertThat(lost).isPositive();
    scenario.permitLossFrom(lost + 1);
    assertThatThrownBy(scenario::start)
        .isInstanceOf(AssertionError.class)
        .hasMessageContaining("only records before offset " + lost + " can be kept")
        .hasMessageContaining("(loss is permitted from offset " + (lost + 1) + ")");
    scenario.died();
    assertThat(scenario.storedState().health())
        .as("health is unchanged")
        .isEqualTo(StoredHealth.STORED_CORRUPT);

    scenario.permitLossFrom(lost);
    scenario.start();
    scenario.check();
    scenario.died();
  }

  @Test
  void discardsRecordsBelowPermittedOffsetIfAnIntactPeerReachesThatOffset() throws Exception {
    RepairScenario scenario = new RepairScenario(RepairScenario.Kind.LOSS_ACCEPTED, 1);
    scenario.permitLossFrom(scenario.addPeerWithOnlyLaterEntries());

    scenario.start();

    scenario.check();
    scenario.died();
  }
}
