package io.millrace.broker.group;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.broker.limit.Quota;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The coordinator's state for one consumer group: the committed entry, the member sessions, and
 * pending joins, leaves and admin operations.
 *
 * <p>At most one proposal is in flight. Changes that arrive meanwhile are batched into the next
 * one.
 *
 * <p>The group's {@linkplain GroupFootprint size} is charged to a quota in two steps. A member is
 * charged when its heartbeat arrives. Its partitions are charged when the next assignment is known,
 * before that is proposed. Not thread-safe.
 */
final class ConsumerGroup {

  private static final long RETRY_MILLIS = 100;

  /**
   * A proposal that has not finished.
   *
   * @param next the proposed state
   */
  private record InFlight(
      long minEpoch,
      Set<String> removed,
      ConsumerGroupEntry next,
      AdminOperation.@Nullable Request request) {

    boolean keepsAssigned(PartitionKey partition, String member) {
      MemberEntry proposed = next.members().get(member);
      return proposed != null && proposed.target().containsKey(partition);
    }
  }

  private final String name;
  private final LongSupplier revisions;
  private final Quota.Charge memory;

  /** The committed state, or null if the group is not in the metadata log. */
  private @Nullable ConsumerGroupEntry entry;

  private ClusterTopics topics = ClusterTopics.NONE;
  private final Map<String, MemberSession> sessions = new TreeMap<>();
  private final PendingJoins joining;
  private final AdminOperation adminOperation = new AdminOperation();
  private final Map<String, List<RequestHandle>> leaving = new TreeMap<>();
  private final Set<String> expired = new TreeSet<>();
  private @Nullable InFlight inFlight;
  private boolean dirty;
  private long notBeforeMillis = Long.MIN_VALUE;

  /** Creates a group. The supplied revisions must be unique across all coordinators. */
  ConsumerGroup(String name, LongSupplier revisions, Quota quota) {
    this.memory = quota.open(Quota.ANONYMOUS);
    this.name = name;
    this.revisions = revisions;
    this.joining = new PendingJoins(name);
  }

  /** Adopts the committed state and responds to the requests that waited for it. */
  void sync(
      @Nullable ConsumerGroupEntry now,
      ClusterTopics clusterTopics,
      long nowMillis,
      List<Effect> effects) {
    if (!Objects.equals(topics, clusterTopics)) {
      topics = clusterTopics;
      dirty = true;
    }
    boolean same =
        entry == null
            ? now == null
            : now != null && now.epoch() == entry.epoch() && now.used().equals(entry.used());
    if (!same) {
      entry = now;
      removeFormerMembers(effects);
      for (MemberEntry member : members()) {
        sessions.computeIfAbsent(member.id(), id -> newSession(member, nowMillis));
      }
      leaving.entrySet().removeIf(left -> completeLeave(left.getKey(), left.getValue(), effects));
      expired.removeIf(member -> memberOrNull(member) == null);
      dirty |= !joining.isEmpty();
      chargeCommitted();
    }
    advance(nowMillis, effects);
  }

  private void removeFormerMembers(List<Effect> effects) {
    for (String member : List.copyOf(sessions.keySet())) {
      if (memberOrNull(member) == null) {
        MemberSession session = requireNonNull(sessions.remove(member));
        if (session.isParked()) {
          Message error = nonMemberError(member, session.last());
          effects.add(new Effect.Respond(session.takeParked(), error));
        }
      }
    }
  }

  private MemberSession newSession(MemberEntry member, long nowMillis) {
    PendingJoins.Waiting join = joining.remove(member.id());
    if (join == null) {
      return MemberSession.inherited(member, nowMillis);
    }
    MemberSession session = MemberSession.joined(nowMillis);
    session.onHeartbeat(join.heartbeat(), member, nowMillis);
    session.park(join.heartbeat(), join.handle(), nowMillis);
    return session;
  }

  /** Returns the possible owners of each partition. */
  private Map<PartitionKey, Set<String>> holders(long nowMillis) {
    Map<PartitionKey, Set<String>> holders = new HashMap<>();
    for (MemberEntry member : members()) {
      MemberSession session = session(member.id());
      session.trackRevocations(member, nowMillis);
      for (PartitionKey partition : session.mayHold().keySet()) {
        holders.computeIfAbsent(partition, p -> new HashSet<>()).add(member.id());
      }
    }
    return holders;
  }

