package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.ReplicaSpec;
import java.io.IOException;
import java.util.Map;
import java.util.function.LongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Connects a replica's log to its hard state. Callbacks run on the log's writer thread. */
record ReplicaLogListener(
    HardStateStore hardState, ReplicaSpec spec, Runnable onRoll, LongConsumer onSync)
    implements LogListener {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaLogListener.class);

  /** Only logs the failure. The failed operation also throws, which stops the replica. */
  @Override
  public void failed(String reason, Throwable cause) {
    Probe.mark(Mark.FAILED_LOG);
    LOG.error("{}: the log rejects further writes: {}", spec.displayName(), reason, cause);
  }

  @Override
  public void lowerRecoveryPoint(RecoveryPoint point) throws IOException {
    RecoveryPoint stored = hardState.state(spec.groupId()).recoveryPoint();
    if (stored != null && stored.index() > point.index()) {
      hardState.saveRecoveryPoints(Map.of(spec.groupId(), point));
    }
  }

  @Override
  public void rolled() {
    onRoll.run();
  }

  @Override
  public void synced(long nanos) {
    onSync.accept(nanos);
  }
}
