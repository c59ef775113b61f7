package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.GroupPartition;
import io.millrace.broker.cluster.metadata.MemberEntry;
import io.millrace.broker.cluster.metadata.Subscription;
import io.millrace.broker.cluster.metadata.group.RemoveGroup;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.HeartbeatKind;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongSupplier;

/**
 * One group at its coordinator: the last entry of the log, and what was heard since.
 *
 * <p>Owns: the members' sessions, who waits to be let in or out, what an administrator asked for,
 * and at most one proposal in flight. Whatever happens while it is, goes into the next one.
 *
 * <p>Threads: one.
 */
final class ConsumerGroup {

  static final int MAX_MEMBERS = 1000;

  /**
   * Of the names and patterns of all members together. Each entry of the group has them all, and
   * one that is larger than a frame would never reach the other brokers.
   */
  static final long MAX_SUBSCRIBED_CHARS = 2 << 20;

  private static final long RETRY_MILLIS = 100;

  /**
   * An entry on its way into the log.
   *
   * @param next what it makes of the group; null = it removes it
   */
  private record InFlight(
      long minEpoch, Set<String> removed, ConsumerGroupEntry next, AdminOperation.Request request) {

    boolean keepsAssigned(GroupPartition partition, String member) {
      MemberEntry proposed = next == null ? null : next.members().get(member);
      return proposed != null && proposed.target().containsKey(partition);
    }
  }

  private final String name;
  private final LongSupplier revisions;

  /** As of the last {@link #sync}; null = not in the log. */
  private ConsumerGroupEntry entry;

  private ClusterTopics topics = ClusterTopics.NONE;
  private final MemberSessions sessions = new MemberSessions();
  private final PendingJoins joining;
  private final AdminOperation adminOperation = new AdminOperation();
  private final Map<String, List<RequestHandle>> leaving = new TreeMap<>();
  private final Set<String> expired = new TreeSet<>();
  private InFlight inFlight;
  private boolean dirty;
  private long notBeforeMillis = Long.MIN_VALUE;

  /** Of the last {@link #advance}: what time had changed by then was seen. */
  private long lastAdvanceMillis = Long.MIN_VALUE;

  /**
   * @param revisions numbers that no answer of any coordinator had before
   */
  ConsumerGroup(String name, LongSupplier revisions) {
    this.name = name;
    this.revisions = revisions;
    this.joining = new PendingJoins(name);
  }

  // ------------------------------------------------------------------------------------ the log

  /** Takes what the log says now, and answers whom that concerns. */
  void sync(
      ConsumerGroupEntry now, ClusterTopics clusterTopics, long nowMillis, List<Effect> effects) {
    if (!Objects.equals(topics, clusterTopics)) {
      topics = clusterTopics;
      dirty = true;
    }
    boolean same = entry == null ? now == null : now != null && now.epoch() == entry.epoch();
    if (!same) {
      entry = now;
      sessions.removeOthers(entry, this::nonMemberError, effects);
      if (entry != null) {
        sessions.addNew(entry, joining, nowMillis);
      }
      leaving.entrySet().removeIf(left -> completeLeave(left.getKey(), left.getValue(), effects));
      expired.removeIf(member -> memberOrNull(member) == null);
      dirty |= !joining.isEmpty();
    }
    advance(nowMillis, effects);
  }

  private MemberEntry memberOrNull(String member) {
    return entry == null ? null : entry.members().get(member);
  }

  private Message nonMemberError(String member, Heartbeat heartbeat) {
    String instance = heartbeat == null ? "" : heartbeat.instance();
    MemberEntry sameInstance = entry == null ? null : entry.byInstance(instance);
    return sameInstance != null && !sameInstance.id().equals(member)
        ? GroupResponses.memberFenced(name, instance)
        : GroupResponses.unknownMember(name, member);
  }

  private boolean completeLeave(String member, List<RequestHandle> handles, List<Effect> effects) {
    if (memberOrNull(member) != null) {
      return false;
    }
    handles.forEach(handle -> effects.add(new Effect.Respond(handle, GroupResponses.left())));
    return true;
  }