  @Nullable MemberEntry memberOrNull(String member) {
    return entry == null ? null : entry.members().get(member);
  }

  private Message nonMemberError(String member, @Nullable Heartbeat heartbeat) {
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

  void onProposalResult(ProposalResult end, long nowMillis, List<Effect> effects) {
    InFlight ended = inFlight;
    inFlight = null;
    if (ended == null) {
      return;
    }
    adminOperation.onProposalResult(ended.request, ended.minEpoch, end, effects);
    chargeCommitted();
    if (!end.applied()) {
      dirty = true;
      notBeforeMillis = end.stale() ? nowMillis : nowMillis + RETRY_MILLIS;
    }
    leaving.entrySet().removeIf(left -> completeLeave(left.getKey(), left.getValue(), effects));
    advance(nowMillis, effects);
  }

  void onHeartbeat(
      Heartbeat heartbeat, RequestHandle handle, long nowMillis, List<Effect> effects) {
    String member = heartbeat.member();
    Heartbeat waitingJoin = joining.heartbeatOf(member);
    MemberEntry committed = memberOrNull(member);
    try {
      if (heartbeat.kind() == HeartbeatKind.HEARTBEAT_LEAVE) {
        leave(member, handle, effects);
      } else if (waitingJoin != null) {
        chargeMember(heartbeat, footprint(waitingJoin));
        joining.replace(heartbeat, handle, effects);
      } else if (committed != null && !isLeaving(member)) {
        onMemberHeartbeat(committed, heartbeat, handle, nowMillis, effects);
      } else if (heartbeat.kind() == HeartbeatKind.HEARTBEAT_JOIN) {
        join(heartbeat, handle, effects);
      } else {
        effects.add(new Effect.Respond(handle, nonMemberError(member, heartbeat)));
      }
    } catch (LimitExceededException e) {
      effects.add(new Effect.Respond(handle, GroupResponses.overLimit(name, e)));
    }
    advance(nowMillis, effects);
  }

  private static long footprint(Heartbeat heartbeat) {
    return GroupFootprint.of(heartbeat.clientId(), heartbeat.subscription());
  }

  private static long footprint(MemberEntry member) {
    return GroupFootprint.of(member.clientId(), member.subscription());
  }

  /** Charges what a heartbeat adds to the member state that it replaces. */
  private void chargeMember(Heartbeat heartbeat, long replacedBytes) {
    long added = footprint(heartbeat) - replacedBytes;
    memory.adopt(heartbeat.user());
    resize(Math.max(memory.bytes(), GroupFootprint.GROUP_BYTES) + Math.max(0, added));
  }

  /** Changes the charge, or throws {@link LimitExceededException}. */
  private void resize(long bytes) {
    if (bytes > memory.bytes()) {
      Limit.GROUP_BYTES.check(bytes);
    }
    memory.resize(bytes);
  }

  /** Resets the charge to the committed state, unless a change is still pending. */
  private void chargeCommitted() {
    if (inFlight == null && joining.isEmpty()) {
      memory.adopt(entry == null ? Quota.ANONYMOUS : entry.owner());
      long bytes = GroupFootprint.of(entry);
      // A group without an entry pays only if it was charged before, as it is while a deletion
      // holds it. A rejected first join thus leaves no charge behind.
      memory.set(entry == null ? Math.min(bytes, memory.bytes()) : bytes);
    }
  }

  /** Returns whether the member's removal can no longer be cancelled by a heartbeat. */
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
    // An in-flight proposal may still add the member.
    if (memberOrNull(member) != null || (waiting != null && inFlight != null)) {
      leaving.computeIfAbsent(member, m -> new ArrayList<>()).add(handle);
      dirty = true;
    } else {
      effects.add(new Effect.Respond(handle, GroupResponses.left()));
    }
  }

  private void join(Heartbeat heartbeat, RequestHandle handle, List<Effect> effects) {
    int members = joining.size() + members().size();
    if (adminOperation.isFrozen()) {
      effects.add(Effect.fail(handle, ErrorCode.NOT_READY, "a reset or deletion is in progress"));
    } else if (joining.hasKind(!heartbeat.kafka())) {
      effects.add(
          new Effect.Respond(handle, GroupResponses.usedByOtherKind(name, heartbeat.kafka())));
    } else {
      // A static member that restarts replaces its predecessor, so it may join at the limit.
      MemberEntry replaced = entry == null ? null : entry.byInstance(heartbeat.instance());
      if (replaced == null) {
        Limit.GROUP_MEMBERS.check(members + 1);
      }
      chargeMember(heartbeat, replaced == null ? 0 : footprint(replaced));
      joining.add(heartbeat, handle, effects);
      dirty = true;
    }
  }

