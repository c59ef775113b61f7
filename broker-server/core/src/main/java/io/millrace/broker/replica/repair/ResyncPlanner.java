package io.millrace.broker.replica.repair;

import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.raft.storage.LogEnd;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the source of a resync and the point at which copying starts. Has no side effects.
 *
 * <p>A wrong choice only delays the repair, because the replica's floor decides when it votes.
 */
final class ResyncPlanner {

  private ResyncPlanner() {}

  /** The log of the replica under repair. See {@link PeerLog} for the fields. */
  record LocalLog(boolean intact, long firstIndex, long lastIndex, EpochTable terms) {}

  /**
   * Returns the leader, or else the most up-to-date log that can be copied. Returns null if that
   * does not reach {@code needed}: copying it could replace entries without ending the repair.
   *
   * @param lossPermitted whether an operator has accepted logs that have lost more than their tail
   */
  static @Nullable PeerLog chooseSource(List<PeerLog> peers, LogEnd needed, boolean lossPermitted) {
    return peers.stream()
        .filter(peer -> peer.present() && peer.end().reaches(needed))
        .filter(
            peer -> peer.intact() || peer.joining() || (lossPermitted && peer.corrupt().isEmpty()))
        .max(
            Comparator.comparing(PeerLog::leader)
                .thenComparing(PeerLog::end)
                .thenComparing(PeerLog::voting))
        .orElse(null);
  }

  /**
   * Returns the last index at which both logs have the same term. If there is none, returns the
   * index before their overlap.
   */
  static long lastCommonIndex(LocalLog local, PeerLog source) {
    long first = Math.max(local.firstIndex(), source.firstIndex());
    long last = Math.min(local.lastIndex(), source.lastIndex());
    return local.terms().lastMatchingIndex(source.terms(), first, last);
  }

  /** Returns whether the local log cannot be extended with the source's entries. */
  static boolean needsReset(LocalLog local, PeerLog source, long lastCommonIndex) {
    // One common entry proves a common prefix. Without one, both logs must start at index 1.
    boolean overlap = lastCommonIndex >= Math.max(local.firstIndex(), source.firstIndex());
    return !overlap && !(local.firstIndex() == 1 && source.firstIndex() == 1);
  }

  /** Returns whether all local entries are expired or uncommitted, and so need no quarantine. */
  static boolean isOutdated(LocalLog local, PeerLog source) {
    return local.intact() && source.intact() && local.lastIndex() < source.firstIndex();
  }
}
