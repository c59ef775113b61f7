package io.millrace.kafka.group;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;
import static org.apache.kafka.common.requests.ConsumerGroupHeartbeatRequest.JOIN_GROUP_MEMBER_EPOCH;
import static org.apache.kafka.common.requests.ConsumerGroupHeartbeatRequest.LEAVE_GROUP_STATIC_MEMBER_EPOCH;

import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.group.Heartbeat;
import io.millrace.broker.limit.Quota;
import io.millrace.common.MillraceException;
import io.millrace.kafka.config.GroupSettings;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.Ids;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.HeldPartition;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatResponseData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatResponseData.Assignment;
import org.apache.kafka.common.message.LeaveGroupRequestData.MemberIdentity;
import org.apache.kafka.common.message.LeaveGroupResponseData.MemberResponse;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/**
 * The members of one group that use {@code group.protocol=consumer} (KIP-848). The native
 * coordinator keeps their sessions, computes their assignments and withholds a partition until its
 * owner has released it. This class translates their heartbeats, and fences their commits.
 *
 * <p>A member's epoch advances to the group's only once it has released all revoked partitions. A
 * commit with an older epoch is accepted only for partitions that the member has owned ever since
 * (KIP-1251). Without that rule, a delayed commit would move the next owner's offset back:
 *
 * <pre>
 * anna, epoch 7    is told to give up p; her epoch stays 7
 * anna             commits offset 10 of p; the request is delayed, and she repeats it
 * anna             reports that she has released p, and gets epoch 9
 * bert, epoch 9    gets p, and commits offset 50
 *                  the delayed commit arrives with epoch 7, and anna does not own p: rejected
 * </pre>
 *
 * <p>Nothing here is stored. A client repeats all of its fields after it has lost its coordinator.
 * Confined to the coordinator thread.
 */
final class ConsumerMembers {

  /**
   * A member learns only from a heartbeat that a partition has become free. The interval is not
   * shorter, because librdkafka also uses it as the timeout of the request.
   */
  private static final int REBALANCE_HEARTBEAT_MILLIS = 1000;

  private static final long NEVER = Long.MAX_VALUE;

  /** The native coordinator and the metadata, as one group sees them. */
  interface Environment {
    long nowMillis();

    /** Returns the committed state of the group, or null. */
    @Nullable ConsumerGroupEntry entry();

    /** Returns the partitions that a member may own, and the epoch at which it got each. */
    Map<PartitionKey, Long> mayHold(String member);

    /** Sends a heartbeat. The future completes on this thread, or fails with Kafka's error. */
    CompletableFuture<GroupHeartbeatResponse> send(Heartbeat heartbeat);
  }

  /** The epoch and the assignment of a response. */
  private record Offer(long epoch, List<PartitionKey> partitions) {}

  /** What the native session does not know about a member. */
  static final class Member {
    /** Null until its first heartbeat at this coordinator has succeeded. */
    @Nullable MemberFields fields;

    /** The epoch of the last response, or 0 before the first one. */
    private long epoch;

    /** The epoch of the last request. The member still has it if the response was lost. */
    private long requestEpoch;

    /**
     * The partitions in the member's last report. A report is a heartbeat that includes the
     * partitions that the member owns. Clients omit them while they are unchanged.
     */
    private Set<PartitionKey> reported = Set.of();

    /** The last offer that asked the member to change its reported partitions, or null. */
    private @Nullable Offer lastChange;

    /**
     * The number of responses sent since {@link #lastChange} was withdrawn. Every second one
     * repeats that offer. A report resets the count.
     */
    private int responsesSinceWithdrawal;

    private long revocationDeadlineMillis = NEVER;
    private long commitConnectionId;

    /** Whether this static member has stopped, and keeps its partitions for its successor. */
    private boolean departed;

    /** The number of its heartbeats that wait for the native coordinator. */
    private int waiting;

    int wireEpoch() {
      return departed ? LEAVE_GROUP_STATIC_MEMBER_EPOCH : MemberEpochs.toWire(epoch);
    }
  }

  private final Environment environment;
  private final String group;
  private final Map<String, Member> members = new HashMap<>();

  ConsumerMembers(String group, Environment environment) {
    this.group = group;
    this.environment = environment;
  }

  /** Returns what is known about a member, or null if it has sent no heartbeat to this broker. */
  @Nullable Member get(String id) {
    Member member = members.get(id);
    return member == null || member.fields == null ? null : member;
  }

