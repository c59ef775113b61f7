package io.millrace.broker.partition;

import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.LogPrefix.SegmentStats;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.partition.append.Sequencer;
import io.millrace.broker.partition.common.Callbacks;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.message.BarrierEntry;
import io.millrace.broker.partition.message.CleanPoint;
import io.millrace.broker.partition.message.LogStartEntry;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The changes to a partition that come from operators and background tasks: deleting and expiring
 * records, expiring producers, growth and compaction. The leader appends each as a control entry,
 * so all replicas make the same change at the same place in the log.
 *
 * <p>Thread-safe. Only retention blocks, to read an index. A method without a callback logs a
 * failure, and its caller tries again in its next pass.
 */
public final class PartitionMaintenance {

  private static final Logger LOG = LoggerFactory.getLogger(PartitionMaintenance.class);

  /** A clean point, and an entry at which it was in effect. */
  private record CleanPointAt(CleanPoint point, long index, long term) {}

  private final Partition partition;
  private final PartitionId id;
  private final PartitionLog log;
  private final Sequencer sequencer;
  private final RaftGroup raft;
  private final PartitionEnvironment environment;
  private final AtomicBoolean retentionInFlight = new AtomicBoolean();
  private volatile CleanPointAt cleanPoint =
      new CleanPointAt(CleanPoint.getDefaultInstance(), 0, 0);

  PartitionMaintenance(
      Partition partition, Sequencer sequencer, RaftGroup raft, PartitionEnvironment environment) {
    this.partition = partition;
    this.id = partition.id();
    this.log = partition.log();
    this.sequencer = sequencer;
    this.raft = raft;
    this.environment = environment;
  }

  // Retention

  /** Deletes the records below an offset on all replicas. */
  public void deleteRecords(long beforeOffset, Consumer<Status> done) {
    if (partition.checkLeader() instanceof Failure error) {
      Callbacks.run(done, error);
    } else if (beforeOffset < 0) {
      Callbacks.run(
          done, id.error(ErrorCode.MALFORMED_REQUEST, "offset %s is negative", beforeOffset));
    } else if (beforeOffset > partition.highWatermark()) {
      partition
          .confirmLeader()
          .thenAccept(status -> deleteAhead(beforeOffset, status, done))
          .whenComplete(FatalErrorHandler::reportIfError);
    } else if (beforeOffset <= partition.replicatedLogStartOffset()) {
      Callbacks.run(done, Status.OK);
    } else {
      moveLogStart(
          beforeOffset,
          status -> {
            if (status.isOk()) {
              String message = "Deleted the records of %s before offset %s";
              environment.events().add(EventLog.Kind.ADMIN, message, id, beforeOffset);
            }
            done.accept(status);
          });
    }
  }

  /** Only a confirmed leader may reject an offset as too high. A newer leader could have it. */
  private void deleteAhead(long beforeOffset, Status confirmed, Consumer<Status> done) {
    long end = partition.highWatermark();
    if (!confirmed.isOk()) {
      Callbacks.run(done, confirmed);
    } else if (beforeOffset > end) {
      Callbacks.run(done, partition.id().aboveHighWatermark(beforeOffset, end));
    } else {
      deleteRecords(beforeOffset, done); // The high watermark has just advanced.
    }
  }

  /** On the leader, advances the log start offset past the records that the policy has expired. */
  public void applyRetention(RetentionPolicy policy) throws IOException {
    long from = partition.logStartOffset();
    log.prefix().setStart(from);
    // Without quorum contact, the entry could not commit.
    if (policy.isUnlimited() || partition.leaderTerm() == 0 || !raft.hasQuorumContact()) {
      return;
    }
    long to = logStartUnder(policy);
    if (to > from && retentionInFlight.compareAndSet(false, true)) {
      moveLogStart(
          to,
          status -> {
            retentionInFlight.set(false);
            logIfFailed(status);
          });
    }
  }

