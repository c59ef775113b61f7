package io.millrace.broker.group;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.Uuids;
import io.millrace.protocol.message.AssignedPartition;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The coordinator's soft state for one member.
 *
 * <p>It tracks the partitions that the member may own: those in its last heartbeat, plus those
 * offered in responses that it has not acknowledged. Such a response may have been lost or may
 * already be in use. Not thread-safe.
 */
final class MemberSession {

  /** A heartbeat in a long poll. */
  private record Parked(RequestHandle handle, long revision, long untilMillis) {}

  private @Nullable Heartbeat last;
  private long lastHeartbeatMillis;
  private Map<PartitionKey, Long> held = new TreeMap<>();
  private final Map<PartitionKey, Long> offered = new TreeMap<>();
  private final Map<PartitionKey, Long> releasingSince = new HashMap<>();

  /** The revision of the last response, or 0. */
  private long revision;

  private @Nullable Assignment lastSent;
  private @Nullable Parked parked;

  /** Creates the session of a member that joined through this coordinator. */
  static MemberSession joined(long nowMillis) {
    MemberSession session = new MemberSession();
    session.lastHeartbeatMillis = nowMillis;
    return session;
  }

  /** Creates a session after a failover, assuming that the member owns all of its partitions. */
  static MemberSession inherited(MemberEntry entry, long nowMillis) {
    MemberSession session = joined(nowMillis);
    session.offered.putAll(entry.releasing());
    session.offered.putAll(entry.target());
    return session;
  }

  /**
   * Records a heartbeat. If it acknowledges the last response, its partition list is complete.
   *
   * <p>Partitions that the member was never given are ignored. Otherwise each member could make the
   * coordinator keep 20,000 invented ones.
   */
  void onHeartbeat(Heartbeat heartbeat, MemberEntry entry, long nowMillis) {
    heartbeat.held().keySet().retainAll(mayHold().keySet());
    heartbeat.rejected().keySet().retainAll(entry.target().keySet());
    last = heartbeat;
    lastHeartbeatMillis = nowMillis;
    held = heartbeat.held();
    if (heartbeat.kafka() || (revision != 0 && heartbeat.revision() == revision)) {
      offered.clear();
    }
  }

  /** Starts a heartbeat's long poll. Returns the request that was parked before it, or null. */
  @Nullable RequestHandle park(Heartbeat heartbeat, RequestHandle handle, long nowMillis) {
    Parked older = parked;
    parked = new Parked(handle, heartbeat.revision(), nowMillis + heartbeat.waitMillis());
    return older == null ? null : older.handle;
  }

  /** Ends the long poll and returns its request. Call it only if {@link #isParked}. */
  RequestHandle takeParked() {
    RequestHandle taken = requireNonNull(parked).handle;
    parked = null;
    return taken;
  }

  boolean isDue(Assignment assignment, long nowMillis) {
    return parked != null
        && (parked.revision != revision
            || !assignment.equals(lastSent)
            || !offered.isEmpty()
            || nowMillis >= parked.untilMillis);
  }

  /** Returns when the long poll or the next release timeout expires. */
  long dueMillis(MemberEntry entry) {
    long due = parked == null ? GroupCoordinator.NEVER : parked.untilMillis;
    if (entry.releaseMillis() > 0) {
      for (long since : releasingSince.values()) {
        due = Math.min(due, since + entry.releaseMillis());
      }
    }
    return due;
  }

  boolean isParked() {
    return parked != null;
  }

  /**
   * Records that an assignment is being sent, and returns its revision.
   *
   * @param next supplies unique revisions. A repeated assignment gets a new one, or an old
   *     heartbeat could appear to acknowledge the assignments in between.
   */
  long onAssignmentSent(Assignment assignment, LongSupplier next) {
    if (revision == 0 || !assignment.equals(lastSent)) {
      revision = next.getAsLong();
      lastSent = assignment;
    }
    for (AssignedPartition assigned : assignment.assigned()) {
      offered.put(
          new PartitionKey(Uuids.of(assigned.getTopicId()), assigned.getPartition()),
          assigned.getClaimEpoch());
    }
    return revision;
  }

  /**
   * Starts the release timeout of each newly revoked partition, and forgets the partitions whose
   * timeout has expired. The claim of their next owner fences this member.
   */
  void trackRevocations(MemberEntry entry, long nowMillis) {
    Map<PartitionKey, Long> releasing = mayHold();
    releasing.keySet().removeAll(entry.target().keySet());
    releasingSince.keySet().retainAll(releasing.keySet());
    for (PartitionKey partition : releasing.keySet()) {
      long since = releasingSince.computeIfAbsent(partition, revoked -> nowMillis);
      if (entry.releaseMillis() > 0 && nowMillis - since >= entry.releaseMillis()) {
        releasingSince.remove(partition);
        held.remove(partition);
        offered.remove(partition);
      }
    }
  }

  /** Returns the partitions that the member may own, with their claim epochs. */
  Map<PartitionKey, Long> mayHold() {
    Map<PartitionKey, Long> all = new TreeMap<>(offered);
    all.putAll(held);
    return all;
  }

  /** Returns the last heartbeat, or null if this coordinator has received none. */
  @Nullable Heartbeat last() {
    return last;
  }

  Map<PartitionKey, Long> held() {
    return held;
  }

  long expiryMillis(MemberEntry entry) {
    return lastHeartbeatMillis + entry.sessionMillis();
  }

  long silentMillis(long nowMillis) {
    return nowMillis - lastHeartbeatMillis;
  }
}
