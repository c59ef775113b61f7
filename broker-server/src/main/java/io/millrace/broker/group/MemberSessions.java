package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.GroupPartition;
import io.millrace.broker.cluster.metadata.MemberEntry;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiFunction;

/** The sessions of a consumer group, one per committed member. Not thread-safe. */
final class MemberSessions {

  private final Map<String, MemberSession> sessions = new TreeMap<>();

  /** Returns the member's session, or null. */
  MemberSession get(String member) {
    return sessions.get(member);
  }

  /**
   * Removes the sessions of former members and fails their parked heartbeats.
   *
   * @param entry the committed state, or null if the group was deleted
   * @param nonMemberError builds the response from a member's id and last heartbeat
   */
  void removeOthers(
      ConsumerGroupEntry entry,
      BiFunction<String, Heartbeat, Message> nonMemberError,
      List<Effect> out) {
    sessions
        .entrySet()
        .removeIf(
            each -> {
              String member = each.getKey();
              if (entry != null && entry.members().containsKey(member)) {
                return false;
              }
              MemberSession.Parked parked = each.getValue().takeParked();
              if (parked != null) {
                out.add(
                    new Effect.Respond(
                        parked.handle(), nonMemberError.apply(member, each.getValue().last())));
              }
              return true;
            });
  }

  /** Creates sessions for members that just joined or were inherited from another coordinator. */
  void addNew(ConsumerGroupEntry entry, PendingJoins joining, long nowMillis) {
    for (MemberEntry member : entry.members().values()) {
      if (sessions.containsKey(member.id())) {
        continue;
      }
      PendingJoins.Waiting waiting = joining.remove(member.id());
      if (waiting == null) {
        sessions.put(member.id(), MemberSession.inherited(member, nowMillis));
      } else {
        MemberSession session = MemberSession.joined(nowMillis);
        session.onHeartbeat(waiting.heartbeat(), nowMillis);
        session.park(waiting.handle(), nowMillis + waiting.heartbeat().waitMillis());
        sessions.put(member.id(), session);
      }
    }
  }

  /** Returns the possible owners of each partition. */
  Map<GroupPartition, Set<String>> holders(ConsumerGroupEntry entry, long nowMillis) {
    Map<GroupPartition, Set<String>> holders = new HashMap<>();
    for (MemberEntry member : entry.members().values()) {
      MemberSession session = sessions.get(member.id());
      session.trackRevocations(member, nowMillis);
      for (GroupPartition held : session.ownedPartitions(member, nowMillis).keySet()) {
        holders.computeIfAbsent(held, p -> new HashSet<>(2)).add(member.id());
      }
    }
    return holders;
  }

  /** Removes and returns all parked heartbeats. */
  List<RequestHandle> takeParked() {
    List<RequestHandle> handles = new ArrayList<>();
    for (MemberSession session : sessions.values()) {
      MemberSession.Parked parked = session.takeParked();
      if (parked != null) {
        handles.add(parked.handle());
      }
    }
    return handles;
  }
}
