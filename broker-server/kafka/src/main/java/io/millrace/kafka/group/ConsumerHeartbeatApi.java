package io.millrace.kafka.group;

import static java.util.Objects.requireNonNull;
import static java.util.Objects.requireNonNullElse;
import static org.apache.kafka.common.requests.ConsumerGroupHeartbeatRequest.JOIN_GROUP_MEMBER_EPOCH;
import static org.apache.kafka.common.requests.ConsumerGroupHeartbeatRequest.LEAVE_GROUP_MEMBER_EPOCH;
import static org.apache.kafka.common.requests.ConsumerGroupHeartbeatRequest.LEAVE_GROUP_STATIC_MEMBER_EPOCH;

import io.millrace.auth.Permission;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.kafka.config.GroupConfigs;
import io.millrace.kafka.config.GroupSettings;
import io.millrace.kafka.group.MemberFields.Matches;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.Ids;
import io.millrace.kafka.protocol.KafkaRequest;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.stream.Stream;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/**
 * Handles ConsumerGroupHeartbeat (KIP-848): validates and authorizes it, resolves the subscription
 * to topic names, and passes it to the group's {@link ConsumerMembers}.
 */
final class ConsumerHeartbeatApi {

  private final KafkaCoordinator coordinator;
  private final GroupConfigs configs;

  /** Matches regular expressions, so that a costly one does not hold up all groups. */
  private final Executor matcher;

  // Confined to the coordinator thread.
  private @Nullable MetadataState seen;
  private Set<UUID> topicIds = Set.of();
  private long topicsVersion;

  ConsumerHeartbeatApi(KafkaCoordinator coordinator, GroupConfigs configs, Executor matcher) {
    this.coordinator = coordinator;
    this.matcher = matcher;
    this.configs = configs;
  }

  CompletableFuture<ConsumerGroupHeartbeatResponseData> heartbeat(
      KafkaRequest<ConsumerGroupHeartbeatRequestData> request) {
    return Futures.orError(
        () -> {
          request.caller().require(Permission.GROUP_READ, request.data().groupId());
          validate(request);
          return coordinator.submit(() -> handle(request, null));
        },
        error ->
            new ConsumerGroupHeartbeatResponseData()
                .setErrorCode(error.error().code())
                .setErrorMessage(error.message()));
  }

  private static void validate(KafkaRequest<ConsumerGroupHeartbeatRequestData> request) {
    ConsumerGroupHeartbeatRequestData data = request.data();
    int epoch = data.memberEpoch();
    if (request.version() == 0 && epoch == JOIN_GROUP_MEMBER_EPOCH && data.memberId().isEmpty()) {
      data.setMemberId(Uuid.randomUuid().toString()); // Later clients choose it (KIP-1082).
    }
    Ids.check("GroupId", data.groupId(), Integer.MAX_VALUE);
    Ids.check("MemberId", data.memberId(), GroupNames.MAX_CHARS);
    Ids.check("InstanceId", data.instanceId(), GroupNames.MAX_CHARS);
    Ids.check("RackId", data.rackId(), GroupNames.MAX_CHARS);
    if (ProxyMembers.isProxyMember(data.memberId())) {
      throw Errors.INVALID_REQUEST.exception(
          "MemberId must not start with " + ProxyMembers.ID_PREFIX);
    }
    if (epoch == JOIN_GROUP_MEMBER_EPOCH
        && (!MemberFields.areAllIn(data) || !data.topicPartitions().isEmpty())) {
      throw Errors.INVALID_REQUEST.exception(
          "To join, send a rebalance timeout, a subscription and an empty list of partitions");
    }
    if (epoch < LEAVE_GROUP_STATIC_MEMBER_EPOCH
        || (epoch == LEAVE_GROUP_STATIC_MEMBER_EPOCH && data.instanceId() == null)) {
      throw Errors.INVALID_REQUEST.exception(
          "MemberEpoch is " + epoch + "; it must be at least -1, or -2 with an InstanceId");
    }
    String assignor = data.serverAssignor();
    if (assignor != null && !MemberFields.NATIVE_ASSIGNORS.containsKey(assignor)) {
      throw Errors.UNSUPPORTED_ASSIGNOR.exception(
          "ServerAssignor %.100s is not supported. Set group.remote.assignor to uniform or range"
              .formatted(assignor));
    }
    if (data.subscribedTopicNames() != null) {
      data.subscribedTopicNames()
          .forEach(topic -> request.caller().require(Permission.TOPIC_DESCRIBE, topic));
      // No topic can have another name, and the native coordinator would read * and ? as patterns.
      data.setSubscribedTopicNames(
          data.subscribedTopicNames().stream().filter(Topic::isValid).distinct().toList());
    }
  }