  /**
   * Handles a heartbeat that joins, stays, or announces the restart of a static member.
   *
   * @param fields the member's fields, with those of this request applied
   * @param topics the subscribed names, and those that match the regular expression
   */
  CompletableFuture<ConsumerGroupHeartbeatResponseData> heartbeat(
      ConsumerGroupHeartbeatRequestData request,
      MemberFields fields,
      List<String> topics,
      GroupSettings.Timeouts timeouts) {
    String id = request.memberId();
    boolean joins = request.memberEpoch() == JOIN_GROUP_MEMBER_EPOCH;
    boolean departs = request.memberEpoch() == LEAVE_GROUP_STATIC_MEMBER_EPOCH;
    if (joins) {
      checkInstanceIsReleased(id, fields.instance());
    }
    long epoch = joins || departs ? 0 : checkEpoch(id, request.memberEpoch());
    var heartbeat =
        GroupHeartbeatRequest.newBuilder()
            .setKind(joins ? HeartbeatKind.HEARTBEAT_JOIN : HeartbeatKind.HEARTBEAT_STAY)
            .setInstance(fields.instance())
            .setAssignor(fields.nativeAssignor())
            .setSessionTimeoutMillis(timeouts.sessionMillis())
            .addAllTopics(topics)
            .addAllHeld(departs ? List.of() : held(id, request.topicPartitions()));
    heartbeat.getContextBuilder().setClientId(fields.clientId());
    CompletableFuture<GroupHeartbeatResponse> sent =
        environment.send(toNative(id, heartbeat, fields.host(), fields.user()));
    Member member = members.computeIfAbsent(id, absent -> new Member());
    member.waiting++;
    return sent.whenComplete((response, failure) -> endWait(id, member))
        .thenCompose(
            response -> {
              member.fields = fields;
              member.departed = departs;
              member.requestEpoch = epoch;
              return respond(request, member, response, isStored(id, topics), timeouts);
            });
  }

  /** The native coordinator responds to a new subscription at once, and rebalances afterwards. */
  private boolean isStored(String id, List<String> topics) {
    return committed(id) != null
        && requireNonNull(committed(id)).subscription().topics().equals(topics);
  }

  private void endWait(String id, Member member) {
    if (--member.waiting == 0 && committed(id) == null) {
      members.remove(id, member);
    }
  }

  /**
   * Kafka lets a static member restart only after it has stopped, or its session has expired. If
   * this coordinator has not heard from it, the new one replaces it and fences its commits.
   */
  private void checkInstanceIsReleased(String id, String instance) {
    MemberEntry owner = requireNonNull(environment.entry()).byInstance(instance);
    Member known = owner == null || owner.id().equals(id) ? null : get(owner.id());
    if (known != null && !known.departed) {
      throw Errors.UNRELEASED_INSTANCE_ID.exception(
          "Member %s of group %s is running as instance %s. Stop it, or use another group.instance.id"
              .formatted(requireNonNull(owner).id(), group, instance));
    }
  }

  /** Rejects a delayed heartbeat, whose list of partitions could release one that is in use. */
  private long checkEpoch(String id, int wireEpoch) {
    long epoch = MemberEpochs.fromWire(wireEpoch, requireNonNull(environment.entry()).epoch());
    Member known = get(id);
    if (epoch == 0 || (known != null && epoch != known.epoch && epoch != known.requestEpoch)) {
      throw Errors.FENCED_MEMBER_EPOCH.exception(
          "Member %s does not have epoch %s. Give up all partitions and rejoin"
              .formatted(id, wireEpoch));
    }
    return epoch;
  }

  /** Without a list, the member may own whatever it has been offered. */
  private List<HeldPartition> held(
      String id, List<ConsumerGroupHeartbeatRequestData.TopicPartitions> reported) {
    return reported == null ? held(environment.mayHold(id)) : held(id, partitionsIn(reported));
  }

  private static Set<PartitionKey> partitionsIn(
      List<ConsumerGroupHeartbeatRequestData.TopicPartitions> reported) {
    Set<PartitionKey> owned = new HashSet<>();
    for (var topic : reported) {
      UUID topicId = Ids.fromKafka(topic.topicId());
      topic.partitions().forEach(index -> owned.add(new PartitionKey(topicId, index)));
    }
    return owned;
  }

