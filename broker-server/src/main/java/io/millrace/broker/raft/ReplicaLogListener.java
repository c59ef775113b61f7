package io.millrace.broker.raft;

import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.storage.HardStateStore;
import java.io.IOException;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Connects a replica's log to the hard state store and the state machine factory. Callbacks run on
 * the log's writer thread.
 */
public final class ReplicaLogListener implements LogListener {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaLogListener.class);

  private final HardStateStore hardState;
  private final String groupId;
  private final StateMachineFactory factory;

  public ReplicaLogListener(HardStateStore hardState, String groupId, StateMachineFactory factory) {
    this.hardState = hardState;
    this.groupId = groupId;
    this.factory = factory;
  }

  /** Only logs the failure. The failed operation also throws, which stops the replica. */
  @Override
  public void failed(String reason, Throwable cause) {
    LOG.error("{}: the log failed and rejects further writes: {}", groupId, reason, cause);
  }

  @Override
  public void lowerRecoveryPoint(RecoveryPoint mark) throws IOException {
    RecoveryPoint stored = hardState.state(groupId).recoveryPoint();
    if (stored != null && stored.index() > mark.index()) {
      hardState.saveRecoveryPoints(Map.of(groupId, mark));
    }
  }

  @Override
  public void rolled() {
    factory.segmentClosed();
  }
}
