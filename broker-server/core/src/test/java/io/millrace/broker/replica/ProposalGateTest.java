package io.millrace.broker.replica;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ProposalGateTest {

  private final ProposalGate gate = new ProposalGate();
  private final List<Integer> proposed = new ArrayList<>();

  @Test
  void proposalsWaitForTheLastPause() {
    propose(1);
    gate.pause();
    gate.pause();
    propose(2);
    gate.release();
    assertThat(proposed).containsExactly(1);

    gate.release();
    propose(3);
    assertThat(proposed).containsExactly(1, 2, 3);
  }

  @Test
  void newProposalDoesNotOvertakeWaitingOnes() {
    gate.pause();
    gate.pass(() -> propose(2));
    propose(1);

    gate.release();

    assertThat(proposed).containsExactly(1, 2);
  }

  private void propose(int number) {
    gate.pass(() -> proposed.add(number));
  }
}