  /** Returns the partitions that a member owns with their epochs, if it was ever given them. */
  List<HeldPartition> held(String id, Set<PartitionKey> owned) {
    Map<PartitionKey, Long> held = new HashMap<>(environment.mayHold(id));
    // Just after a failover, the native coordinator may not have restored its sessions yet.
    MemberEntry stored = committed(id);
    if (stored != null) {
      stored.target().forEach(held::putIfAbsent);
      stored.releasing().forEach(held::putIfAbsent);
    }
    held.keySet().retainAll(owned);
    return held(held);
  }

  private static List<HeldPartition> held(Map<PartitionKey, Long> epochs) {
    return epochs.entrySet().stream()
        .map(
            each ->
                HeldPartition.newBuilder()
                    .setTopicId(Uuids.toBytes(each.getKey().topicId()))
                    .setPartition(each.getKey().partition())
                    .setClaimEpoch(each.getValue())
                    .build())
        .toList();
  }

  /** Completes a heartbeat, or throws if the native coordinator does not accept its fields. */
  Heartbeat toNative(String id, GroupHeartbeatRequest.Builder heartbeat, String host, String user) {
    GroupHeartbeatRequest request = heartbeat.setGroup(group).setMember(id).build();
    try {
      Heartbeat.validate(request);
    } catch (MillraceException e) {
      throw Errors.INVALID_REQUEST.exception(e.text());
    }
    return Heartbeat.of(request, host, user, true);
  }

  private CompletableFuture<ConsumerGroupHeartbeatResponseData> respond(
      ConsumerGroupHeartbeatRequestData request,
      Member member,
      GroupHeartbeatResponse assignment,
      boolean subscriptionIsStored,
      GroupSettings.Timeouts timeouts) {
    String id = request.memberId();
    Set<PartitionKey> mayHold = environment.mayHold(id).keySet();
    Set<PartitionKey> revoked = new HashSet<>(mayHold);
    assignment.getAssignedList().forEach(each -> revoked.remove(partitionOf(each)));
    assignment.getPendingList().forEach(each -> revoked.remove(partitionOf(each)));
    if (request.topicPartitions() != null) {
      recordReport(member, partitionsIn(request.topicPartitions()), mayHold);
    }

    long now = environment.nowMillis();
    member.revocationDeadlineMillis =
        revoked.isEmpty()
            ? NEVER
            : Math.min(
                member.revocationDeadlineMillis,
                now + requireNonNull(member.fields).rebalanceMillis());
    if (now > member.revocationDeadlineMillis) {
      return fence(id, member);
    }
    long epoch = revoked.isEmpty() ? assignment.getEpoch() : member.requestEpoch;
    Offer offer = offerAt(epoch, assignment.getAssignedList());
    if (!member.reported.equals(Set.copyOf(offer.partitions()))) {
      member.lastChange = offer;
    } else if (!revoked.isEmpty()) {
      offer = promptReport(member, offer, mayHold);
    }
    member.epoch = offer.epoch();
    boolean settled =
        subscriptionIsStored && revoked.isEmpty() && assignment.getPendingCount() == 0;
    var response =
        new ConsumerGroupHeartbeatResponseData()
            .setMemberId(id)
            .setMemberEpoch(member.wireEpoch())
            .setHeartbeatIntervalMs(
                Math.min(
                    timeouts.heartbeatMillis(),
                    settled ? Integer.MAX_VALUE : REBALANCE_HEARTBEAT_MILLIS));
    // Kafka omits an unchanged assignment, but the response that changed it may have been lost.
    if (!member.departed) {
      response.setAssignment(toKafka(offer.partitions()));
    }
    return completedFuture(response);
  }

  /**
   * Chooses the offer for a member whose new partitions were revoked before it reported them. Every
   * second response repeats the withdrawn offer, because librdkafka reports its partitions only
   * after a change. Otherwise a lost response stalls the group:
   *
   * <pre>
   * anna owns p      is offered p and q; the response is lost
   * bert joins       q is meant for him, as soon as anna has released it
   * anna             is offered p; that is no change for her, so she sends no report
   * bert             waits for q until anna is removed at her rebalance timeout
   * </pre>
   *
   * <p>Giving q to bert at once is not safe, because anna may only be slow to apply the offer. The
   * two offers alternate, so that she sees a change whichever of them she has received.
   */
  private static Offer promptReport(Member member, Offer current, Set<PartitionKey> mayHold) {
    Offer withdrawn = member.lastChange;
    // A partition that the member has released is never repeated, because it may have a new owner.
    if (withdrawn == null || !mayHold.containsAll(withdrawn.partitions())) {
      return current;
    }
    return ++member.responsesSinceWithdrawal % 2 == 0
        ? new Offer(Math.max(current.epoch(), withdrawn.epoch()), withdrawn.partitions())
        : current;
  }

