package io.millrace.kafka.group;

import static java.util.Objects.requireNonNull;
import static org.apache.kafka.common.GroupState.COMPLETING_REBALANCE;
import static org.apache.kafka.common.GroupState.EMPTY;
import static org.apache.kafka.common.GroupState.PREPARING_REBALANCE;
import static org.apache.kafka.common.GroupState.STABLE;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.ClassicMemberImage;
import io.millrace.broker.limit.Limit;
import io.millrace.kafka.protocol.Futures;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.message.JoinGroupResponseData;
import org.apache.kafka.common.message.JoinGroupResponseData.JoinGroupResponseMember;
import org.apache.kafka.common.message.LeaveGroupRequestData.MemberIdentity;
import org.apache.kafka.common.message.LeaveGroupResponseData.MemberResponse;
import org.apache.kafka.common.message.SyncGroupRequestData;
import org.apache.kafka.common.message.SyncGroupRequestData.SyncGroupRequestAssignment;
import org.apache.kafka.common.message.SyncGroupResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.JoinGroupRequest;
import org.jspecify.annotations.Nullable;

/**
 * The membership of one group under Kafka's classic rebalance protocol.
 *
 * <pre>
 * EMPTY -&gt; PREPARING_REBALANCE -&gt; COMPLETING_REBALANCE -&gt; STABLE
 *          waits for every        waits for the leader's
 *          member's JoinGroup     SyncGroup
 * </pre>
 *
 * <p>A join, a leave or an expired session starts the next rebalance. One member, the leader,
 * computes the assignment. The coordinator passes it on as opaque bytes, so cooperative rebalancing
 * (KIP-429), Streams and Connect need no support here. While the group also has members with {@code
 * group.protocol=consumer}, the broker computes the assignment instead: see {@link ProxyMembers}.
 *
 * <p>A generation or an assignment is stored before any member learns of it. The next coordinator
 * therefore continues a stable group without a rebalance, and never reuses a generation.
 *
 * <p>This is a state machine without threads or I/O, and is not thread-safe. A rejected request
 * throws Kafka's exception for the error, or fails its future with it.
 */
final class ClassicGroup {

  private static final int MIN_SESSION_MILLIS = 500;
  private static final int MAX_SESSION_MILLIS = 3_600_000;
  private static final int PENDING_ID_BYTES = 400;

  /** The heap usage of a member or of one of its protocols, without strings and payloads. */
  private static final int OBJECT_BYTES = 256;

  /** Strings and payloads are in the session and in the metadata, and strings can double. */
  private static final long COPIES = 4;

  /** The group's view of the outside world. */
  interface Environment {
    long nowMillis();

    /** Returns how long an empty group waits for further members (KIP-134). */
    long initialDelayMillis();

    /** Returns whether a member with {@code group.protocol=consumer} has this instance id. */
    boolean hasConsumerInstance(String instance);

    /** Returns an id that has never been used, and that starts with the prefix for readability. */
    String newMemberId(String prefix);

    /** Charges the size that the membership is about to have, or throws if it does not fit. */
    void reserve(long bytes);

    /** Stores the images durably and in order. After a failure, the group must be closed. */
    CompletableFuture<Void> store(ClassicGroupImage image);
  }

  private final Environment environment;
  private final Map<String, ClassicMember> members = new LinkedHashMap<>();

  /** The expiry times of ids that were handed out but have not joined yet (KIP-394). */
  private final Map<String, Long> pendingIds = new HashMap<>();

  @SuppressWarnings("NullAway.Init") // Set by enter.
  private GroupState state;

  private String protocolType;
  private String protocol;
  private String leader;
  private int generation;
  private long phaseDeadlineMillis;
  private boolean brokerAssigned;
  private boolean closed;

  /** Until this time, the join phase continues even if no member is missing. */
  private long gatherUntilMillis = Long.MIN_VALUE;

  private CompletableFuture<Void> stored = CompletableFuture.completedFuture(null);

  /** Restores a group. All sessions restart, and so does an interrupted rebalance. */
  ClassicGroup(ClassicGroupImage image, Environment environment) {
    this.environment = environment;
    protocolType = image.getProtocolType();
    protocol = image.getProtocol();
    leader = image.getLeader();
    generation = image.getGeneration();
    brokerAssigned = image.getConsumerProtocol();
    for (ClassicMemberImage member : image.getMembersList()) {
      members.put(member.getMember(), new ClassicMember(member, environment.nowMillis()));
    }
    if (members.isEmpty()) {
      enter(EMPTY);
    } else {
      enter(image.getStable() ? STABLE : PREPARING_REBALANCE);
    }
  }

