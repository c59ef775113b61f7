package io.millrace.broker.group;

import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The next state of a consumer group after members joined, left or changed.
 *
 * @param minEpoch a lower bound for the new epoch, above every fence that rejected a claim
 * @param removed the members that leave the group
 */
record Rebalance(long minEpoch, Set<String> removed, ConsumerGroupEntry next) {

  /**
   * Computes the next state.
   *
   * @param entry the committed state, or null for a new group
   * @param sessions returns the session of each committed member
   * @param joining the pending joins, in arrival order
   */
  static Rebalance of(
      String group,
      @Nullable ConsumerGroupEntry entry,
      Set<String> leaving,
      Function<String, MemberSession> sessions,
      Collection<PendingJoins.Waiting> joining,
      ClusterTopics topics) {
    Set<String> removed = new TreeSet<>(leaving);
    long minEpoch = nextEpoch(entry);
    Map<String, MemberEntry> members = new TreeMap<>();
    Map<String, String> successors = new HashMap<>();
    Map<String, Map<PartitionKey, Long>> ownedPartitions = new HashMap<>();
    Map<String, Map<PartitionKey, Long>> rejected = new HashMap<>();
    if (entry != null) {
      for (MemberEntry member : entry.members().values()) {
        if (!removed.contains(member.id())) {
          MemberSession session = sessions.apply(member.id());
          Heartbeat last = session.last();
          members.put(
              member.id(),
              last == null ? member : last.toMember(member.target(), member.releasing()));
          ownedPartitions.put(member.id(), session.mayHold());
          if (last != null) {
            rejected.put(member.id(), last.rejected());
            minEpoch = Math.max(minEpoch, aboveFences(member, last.rejected()));
          }
        }
      }
    }
    for (PendingJoins.Waiting waiting : joining) {
      Heartbeat heartbeat = waiting.heartbeat();
      if (entry != null && entry.members().containsKey(heartbeat.member())) {
        // This entry removes the member. It rejoins with the next entry, under new epochs.
        continue;
      }
      MemberEntry older = entry == null ? null : entry.byInstance(heartbeat.instance());
      if (older != null && members.remove(older.id()) != null) {
        successors.put(older.id(), heartbeat.member());
        removed.add(older.id());
        ownedPartitions.remove(older.id());
      }
      members.put(heartbeat.member(), heartbeat.toMember(new TreeMap<>(), new TreeMap<>()));
    }
    boolean kafka =
        entry != null
            && entry.usesConsumerProtocol()
            && joining.stream().allMatch(waiting -> waiting.heartbeat().kafka());
    TargetAssignment target =
        new TargetAssignment(
            group, entry, members.values(), successors, ownedPartitions, rejected, topics, kafka);
    return new Rebalance(minEpoch, removed, target.compute());
  }

  static long nextEpoch(@Nullable ConsumerGroupEntry entry) {
    return entry == null ? 0 : entry.epoch() + 1;
  }

  private static long aboveFences(MemberEntry member, Map<PartitionKey, Long> rejected) {
    long min = 0;
    for (Map.Entry<PartitionKey, Long> each : rejected.entrySet()) {
      Long given = member.target().get(each.getKey());
      if (given != null && each.getValue() >= given) {
        min = Math.max(min, each.getValue() + 1);
      }
    }
    return min;
  }
}
