package io.millrace.broker.replica.repair;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.cluster.message.LogReport.Condition;
import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.cluster.metadata.state.FloorDecision;
import io.millrace.broker.cluster.metadata.state.MetadataImages;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.Damage;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.ResyncStatus;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repairs one stopped replica. Each {@linkplain #attempt attempt} inspects the local log, plans
 * from the state of the peers, fetches the missing entries and installs them. The stored health
 * selects the strategy: {@link RangeRepair} for corruption inside the log, otherwise {@link
 * Resync}.
 *
 * <p>Both only move bytes. The replica votes again when {@link Damage#mayVote} says so. If no log
 * reaches its floor, the job asks the metadata leader to lower that; see {@link FloorDecision}.
 *
 * <p>Durability: the health becomes OK only after the log, checkpoint, term and recovery point are
 * durable. After a crash at any earlier point, the replica still cannot vote and a new job resumes
 * from the files.
 *
 * <p>Threading: thread-safe. Attempts block on disk and network I/O.
 */
public final class RepairJob {

  /** The result of an attempt. */
  public enum Outcome {
    /** The replica is healthy and can be started. */
    DONE,
    /** The attempt made progress. Retry immediately. */
    CONTINUE,
    /** The repair needs a peer, disk space or an operator. Retry soon. */
    WAIT,
    /** An I/O error occurred. Retry after a longer delay. */
    FAILED,
    /** The job was cancelled or can never succeed. */
    ABORTED
  }

  private static final Logger LOG = LoggerFactory.getLogger(RepairJob.class);

  private static final long LOCK_TIMEOUT_MILLIS = 5000;

  private final ReplicaSpec spec;
  private final HardStateStore hardState;
  private final RepairTarget target;
  private final RangeRepair rangeRepair;

  @GuardedBy("lock")
  private final Resync resync;

  private final ReentrantLock lock = new ReentrantLock();

  @GuardedBy("lock")
  private String lastError = "";

  private volatile boolean peersLost;

  public RepairJob(
      RepairContext context,
      ReplicaSpec spec,
      LogListener listener,
      RepairPeers peers,
      GroupMetadata metadata) {
    this.spec = spec;
    this.hardState = context.hardState();
    this.target = new RepairTarget(context, spec, listener, peers, metadata);
    this.rangeRepair = new RangeRepair(target);
    this.resync = new Resync(target);
  }

  /**
   * Quarantines the log and checkpoints of a replica that is marked unhealthy, keeping its term and
   * vote. Call this before any attempt.
   */
  public void discardLog() throws IOException {
    target.resetRecoveryPoint();
    target.checkpoints().quarantineAbove(-1);
    target.salvage.quarantineFrom(0);
  }

  /** Advances the repair as far as currently possible. */
  public Outcome attempt() {
    Platform.current().lock(lock);
    try {
      if (target.isCancelled()) {
        return Outcome.ABORTED;
      }
      return advance();
    } catch (LogFormatException e) {
      target.report(requireNonNull(e.getMessage()));
      return Outcome.ABORTED;
    } catch (SourceChangedException e) {
      LOG.info("{}: {}", spec.displayName(), e.getMessage());
      target.report(requireNonNull(e.getMessage()));
      return Outcome.WAIT;
    } catch (IOException | RuntimeException e) {
      logIfNew(e);
      target.report("retrying after an error: " + e.getMessage());
      target.close();
      return Outcome.FAILED;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return Outcome.ABORTED;
    } finally {
      lock.unlock();
    }
  }

  @GuardedBy("lock")
  private Outcome advance() throws IOException, InterruptedException {
    if (target.logIfOpen() == null) {
      target.report("inspecting the local log");
      target.segments.finishInterrupted();
      if (target.state().health() == StoredHealth.STORED_CORRUPT) {
        Outcome outcome = rangeRepair.attempt(peersLost);
        return outcome == Outcome.DONE ? finish(true, List.of()) : outcome;
      }
      resync.openLog();
    }
    if (peersLost) {
      target.damage().lowerFloor(target.end());
      return finish(false, List.of());
    }
    List<PeerLog> peers = target.queryPeers();
    PeerLog leader = peers.stream().filter(PeerLog::leader).findAny().orElse(null);
    if (leader != null) {
      // A majority has confirmed this leader since the replica stopped. So whatever the replica has
      // acknowledged, and may still commit, is in the leader's log.
      target.damage().lowerFloor(leader.end());
    } else if (target.state().isJoining()) {
      return target.waitFor("waiting for a leader to copy from");
    }
    return finish(resync.copyFrom(peers) || resync.isGapFree(), peers);
  }

  /** Lets the replica vote if it may, and otherwise tries to have its floor lowered. */
  @GuardedBy("lock")
  private Outcome finish(boolean gapFree, List<PeerLog> peers) throws IOException {
    HardState state = target.state();
    LogEnd end = target.end();
    boolean accepted = gapFree || state.lossPermitted();
    if (Damage.mayVote(end, accepted, state.floor())) {
      if (state.lossPermitted()) {
        resync.acceptLocalLog();
      }
      markHealthy(end, accepted);
      return Outcome.DONE;
    }
    FloorDecision decision = target.metadata.lowerFloor(report(gapFree, peers), state.floor());
    if (decision instanceof FloorDecision.Lower lower) {
      Probe.mark(Mark.LOWERED_FLOOR);
      LOG.warn("{}: no log reaches {}; {}", spec.displayName(), state.floor(), lower.notice());
      target.damage().lowerFloor(FloorDecision.endOf(lower.best()));
      return Outcome.CONTINUE;
    }
    return target.waitFor("waiting: " + ((FloorDecision.Wait) decision).reason());
  }

  private LowerFloor report(boolean gapFree, List<PeerLog> peers) throws IOException {
    HardState state = target.state();
    LogEnd end = target.end();
    boolean onlyUnsynced = gapFree && !spec.syncsBeforeAck(state);
    LowerFloor.Builder request = LowerFloor.newBuilder();
    request
        .getOwnBuilder()
        .setReplica(MetadataImages.nameOf(spec.self()))
        .setCondition(onlyUnsynced ? Condition.LOST_UNSYNCED : Condition.LOST_PROMISED)
        .setLastTerm(end.term())
        .setLastIndex(end.index())
        .setNextOffset(target.log().logEndOffset());
    peers.stream().filter(PeerLog::present).map(PeerLog::toReport).forEach(request::addPeers);
    if (state.lossPermitted()) {
      request.setLossPermittedFrom(state.lossPermittedFrom());
    }
    return request.build();
  }

  @GuardedBy("lock")
  private void markHealthy(LogEnd end, boolean gapFree) throws IOException {
    PartitionLog log = target.log();
    log.sync();
    RecoveryPoint recoveryPoint = log.recoveryPoint();
    target.close();
    if (target.state().syncFailed()) {
      throw new IOException("an fsync failed; the affected entries will be copied again");
    }
    hardState.saveRecoveryPoints(Map.of(spec.groupId(), recoveryPoint));
    target.damage().clear(end, gapFree);
    Probe.mark(Mark.REPAIR_COMPLETE);
    LOG.info("{}: repair complete, {} bytes copied", spec.displayName(), status().getCopiedBytes());
  }

  /** Logs a persistent error once, ignoring changing numbers such as the free disk space. */
  @GuardedBy("lock")
  private void logIfNew(Exception e) {
    String error = e.toString().replaceAll("[0-9]+", "");
    if (!target.isCancelled() && !error.equals(lastError)) {
      LOG.warn("{}: repair failed and will be retried", spec.displayName(), e);
      lastError = error;
    }
  }

  /** Reports which records could be kept, or returns null if the job is busy. Queries the peers. */
  public @Nullable PartitionSalvageResponse salvagePlan() throws IOException, InterruptedException {
    if (!Platform.current().tryLock(lock, TimeUnit.MILLISECONDS.toNanos(LOCK_TIMEOUT_MILLIS))) {
      return null;
    }
    try {
      ReadableLog log = readableLog();
      if (log == null) {
        return null;
      }
      PartitionSalvageResponse.Builder plan =
          PartitionSalvageResponse.newBuilder()
              .setWaiting(true)
              .setStep(status().getStep())
              .setKnownNextIndex(log.lastIndex() + 1)
              .setKnownNextOffset(Math.max(log.logEndOffset(), target.state().knownNextOffset()))
              .setKeptNextIndex(log.lastIndex() + 1)
              .setKeptNextOffset(log.logEndOffset());
      if (target.logIfOpen() == null) {
        rangeRepair.describeLoss(plan);
      }
      return plan.setKeptLastTerm(log.termAt(plan.getKeptNextIndex() - 1)).build();
    } finally {
      lock.unlock();
    }
  }

  /** Durably permits discarding unrecoverable records at or after an offset during this repair. */
  public void permitLoss(long fromOffset) throws IOException {
    LOG.warn("{}: an operator accepted data loss from offset {}", spec.displayName(), fromOffset);
    target.damage().permitLoss(fromOffset);
  }

  /**
   * Lowers the floor to the end of the local log. The metadata leader must have chosen this replica
   * as the only survivor or, for the metadata group itself, an operator. Has no effect on a joining
   * replica.
   */
  public void proceedWithoutPeers() throws IOException {
    if (target.state().isJoining()) {
      return;
    }
    if (!target.state().lossPermitted()) {
      permitLoss(0);
    }
    peersLost = true;
  }

  /** Aborts the repair and waits until its files are closed. */
  public void cancel() {
    target.cancel();
    Platform.current().lock(lock);
    try {
      rangeRepair.close();
      target.close();
    } finally {
      lock.unlock();
    }
  }

  public ResyncStatus status() {
    return target.status();
  }

  /**
   * Returns the entries that other repairs may copy from this replica, or null if none are open.
   */
  public ReplicaSource.@Nullable Source asSource() {
    ReadableLog log = readableLog();
    return log == null ? null : ReplicaSource.Source.ofStopped(spec, target.state(), log);
  }

  private @Nullable ReadableLog readableLog() {
    PartitionLog log = target.logIfOpen();
    return log != null ? log : rangeRepair.corruptLog();
  }
}
