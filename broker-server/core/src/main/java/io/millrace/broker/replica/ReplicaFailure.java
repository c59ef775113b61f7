package io.millrace.broker.replica;

import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.Disk;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.Damage;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.LogEnd;
import java.io.IOException;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles the first failure of a running replica. If the replica's data is damaged, it saves that
 * before it tells the owner, so that a crash in between cannot let an unfit replica vote again.
 * Thread-safe.
 */
public final class ReplicaFailure {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaFailure.class);

  /** Records what the owner must know about a failure. */
  private interface Finding {
    void record() throws IOException;
  }

  private final ReplicaSpec spec;
  private final HardStateStore hardState;
  private final Consumer<String> onFailure;
  private final AtomicBoolean failed = new AtomicBoolean();
  private volatile boolean tooFarBehind;

  ReplicaFailure(ReplicaSpec spec, HardStateStore hardState, Consumer<String> onFailure) {
    this.spec = spec;
    this.hardState = hardState;
    this.onFailure = onFailure;
  }

  boolean hasOccurred() {
    return failed.get();
  }

  /** The log has failed. Corruption needs a repair, and any other error only a restart. */
  public void storageFailed(Exception cause) {
    if (cause instanceof CorruptLogException corruption) {
      Probe.mark(Mark.CORRUPTION);
      String reason = "corrupt log: " + cause.getMessage();
      fail(reason, cause, () -> damage().corrupt(corruption.firstIndex(), reason));
    } else {
      fail(Objects.requireNonNullElse(cause.getMessage(), cause.toString()), cause, () -> {});
    }
  }

  /** A committed entry differs from the leader's, so no part of the log can be trusted. */
  public void diverged(String reason) {
    Probe.mark(Mark.CORRUPTION);
    fail(reason, null, () -> damage().lostEntries(reason));
  }

  /**
   * The log is intact, but the leader has deleted the entries that follow it. Nothing is saved
   * here, because such a replica may safely vote again after a crash. The owner saves that it must
   * resync once the log is closed, in one write with the log's last entry.
   */
  public void tooFarBehind(String reason) {
    fail(reason, null, () -> tooFarBehind = true);
  }

  /** Records whether the stopped replica must truncate its log, and whether it must resync. */
  public void saveAfterStop(Disk disk, PartitionLog log, String reason) throws IOException {
    // With fsync=always, nothing after the recovery point was acknowledged, so any log failure can
    // be handled by truncating there. With other policies that could lose acknowledged entries.
    // They truncate only after a failed fsync, and the replica must then resync.
    HardState state = hardState.state(spec.groupId());
    boolean syncsBeforeAck = spec.syncsBeforeAck(state);
    boolean truncates = syncsBeforeAck ? log.failed() : log.durabilityUnknown();
    boolean resyncs = (truncates && !syncsBeforeAck) || (tooFarBehind && !log.failed());
    if (resyncs && state.isHealthy()) {
      damage().lostTail(reason, endIfKnown(disk, log), truncates ? log.recoveryPoint() : null);
    } else if (truncates) {
      damage().syncFailed(log.recoveryPoint());
    }
  }

  private @Nullable LogEnd endIfKnown(Disk disk, PartitionLog log) {
    try {
      return CheckpointStore.endOf(disk, log);
    } catch (IOException e) {
      LOG.error("{}: failed to read the end of the log", spec.displayName(), e);
      return null;
    }
  }

  private Damage damage() {
    return hardState.damage(spec.groupId());
  }

  /** Stops the replica, so that its owner restarts it. Saves nothing: the data is intact. */
  public void restart(String reason) {
    fail(reason, null, () -> {});
  }

  private void fail(String reason, @Nullable Exception cause, Finding finding) {
    if (!failed.compareAndSet(false, true)) {
      return;
    }
    LOG.error("{}: stopping the replica: {}", spec.displayName(), reason, cause);
    try {
      finding.record();
    } catch (IOException e) {
      LOG.error("{}: failed to persist the replica's health", spec.displayName(), e);
    }
    onFailure.accept(reason);
  }
}
