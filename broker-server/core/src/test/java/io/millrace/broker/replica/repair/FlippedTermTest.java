package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** A repair must not make a corrupt term look valid. */
class FlippedTermTest {

  private final RepairScenario scenario = new RepairScenario(RepairScenario.Kind.FLIPPED_TERM, 1);

  @Test
  void resyncWithoutALeaderCopiesTheLongerLog() throws Exception {
    scenario.start();
    scenario.check();
    scenario.died();
  }

  /** A power loss has removed the recovery point whose CRC chain exposed the corruption. */
  @Test
  void rangeRepairThatFindsNothingKeepsTheStoredTerm() throws Exception {
    long term = scenario.storedState().term();
    scenario.reportCorruption(51);
    scenario.start();
    scenario.died();

    assertThat(scenario.storedState().term()).isEqualTo(term);
  }
}
