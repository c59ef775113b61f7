package io.millrace.client.internal.group;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * What a member of a group tells the coordinator and is told by it: which partitions it may work
 * on, which it gives back, and which are gone.
 *
 * <p>HeldNeverLacks: from the moment an answer assigns a partition until {@link #released}, every
 * heartbeat lists it as held, so that nobody else is given it while records of it may still be
 * handled or committed here. Only when the coordinator has removed the member everything is gone at
 * once: then claims of others fence what may still be under way.
 *
 * <p>Answers are taken over as a whole and only forwards: one that was asked for before the last
 * one taken over is dropped.
 *
 * <p>Threads: guarded by its owner. No clock, no network.
 */
final class Membership {

  /** A partition by the identity of its topic. */
  record PartitionId(ByteString topicId, int partition) {}

  /** As an answer says it. */
  record Assigned(PartitionId id, String topic, long claimEpoch, boolean fromStart) {}

  record Rejected(PartitionId id, long fenceEpoch) {}

  /** What is to be said. */
  record Heartbeat(
      long number,
      boolean join,
      long revision,
      long epoch,
      Map<PartitionId, Long> held,
      List<Rejected> rejected) {}

  /**
   * What an answer changes.
   *
   * @param claim to be claimed and worked on
   * @param release to be finished and given back, then {@link #released}
   * @param lost not the member's any more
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
  private final Map<PartitionId, Long> rejectedEpochs = new HashMap<>();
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

  /** Takes over an answer without error. */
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
    rejectedEpochs.entrySet().removeIf(r -> !isTarget(r.getKey(), r.getValue()));
    rejected.keySet().retainAll(rejectedEpochs.keySet());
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

  /** Assigned, and not held yet: from now on it is. */
  private List<Assigned> claimable() {
    List<Assigned> claim = new ArrayList<>();
    for (Assigned wanted : target.values()) {
      boolean rejectedBefore = rejectedEpochs.containsKey(wanted.id());
      if (!held.containsKey(wanted.id()) && !rejectedBefore) {
        held.put(wanted.id(), new Held(wanted.claimEpoch()));
        claim.add(wanted);
      }
    }
    return claim;
  }

  /**
   * Nothing of the partition is handled or committed here any more. The next heartbeat should go
   * out at once.
   *
   * @return what can be claimed now: the same partition, when it was assigned again meanwhile
   */
  List<Assigned> released(PartitionId id, long claimEpoch) {
    Held current = held.get(id);
    if (current == null || current.epoch != claimEpoch) {
      return List.of();
    }
    held.remove(id);
    if (!current.releasing && isTarget(id, claimEpoch)) {
      // Given back though the coordinator did not ask for it: not to be claimed again because of
      // that. What it took away and assigned again meanwhile is, also with the same epoch.
      target.remove(id);
    }
    return claimable();
  }

  /**
   * The partition refused this claim, because of a newer one. If it is assigned with this epoch
   * still, the coordinator is told and gives a newer one.
   */
  List<Assigned> rejected(PartitionId id, long claimEpoch, long fenceEpoch) {
    if (isTarget(id, claimEpoch)) {
      rejectedEpochs.put(id, claimEpoch);
      rejected.put(id, new Rejected(id, fenceEpoch));
    }
    return released(id, claimEpoch);
  }

  /** The coordinator does not know this member, or not any more: everything is gone. */
  Changes removed() {
    List<PartitionId> lost = List.copyOf(held.keySet());
    held.clear();
    target.clear();
    rejected.clear();
    rejectedEpochs.clear();
    joined = false;
    revision = 0;
    epoch = 0;
    pending = 0;
    // Answers to what was asked before say nothing about the next membership.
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

  /** Partitions that come when their present holder has released them. */
  int pending() {
    return pending;
  }

  long epoch() {
    return epoch;
  }
}
