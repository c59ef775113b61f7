package io.millrace.broker.replica.repair;

import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.raft.message.LastEntry;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the source of a resync and the point at which copying starts. Has no side effects.
 *
 * <p>A replica that has lost entries may vote again once it holds every entry that it may have
 * acknowledged and that may still commit. Three kinds of source guarantee this:
 *
 * <ol>
 *   <li><b>A leader</b> that has applied an entry of its term. It has all committed entries (Leader
 *       Completeness, Raft section 5.4) and all entries it ever sent to this replica. A deposed
 *       leader lacks its successor's entries. A replica therefore reports that it leads only after
 *       a majority has confirmed it, in a round that began after this replica stopped.
 *   <li><b>A voter whose log is at least as up to date</b> (section 5.4.1) as this replica's was
 *       when it stopped. That is known only if it stopped because it was too far behind, or because
 *       an fsync failed. Such a replica cannot wait for a leader, because the leader may have lost
 *       its majority with it.
 *   <li><b>The most up-to-date log</b> of all, if too few replicas vote to elect a leader and all
 *       of them have responded. A log that lost its tail is a prefix of its former self, so that
 *       log holds every surviving committed entry. If a log has lost more than its tail, the
 *       missing entries may be the last copies, and an operator must first accept their loss.
 * </ol>
 */
final class ResyncPlanner {

  private static final Comparator<PeerLog> BY_LAST_ENTRY =
      Comparator.comparingLong(PeerLog::lastTerm).thenComparingLong(PeerLog::lastIndex);

  private ResyncPlanner() {}

  /**
   * The log of the replica under repair. See {@link PeerLog} for the common fields.
   *
   * @param stoppedAt the last entry that the replica may have acknowledged, or null if unknown
   */
  record LocalLog(
      int broker,
      boolean intact,
      long firstIndex,
      long lastIndex,
      long lastTerm,
      EpochTable terms,
      @Nullable LastEntry stoppedAt) {}

  /**
   * A decision to copy from a source, keep the local log, or wait.
   *
   * @param source the log to copy from, or null
   * @param complete whether the local log is already the most up to date
   * @param reason why the resync must wait, or empty
   */
  record Choice(@Nullable PeerLog source, boolean complete, String reason) {

    static Choice waitFor(String format, Object... args) {
      return new Choice(null, false, String.format(Locale.ROOT, format, args));
    }
  }

  /**
   * Chooses a source.
   *
   * @param peers the logs of those {@code otherVoters} that responded
   * @param lossPermitted whether an operator has accepted the loss of unrecoverable entries
   */
  static Choice choose(
      LocalLog local, Collection<Integer> otherVoters, List<PeerLog> peers, boolean lossPermitted) {
    List<PeerLog> voting = peers.stream().filter(peer -> peer.present() && peer.voting()).toList();
    Optional<PeerLog> leader =
        voting.stream().filter(PeerLog::leader).max(Comparator.comparingLong(PeerLog::term));
    if (leader.isPresent()) {
      return chooseLeader(leader.get(), voting);
    }
    // Comes first, because voters that all respond to this replica may not reach each other.
    LastEntry stoppedAt = local.stoppedAt();
    PeerLog bestVoter = voting.stream().max(BY_LAST_ENTRY).orElse(null);
    if (stoppedAt != null
        && bestVoter != null
        && bestVoter.isAsUpToDateAs(stoppedAt.getTerm(), stoppedAt.getIndex())) {
      return new Choice(bestVoter, false, "");
    }
    int voters = otherVoters.size() + 1;
    // While a partition grows from one replica to three, the two new ones are healthy before they
    // are members. They cannot elect a leader, so the old one must not wait for that.
    if (voting.size() > voters / 2 && !voting.stream().allMatch(PeerLog::needsEveryVoter)) {
      return Choice.waitFor(
          "no leader yet; %d of %d replicas can elect one", voting.size(), voters);
    }
    String unreachable = unreachable(otherVoters, peers);
    if (!unreachable.isEmpty()) {
      return Choice.waitFor(
          "without a leader all logs must be compared; no response from broker %s. Start it, or give up the records that only it has: `partition recover --all --lost %s`",
          unreachable, unreachable.replace(" ", ""));
    }

    Set<Integer> unusable = new TreeSet<>();
    for (PeerLog peer : peers) {
      boolean salvaged = lossPermitted && peer.corrupt().isEmpty();
      if (!peer.present() || !(peer.intact() || salvaged)) {
        unusable.add(peer.broker());
      }
    }
    if (!local.intact() && !lossPermitted) {
      unusable.add(local.broker());
    }
    if (!unusable.isEmpty()) {
      return Choice.waitFor(
          "no majority is healthy, and the replica on broker %s has lost entries that may be"
              + " the last copies; restore its files or run `partition salvage --all`",
          join(unusable));
    }
    return peers.stream()
        .max(BY_LAST_ENTRY)
        .filter(best -> best.isNewerThan(local.lastTerm(), local.lastIndex()))
        .map(best -> new Choice(best, false, ""))
        .orElse(new Choice(null, true, ""));
  }

  private static Choice chooseLeader(PeerLog leader, List<PeerLog> voting) {
    String claim = "broker " + leader.broker() + " leads in term " + leader.term();
    for (PeerLog peer : voting) {
      if (peer.term() > leader.term()) {
        return Choice.waitFor(
            "%s, but broker %d has seen term %d", claim, peer.broker(), peer.term());
      }
    }
    return new Choice(leader, false, "");
  }

  /** Lists the brokers that did not respond, or returns an empty string if all did. */
  static String unreachable(Collection<Integer> brokers, List<PeerLog> responses) {
    Set<Integer> missing = new TreeSet<>(brokers);
    responses.forEach(peer -> missing.remove(peer.broker()));
    return join(missing);
  }

  private static String join(Set<Integer> brokers) {
    return brokers.stream().map(String::valueOf).collect(Collectors.joining(", "));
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
    return local.intact()
        && (source.leader() || local.stoppedAt() != null)
        && local.lastIndex() < source.firstIndex();
  }
}
