package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.error.RaftError;
import io.millrace.broker.raft.ProposalFailure;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ProposalClosureTest {

  private final List<ProposalFailure> failures = new ArrayList<>();
  private final StateMachineBridge.ProposalClosure closure =
      new StateMachineBridge.ProposalClosure(failures::add, 0);

  /** With an unknown outcome, the producer would wait for an entry that does not exist. */
  @Test
  void fullQueueMeansNotAppended() {
    closure.run(new Status(RaftError.EBUSY, "Node is busy, has too many tasks"));

    assertThat(failures)
        .containsExactly(new ProposalFailure(true, "Node is busy, has too many tasks"));
  }

  @Test
  void stepDownMeansUnknownOutcome() {
    closure.run(new Status(RaftError.EPERM, "Leader stepped down"));

    assertThat(failures).containsExactly(new ProposalFailure(false, "Leader stepped down"));
  }
}
