package io.millrace.broker.raft.storage;

import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.message.GroupRecord;
import io.millrace.broker.raft.message.LastEntry;
import io.millrace.broker.raft.message.StoredHealth;
import java.io.IOException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records what a replica has lost, and lets it vote again. No other class writes a replica's
 * health.
 *
 * <p>Raft's safety needs a voter's log never to become less up to date. So a damaged replica has a
 * {@linkplain HardState#floor floor}: the last entry that it may have acknowledged, or the end of
 * its term if that is unknown. {@link #mayVote} is the only way back. Without it:
 *
 * <pre>
 * replica 1    replica 2                replica 3
 * entry 8      entry 8                  lags at entry 7    entry 8 is acknowledged
 * is down      loses entry 8
 *              votes for replica 3      leads without entry 8
 * </pre>
 *
 * <p>Thread-safe. Each method blocks until its change is durable. If it throws, a fault still
 * counts; see {@link HardStateStore}.
 */
public final class Damage {

  private static final Logger LOG = LoggerFactory.getLogger(Damage.class);

  private final HardStateStore store;
  private final String group;

  Damage(HardStateStore store, String group) {
    this.store = store;
    this.group = group;
  }

  /**
   * Returns whether a damaged replica may take part in Raft again.
   *
   * @param gapFree whether the log and its checkpoint hold everything up to {@code end}
   */
  public static boolean mayVote(LogEnd end, boolean gapFree, LogEnd floor) {
    return gapFree && end.reaches(floor);
  }

  /**
   * Makes the replica healthy, which also revokes any permission to lose data. The log must be
   * durable up to its end.
   *
   * @throws AssertionError unless it {@link #mayVote}
   */
  public void clear(LogEnd end, boolean gapFree) throws IOException {
    LogEnd floor = state().floor();
    if (!mayVote(end, gapFree, floor)) {
      throw new AssertionError(
          "%s would vote with %s (without gaps: %s), but its floor is %s"
              .formatted(group, end, gapFree, floor));
    }
    store.update(group, Damage::setHealthy);
  }

  /** Records that the log entry at {@code index} is unreadable. */
  public void corrupt(long index, String reason) throws IOException {
    store.update(
        group, record -> set(record, StoredHealth.STORED_CORRUPT, reason).setCorruptIndex(index));
  }

  /** Records that acknowledged entries may be missing anywhere in the log. */
  public void lostEntries(String reason) throws IOException {
    store.update(group, record -> lostEntries(record, reason));
  }

  /** A joining replica has acknowledged nothing, so it has lost nothing. */
  static GroupRecord.Builder lostEntries(GroupRecord.Builder record, String reason) {
    return record.getHealth() == StoredHealth.STORED_JOINING
        ? record
        : set(record, StoredHealth.STORED_NO_VOTE, reason);
  }

  /** Records that acknowledged entries may be missing, but only from the end of the log. */
  public void lostTail(String reason) throws IOException {
    lostTail(reason, null, null);
  }

  /**
   * Like {@link #lostTail(String)}, with more that is known. It is one write, because a crash
   * between two would leave a replica that neither votes nor knows its floor.
   *
   * @param floor the last entry that the replica may have acknowledged, or null if unknown
   * @param syncFailedAfter as for {@link #syncFailed}, or null if no fsync has failed
   */
  public void lostTail(
      String reason, @Nullable LogEnd floor, @Nullable RecoveryPoint syncFailedAfter)
      throws IOException {
    store.update(
        group,
        record -> {
          set(record, StoredHealth.STORED_SUSPECT, reason);
          if (floor != null) {
            setFloor(record, floor);
          }
          if (syncFailedAfter != null) {
            setSyncFailure(record, syncFailedAfter);
          }
        });
  }

  /** Records that the replica is new, and must copy the log before it becomes a member. */
  public void joining(String reason) throws IOException {
    store.update(group, record -> set(record, StoredHealth.STORED_JOINING, reason));
  }

  /**
   * Like {@link #lostEntries(String)}, for a replica whose log an operator is about to discard.
   * That is no fault yet, so a healthy replica stays healthy if the write fails.
   */
  public void rebuilding(String reason) throws IOException {
    boolean wasHealthy = state().isHealthy();
    try {
      lostEntries(reason);
    } catch (IOException e) {
      if (wasHealthy) {
        store.update(group, Damage::setHealthy);
      }
      throw e;
    }
  }

  /**
   * Lowers the floor, unless it is that low already. The caller must know that the replica has
   * acknowledged no later entry, from a confirmed leader or from a log whose tail is intact.
   * Otherwise the metadata leader must have accepted the loss of later entries.
   */
  public void lowerFloor(LogEnd to) throws IOException {
    store.updateIf(() -> !to.reaches(state().floor()), group, record -> setFloor(record, to));
  }

  /**
   * Adopts the term of copied entries, without a vote in it. The floor stays where it is: the
   * replica has acknowledged nothing in that term.
   */
  public void advanceTerm(long term) throws IOException {
    store.updateIf(
        () -> state().term() < term,
        group,
        record -> setFloor(record, state().floor()).setTerm(term).clearVotedFor());
  }

  /**
   * Records that an operator accepts the loss of unrecoverable records from an offset on. Has no
   * effect on a healthy replica.
   */
  public void permitLoss(long fromOffset) throws IOException {
    store.updateIf(
        () -> !state().isHealthy(), group, record -> record.setLossPermittedFrom(fromOffset + 1));
  }

  /**
   * Records that a log fsync failed, so that entries after {@code point} are truncated even if a
   * later process finds them in the page cache. The lowest of several failures applies.
   */
  public void syncFailed(RecoveryPoint point) throws IOException {
    store.update(group, record -> setSyncFailure(record, point));
  }

  /** Truncates the entries that a failed fsync has affected, if any, and forgets the failure. */
  public void truncateAfterSyncFailure(PartitionLog log) throws IOException {
    HardState state = state();
    if (state.syncFailed()) {
      long lastKept = Math.max(state.syncFailedAfter(), log.firstIndex() - 1);
      if (lastKept < log.lastIndex()) {
        LOG.warn("Truncating {} to index {} after a failed write", log.directory(), lastKept);
        log.truncateSuffix(lastKept);
      }
      clearSyncFailure();
    }
  }

  void clearSyncFailure() throws IOException {
    store.update(group, GroupRecord.Builder::clearSyncFailedFrom);
  }

  private HardState state() {
    return store.state(group);
  }

  private static GroupRecord.Builder set(
      GroupRecord.Builder record, StoredHealth health, String reason) {
    return record.setHealth(health).setReason(reason).clearCorruptIndex();
  }

  private static void setHealthy(GroupRecord.Builder record) {
    set(record, StoredHealth.STORED_OK, "")
        .clearFloor()
        .clearLossPermittedFrom()
        .clearKnownNextOffset();
  }

  private static GroupRecord.Builder setFloor(GroupRecord.Builder record, LogEnd floor) {
    return record.setFloor(LastEntry.newBuilder().setTerm(floor.term()).setIndex(floor.index()));
  }

  private void setSyncFailure(GroupRecord.Builder record, RecoveryPoint point) {
    HardState state = state();
    if (!state.syncFailed() || point.index() < state.syncFailedAfter()) {
      HardStateStore.setRecoveryPoint(record.setSyncFailedFrom(point.index() + 1), point);
    }
  }

  /** Returns a stored record with the faults of one that could not be written. */
  static GroupRecord withFaults(GroupRecord stored, GroupRecord rejected) {
    GroupRecord.Builder result = stored.toBuilder();
    if (rejected.getHealth() != StoredHealth.STORED_OK) {
      result
          .setHealth(rejected.getHealth())
          .setReason(rejected.getReason())
          .setCorruptIndex(rejected.getCorruptIndex());
      if (rejected.hasFloor()) {
        result.setFloor(rejected.getFloor());
      }
    }
    if (rejected.getSyncFailedFrom() != 0) {
      result
          .setSyncFailedFrom(rejected.getSyncFailedFrom())
          .setRecoveryIndex(rejected.getRecoveryIndex())
          .setRecoverySegment(rejected.getRecoverySegment())
          .setRecoveryPosition(rejected.getRecoveryPosition());
    }
    return result.build();
  }
}