  /**
   * Stores the partitions that a member reports as owned. Partitions that the member was never
   * given are left out, so that a client cannot make the set grow without bound.
   */
  private static void recordReport(
      Member member, Set<PartitionKey> owned, Set<PartitionKey> mayHold) {
    member.reported = owned.stream().filter(mayHold::contains).collect(Collectors.toSet());
    if (member.responsesSinceWithdrawal > 0) {
      // Restart the timeout. The member may have used most of it to apply the repeated offer.
      member.revocationDeadlineMillis = NEVER;
      member.responsesSinceWithdrawal = 0;
    }
  }

  private CompletableFuture<ConsumerGroupHeartbeatResponseData> fence(String id, Member member) {
    String problem =
        "Member %s has not released its revoked partitions within %s ms, and was removed"
            .formatted(id, requireNonNull(member.fields).rebalanceMillis());
    return remove(id)
        .thenCompose(done -> failedFuture(Errors.FENCED_MEMBER_EPOCH.exception(problem)));
  }

  /**
   * Leaves out the partitions that are newer than the member's epoch. It gets them once it has
   * released the revoked ones, together with an epoch that lets it commit them.
   */
  private static Offer offerAt(long epoch, List<AssignedPartition> assigned) {
    return new Offer(
        epoch,
        assigned.stream()
            .filter(each -> each.getClaimEpoch() <= epoch)
            .map(ConsumerMembers::partitionOf)
            .toList());
  }

  private static Assignment toKafka(List<PartitionKey> partitions) {
    var assignment = new Assignment();
    for (var topic : GroupDescriptions.byTopic(partitions).entrySet()) {
      var assigned =
          new ConsumerGroupHeartbeatResponseData.TopicPartitions()
              .setTopicId(Ids.toKafka(topic.getKey()))
              .setPartitions(topic.getValue());
      assignment.topicPartitions().add(assigned);
    }
    return assignment;
  }

  private static PartitionKey partitionOf(AssignedPartition assigned) {
    return new PartitionKey(Uuids.of(assigned.getTopicId()), assigned.getPartition());
  }

  /** Removes a member. The future completes once that is stored. */
  CompletableFuture<?> remove(String id) {
    var leave = GroupHeartbeatRequest.newBuilder().setKind(HeartbeatKind.HEARTBEAT_LEAVE);
    return environment.send(toNative(id, leave, "", Quota.ANONYMOUS));
  }

  /** Removes a member for a tool, which names a static member by its instance id only. */
  CompletableFuture<MemberResponse> remove(MemberIdentity identity) {
    String instance = identity.groupInstanceId();
    MemberEntry named =
        instance == null ? null : requireNonNull(environment.entry()).byInstance(instance);
    String id = identity.memberId().isEmpty() && named != null ? named.id() : identity.memberId();
    var result = new MemberResponse().setMemberId(identity.memberId()).setGroupInstanceId(instance);
    return Futures.orError(
        () -> remove(require(id, instance).id()).thenApply(done -> result),
        error -> result.setErrorCode(error.error().code()));
  }

  /** Returns a committed member, or throws. A static member is looked up by its instance id. */
  MemberEntry require(String id, @Nullable String instance) {
    ConsumerGroupEntry entry = environment.entry();
    MemberEntry member =
        entry == null || !entry.usesConsumerProtocol()
            ? null
            : instance == null ? entry.members().get(id) : entry.byInstance(instance);
    if (member == null || ProxyMembers.isProxyMember(id)) {
      throw Errors.UNKNOWN_MEMBER_ID.exception(
          "Member %s of group %s has expired or was removed. Rejoin".formatted(id, group));
    }
    if (!member.id().equals(id)) {
      throw Errors.FENCED_INSTANCE_ID.exception(
          "Another consumer has joined group %s as instance %s".formatted(group, instance));
    }
    return member;
  }

  /**
   * Throws unless a member may commit these partitions. As in Kafka, one that is up to date may
   * commit any.
   */
  void checkCommit(String id, int wireEpoch, Collection<PartitionKey> partitions) {
    checkOwnership(
        id,
        wireEpoch,
        isUpToDate(id, wireEpoch) ? List.of() : partitions,
        Errors.STALE_MEMBER_EPOCH);
  }

