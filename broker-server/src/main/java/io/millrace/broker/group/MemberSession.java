package io.millrace.broker.group;

import io.millrace.broker.cluster.metadata.GroupPartition;
import io.millrace.broker.cluster.metadata.MemberEntry;
import io.millrace.protocol.message.AssignedPartition;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongSupplier;

/**
 * What a coordinator knows of one member beside the log: gone when another broker coordinates, and
 * rebuilt from the next heartbeat.
 *
 * <p>Owns: what the member may hold. That is what its last heartbeat listed, and what it was
 * offered in answers of which it has not said yet that it took them over: such an answer may be on
 * its way, lost, or acted upon.
 *
 * <p>Threads: one.
 */
final class MemberSession {

  /** A heartbeat that waits for its answer. */
  record Parked(RequestHandle handle, long revision, long untilMillis) {}

  private Heartbeat last;
  private long lastHeartbeatMillis;
  private Map<GroupPartition, Long> held = new TreeMap<>();
  private final Map<GroupPartition, Long> offered = new TreeMap<>();
  private final Map<GroupPartition, Long> releasingSince = new HashMap<>();

  /** Of the last answer; 0 = there was none. */
  private long revision;

  private long sentHash;
  private Parked parked;

  /** A member that this coordinator has let in: it holds what its heartbeat says. */
  static MemberSession joined(long nowMillis) {
    MemberSession session = new MemberSession();
    session.lastHeartbeatMillis = nowMillis;
    return session;
  }

  /** A member from the log, of which nothing was heard here: it may hold all that it was given. */
  static MemberSession inherited(MemberEntry entry, long nowMillis) {
    MemberSession session = joined(nowMillis);
    session.offered.putAll(entry.releasing());
    session.offered.putAll(entry.target());
    return session;
  }

  /** Takes a heartbeat. What it lists is all that is held once it took over the last answer. */
  void onHeartbeat(Heartbeat heartbeat, long nowMillis) {
    last = heartbeat;
    lastHeartbeatMillis = nowMillis;
    held = heartbeat.held();
    if (revision != 0 && heartbeat.revision() == revision) {
      offered.clear();
    }
  }

  void park(RequestHandle handle, long untilMillis) {
    parked = new Parked(handle, last.revision(), untilMillis);
  }

  /** Null when none waits; it waits no more. */
  Parked takeParked() {
    Parked taken = parked;
    parked = null;
    return taken;
  }

  boolean isDue(Assignment assignment, long nowMillis) {
    return parked != null
        && (parked.revision != revision
            || sentHash != assignment.hash()
            || !offered.isEmpty()
            || nowMillis >= parked.untilMillis);
  }

  /**
   * When time alone next changes something: the parked heartbeat has waited long enough, or a
   * partition counts as released.
   *
   * @param lastAdvanceMillis when that was looked at last: what was due by then is done
   */
  long dueMillis(MemberEntry entry, long lastAdvanceMillis) {
    long due = parked == null ? GroupCoordinator.NEVER : parked.untilMillis;
    if (entry.releaseMillis() > 0) {
      for (long since : releasingSince.values()) {
        long released = since + entry.releaseMillis();
        if (released > lastAdvanceMillis) {
          due = Math.min(due, released);
        }
      }
    }
    return due;
  }

  boolean isParked() {
    return parked != null;
  }

  /**
   * The member is being told this.
   *
   * @param next a number that no answer ever had: an assignment that comes back later is another
   *     one, or a heartbeat from before would seem to confirm what came in between
   * @return the revision of the answer
   */
  long onAssignmentSent(Assignment assignment, LongSupplier next) {
    if (revision == 0 || sentHash != assignment.hash()) {
      revision = next.getAsLong();
      sentHash = assignment.hash();
    }
    for (AssignedPartition assigned : assignment.assigned()) {
      offered.put(
          new GroupPartition(
              GroupPartition.topicId(assigned.getTopicId()), assigned.getPartition()),
          assigned.getClaimEpoch());
    }
    return revision;
  }

  /** Notes since when the member releases what is not its target any more. */
  void trackRevocations(MemberEntry entry, long nowMillis) {
    Map<GroupPartition, Long> releasing = mayHold();
    releasing.keySet().removeAll(entry.target().keySet());
    releasingSince.keySet().retainAll(releasing.keySet());
    releasing.keySet().forEach(partition -> releasingSince.putIfAbsent(partition, nowMillis));
  }

  /** With the epochs of the claims; without what it takes too long to release. */
  Map<GroupPartition, Long> ownedPartitions(MemberEntry entry, long nowMillis) {
    Map<GroupPartition, Long> all = mayHold();
    if (entry.releaseMillis() > 0) {
      all.keySet()
          .removeIf(
              partition -> {
                Long since = releasingSince.get(partition);
                return since != null && nowMillis - since >= entry.releaseMillis();
              });
    }
    return all;
  }

  private Map<GroupPartition, Long> mayHold() {
    Map<GroupPartition, Long> all = new TreeMap<>(offered);
    all.putAll(held);
    return all;
  }

  /** Null until it was heard here. */
  Heartbeat last() {
    return last;
  }

  Map<GroupPartition, Long> held() {
    return held;
  }

  /** When the session of a member that is silent from now on ends. */
  long expiryMillis(MemberEntry entry) {
    return lastHeartbeatMillis + entry.sessionMillis();
  }

  long silentMillis(long nowMillis) {
    return nowMillis - lastHeartbeatMillis;
  }
}
