package io.millrace.kafka.share;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.apache.kafka.common.requests.ShareGroupHeartbeatRequest.JOIN_GROUP_MEMBER_EPOCH;
import static org.apache.kafka.common.requests.ShareGroupHeartbeatRequest.LEAVE_GROUP_MEMBER_EPOCH;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.CoordinatorRuntime;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.common.QueueNames;
import io.millrace.kafka.config.GroupConfigs;
import io.millrace.kafka.config.GroupSettings;
import io.millrace.kafka.protocol.ApiErrors;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.Ids;
import io.millrace.kafka.protocol.KafkaErrors;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.queue.QueueApis;
import io.millrace.queue.state.Queues;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.ShareGroupDescribeRequestData;
import org.apache.kafka.common.message.ShareGroupDescribeResponseData;
import org.apache.kafka.common.message.ShareGroupDescribeResponseData.DescribedGroup;
import org.apache.kafka.common.message.ShareGroupHeartbeatRequestData;
import org.apache.kafka.common.message.ShareGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.resource.ResourceType;
import org.jspecify.annotations.Nullable;

/**
 * Registers the share group APIs, and keeps the members of all share groups while this broker is
 * the coordinator.
 *
 * <p>Every member is assigned all partitions, and their leaders decide who gets a record. So no
 * guarantee depends on the membership, and it is kept only in memory. It tells tools who is
 * consuming, and keeps them from resetting or deleting a group that is in use. A new coordinator
 * learns the members from their next heartbeats. Thread-safe.
 */
public final class ShareGroups implements CoordinatorRuntime.Coordinator {

  /** The heap usage of a member and of its group, with the longest ids and names. */
  private static final long MEMBER_BYTES = 4096;

  /** The heap usage of each of its topics after the first. */
  private static final long TOPIC_BYTES = 512;

  private static final long EXPIRY_CHECK_MILLIS = 1000;

  /**
   * A member as of its last heartbeat.
   *
   * @param topics the subscription, with what the member was given for each topic
   */
  private record Member(
      String rack,
      String clientId,
      String host,
      int epoch,
      Map<String, Assigned> topics,
      long expiryMillis,
      Quota.Charge memory) {

    boolean isOlderThan(TopicEntry topic) {
      return topics.containsKey(topic.name())
          && !topic.id().equals(topics.get(topic.name()).topicId);
    }
  }

  /**
   * A member's share of one topic.
   *
   * @param topicId null if the topic did not exist
   * @param queueId 0 if there was no queue, and so no partition to assign
   */
  private record Assigned(@Nullable UUID topicId, long queueId, int partitionCount) {

    List<Integer> partitions() {
      return IntStream.range(0, partitionCount).boxed().toList();
    }
  }

  private final BrokerServices broker;
  private final QueueCalls queues;
  private final GroupConfigs configs;

  /** The members by group and id. A group without members has no entry. */
  @GuardedBy("this")
  private final Map<String, Map<String, Member>> groups = new HashMap<>();

  private volatile boolean coordinating;

  @GuardedBy("this")
  private long termStartMillis;

  /** Adds the APIs to the table. */
  public ShareGroups(
      BrokerServices broker, QueueApis queueApis, GroupConfigs configs, ApiTable apis) {
    this.broker = broker;
    this.queues = new QueueCalls(broker, queueApis);
    this.configs = configs;
    apis.add(ApiKeys.SHARE_GROUP_HEARTBEAT, 1, 1, this::heartbeat);
    apis.add(ApiKeys.SHARE_GROUP_DESCRIBE, 1, 1, this::describeAll);
    new ShareOffsetApis(this, queues, configs).register(apis);
    new ShareFetchApis(queues, configs).register(apis);
    broker.coordinators().add(this);
  }

  @Override
  public synchronized void start(long term) {
    coordinating = true;
    termStartMillis = broker.scheduler().nowMillis();
  }

  @Override
  public synchronized void stop() {
    coordinating = false;
    expire(Long.MAX_VALUE);
  }

  @Override
  public synchronized long dueMillis(long nowMillis) {
    return groups.isEmpty() ? CoordinatorRuntime.NEVER : nowMillis + EXPIRY_CHECK_MILLIS;
  }

  @Override
  public void tick() {
    expire(broker.scheduler().nowMillis());
  }

  /** Throws unless the user has a permission on the group, and this broker is the coordinator. */
  void admit(Caller caller, Permission permission, String group) {
    admitAnyGroup(caller, permission, group);
    if (broker.metadata().state().groups().containsKey(group)) {
      throw Errors.GROUP_ID_NOT_FOUND.exception(
          "Group %s is not a share group, but a consumer group. Use another group.id, or delete it"
              .formatted(group));
    }
  }