  /**
   * Handles a valid request on the coordinator thread.
   *
   * @param matched the topics for its regular expression if it has waited for them, or else null
   */
  private CompletableFuture<ConsumerGroupHeartbeatResponseData> handle(
      KafkaRequest<ConsumerGroupHeartbeatRequestData> request, @Nullable Matches matched) {
    ConsumerGroupHeartbeatRequestData data = request.data();
    if (data.memberEpoch() == JOIN_GROUP_MEMBER_EPOCH) {
      return join(request, matched);
    }
    ConsumerMembers members = coordinator.get(data.groupId()).consumers;
    MemberEntry stored = members.require(data.memberId(), data.instanceId());
    if (data.memberEpoch() == LEAVE_GROUP_MEMBER_EPOCH) {
      var left = new ConsumerGroupHeartbeatResponseData().setMemberId(data.memberId());
      return members
          .remove(data.memberId())
          .thenApply(done -> left.setMemberEpoch(data.memberEpoch()));
    }
    ConsumerMembers.Member known = members.get(data.memberId());
    if (known != null) {
      return forward(request, members, known.fields, matched);
    }
    if (data.memberEpoch() == LEAVE_GROUP_STATIC_MEMBER_EPOCH) {
      return forward(request, members, MemberFields.of(stored), matched);
    }
    if (!MemberFields.areAllIn(data)) {
      // After COORDINATOR_LOAD_IN_PROGRESS, librdkafka would repeat the same request for ever.
      throw Errors.COORDINATOR_NOT_AVAILABLE.exception("Repeat the heartbeat with all fields");
    }
    return forward(request, members, MemberFields.NONE, matched);
  }

  /** The first join marks the group's entry, after which the native coordinator admits it. */
  private CompletableFuture<ConsumerGroupHeartbeatResponseData> join(
      KafkaRequest<ConsumerGroupHeartbeatRequestData> request, @Nullable Matches matched) {
    String name = request.data().groupId();
    var group = coordinator.acquire(name, request.caller().user(), Errors.GROUP_ID_NOT_FOUND);
    if (group.migration.admitConsumer(
        request.data().instanceId(),
        topic -> request.caller().require(Permission.TOPIC_DESCRIBE, topic))) {
      return forward(request, group.consumers, MemberFields.NONE, matched);
    }
    return group
        .replicated
        .awaitStored()
        .thenCompose(stored -> coordinator.submit(() -> join(request, matched)));
  }

  private CompletableFuture<ConsumerGroupHeartbeatResponseData> forward(
      KafkaRequest<ConsumerGroupHeartbeatRequestData> request,
      ConsumerMembers members,
      @Nullable MemberFields previous,
      @Nullable Matches matched) {
    Matches matches = requireNonNullElse(matched, requireNonNull(previous).matches());
    String regex = requireNonNullElse(request.data().subscribedTopicRegex(), matches.regex());
    MetadataState state = coordinator.state();
    if (regex.isEmpty()) {
      matches = Matches.NONE;
    } else if (matched == null
        && (!regex.equals(matches.regex()) || topicsVersion(state) != matches.topicsVersion())) {
      return match(regex, state)
          .thenCompose(found -> coordinator.submit(() -> handle(request, found)));
    }
    MemberFields fields = previous.with(request, matches);
    Stream<String> visibleMatches =
        matches.topics().stream()
            .filter(topic -> request.caller().allows(Permission.TOPIC_DESCRIBE, topic));
    List<String> topics =
        Stream.concat(fields.topics().stream(), visibleMatches).distinct().sorted().toList();
    if (topics.size() > Limit.SUBSCRIBED_NAMES.max()) {
      throw Errors.INVALID_REQUEST.exception(
          "The subscription has %s topics, but the limit is %s. Divide them among several consumers"
              .formatted(topics.size(), Limit.SUBSCRIBED_NAMES.max()));
    }
    GroupSettings.Timeouts timeouts = configs.settingsOf(request.data().groupId()).consumer();
    return members.heartbeat(request.data(), fields, topics, timeouts);
  }

  private CompletableFuture<Matches> match(String regex, MetadataState state) {
    long version = topicsVersion(state);
    Set<String> names = state.topicsByName().keySet();
    return CompletableFuture.supplyAsync(
        () -> new Matches(regex, TopicPatterns.matching(regex, names), version), matcher);
  }

  /** Returns a number that changes when a topic is created or deleted. */
  private long topicsVersion(MetadataState state) {
    if (state != seen && !topicIds.equals(state.namesById().keySet())) {
      topicIds = Set.copyOf(state.namesById().keySet());
      topicsVersion++;
    }
    seen = state;
    return topicsVersion;
  }
}
