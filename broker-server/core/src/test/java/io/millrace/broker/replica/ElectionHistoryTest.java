package io.millrace.broker.replica;

import static io.millrace.protocol.message.ElectionStep.Kind.ANSWERED_PRE_VOTE;
import static io.millrace.protocol.message.ElectionStep.Kind.ASKED_PRE_VOTES;
import static io.millrace.protocol.message.ElectionStep.Kind.STOPPED_FOLLOWING;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.message.ElectionStep;
import org.junit.jupiter.api.Test;

class ElectionHistoryTest {

  private final ElectionHistory history = new ElectionHistory(System::currentTimeMillis);

  @Test
  void recordsARepeatedStepAgainOnlyAfterTheLeaderHasChanged() {
    history.add(ASKED_PRE_VOTES, 2, 0, "");
    history.add(STOPPED_FOLLOWING, 1, 3, null);
    for (int i = 0; i < 100; i++) {
      history.add(ASKED_PRE_VOTES, 2, 0, "");
      history.add(ANSWERED_PRE_VOTE, 2, 4, "");
    }
    assertThat(history.steps())
        .map(ElectionStep::getKind)
        .containsExactly(ANSWERED_PRE_VOTE, ASKED_PRE_VOTES, STOPPED_FOLLOWING, ASKED_PRE_VOTES);
  }

  @Test
  void dropsTheOldestSteps() {
    for (int term = 1; term <= 100; term++) {
      history.add(ASKED_PRE_VOTES, term, 0, "");
    }
    assertThat(history.steps()).hasSize(ElectionHistory.MAX_STEPS);
    assertThat(history.steps().get(0).getTerm()).isEqualTo(100);
  }
}