  /**
   * Like {@link #admit}, for a request that any other kind of group answers with an empty result.
   */
  void admitAnyGroup(Caller caller, Permission permission, String group) {
    caller.require(permission, group);
    if (!coordinating) {
      throw Errors.NOT_COORDINATOR.exception();
    }
  }

  private CompletableFuture<ShareGroupHeartbeatResponseData> heartbeat(
      KafkaRequest<ShareGroupHeartbeatRequestData> request) {
    return Futures.orError(
        () -> handleHeartbeat(request),
        error ->
            new ShareGroupHeartbeatResponseData()
                .setErrorCode(error.error().code())
                .setErrorMessage(error.message()));
  }

  private CompletableFuture<ShareGroupHeartbeatResponseData> handleHeartbeat(
      KafkaRequest<ShareGroupHeartbeatRequestData> request) {
    ShareGroupHeartbeatRequestData data = request.data();
    String group = data.groupId();
    admit(request.caller(), Permission.GROUP_READ, group);
    validate(data);
    if (data.memberEpoch() == LEAVE_GROUP_MEMBER_EPOCH) {
      remove(group, data.memberId());
      return completedFuture(
          new ShareGroupHeartbeatResponseData()
              .setMemberId(data.memberId())
              .setMemberEpoch(LEAVE_GROUP_MEMBER_EPOCH));
    }
    List<String> topics = subscription(data);
    topics.forEach(topic -> QueueCalls.requireConsumer(request.caller(), group, topic));
    CompletableFuture<?> ready = Futures.oneAtATime(topics, topic -> ensureQueue(request, topic));
    return ready.thenCompose(
        done ->
            broker
                .coordinators()
                .submit(() -> completedFuture(assign(request, topics)), KafkaErrors::notServing));
  }

  /** Creates the group's queue if it is missing and its topic exists. */
  private synchronized CompletableFuture<Void> ensureQueue(
      KafkaRequest<ShareGroupHeartbeatRequestData> request, String topicName) {
    String group = request.data().groupId();
    MetadataState state = broker.metadata().state();
    TopicEntry topic = state.topic(topicName);
    QueueInfo queue = checkedQueue(request.data(), topicName, state);
    if (queue != null || topic == null) {
      return completedFuture(null);
    }
    return queues.ensureExists(
        request.caller(), group, topicName, settingsOfNewQueue(group, topic));
  }

  /**
   * Returns the group's configs as the settings for its queue. By default, that starts at the end
   * of the log. But if a member subscribed before the topic was created, it starts at the
   * beginning. The member would otherwise miss the records that were sent between two of its
   * heartbeats.
   */
  @GuardedBy("this")
  private QueueSettings settingsOfNewQueue(String group, TopicEntry topic) {
    QueueSettings configured = configs.settingsOf(group).queue();
    return membersOf(group).values().stream().anyMatch(member -> member.isOlderThan(topic))
        ? configured.toBuilder().setStartAtLatest(false).build()
        : configured;
  }

  /**
   * Returns the group's queue, or null if there is none yet. Throws if the member may not use it.
   * Without a topic, the member waits for it, as in Kafka.
   *
   * <p>A member whose queue has been deleted fails, as a native worker does. It would otherwise go
   * on with a new queue that silently lacks the old one's jobs and settings, such as key order. It
   * stays in the group until it leaves or expires, so that a repeated heartbeat fails too.
   */
  @GuardedBy("this")
  private @Nullable QueueInfo checkedQueue(
      ShareGroupHeartbeatRequestData data, String topicName, MetadataState state) {
    QueueInfo queue = Queues.of(state).find(data.groupId(), topicName);
    TopicEntry topic = state.topic(topicName);
    Member before = membersOf(data.groupId()).get(data.memberId());
    Assigned had = before == null ? null : before.topics.get(topicName);
    boolean hadThisTopic =
        had != null && had.queueId != 0 && topic != null && topic.id().equals(had.topicId);
    if (hadThisTopic && (queue == null || queue.getId() != requireNonNull(had).queueId)) {
      throw Errors.GROUP_ID_NOT_FOUND.exception(
          "The queue of %s on topic %s was deleted while this consumer was using it. Create it again, and start a new consumer"
              .formatted(data.groupId(), topicName));
    }
    return queue;
  }

  private static void validate(ShareGroupHeartbeatRequestData data) {
    Ids.check("GroupId", data.groupId(), Integer.MAX_VALUE);
    Ids.check("MemberId", data.memberId(), GroupNames.MAX_CHARS);
    Ids.check("RackId", data.rackId(), GroupNames.MAX_CHARS);
    QueueCalls.requireValidName(data.groupId());
    if (data.memberEpoch() < LEAVE_GROUP_MEMBER_EPOCH) {
      throw Errors.INVALID_REQUEST.exception("MemberEpoch is invalid.");
    }
    if (data.memberEpoch() == JOIN_GROUP_MEMBER_EPOCH
        && (data.subscribedTopicNames() == null || data.subscribedTopicNames().isEmpty())) {
      throw Errors.INVALID_REQUEST.exception("SubscribedTopicNames must be set in first request.");
    }
  }