  /** The proposal in flight has ended. */
  void onProposalResult(ProposalResult end, long nowMillis, List<Effect> effects) {
    InFlight ended = inFlight;
    inFlight = null;
    if (ended == null) {
      return;
    }
    adminOperation.onProposalResult(ended.request, ended.minEpoch, end, effects);
    if (!end.applied()) {
      dirty = true;
      notBeforeMillis = end.stale() ? nowMillis : nowMillis + RETRY_MILLIS;
    }
    leaving.entrySet().removeIf(left -> completeLeave(left.getKey(), left.getValue(), effects));
    advance(nowMillis, effects);
  }

  // ---------------------------------------------------------------------------------- heartbeats

  void onHeartbeat(
      Heartbeat heartbeat, RequestHandle handle, long nowMillis, List<Effect> effects) {
    String member = heartbeat.member();
    long chars = subscribedChars(heartbeat);
    if (heartbeat.kind() == HeartbeatKind.HEARTBEAT_LEAVE) {
      leave(member, handle, effects);
    } else if (chars > MAX_SUBSCRIBED_CHARS) {
      effects.add(
          new Effect.Respond(
              handle,
              GroupResponses.error(
                  ErrorCode.REJECTED,
                  "group "
                      + name
                      + ": with member "
                      + member
                      + " the names and patterns of all subscriptions have "
                      + chars
                      + " characters, the limit is "
                      + MAX_SUBSCRIBED_CHARS
                      + ": subscribe by pattern")));
    } else if (joining.contains(member)) {
      joining.replace(heartbeat, handle, effects);
    } else if (memberOrNull(member) != null && !isLeaving(member)) {
      onMemberHeartbeat(heartbeat, handle, nowMillis, effects);
    } else if (heartbeat.kind() == HeartbeatKind.HEARTBEAT_JOIN) {
      join(heartbeat, handle, nowMillis, effects);
    } else {
      effects.add(new Effect.Respond(handle, nonMemberError(member, heartbeat)));
    }
    advance(nowMillis, effects);
  }

  /** Of all members, with what this one asks for now; 0 if it asks for nothing new. */
  private long subscribedChars(Heartbeat heartbeat) {
    MemberEntry known = memberOrNull(heartbeat.member());
    if (known != null && known.subscription().equals(heartbeat.subscription())) {
      return 0;
    }
    Map<String, Subscription> all = new TreeMap<>();
    if (entry != null) {
      for (MemberEntry member : entry.members().values()) {
        Heartbeat last = sessions.get(member.id()).last();
        all.put(member.id(), last == null ? member.subscription() : last.subscription());
      }
    }
    joining.all().forEach(w -> all.put(w.heartbeat().member(), w.heartbeat().subscription()));
    all.put(heartbeat.member(), heartbeat.subscription());
    return all.values().stream().mapToLong(Subscription::chars).sum();
  }

  /** Its removal is proposed, or it said that it leaves: nothing takes that back. */
  private boolean isLeaving(String member) {
    return leaving.containsKey(member)
        || (inFlight != null && inFlight.removed.contains(member))
        || adminOperation.removes(member);
  }

  private void leave(String member, RequestHandle handle, List<Effect> effects) {
    PendingJoins.Waiting waiting = joining.remove(member);
    if (waiting != null) {
      effects.add(new Effect.Respond(waiting.handle(), GroupResponses.unknownMember(name, member)));
    }
    // An entry in flight may still bring it in.
    if (memberOrNull(member) != null || (waiting != null && inFlight != null)) {
      leaving.computeIfAbsent(member, m -> new ArrayList<>()).add(handle);
      dirty = true;
    } else {
      effects.add(new Effect.Respond(handle, GroupResponses.left()));
    }
  }

  private void join(
      Heartbeat heartbeat, RequestHandle handle, long nowMillis, List<Effect> effects) {
    int members = joining.size() + (entry == null ? 0 : entry.members().size());
    if (adminOperation.isHeld(nowMillis)) {
      effects.add(
          new Effect.Respond(
              handle,
              GroupResponses.error(
                  ErrorCode.NOT_READY,
                  "group " + name + " is being reset or deleted; join again in a moment")));
    } else if (members >= MAX_MEMBERS) {
      effects.add(
          new Effect.Respond(
              handle,
              GroupResponses.error(
                  ErrorCode.REJECTED,
                  "group " + name + " has " + members + " members, the limit is " + MAX_MEMBERS)));
    } else {
      joining.add(heartbeat, handle, effects);
      dirty = true;
    }
  }