  private void onMemberHeartbeat(
      MemberEntry member,
      Heartbeat heartbeat,
      RequestHandle handle,
      long nowMillis,
      List<Effect> effects) {
    MemberSession session = session(member.id());
    MemberEntry reported = heartbeat.toMember(member.target(), member.releasing());
    if (!reported.equals(member)) {
      chargeMember(
          heartbeat, session.last() == null ? footprint(member) : footprint(session.last()));
    }
    expired.remove(member.id());
    session.onHeartbeat(heartbeat, member, nowMillis);
    session.trackRevocations(member, nowMillis);
    RequestHandle older = session.park(heartbeat, handle, nowMillis);
    if (older != null) {
      sendAssignment(member, session, older, assignment(member, holders(nowMillis)), effects);
    }
    dirty |= !reported.equals(member) || !heartbeat.rejected().isEmpty();
  }

  void fence(
      AdminRequest admin, String user, RequestHandle handle, long nowMillis, List<Effect> effects) {

    Set<String> members = joining.members();
    if (entry != null) {
      members.addAll(entry.members().keySet());
      members.addAll(entry.kafkaMembers());
    }
    if (admin.expectedEpoch().isPresent() && isFrozen()) {
      String text = "Group " + name + " cannot expire during a reset or deletion";
      effects.add(Effect.fail(handle, ErrorCode.GROUP_ACTIVE, text));
    } else if (isFrozen()) {
      String text = "Group " + name + ": a reset or deletion is in progress";
      effects.add(Effect.fail(handle, ErrorCode.NOT_READY, text));
    } else if (!members.isEmpty() && !admin.force()) {
      effects.add(new Effect.Respond(handle, GroupResponses.active(name, members)));
    } else {

      try {
        memory.adopt(user);
        resize(Math.max(memory.bytes(), entry == null ? GroupFootprint.GROUP_BYTES : 0));
      } catch (LimitExceededException e) {
        // A group without an entry may have offsets, and deleting them must work.
        if (!admin.deletion()) {
          effects.add(new Effect.Respond(handle, GroupResponses.overLimit(name, e)));
          return;
        }
      }
      joining.respondToAll(
          waiting -> GroupResponses.unknownMember(name, waiting.heartbeat().member()), effects);
      adminOperation.begin(new AdminOperation.Request(handle, admin, members));
      dirty = true;
      advance(nowMillis, effects);
    }
  }

  void release(long fenceEpoch) {
    adminOperation.unfreeze(fenceEpoch);
  }

  boolean isFrozen() {
    return adminOperation.isFrozen();
  }

  /** Expires sessions, completes long polls and retries proposals. */
  void tick(long nowMillis, List<Effect> effects) {
    for (MemberEntry member : members()) {
      long expiry = session(member.id()).expiryMillis(member);
      if (nowMillis >= expiry && !isLeaving(member.id()) && expired.add(member.id())) {
        dirty = true;
      }
    }
    advance(nowMillis, effects);
  }

  /** Returns the next time at which {@link #tick} has work to do. */
  long dueMillis() {
    long due = dirty && inFlight == null ? notBeforeMillis : GroupCoordinator.NEVER;
    for (MemberEntry member : members()) {
      MemberSession session = session(member.id());
      due = Math.min(due, session.dueMillis(member));
      if (!isLeaving(member.id()) && !expired.contains(member.id())) {
        due = Math.min(due, session.expiryMillis(member));
      }
    }
    return isRemovable() ? Long.MIN_VALUE : due;
  }