  /**
   * Returns the member's topics. A heartbeat lists them only when they change, and after a failed
   * request. So the first heartbeat at a new coordinator has them, and can restore the member.
   */
  private synchronized List<String> subscription(ShareGroupHeartbeatRequestData data) {
    if (data.subscribedTopicNames() == null) {
      Member known = membersOf(data.groupId()).get(data.memberId());
      if (known == null) {
        throw Errors.UNKNOWN_MEMBER_ID.exception();
      }
      return List.copyOf(known.topics.keySet());
    }
    List<String> topics = data.subscribedTopicNames().stream().distinct().sorted().toList();
    if (topics.size() > Limit.SUBSCRIBED_NAMES.max()) {
      throw Errors.INVALID_REQUEST.exception(
          "The member subscribes to %s topics, but the limit is %s. Use fewer topics"
              .formatted(topics.size(), Limit.SUBSCRIBED_NAMES.max()));
    }
    return topics.stream().filter(Topic::isValid).toList();
  }

  private synchronized ShareGroupHeartbeatResponseData assign(
      KafkaRequest<ShareGroupHeartbeatRequestData> request, List<String> topics) {
    ShareGroupHeartbeatRequestData data = request.data();
    GroupSettings.Timeouts timeouts = configs.settingsOf(data.groupId()).share();
    MetadataState state = broker.metadata().state();
    Map<String, Assigned> assigned = new TreeMap<>();
    for (String name : topics) {
      // The queue is checked again, because the metadata may have changed since ensureQueue.
      QueueInfo queue = checkedQueue(data, name, state);
      TopicEntry topic = state.topic(name);
      // Deleting a topic deletes its queues, so a queue has a topic in the same state.
      assigned.put(
          name,
          queue == null
              ? new Assigned(topic == null ? null : topic.id(), 0, 0)
              : new Assigned(
                  requireNonNull(topic).id(), queue.getId(), topic.settings().getPartitions()));
    }
    Member before = membersOf(data.groupId()).get(data.memberId());
    boolean changed = before == null || !before.topics.equals(assigned);
    int epoch = Math.max(1, changed ? data.memberEpoch() + 1 : requireNonNull(before).epoch);
    var member =
        new Member(
            data.rackId() == null && before != null ? before.rack : data.rackId(),
            request.clientId(),
            request.connection().remote(),
            epoch,
            assigned,
            broker.scheduler().nowMillis() + timeouts.sessionMillis(),
            reserve(request, before, topics.size()));
    groups.computeIfAbsent(data.groupId(), absent -> new TreeMap<>()).put(data.memberId(), member);

    var response =
        new ShareGroupHeartbeatResponseData()
            .setMemberId(data.memberId())
            .setMemberEpoch(epoch)
            .setHeartbeatIntervalMs(timeouts.heartbeatMillis());
    // Kafka omits an unchanged assignment, but the response that changed it may have been lost.
    response.setAssignment(new ShareGroupHeartbeatResponseData.Assignment());
    for (Assigned each : assigned.values()) {
      if (each.queueId != 0) {
        var partitions =
            new ShareGroupHeartbeatResponseData.TopicPartitions()
                .setTopicId(Ids.toKafka(requireNonNull(each.topicId)))
                .setPartitions(each.partitions());
        response.assignment().topicPartitions().add(partitions);
      }
    }
    return response;
  }

  /** Charges a member to the memory of all groups. */
  @GuardedBy("this")
  private Quota.Charge reserve(
      KafkaRequest<ShareGroupHeartbeatRequestData> request, @Nullable Member before, int topics) {
    String group = request.data().groupId();
    try {
      Limit.CLIENT_ID_CHARS.check(request.clientId().length());
      if (before == null) {
        Limit.GROUP_MEMBERS.check(membersOf(group).size() + 1);
      }
      Quota.Charge memory =
          before == null
              ? broker.groups().coordinator().memory().open(request.caller().user())
              : before.memory;
      memory.resize(MEMBER_BYTES + TOPIC_BYTES * Math.max(0, topics - 1));
      return memory;
    } catch (LimitExceededException e) {
      throw Errors.GROUP_MAX_SIZE_REACHED.exception("Group " + group + ": " + e.text());
    }
  }

  @GuardedBy("this")
  private Map<String, Member> membersOf(String group) {
    return groups.getOrDefault(group, Map.of());
  }

  private synchronized void remove(String group, String id) {
    if (membersOf(group).containsKey(id)) {
      requireNonNull(requireNonNull(groups.get(group)).remove(id)).memory.set(0);
      if (groups.get(group).isEmpty()) {
        groups.remove(group);
      }
    }
  }