  private void onMemberHeartbeat(
      Heartbeat heartbeat, RequestHandle handle, long nowMillis, List<Effect> effects) {
    MemberEntry member = entry.members().get(heartbeat.member());
    MemberSession session = sessions.get(member.id());
    expired.remove(member.id());
    session.onHeartbeat(heartbeat, nowMillis);
    session.trackRevocations(member, nowMillis);
    MemberSession.Parked older = session.takeParked();
    session.park(handle, nowMillis + heartbeat.waitMillis());
    if (older != null) {
      sendAssignment(
          member,
          session,
          older.handle(),
          assignment(member, sessions.holders(entry, nowMillis)),
          effects);
    }
    MemberEntry reported = heartbeat.toMember(member.target(), member.releasing());
    dirty |= !reported.equals(member) || !heartbeat.rejected().isEmpty();
  }

  // ------------------------------------------------------------------------------- administration

  void resetOrDelete(
      boolean removal,
      boolean force,
      int holdMillis,
      RequestHandle handle,
      long nowMillis,
      List<Effect> effects) {
    Set<String> members = joining.members();
    if (entry != null) {
      members.addAll(entry.members().keySet());
    }
    if (adminOperation.request() != null) {
      effects.add(
          new Effect.Respond(
              handle,
              GroupResponses.error(
                  ErrorCode.NOT_READY, "group " + name + " is being reset or deleted already")));
    } else if (!members.isEmpty() && !force) {
      effects.add(new Effect.Respond(handle, GroupResponses.active(name, members)));
    } else {
      joining.respondToAll(
          waiting -> GroupResponses.unknownMember(name, waiting.heartbeat().member()), effects);
      adminOperation.begin(
          new AdminOperation.Request(handle, removal, members), nowMillis + holdMillis);
      dirty = true;
      advance(nowMillis, effects);
    }
  }

  void endHold(long fenceEpoch) {
    adminOperation.endHold(fenceEpoch);
  }

  // ---------------------------------------------------------------------------------------- steps

  /** Ends sessions, answers who has waited long enough, and proposes what is due. */
  void tick(long nowMillis, List<Effect> effects) {
    if (entry != null) {
      for (MemberEntry member : entry.members().values()) {
        long expiry = sessions.get(member.id()).expiryMillis(member);
        if (nowMillis >= expiry && !isLeaving(member.id()) && expired.add(member.id())) {
          dirty = true;
        }
      }
    }
    advance(nowMillis, effects);
  }

  /**
   * When {@link #tick} has something to do if nothing else happens before; until then it does
   * nothing.
   */
  long dueMillis() {
    long due = dirty && inFlight == null ? notBeforeMillis : GroupCoordinator.NEVER;
    if (entry != null) {
      for (MemberEntry member : entry.members().values()) {
        MemberSession session = sessions.get(member.id());
        due = Math.min(due, session.dueMillis(member, lastAdvanceMillis));
        if (!isLeaving(member.id()) && !expired.contains(member.id())) {
          due = Math.min(due, session.expiryMillis(member));
        }
      }
    } else if (isIdle()) {
      due = Math.min(due, adminOperation.heldUntilMillis());
    }
    return due;
  }

  private void advance(long nowMillis, List<Effect> effects) {
    lastAdvanceMillis = nowMillis;
    if (entry != null) {
      Map<GroupPartition, Set<String>> holders = sessions.holders(entry, nowMillis);
      for (MemberEntry member : entry.members().values()) {
        MemberSession session = sessions.get(member.id());
        if (session.isParked()) {
          Assignment assignment = assignment(member, holders);
          if (session.isDue(assignment, nowMillis)) {
            sendAssignment(member, session, session.takeParked().handle(), assignment, effects);
          }
        }
      }
    }
    if (dirty && inFlight == null && nowMillis >= notBeforeMillis) {
      propose(nowMillis, effects);
    }
  }

  private void sendAssignment(
      MemberEntry member,
      MemberSession session,
      RequestHandle handle,
      Assignment assignment,
      List<Effect> effects) {
    long revision = session.onAssignmentSent(assignment, revisions);
    effects.add(
        new Effect.Respond(
            handle,
            GroupResponses.assignment(
                entry,
                assignment,
                revision,
                session.last().heartbeatMillis(),
                member.sessionMillis())));
  }