  /**
   * Throws unless a member may commit these partitions in a transaction. Unlike in Kafka, even one
   * that is up to date must own those that have an owner. A current epoch does not prove that,
   * because Kafka's Java consumer can apply an assignment from before it lost its membership:
   *
   * <pre>
   * anna, epoch 7    stalls; her heartbeat thread receives p, and queues that for her next poll
   * anna             exceeds max.poll.interval.ms, and leaves the group
   * bert, epoch 9    gets p, and commits the output of offsets 10 to 19
   * anna             polls: she applies the queued assignment, reads 10 to 19, and rejoins
   * anna, epoch 11   commits the same output; she does not own p: rejected
   * </pre>
   */
  void checkTransactionalCommit(String id, int wireEpoch, Collection<PartitionKey> partitions) {
    Collection<PartitionKey> mustOwn =
        isUpToDate(id, wireEpoch)
            ? partitions.stream().filter(this::hasOwner).toList()
            : partitions;
    checkOwnership(id, wireEpoch, mustOwn, Errors.ILLEGAL_GENERATION);
    // Before its first heartbeat here, the member may still be waiting for the previous owner.
    if (get(id) == null && partitions.stream().anyMatch(this::isBeingReleased)) {
      throw Errors.COORDINATOR_LOAD_IN_PROGRESS.exception();
    }
  }

  private boolean hasOwner(PartitionKey partition) {
    return isBeingReleased(partition)
        || committedMembers().anyMatch(member -> member.target().containsKey(partition));
  }

  private boolean isBeingReleased(PartitionKey partition) {
    return committedMembers().anyMatch(member -> member.releasing().containsKey(partition));
  }

  private Stream<MemberEntry> committedMembers() {
    return Stream.ofNullable(environment.entry())
        .flatMap(entry -> entry.members().values().stream());
  }

  /** Returns whether a member has the epoch that it was last given, and nothing to release. */
  private boolean isUpToDate(String id, int wireEpoch) {
    Member known = get(id);
    return known != null
        && wireEpoch == known.wireEpoch()
        && known.revocationDeadlineMillis == NEVER;
  }

  /**
   * Throws unless the member is in the group, and has owned these partitions since this epoch.
   *
   * @param stale the error if it has not
   */
  private void checkOwnership(
      String id, int wireEpoch, Collection<PartitionKey> partitions, Errors stale) {
    MemberEntry stored = require(id, null);
    long epoch = MemberEpochs.fromWire(wireEpoch, requireNonNull(environment.entry()).epoch());
    Member known = get(id);
    if (epoch == 0 || (known != null && known.departed)) {
      throw stale.exception();
    }
    // Only its first heartbeat tells a new coordinator whether the member has released these.
    if (known == null && partitions.stream().anyMatch(stored.releasing()::containsKey)) {
      throw Errors.COORDINATOR_LOAD_IN_PROGRESS.exception();
    }
    Map<PartitionKey, Long> ownedSince = known == null ? stored.target() : environment.mayHold(id);
    if (partitions.stream().anyMatch(each -> ownedSince.getOrDefault(each, NEVER) > epoch)) {
      throw stale.exception();
    }
  }

  /** A client reconnects after a timeout, but its old connection may still hold older commits. */
  void checkCommitOrder(String id, long connectionId) {
    Member member = members.computeIfAbsent(id, absent -> new Member());
    if (connectionId < member.commitConnectionId) {
      throw Errors.COORDINATOR_NOT_AVAILABLE.exception();
    }
    member.commitConnectionId = connectionId;
  }

  /** Forgets the members that the native coordinator has removed. */
  void removeFormerMembers() {
    members
        .entrySet()
        .removeIf(each -> each.getValue().waiting == 0 && committed(each.getKey()) == null);
  }

  private @Nullable MemberEntry committed(String id) {
    ConsumerGroupEntry entry = environment.entry();
    return entry == null ? null : entry.members().get(id);
  }

  /** Returns whether the group has no such members, and none is joining. */
  boolean isEmpty() {
    ConsumerGroupEntry entry = environment.entry();
    return (entry == null
            || !entry.usesConsumerProtocol()
            || entry.members().keySet().stream().allMatch(ProxyMembers::isProxyMember))
        && members.values().stream().allMatch(member -> member.waiting == 0);
  }
}
