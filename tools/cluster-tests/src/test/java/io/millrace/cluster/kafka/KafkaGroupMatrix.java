package io.millrace.cluster.kafka;

import static io.millrace.cluster.kafka.KafkaMessages.commit;
import static io.millrace.cluster.kafka.KafkaMessages.deleteOffset;
import static io.millrace.cluster.kafka.KafkaMessages.fetchOffsets;
import static java.util.Map.entry;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData.AlterShareGroupOffsetsRequestPartition;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData.AlterShareGroupOffsetsRequestTopic;
import org.apache.kafka.common.message.ConsumerGroupDescribeRequestData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.DeleteGroupsRequestData;
import org.apache.kafka.common.message.DeleteShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.DeleteShareGroupOffsetsRequestData.DeleteShareGroupOffsetsRequestTopic;
import org.apache.kafka.common.message.DescribeGroupsRequestData;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsRequestData.DescribeShareGroupOffsetsRequestGroup;
import org.apache.kafka.common.message.HeartbeatRequestData;
import org.apache.kafka.common.message.JoinGroupRequestData;
import org.apache.kafka.common.message.JoinGroupRequestData.JoinGroupRequestProtocol;
import org.apache.kafka.common.message.LeaveGroupRequestData;
import org.apache.kafka.common.message.LeaveGroupRequestData.MemberIdentity;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestGroup;
import org.apache.kafka.common.message.ShareGroupDescribeRequestData;
import org.apache.kafka.common.message.ShareGroupHeartbeatRequestData;
import org.apache.kafka.common.message.SyncGroupRequestData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.Utils;

/** The kinds of groups, and the requests about a group. Both are functions of the group's name. */
final class KafkaGroupMatrix {

  private static final String TOPIC = "matrix";

  static final Map<String, Function<String, List<ApiMessage>>> KINDS =
      Map.of(
          "a missing group", group -> List.of(),
          "a group of offsets", group -> List.of(commit(group, TOPIC, 0, 0)),
          "a classic group", group -> List.of(join(group).setGroupInstanceId("first")),
          "a consumer group", group -> List.of(joinAsConsumer(group, "first")),
          "an empty consumer group",
              group -> List.of(joinAsConsumer(group, "first"), leaveAsConsumer(group)),
          "a share group", group -> List.of(joinToShare(group, "first")),
          "an empty share group", group -> List.of(alterShareOffsets(group)));

  static final Map<String, Function<String, ApiMessage>> REQUESTS =
      Map.ofEntries(
          entry("OffsetFetch", group -> fetchOffsets(group, TOPIC, 0)),
          entry("OffsetFetch for all topics", KafkaGroupMatrix::fetchAllOffsets),
          entry("OffsetCommit", group -> commit(group, TOPIC, 0, 0)),
          entry("OffsetDelete", group -> deleteOffset(group, TOPIC, 0)),
          entry(
              "DescribeGroups", group -> new DescribeGroupsRequestData().setGroups(List.of(group))),
          entry(
              "ConsumerGroupDescribe",
              group -> new ConsumerGroupDescribeRequestData().setGroupIds(List.of(group))),
          entry(
              "ShareGroupDescribe",
              group -> new ShareGroupDescribeRequestData().setGroupIds(List.of(group))),
          entry("DescribeShareGroupOffsets", KafkaGroupMatrix::describeShareOffsets),
          entry("AlterShareGroupOffsets", KafkaGroupMatrix::alterShareOffsets),
          entry("DeleteShareGroupOffsets", KafkaGroupMatrix::deleteShareOffsets),
          entry(
              "DeleteGroups",
              group -> new DeleteGroupsRequestData().setGroupsNames(List.of(group))),
          entry("JoinGroup", KafkaGroupMatrix::join),
          entry(
              "SyncGroup",
              group ->
                  new SyncGroupRequestData()
                      .setGroupId(group)
                      .setMemberId("other")
                      .setProtocolType("consumer")
                      .setProtocolName("range")),
          entry(
              "Heartbeat",
              group -> new HeartbeatRequestData().setGroupId(group).setMemberId("other")),
          entry(
              "LeaveGroup",
              group ->
                  new LeaveGroupRequestData()
                      .setGroupId(group)
                      .setMembers(List.of(new MemberIdentity().setMemberId("other")))),
          entry("ConsumerGroupHeartbeat", group -> joinAsConsumer(group, "other")),
          entry("ShareGroupHeartbeat", group -> joinToShare(group, "other")));

  private KafkaGroupMatrix() {}

  /** Creates a group of one kind, sends one request about it, and returns the response's errors. */
  static Set<Errors> errors(KafkaPeer broker, String kind, String request) throws Exception {
    broker.respond(KafkaMessages.create(TOPIC, "retention.ms", "-1"));
    String group = "g" + UUID.randomUUID();
    KINDS.get(kind).apply(group).forEach(broker::call);
    Set<Errors> errors =
        new TreeSet<>(broker.call(REQUESTS.get(request).apply(group)).errorCounts().keySet());
    errors.remove(Errors.NONE);
    return errors;
  }

  private static JoinGroupRequestData join(String group) {
    byte[] subscription =
        Utils.toArray(ConsumerProtocol.serializeSubscription(new Subscription(List.of(TOPIC))));
    var join = new JoinGroupRequestData().setGroupId(group).setProtocolType("consumer");
    join.protocols().add(new JoinGroupRequestProtocol().setName("range").setMetadata(subscription));
    return join.setSessionTimeoutMs(30_000).setRebalanceTimeoutMs(30_000);
  }

  private static ApiMessage joinAsConsumer(String group, String member) {
    return new ConsumerGroupHeartbeatRequestData()
        .setGroupId(group)
        .setMemberId(member)
        .setRebalanceTimeoutMs(30_000)
        .setSubscribedTopicNames(List.of(TOPIC))
        .setTopicPartitions(List.of());
  }

  private static ApiMessage leaveAsConsumer(String group) {
    return new ConsumerGroupHeartbeatRequestData()
        .setGroupId(group)
        .setMemberId("first")
        .setMemberEpoch(-1);
  }

  private static ApiMessage joinToShare(String group, String member) {
    return new ShareGroupHeartbeatRequestData()
        .setGroupId(group)
        .setMemberId(member)
        .setSubscribedTopicNames(List.of(TOPIC));
  }

  private static ApiMessage fetchAllOffsets(String group) {
    return new OffsetFetchRequestData()
        .setGroups(List.of(new OffsetFetchRequestGroup().setGroupId(group).setTopics(null)));
  }

  private static ApiMessage describeShareOffsets(String group) {
    var all = new DescribeShareGroupOffsetsRequestGroup().setGroupId(group).setTopics(null);
    return new DescribeShareGroupOffsetsRequestData().setGroups(List.of(all));
  }

  private static ApiMessage alterShareOffsets(String group) {
    var alter = new AlterShareGroupOffsetsRequestData().setGroupId(group);
    var partitions = List.of(new AlterShareGroupOffsetsRequestPartition());
    alter
        .topics()
        .add(
            new AlterShareGroupOffsetsRequestTopic().setTopicName(TOPIC).setPartitions(partitions));
    return alter;
  }

  private static ApiMessage deleteShareOffsets(String group) {
    var topics = List.of(new DeleteShareGroupOffsetsRequestTopic().setTopicName(TOPIC));
    return new DeleteShareGroupOffsetsRequestData().setGroupId(group).setTopics(topics);
  }
}
