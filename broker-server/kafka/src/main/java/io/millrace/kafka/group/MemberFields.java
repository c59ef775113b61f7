package io.millrace.kafka.group;

import static java.util.Objects.requireNonNull;
import static java.util.Objects.requireNonNullElse;

import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.kafka.protocol.KafkaRequest;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.jspecify.annotations.Nullable;

/**
 * What a member with {@code group.protocol=consumer} has said about itself. A heartbeat has only
 * the fields that have changed.
 *
 * @param instance the static instance id, or empty
 * @param rack null if it has none
 * @param assignor Kafka's name for the preferred assignor
 * @param rebalanceMillis the time allowed for releasing revoked partitions
 */
record MemberFields(
    String instance,
    @Nullable String rack,
    String clientId,
    String host,
    String user,
    String assignor,
    int rebalanceMillis,
    List<String> topics,
    Matches matches) {

  /**
   * A subscribed regular expression, or the empty string, and its result.
   *
   * @param topics the topics that match, whether or not the user may see them
   * @param topicsVersion identifies the set of all topics at the time of matching
   */
  record Matches(String regex, List<String> topics, long topicsVersion) {
    static final Matches NONE = new Matches("", List.of(), 0);
  }

  /**
   * The default of each protocol is stored as "sticky". For Kafka's members, the coordinator then
   * balances single partitions and moves few of them, as Kafka's {@code uniform} does.
   */
  static final Map<String, String> NATIVE_ASSIGNORS = Map.of("uniform", "sticky", "range", "range");

  static final MemberFields NONE =
      new MemberFields("", null, "", "", "", "uniform", 0, List.of(), Matches.NONE);

  /** Returns whether a heartbeat is complete, as it is on joining and at a new coordinator. */
  static boolean areAllIn(ConsumerGroupHeartbeatRequestData request) {
    return request.rebalanceTimeoutMs() != -1
        && request.topicPartitions() != null
        && (request.subscribedTopicNames() != null || request.subscribedTopicRegex() != null);
  }

  /** Returns the fields of a member that this coordinator knows only from the metadata. */
  static MemberFields of(MemberEntry member) {
    return new MemberFields(
        member.instance(),
        null,
        "",
        "",
        "",
        kafkaAssignor(member.assignor()),
        0,
        member.subscription().topics(),
        Matches.NONE);
  }

  static String kafkaAssignor(String nativeName) {
    return nativeName.equals("range") ? "range" : "uniform";
  }

  String nativeAssignor() {
    return requireNonNull(NATIVE_ASSIGNORS.get(assignor));
  }

  /** Applies a heartbeat, whose regular expression the caller has matched. */
  MemberFields with(KafkaRequest<ConsumerGroupHeartbeatRequestData> request, Matches newMatches) {
    ConsumerGroupHeartbeatRequestData data = request.data();
    return new MemberFields(
        requireNonNullElse(data.instanceId(), instance),
        data.rackId() == null ? rack : data.rackId(),
        request.clientId(),
        request.connection().remote(),
        request.caller().user(),
        requireNonNullElse(data.serverAssignor(), assignor),
        data.rebalanceTimeoutMs() == -1 ? rebalanceMillis : data.rebalanceTimeoutMs(),
        requireNonNullElse(data.subscribedTopicNames(), topics),
        newMatches);
  }
}