  /** Returns the log start offset that a policy leads to now, and changes nothing. */
  public long logStartUnder(RetentionPolicy policy) throws IOException {
    // Read in this order, so that the log time covers every committed record in the segments.
    List<SegmentStats> segments = log.prefix().segments();
    long end = partition.lastStableOffset();
    long newestTime = partition.logTime();
    long from = partition.logStartOffset();
    long now = environment.clock().clusterMillis();
    long limit = Math.min(end, partition.extension(ControlType.QUEUE).retainFrom());
    long to = policy.logStartOffset(segments, from, limit, newestTime, now);
    return Math.max(to, Math.min(limit, policy.offsetWithinSegment(log.prefix(), to, now)));
  }

  /**
   * On the leader, advances the replicated log start offset to the first offset in the local log.
   */
  public void replicateLocalLogStart() {
    moveLogStart(log.firstStoredOffset(), this::logIfFailed);
  }

  /** On the leader, appends an entry that has no effect. */
  public void appendNoOp() {
    moveLogStart(partition.replicatedLogStartOffset(), this::logIfFailed);
  }

  /** The offset must be at most the high watermark. A larger one would stop all replicas. */
  private void moveLogStart(long offset, Consumer<Status> done) {
    LogStartEntry entry = LogStartEntry.newBuilder().setLogStartOffset(offset).build();
    sequencer.appendWithTime(ControlBatch.encode(ControlType.LOG_START, entry), done);
  }

  // Producers

  /**
   * Forgets the producers that have been idle for the given time, on all replicas. A retry of a
   * forgotten producer is no longer recognized; see docs/decisions/0011-producer-expiry.md.
   */
  public void expireProducers(long idleMillis, Consumer<Status> done) {
    if (idleMillis < 0) {
      String message = "the idle time of %s ms is negative";
      Callbacks.run(done, id.error(ErrorCode.MALFORMED_REQUEST, message, idleMillis));
    } else {
      sequencer.expireProducers(idleMillis, done);
    }
  }

  /** On the leader, expires idle producers if memory is scarce. Call it periodically. */
  public void reclaimProducerMemory() {
    if (partition.leaderTerm() != 0) {
      sequencer.reclaimProducerMemory();
    }
  }

  // Growth

  /** On the leader, appends a barrier. From now on, no batch with a lower count is accepted. */
  public void appendBarrier(int partitionCount) {
    Probe.mark(Mark.BARRIER);
    partition.rules().barrierProposed(partitionCount);
    BarrierEntry barrier = BarrierEntry.newBuilder().setPartitionCount(partitionCount).build();
    sequencer.appendControl(ControlBatch.encode(ControlType.BARRIER, barrier), this::logIfFailed);
  }

  /** On the leader, appends a seal. No batch is accepted until the metadata has lifted it. */
  public void appendSeal(long seal, Consumer<Status> done) {
    partition.rules().sealProposed(seal);
    BarrierEntry entry = BarrierEntry.newBuilder().setSeal(seal).build();
    sequencer.appendControl(ControlBatch.encode(ControlType.BARRIER, entry), done);
  }

  // Compaction

  /** On the leader, tells all replicas to compact up to a point at or below the high watermark. */
  public void proposeCleanPoint(CleanPoint point) {
    sequencer.appendControl(ControlBatch.encode(ControlType.CLEAN_POINT, point), this::logIfFailed);
  }

  void cleanPointApplied(CleanPoint point, long index, long term) {
    cleanPoint = new CleanPointAt(point, index, term);
  }

  /**
   * Returns the latest clean point, or null until its entry is written locally. Until then, the
   * local log may still hold uncommitted records below the point.
   */
  public @Nullable CleanPoint cleanPoint() {
    CleanPointAt at = cleanPoint;
    return at.index < log.firstIndex() || log.termAt(at.index) == at.term ? at.point : null;
  }

  private void logIfFailed(Status status) {
    if (status instanceof Failure error) {
      LOG.debug("Did not append a control entry to {}", error.message());
    }
  }
}