  /**
   * Handles JoinGroup.
   *
   * @param request the member as it describes itself, with an empty id if it is new
   */
  CompletableFuture<JoinGroupResponseData> join(
      String type, ClassicMemberImage request, short version) {
    String id = request.getMember();
    String instance = request.getInstance();
    ClassicMember known =
        id.isEmpty() || pendingIds.containsKey(id) ? byInstance(instance) : require(id, instance);
    ClassicMember joining = new ClassicMember(request, environment.nowMillis());
    checkJoin(type, joining, known);
    if (id.isEmpty()) {
      id = environment.newMemberId(instance.isEmpty() ? request.getClientId() : instance);
      if (instance.isEmpty() && JoinGroupRequest.requiresKnownMemberId(version)) {
        pendingIds.put(id, environment.nowMillis() + request.getSessionTimeoutMillis());
        return CompletableFuture.completedFuture(
            new JoinGroupResponseData()
                .setErrorCode(Errors.MEMBER_ID_REQUIRED.code())
                .setMemberId(id));
      }
      joining.image = request.toBuilder().setMember(id).build();
    }
    pendingIds.remove(id);
    protocolType = type;
    members.put(id, joining);
    if (known == null) {
      return awaitRebalance(joining);
    }
    joining.assign(known.image.getAssignment());
    return known.id().equals(id) ? rejoin(known, joining) : replace(known, joining, version);
  }

  private void checkJoin(String type, ClassicMember joining, @Nullable ClassicMember known) {
    int sessionMillis = joining.image.getSessionTimeoutMillis();
    if (sessionMillis < MIN_SESSION_MILLIS || sessionMillis > MAX_SESSION_MILLIS) {
      throw Errors.INVALID_SESSION_TIMEOUT.exception();
    }
    boolean sameType = members.isEmpty() ? !type.isEmpty() : type.equals(protocolType);
    if (!sameType || sharedProtocols(joining, known).isEmpty()) {
      throw Errors.INCONSISTENT_GROUP_PROTOCOL.exception();
    }
    boolean isNew = known == null && joining.id().isEmpty();
    if (isNew && members.size() + pendingIds.size() >= Limit.GROUP_MEMBERS.max()) {
      throw Errors.GROUP_MAX_SIZE_REACHED.exception();
    }
    long replacedBytes = known == null ? 0 : bytesWithoutAssignment(known.image);
    long typeBytes = COPIES * (type.length() - protocolType.length());
    long idBytes = isNew ? PENDING_ID_BYTES : 0;
    checkGrowth(bytesWithoutAssignment(joining.image) - replacedBytes + typeBytes + idBytes);
  }

  private void checkGrowth(long addedBytes) {
    if (addedBytes > 0) {
      environment.reserve(bytes() + addedBytes);
    }
  }

  /**
   * Handles the JoinGroup of a known member. If its protocols are unchanged, it has only missed a
   * response, and gets that again without a rebalance. The exception is the leader of a stable
   * group, which rejoins to change the assignment.
   */
  private CompletableFuture<JoinGroupResponseData> rejoin(
      ClassicMember before, ClassicMember member) {
    before.failRequests(Errors.REBALANCE_IN_PROGRESS);
    boolean unchanged = before.image.getProtocolsList().equals(member.image.getProtocolsList());
    boolean mayContinue = state == COMPLETING_REBALANCE || (state == STABLE && !isLeader(member));
    return unchanged && mayContinue ? whenStored(joinResponse(member)) : awaitRebalance(member);
  }

  /** A restarted static member fences its predecessor and inherits the assignment (KIP-345). */
  private CompletableFuture<JoinGroupResponseData> replace(
      ClassicMember before, ClassicMember member, short version) {
    remove(before, Errors.FENCED_INSTANCE_ID);
    if (isLeader(before)) {
      leader = member.id();
    }
    // In a mixed group, the new member's proxy must first take over the partitions.
    if (state != STABLE
        || brokerAssigned
        || !selectProtocol().equals(protocol)
        || !topics(before).equals(topics(member))) {
      return awaitRebalance(member);
    }
    store();
    JoinGroupResponseData response = joinResponse(member);
    if (JoinGroupRequest.supportsSkippingAssignment(version)) {
      response.setSkipAssignment(isLeader(member));
    } else if (isLeader(member)) {
      // Before KIP-814, only a follower could be kept from computing a new assignment.
      response.setLeader(before.id()).setMembers(List.of());
    }
    return whenStored(response);
  }