  private void advance(long nowMillis, List<Effect> effects) {
    boolean kafka = joining.hasKind(true);
    if (!joining.isEmpty() && !admits(kafka)) {
      joining.respondToAll(waiting -> GroupResponses.usedByOtherKind(name, kafka), effects);
    }
    if (entry != null) {
      Map<PartitionKey, Set<String>> holders = holders(nowMillis);
      for (MemberEntry member : entry.members().values()) {
        MemberSession session = session(member.id());
        if (session.isParked()) {
          Assignment assignment = assignment(member, holders);
          if (session.isDue(assignment, nowMillis)) {
            sendAssignment(member, session, session.takeParked(), assignment, effects);
          }
        }
      }
    }
    if (dirty && inFlight == null && nowMillis >= notBeforeMillis) {
      propose(nowMillis, effects);
    }
  }

  /**
   * Returns whether Kafka clients, or else native ones, may join. They cannot share a group,
   * because the commits of Kafka clients would fence the claims of the others.
   */
  private boolean admits(boolean kafka) {
    if (entry != null && entry.usesConsumerProtocol()) {
      return kafka ? adminOperation.request() == null : !entry.hasMembers();
    }
    return !kafka && (entry == null || entry.kafkaMembers().isEmpty());
  }

  private void sendAssignment(
      MemberEntry member,
      MemberSession session,
      RequestHandle handle,
      Assignment assignment,
      List<Effect> effects) {
    Message response =
        GroupHeartbeatResponse.newBuilder()
            .setEpoch(existingEntry().epoch())
            .setRevision(session.onAssignmentSent(assignment, revisions))
            .addAllAssigned(assignment.assigned())
            .addAllPending(assignment.pending())
            .setHeartbeatMillis(requireNonNull(session.last()).heartbeatMillis())
            .setSessionTimeoutMillis(member.sessionMillis())
            .build();
    effects.add(new Effect.Respond(handle, response));
  }

  /**
   * Computes the assignment to send to a member.
   *
   * <p>A free partition is withheld if the in-flight proposal moves it elsewhere. That proposal
   * would not record the member as an owner, so the next coordinator would assign it twice.
   *
   * <p>A member always keeps a partition that it holds at its target epoch. The previous owner has
   * released it, even if the committed entry still lists it as releasing.
   */
  private Assignment assignment(MemberEntry member, Map<PartitionKey, Set<String>> holders) {
    Map<PartitionKey, Long> held = session(member.id()).held();
    return Assignment.of(
        existingEntry(),
        member,
        topics,
        partition -> {
          if (Objects.equals(member.target().get(partition), held.get(partition))) {
            return true;
          }
          Set<String> owners = holders.getOrDefault(partition, Set.of());
          return owners.isEmpty()
              ? inFlight == null || inFlight.keepsAssigned(partition, member.id())
              : owners.size() == 1 && owners.contains(member.id());
        });
  }

  private void propose(long nowMillis, List<Effect> effects) {
    dirty = false;
    AdminOperation.Request request = adminOperation.request();
    Set<String> removed = new TreeSet<>(leaving.keySet());
    removed.addAll(expired);
    if (request != null) {
      removed.addAll(request.removed());
    }

    Rebalance rebalance = Rebalance.of(name, entry, removed, this::session, joining.all(), topics);
    boolean changed = TargetAssignment.differs(entry, rebalance.next());
    if (request == null && (!changed || isWithoutMembers(rebalance))) {
      chargeCommitted();
      return;
    }
    if (!rebalance.next().members().isEmpty()) {
      try {
        resize(GroupFootprint.of(rebalance.next()));
      } catch (LimitExceededException e) {
        shedMembers(e, effects);
        propose(nowMillis, effects);
        return;
      }
    }
    inFlight = new InFlight(rebalance.minEpoch(), rebalance.removed(), rebalance.next(), request);
    UpdateGroup.Builder update = rebalance.next().toCommand();
    update.setOwner(memory.owner()).setExpectedEpoch(epoch()).setMinEpoch(rebalance.minEpoch());
    if (request != null) {
      adaptToFence(update, request.header());
    }
    if (entry != null && entry.usesConsumerProtocol() && !joining.hasKind(false)) {
      keepConsumerProtocol(update, requireNonNull(entry.classic()), request);
    }
    effects.add(
        new Effect.Propose(name, MetadataCommand.newBuilder().setUpdateGroup(update).build()));
  }

