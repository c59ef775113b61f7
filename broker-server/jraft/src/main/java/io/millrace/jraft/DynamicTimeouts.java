package io.millrace.jraft;

import com.alipay.sofa.jraft.Node;
import com.alipay.sofa.jraft.option.NodeOptions;
import java.util.function.IntSupplier;

/**
 * Node options whose timeouts can change at any time. JRaft treats its options as constants, but
 * calls these two getters again whenever it checks for a silent leader or a silent majority.
 */
public class DynamicTimeouts extends NodeOptions {

  private IntSupplier electionMillis = super::getElectionTimeoutMs;
  private IntSupplier stepDownMillis = super::getLeaderLeaseTimeoutMs;

  /** Call this before the node starts. The suppliers run under its lock, and must not block. */
  public final void readTimeoutsFrom(IntSupplier electionMillis, IntSupplier stepDownMillis) {
    this.electionMillis = electionMillis;
    this.stepDownMillis = stepDownMillis;
  }

  /** Changes how often a follower checks its timeout, but not that timeout. Takes the node lock. */
  public static void restartElectionTimer(Node node, int intervalMillis, int jitterMillis) {
    node.getRaftOptions().setMaxElectionDelayMs(jitterMillis);
    node.resetElectionTimeoutMs(intervalMillis);
  }

  @Override
  public final int getElectionTimeoutMs() {
    return electionMillis.getAsInt();
  }

  @Override
  public final int getLeaderLeaseTimeoutMs() {
    return stepDownMillis.getAsInt();
  }
}