  private CompletableFuture<JoinGroupResponseData> awaitRebalance(ClassicMember member) {
    CompletableFuture<JoinGroupResponseData> response = new CompletableFuture<>();
    member.join = response;
    rebalance();
    return response;
  }

  /** Starts a rebalance if necessary, and ends its join phase if no member is missing. */
  void rebalance() {
    if (state == EMPTY) {
      gatherUntilMillis = environment.nowMillis() + environment.initialDelayMillis();
    }
    if (state != PREPARING_REBALANCE) {
      enter(PREPARING_REBALANCE);
      for (ClassicMember member : select(each -> each.sync != null)) {
        member.lastSeenMillis = environment.nowMillis();
        member.failRequests(Errors.REBALANCE_IN_PROGRESS);
      }
    }
    if (isJoinComplete()) {
      startGeneration();
    }
  }

  private boolean isJoinComplete() {
    return state == PREPARING_REBALANCE
        && select(member -> member.join == null).isEmpty()
        && (members.isEmpty() || environment.nowMillis() >= gatherUntilMillis);
  }

  private void startGeneration() {
    List<ClassicMember> joined = select(member -> member.join != null);
    generation++;
    protocol = selectProtocol();
    if (joined.stream().noneMatch(this::isLeader)) {
      leader = joined.isEmpty() ? "" : joined.get(0).id();
    }
    members.values().forEach(member -> member.assign(ByteString.EMPTY));
    enter(members.isEmpty() ? EMPTY : COMPLETING_REBALANCE);
    store();
    for (ClassicMember member : joined) {
      Futures.forward(whenStored(joinResponse(member)), requireNonNull(member.join));
      member.join = null;
      member.lastSeenMillis = environment.nowMillis();
    }
  }

  /** Each member votes for the first of its protocols that all members support. */
  private String selectProtocol() {
    if (members.isEmpty()) {
      return "";
    }
    Set<String> shared = sharedProtocols(members.values().iterator().next(), null);
    Map<String, Integer> votes = new TreeMap<>();
    for (ClassicMember member : members.values()) {
      String vote = member.protocols().stream().filter(shared::contains).findFirst().orElseThrow();
      votes.merge(vote, 1, Integer::sum);
    }
    return Collections.max(votes.entrySet(), Map.Entry.comparingByValue()).getKey();
  }

  private Set<String> sharedProtocols(ClassicMember member, @Nullable ClassicMember ignored) {
    Set<String> shared = new HashSet<>(member.protocols());
    for (ClassicMember other : select(each -> each != ignored)) {
      shared.retainAll(new HashSet<>(other.protocols()));
    }
    return shared;
  }

  private JoinGroupResponseData joinResponse(ClassicMember member) {
    var response =
        new JoinGroupResponseData()
            .setGenerationId(generation)
            .setProtocolType(protocolType)
            .setProtocolName(protocol)
            .setLeader(leader)
            .setMemberId(member.id());
    if (isLeader(member)) {
      for (ClassicMember each : members.values()) {
        var entry =
            new JoinGroupResponseMember()
                .setMemberId(each.id())
                .setGroupInstanceId(each.instance())
                .setMetadata(each.metadata(protocol).toByteArray());
        response.members().add(entry);
      }
    }
    return response;
  }

  CompletableFuture<SyncGroupResponseData> sync(SyncGroupRequestData request) {
    ClassicMember member =
        touch(request.memberId(), request.groupInstanceId(), request.generationId());
    if ((request.protocolType() != null && !request.protocolType().equals(protocolType))
        || (request.protocolName() != null && !request.protocolName().equals(protocol))) {
      throw Errors.INCONSISTENT_GROUP_PROTOCOL.exception();
    }
    rejectIn(PREPARING_REBALANCE);
    if (state == COMPLETING_REBALANCE && isLeader(member) && !brokerAssigned) {
      assign(request.assignments());
    }
    if (state == STABLE) {
      return whenStored(syncResponse(member));
    }
    member.failRequests(Errors.REBALANCE_IN_PROGRESS);
    member.sync = new CompletableFuture<>();
    return member.sync;
  }

  /**
   * Ends a rebalance with the broker's assignment. If it does not fit, the newest member leaves.
   */
  void completeRebalance(List<SyncGroupRequestAssignment> assignments) {
    try {
      assign(assignments);
    } catch (ApiException e) {
      evict(assignments.get(assignments.size() - 1).memberId(), Errors.forException(e));
    }
  }