  /**
   * What a member is told now. While an entry is in flight nothing new is offered that it takes
   * away: the entry says who may hold what, and was written before the offer. The next coordinator
   * would know nothing of it.
   *
   * <p>What it holds with the epoch of its target it keeps, whoever else may seem to hold it: it
   * was given that when everybody else had released it. The entry does not say so, and the next
   * coordinator begins with the entry.
   */
  private Assignment assignment(MemberEntry member, Map<GroupPartition, Set<String>> holders) {
    Map<GroupPartition, Long> held = sessions.get(member.id()).held();
    return Assignment.of(
        entry,
        member,
        topics,
        partition -> {
          if (member.target().get(partition).equals(held.get(partition))) {
            return true;
          }
          Set<String> owners = holders.getOrDefault(partition, Set.of());
          return owners.isEmpty()
              ? inFlight == null || inFlight.keepsAssigned(partition, member.id())
              : owners.size() == 1 && owners.contains(member.id());
        });
  }

  // ------------------------------------------------------------------------------------ proposals

  private void propose(long nowMillis, List<Effect> effects) {
    dirty = false;
    AdminOperation.Request request = adminOperation.request();
    Set<String> removed = new TreeSet<>(leaving.keySet());
    removed.addAll(expired);
    if (request != null) {
      removed.addAll(request.removed());
    }
    if (request != null && request.removal()) {
      proposeRemoval(request, removed, effects);
      return;
    }
    Rebalance rebalance =
        Rebalance.of(name, entry, removed, sessions::get, joining.all(), topics, nowMillis);
    if (request == null && (!rebalance.changes(entry) || isWithoutMembers(rebalance))) {
      return;
    }
    inFlight = new InFlight(rebalance.minEpoch(), rebalance.removed(), rebalance.next(), request);
    effects.add(
        new Effect.ProposeUpdate(
            name,
            rebalance
                .next()
                .toCommand()
                .setExpectedEpoch(expectedEpoch())
                .setMinEpoch(rebalance.minEpoch())
                .build()));
  }

  /**
   * Then only topics have changed, which the next member's entry will say: otherwise every topic
   * would cost an entry for every group that there ever was.
   */
  private boolean isWithoutMembers(Rebalance rebalance) {
    return entry != null && entry.members().isEmpty() && rebalance.next().members().isEmpty();
  }

  private void proposeRemoval(
      AdminOperation.Request request, Set<String> removed, List<Effect> effects) {
    long minEpoch = Rebalance.nextEpoch(entry);
    inFlight = new InFlight(minEpoch, removed, null, request);
    effects.add(
        new Effect.ProposeRemoval(
            name,
            RemoveGroup.newBuilder()
                .setGroup(name)
                .setExpectedEpoch(expectedEpoch())
                .setMinEpoch(minEpoch)
                .build()));
  }

  private long expectedEpoch() {
    return entry == null ? 0 : entry.epoch();
  }

  // ---------------------------------------------------------------------------------------- views

  /** Answers everybody who waits: this broker coordinates no more. */
  void end(ErrorCode code, String text, List<Effect> effects) {
    List<RequestHandle> handles = sessions.takeParked();
    leaving.values().forEach(handles::addAll);
    leaving.clear();
    adminOperation.end(code, text, inFlight != null, effects);
    handles.forEach(
        handle -> effects.add(new Effect.Respond(handle, GroupResponses.error(code, text))));
    joining.respondToAll(waiting -> GroupResponses.error(code, text), effects);
  }

  /** Null = not in the log. */
  ConsumerGroupEntry entry() {
    return entry;
  }

  ClusterTopics topics() {
    return topics;
  }

  MemberSession session(String member) {
    return sessions.get(member);
  }

  Assignment assignmentOf(MemberEntry member, long nowMillis) {
    return assignment(member, sessions.holders(entry, nowMillis));
  }

  String name() {
    return name;
  }

  /** Nothing here that the log has not, and nobody waits. */
  boolean isRemovable(long nowMillis) {
    return isIdle() && !adminOperation.isHeld(nowMillis);
  }

  private boolean isIdle() {
    return entry == null
        && joining.isEmpty()
        && leaving.isEmpty()
        && inFlight == null
        && adminOperation.request() == null;
  }
}
