package io.millrace.client.internal.group;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Reconciles the partitions that a member holds with the coordinator's target assignment.
 *
 * <p>Every heartbeat lists a partition as held from its assignment until {@link #released}, so the
 * coordinator does not give it to another member while records may still be processed here. Only
 * {@link #removed} drops partitions at once; the new owners' claims then fence any late commits.
 *
 * <p>A pure state machine without I/O or a clock. Not thread-safe.
 */
final class Membership {

  /** Identifies a partition by topic id, which changes when a topic is recreated. */
  record PartitionId(ByteString topicId, int partition) {}

  /**
   * An entry of the target assignment.
   *
   * @param fromStart whether the partition is newer than the group and is read from its beginning
   */
  record Assigned(PartitionId id, String topic, long claimEpoch, boolean fromStart) {}

  /** A claim that the leader has rejected, because it knows the newer {@code fenceEpoch}. */
  record Rejected(PartitionId id, long claimEpoch, long fenceEpoch) {}

  /** The content of a heartbeat request. {@code number} orders the responses. */
  record Heartbeat(
      long number,
      boolean join,
      long revision,
      long epoch,
      Map<PartitionId, Long> held,
      List<Rejected> rejected) {}

  /**
   * The actions that the member must take.
   *
   * @param claim partitions to claim and consume
   * @param release partitions to finish, commit and pass to {@link #released}
   * @param lost partitions to drop immediately
   */
  record Changes(List<Assigned> claim, List<PartitionId> release, List<PartitionId> lost) {
    static final Changes NONE = new Changes(List.of(), List.of(), List.of());
  }

  private static final class Held {
    private final long epoch;
    private boolean releasing;

    Held(long epoch) {
      this.epoch = epoch;
    }
  }

  private final Map<PartitionId, Held> held = new LinkedHashMap<>();
  private final Map<PartitionId, Assigned> target = new LinkedHashMap<>();
  private final Map<PartitionId, Rejected> rejected = new LinkedHashMap<>();
  private boolean joined;
  private long number;
  private long appliedNumber;
  private long revision;
  private long epoch;
  private int pending;

  Heartbeat next() {
    Map<PartitionId, Long> list = new LinkedHashMap<>();
    held.forEach((id, h) -> list.put(id, h.epoch));
    return new Heartbeat(++number, !joined, revision, epoch, list, List.copyOf(rejected.values()));
  }

  /** Applies a successful heartbeat response, unless a newer one has been applied. */
  Changes onResponse(
      long requestNumber,
      long newEpoch,
      long newRevision,
      List<Assigned> assigned,
      int pendingPartitions) {
    if (requestNumber <= appliedNumber || newEpoch < epoch) {
      return Changes.NONE;
    }
    appliedNumber = requestNumber;
    joined = true;
    epoch = newEpoch;
    pending = pendingPartitions;
    if (newRevision == revision) {
      return Changes.NONE;
    }
    revision = newRevision;
    target.clear();
    assigned.forEach(a -> target.put(a.id(), a));
    rejected.values().removeIf(claim -> !isTarget(claim.id(), claim.claimEpoch()));
    List<PartitionId> release = new ArrayList<>();
    held.forEach(
        (id, h) -> {
          if (!h.releasing && !isTarget(id, h.epoch)) {
            h.releasing = true;
            release.add(id);
          }
        });
    return new Changes(claimable(), release, List.of());
  }

  private boolean isTarget(PartitionId id, long claimEpoch) {
    Assigned wanted = target.get(id);
    return wanted != null && wanted.claimEpoch() == claimEpoch;
  }

  /** Marks newly assigned partitions as held and returns them. */
  private List<Assigned> claimable() {
    List<Assigned> claim = new ArrayList<>();
    for (Assigned wanted : target.values()) {
      boolean rejectedBefore = rejected.containsKey(wanted.id());
      if (!held.containsKey(wanted.id()) && !rejectedBefore) {
        held.put(wanted.id(), new Held(wanted.claimEpoch()));
        claim.add(wanted);
      }
    }
    return claim;
  }

  /**
   * Records that the member has finished with a partition.
   *
   * @return partitions to claim now, including this one if it has been assigned again
   */
  List<Assigned> released(PartitionId id, long claimEpoch) {
    Held current = held.get(id);
    if (current == null || current.epoch != claimEpoch) {
      return List.of();
    }
    held.remove(id);
    if (!current.releasing && isTarget(id, claimEpoch)) {
      // The member dropped the partition on its own initiative and must not claim it again. A
      // partition that was revoked and then reassigned is claimed again, even with the same epoch.
      target.remove(id);
    }
    return claimable();
  }

  /**
   * Records a fenced claim. While that epoch is still assigned, heartbeats report the fence so that
   * the coordinator issues a higher epoch.
   */
  List<Assigned> rejected(PartitionId id, long claimEpoch, long fenceEpoch) {
    if (isTarget(id, claimEpoch)) {
      rejected.put(id, new Rejected(id, claimEpoch, fenceEpoch));
    }
    return released(id, claimEpoch);
  }

  /** Drops all partitions. The next heartbeat joins the group again. */
  Changes removed() {
    List<PartitionId> lost = List.copyOf(held.keySet());
    held.clear();
    target.clear();
    rejected.clear();
    joined = false;
    revision = 0;
    epoch = 0;
    pending = 0;
    // Ignore responses to heartbeats of the old membership.
    appliedNumber = number;
    return new Changes(List.of(), List.of(), lost);
  }

  boolean isJoined() {
    return joined;
  }

  boolean holdsNothing() {
    return held.isEmpty();
  }

  int held() {
    return held.size();
  }

  /** Returns the number of assigned partitions that other members have yet to release. */
  int pending() {
    return pending;
  }
}