  private void assign(List<SyncGroupRequestAssignment> assignments) {
    checkGrowth(COPIES * assignments.stream().mapToLong(each -> each.assignment().length).sum());
    for (SyncGroupRequestAssignment each : assignments) {
      if (members.containsKey(each.memberId())) {
        members.get(each.memberId()).assign(ByteString.copyFrom(each.assignment()));
      }
    }
    enter(STABLE);
    store();
    for (ClassicMember member : select(each -> each.sync != null)) {
      Futures.forward(whenStored(syncResponse(member)), requireNonNull(member.sync));
      member.sync = null;
      member.lastSeenMillis = environment.nowMillis();
    }
  }

  private SyncGroupResponseData syncResponse(ClassicMember member) {
    return new SyncGroupResponseData()
        .setProtocolType(protocolType)
        .setProtocolName(protocol)
        .setAssignment(member.image.getAssignment().toByteArray());
  }

  void heartbeat(String id, String instance, int memberGeneration) {
    touch(id, instance, memberGeneration);
    rejectIn(PREPARING_REBALANCE);
  }

  /**
   * Throws unless the sender may commit offsets. Members may commit until the next generation
   * starts, so that they can save their progress before they rejoin. Others may commit only to an
   * empty group.
   */
  void checkCommit(String id, String instance, int memberGeneration, long connectionId) {
    if (memberGeneration >= 0 || state != EMPTY) {
      ClassicMember member = touch(id, instance, memberGeneration);
      rejectIn(COMPLETING_REBALANCE);
      // A client reconnects after a timeout, but its old connection may still hold older commits.
      if (connectionId < member.commitConnectionId) {
        throw Errors.COORDINATOR_NOT_AVAILABLE.exception();
      }
      member.commitConnectionId = connectionId;
    }
  }

  /**
   * Throws unless the sender may commit offsets in a transaction. Producers from before KIP-447
   * name no member, and rely on their transactional ids for fencing.
   */
  void checkTransactionalCommit(String id, String instance, int memberGeneration) {
    if (memberGeneration >= 0 || (state != EMPTY && (!id.isEmpty() || instance != null))) {
      touch(id, instance, memberGeneration);
    }
  }

  /** Removes members and returns a result for each. Tools name a static member by instance only. */
  CompletableFuture<List<MemberResponse>> leave(List<MemberIdentity> leaving) {
    int before = members.size();
    List<MemberResponse> results = leaving.stream().map(this::leave).toList();
    if (members.size() < before) {
      rebalanceAndStore();
    }
    return whenStored(results);
  }

  /** Removes a member, and fails its waiting request with the error. */
  void evict(String id, Errors error) {
    remove(requireNonNull(members.get(id)), error);
    rebalanceAndStore();
  }

  private void rebalanceAndStore() {
    rebalance();
    if (state == PREPARING_REBALANCE) {
      store();
    }
  }

  /** Stores that the broker computes the assignments from now on. */
  void startBrokerAssignment() {
    brokerAssigned = true;
    protocolType = ConsumerProtocol.PROTOCOL_TYPE;
    store();
  }

  /** Stores that the leader computes the assignments again, and has it compute the first. */
  void endBrokerAssignment() {
    brokerAssigned = false;
    if (members.isEmpty()) {
      store();
    } else {
      rebalanceAndStore();
    }
  }

  private MemberResponse leave(MemberIdentity identity) {
    String id = identity.memberId();
    String instance = identity.groupInstanceId();
    var result = new MemberResponse().setMemberId(id).setGroupInstanceId(instance);
    try {
      if (pendingIds.remove(id) == null) {
        ClassicMember named = id.isEmpty() ? byInstance(instance) : null;
        remove(named != null ? named : require(id, instance), Errors.UNKNOWN_MEMBER_ID);
      }
      return result;
    } catch (ApiException e) {
      return result.setErrorCode(Errors.forException(e).code());
    }
  }

  /** Handles the session and rebalance timeouts that are due. */
  void tick() {
    long now = environment.nowMillis();
    pendingIds.values().removeIf(expiry -> now >= expiry);
    List<ClassicMember> expired =
        select(member -> member.isExpired(now) || (now >= phaseDeadlineMillis && isLate(member)));
    if (!expired.isEmpty()) {
      expired.forEach(member -> remove(member, Errors.UNKNOWN_MEMBER_ID));
      rebalance();
    }
    // A static member that has not rejoined stays in the group until its session expires.
    if (isJoinComplete()
        || (now >= phaseDeadlineMillis && !select(member -> member.join != null).isEmpty())) {
      startGeneration();
    }
  }

