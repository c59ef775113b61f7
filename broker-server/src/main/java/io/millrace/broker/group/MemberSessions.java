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

/**
 * The sessions of the members of one group: one for each member of its entry in the log.
 *
 * <p>Threads: one.
 */
final class MemberSessions {

  private final Map<String, MemberSession> sessions = new TreeMap<>();

  /** Null when it is no member. */
  MemberSession get(String member) {
    return sessions.get(member);
  }

  /**
   * The sessions of those that are members no more end, with an answer to who waits.
   *
   * @param entry null = the group is not in the log
   * @param nonMemberError what a member is answered that is none, given its last heartbeat, or null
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

  /** Members without a session get one: those that joined here, or at an earlier coordinator. */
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

  /** Who may hold what now. */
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

  /** Of all heartbeats that wait for an answer; they wait no more. */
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
