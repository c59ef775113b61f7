package io.millrace.broker.partition;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Up to where the records of a partition went to the members that hold it, as its leader sees it:
 * what a fetch asks for says what its member has, and what it is answered is on its way.
 *
 * <p>Owns: one number per group, in memory: it tells people where a record is, nothing depends on
 * it. It counts for one claim and one term of leadership; another leader learns it from the next
 * fetch.
 *
 * <p>Threads: any.
 */
final class GroupFetchPositions {

  /** Nothing was fetched with this claim from this leader. */
  static final long UNKNOWN = -1;

  private record Position(long claimEpoch, long term, long end) {}

  private final Map<String, Position> byGroup = new ConcurrentHashMap<>();

  /** A position below the last end takes it back: an answer got lost, or the member sought. */
  void update(String group, long claimEpoch, long term, long end) {
    Position known = byGroup.get(group);
    boolean same =
        known != null && known.end == end && known.claimEpoch == claimEpoch && known.term == term;
    boolean stale = known != null && known.term == term && known.claimEpoch > claimEpoch;
    if (!same && !stale) {
      byGroup.put(group, new Position(claimEpoch, term, end));
    }
  }

  long end(String group, long claimEpoch, long term) {
    Position known = byGroup.get(group);
    return known != null && known.claimEpoch == claimEpoch && known.term == term
        ? known.end
        : UNKNOWN;
  }

  void remove(String group) {
    byGroup.remove(group);
  }
}