  private boolean isLate(ClassicMember member) {
    return switch (state) {
      case PREPARING_REBALANCE -> member.join == null && member.instance() == null;
      case COMPLETING_REBALANCE -> member.sync == null;
      default -> false;
    };
  }

  /** Fails all waiting requests, so that their senders look up the coordinator and retry. */
  void close() {
    closed = true;
    members.values().forEach(member -> member.failRequests(Errors.NOT_COORDINATOR));
  }

  private void enter(GroupState next) {
    state = next;
    int timeout =
        members.values().stream()
            .mapToInt(member -> member.image.getRebalanceTimeoutMillis())
            .max()
            .orElse(0);
    phaseDeadlineMillis = environment.nowMillis() + timeout;
  }

  private void rejectIn(GroupState phase) {
    if (state == phase) {
      throw Errors.REBALANCE_IN_PROGRESS.exception();
    }
  }

  void store() {
    var image =
        ClassicGroupImage.newBuilder()
            .setProtocolType(protocolType)
            .setProtocol(protocol)
            .setGeneration(generation)
            .setLeader(leader)
            .setConsumerProtocol(brokerAssigned)
            .setStable(state == STABLE);
    members.values().forEach(member -> image.addMembers(member.image));
    stored = environment.store(image.build());
  }

  private <T> CompletableFuture<T> whenStored(T response) {
    return stored.thenApply(done -> response);
  }

  private void remove(ClassicMember member, Errors error) {
    members.remove(member.id());
    member.failRequests(error);
  }

  /** Returns a member of the current generation and renews its session. */
  private ClassicMember touch(String id, String instance, int memberGeneration) {
    ClassicMember member = require(id, instance);
    if (memberGeneration != generation) {
      throw Errors.ILLEGAL_GENERATION.exception();
    }
    member.lastSeenMillis = environment.nowMillis();
    return member;
  }

  private ClassicMember require(String id, String instance) {
    ClassicMember member =
        instance == null || instance.isEmpty() ? members.get(id) : byInstance(instance);
    if (member == null && (instance == null || !environment.hasConsumerInstance(instance))) {
      throw Errors.UNKNOWN_MEMBER_ID.exception();
    }
    if (member == null || !member.id().equals(id)) {
      throw Errors.FENCED_INSTANCE_ID.exception();
    }
    return member;
  }

  /** Returns the static member with this instance id, or null. */
  @Nullable ClassicMember byInstance(String instance) {
    List<ClassicMember> found =
        select(each -> instance != null && instance.equals(each.instance()));
    return found.isEmpty() ? null : found.get(0);
  }

  private List<ClassicMember> select(Predicate<ClassicMember> condition) {
    return members.values().stream().filter(condition).toList();
  }

  private boolean isLeader(ClassicMember member) {
    return member.id().equals(leader);
  }

  /** Returns a member's subscribed topics, if it is a consumer with a readable subscription. */
  Optional<Set<String>> topics(ClassicMember member) {
    return ConsumerPayloads.topics(protocolType, member.image.getProtocols(0).getMetadata());
  }

  Collection<ClassicMember> members() {
    return members.values();
  }

  /** Returns the member with this id, or null. */
  @Nullable ClassicMember member(String id) {
    return members.get(id);
  }

  GroupState state() {
    return state;
  }

  String protocolType() {
    return protocolType;
  }

  String protocol() {
    return protocol;
  }

  int generation() {
    return generation;
  }

  boolean isBrokerAssigned() {
    return brokerAssigned;
  }

  /** Returns whether the members of this generation are final, and all of it is stored. */
  boolean isSettled() {
    return !closed
        && state != PREPARING_REBALANCE
        && stored.isDone()
        && !stored.isCompletedExceptionally();
  }

  boolean isRebalancing() {
    return state == PREPARING_REBALANCE || state == COMPLETING_REBALANCE;
  }

  /** Returns whether the group has no members and expects none. */
  boolean isUnused() {
    return members.isEmpty() && pendingIds.isEmpty();
  }

  /** Returns the approximate heap usage of the membership. */
  long bytes() {
    long bytes = (long) pendingIds.size() * PENDING_ID_BYTES + COPIES * protocolType.length();
    for (ClassicMember member : members.values()) {
      bytes += bytesWithoutAssignment(member.image) + COPIES * member.image.getAssignment().size();
    }
    return bytes;
  }

  private static long bytesWithoutAssignment(ClassicMemberImage member) {
    long serialized = member.toBuilder().clearAssignment().build().getSerializedSize();
    return COPIES * serialized + OBJECT_BYTES * (2L + member.getProtocolsCount());
  }
}