  /** Removes the silent members. */
  private synchronized void expire(long now) {
    for (String group : List.copyOf(groups.keySet())) {
      for (String id : List.copyOf(requireNonNull(groups.get(group)).keySet())) {
        if (now >= requireNonNull(groups.get(group).get(id)).expiryMillis) {
          remove(group, id);
        }
      }
    }
  }

  /** Returns the state of each share group: every queue, and those that wait for their topic. */
  public synchronized Map<String, GroupState> list() {
    Map<String, GroupState> states = new TreeMap<>();
    for (String name : Queues.of(broker.metadata().state()).byName().keySet()) {
      states.put(QueueNames.groupOf(name), GroupState.EMPTY);
    }
    groups.keySet().forEach(name -> states.put(name, GroupState.STABLE));
    return states;
  }

  /** Returns whether a name is that of a queue, or of a share group that waits for its topic. */
  public synchronized boolean exists(String group) {
    return !queues.ofGroup(group).isEmpty() || groups.containsKey(group);
  }

  /**
   * Throws NON_EMPTY_GROUP if the group has share consumers. Native workers are not members.
   *
   * <p>A new coordinator does not know the members yet, so it first waits for their heartbeats. If
   * it deleted their queue, their next heartbeats would look like first ones. They would create the
   * queue again at the end of the topic, and skip all of its jobs.
   */
  synchronized void requireEmpty(String group) {
    if (groups.containsKey(group)) {
      throw Errors.NON_EMPTY_GROUP.exception(
          "Share group %s has members (%s). Stop them first"
              .formatted(group, membersOf(group).size()));
    }

    long waitMillis = 2L * configs.settingsOf(group).share().heartbeatMillis();
    if (!queues.ofGroup(group).isEmpty()
        && broker.scheduler().nowMillis() < termStartMillis + waitMillis) {
      throw Errors.COORDINATOR_LOAD_IN_PROGRESS.exception();
    }
  }

  /** Deletes the queues of a group without members. Their topics and dead letters stay. */
  public CompletableFuture<Void> delete(Caller caller, String group) {
    admit(caller, Permission.GROUP_DELETE, group);
    requireEmpty(group);
    return Futures.oneAtATime(
            queues.ofGroup(group), queue -> queues.delete(caller, queue.getName()))
        .thenAccept(done -> {});
  }

  private CompletableFuture<ShareGroupDescribeResponseData> describeAll(
      KafkaRequest<ShareGroupDescribeRequestData> request) {
    var response = new ShareGroupDescribeResponseData();
    for (String name : new LinkedHashSet<>(request.data().groupIds())) {
      DescribedGroup group = new DescribedGroup();
      try {
        group = describe(request.caller(), name);
        if (request.data().includeAuthorizedOperations()) {
          group.setAuthorizedOperations(
              request.caller().authorizedOperations(ResourceType.GROUP, name));
        }
      } catch (ApiException e) {
        group
            .setErrorCode(Errors.forException(e).code())
            .setErrorMessage(ApiErrors.of(e).message());
      }
      response.groups().add(group.setGroupId(name));
    }
    return completedFuture(response);
  }

  private synchronized DescribedGroup describe(Caller caller, String name) {
    admit(caller, Permission.GROUP_DESCRIBE, name);
    if (!exists(name)) {
      throw Errors.GROUP_ID_NOT_FOUND.exception("Group " + name + " not found.");
    }
    Map<String, Member> members = membersOf(name);
    int epoch = members.values().stream().mapToInt(Member::epoch).max().orElse(0);
    var group =
        new DescribedGroup()
            .setGroupState((members.isEmpty() ? GroupState.EMPTY : GroupState.STABLE).toString())
            .setGroupEpoch(epoch)
            .setAssignmentEpoch(epoch)
            .setAssignorName("simple");
    members.forEach((id, member) -> group.members().add(describe(caller, id, member)));
    return group;
  }

  private static ShareGroupDescribeResponseData.Member describe(
      Caller caller, String id, Member member) {
    var described =
        new ShareGroupDescribeResponseData.Member()
            .setMemberId(id)
            .setRackId(member.rack)
            .setMemberEpoch(member.epoch)
            .setClientId(member.clientId)
            .setClientHost(member.host)
            .setSubscribedTopicNames(List.copyOf(member.topics.keySet()));
    member.topics.forEach(
        (topic, assigned) -> {
          if (assigned.queueId != 0) {
            caller.require(Permission.TOPIC_DESCRIBE, topic);
            var partitions =
                new ShareGroupDescribeResponseData.TopicPartitions()
                    .setTopicId(Ids.toKafka(requireNonNull(assigned.topicId)))
                    .setTopicName(topic)
                    .setPartitions(assigned.partitions());
            described.assignment().topicPartitions().add(partitions);
          }
        });
    return described;
  }
}