  /**
   * Keeps the group's kind, "consumer" (KIP-848), unless the group is being deleted. A reset drops
   * only its classic members. Kafka has one describe request for each kind of group, and an admin
   * client that tries both finds nothing if the kind changes in between.
   */
  private void keepConsumerProtocol(
      UpdateGroup.Builder update,
      ClassicGroupImage classic,
      AdminOperation.@Nullable Request request) {
    if (request == null) {
      update.setClassic(classic);
    } else if (!request.header().deletion()) {
      update
          .getClassicBuilder()
          .setProtocolType(classic.getProtocolType())
          .setConsumerProtocol(true)
          .setResetAfterEpoch(epoch());
    }
  }

  private void adaptToFence(UpdateGroup.Builder update, AdminRequest request) {
    request.expectedEpoch().ifPresent(update::setExpectedEpoch);
    if (request.deletion() && entry == null) {
      // Leaves the used partitions unknown, so that a repeated deletion looks everywhere again.
      update.clearUsed();
    } else if (request.deletion() && entry != null && !entry.hasMembers()) {
      // Keeps the idle time, so that an interrupted expiry is repeated.
      update.setTimeMillis(entry.timeMillis());
    }
  }

  /**
   * Shrinks a group whose next assignment does not fit, by rejecting the joins.
   *
   * <p>If there are none, the members that have changed their subscription are removed. If there
   * are none of those either, the subscriptions match more partitions than before, and all members
   * are removed. They report the error until they can rejoin. Keeping the old assignment instead
   * would leave the new partitions unread, and no consumer would know.
   */
  private void shedMembers(LimitExceededException cause, List<Effect> effects) {
    if (!joining.isEmpty()) {
      joining.respondToAll(waiting -> GroupResponses.overLimit(name, cause), effects);
      return;
    }
    List<MemberEntry> staying =
        members().stream().filter(member -> !isLeaving(member.id())).toList();
    List<MemberEntry> changed = staying.stream().filter(this::changedSubscription).toList();
    for (MemberEntry member : changed.isEmpty() ? staying : changed) {
      leaving.put(member.id(), new ArrayList<>());
    }
  }

  private boolean changedSubscription(MemberEntry member) {
    Heartbeat last = session(member.id()).last();
    return last != null && !last.subscription().equals(member.subscription());
  }

  /**
   * An empty group defers topic changes until a member joins. Otherwise each new topic would cost
   * one log entry per inactive group.
   */
  private boolean isWithoutMembers(Rebalance rebalance) {
    return entry != null && entry.members().isEmpty() && rebalance.next().members().isEmpty();
  }

  /** Returns the committed epoch, or 0 if the group is not in the metadata log. */
  private long epoch() {
    return entry == null ? 0 : entry.epoch();
  }

  /** Fails all waiting requests because this broker is no longer the coordinator. */
  void end(ErrorCode code, String text, List<Effect> effects) {
    releaseMemory();
    List<RequestHandle> handles = new ArrayList<>();
    for (MemberSession session : sessions.values()) {
      if (session.isParked()) {
        handles.add(session.takeParked());
      }
    }
    leaving.values().forEach(handles::addAll);
    leaving.clear();
    adminOperation.end(code, text, inFlight != null, effects);
    handles.forEach(handle -> effects.add(Effect.fail(handle, code, text)));
    joining.respondToAll(waiting -> GroupResponses.error(code, text), effects);
  }

  void releaseMemory() {
    memory.set(0);
  }

  /** Returns the committed state, or null. */
  @Nullable ConsumerGroupEntry entry() {
    return entry;
  }

  /** Returns the committed state of a group that is known to be in the metadata log. */
  ConsumerGroupEntry existingEntry() {
    return requireNonNull(entry);
  }

  /** Returns the committed members. A group that is not in the metadata log has none. */
  Collection<MemberEntry> members() {
    return entry == null ? List.of() : entry.members().values();
  }

  ClusterTopics topics() {
    return topics;
  }

  /** Returns the session of a committed member. {@link #sync} gives each of them one. */
  MemberSession session(String member) {
    return requireNonNull(sessions.get(member));
  }

  Assignment assignmentOf(MemberEntry member, long nowMillis) {
    return assignment(member, holders(nowMillis));
  }

  String name() {
    return name;
  }

  /** Returns whether this object has no state worth keeping. */
  boolean isRemovable() {
    return entry == null
        && joining.isEmpty()
        && leaving.isEmpty()
        && inFlight == null
        && adminOperation.request() == null
        && !adminOperation.isFrozen();
  }
}
