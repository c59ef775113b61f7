package io.millrace.broker.group;

import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.common.Uuids;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.GroupPhase;
import io.millrace.protocol.message.GroupTopicInfo;
import io.millrace.protocol.message.HeldPartition;

/** Builds the descriptions for GROUP_DESCRIBE and GROUP_LIST. */
final class GroupDescriber {

  private GroupDescriber() {}

  static GroupPhase phase(ConsumerGroup group, long nowMillis) {
    if (group.members().isEmpty()) {
      return GroupPhase.PHASE_EMPTY;
    }
    for (MemberEntry member : group.members()) {
      if (!group.assignmentOf(member, nowMillis).pending().isEmpty()) {
        return GroupPhase.PHASE_REBALANCING;
      }
    }
    return GroupPhase.PHASE_STABLE;
  }

  static GroupDescribeResponse describe(ConsumerGroup group, long nowMillis) {
    ConsumerGroupEntry entry = group.existingEntry();
    GroupDescribeResponse.Builder response =
        GroupDescribeResponse.newBuilder()
            .setGroup(group.name())
            .setPhase(phase(group, nowMillis))
            .setKafka(entry.usesConsumerProtocol())
            .setEpoch(entry.epoch())
            .setAssignor(entry.assignor());
    for (MemberEntry member : entry.members().values()) {
      response.addMembers(describe(group, member, nowMillis));
    }
    for (ClusterTopics.Topic topic : group.topics().all()) {
      if (entry.topics().containsKey(topic.id())) {
        response.addTopics(
            GroupTopicInfo.newBuilder()
                .setTopicId(Uuids.toBytes(topic.id()))
                .setTopic(topic.name())
                .setPartitions(topic.partitions()));
      }
    }
    return response.build();
  }

  private static GroupMemberInfo describe(ConsumerGroup group, MemberEntry member, long nowMillis) {
    MemberSession session = group.session(member.id());
    Assignment assignment = group.assignmentOf(member, nowMillis);
    GroupMemberInfo.Builder info =
        GroupMemberInfo.newBuilder()
            .setMember(member.id())
            .setInstance(member.instance())
            .setClientId(member.clientId())
            .setSessionTimeoutMillis(member.sessionMillis())
            .setHeartbeatAgeMillis(-1)
            .addAllTopics(member.subscription().topics())
            .addAllPatterns(member.subscription().patterns())
            .addAllAssigned(assignment.assigned())
            .addAllPending(assignment.pending());
    Heartbeat last = session.last();
    if (last != null) {
      info.setHost(last.host())
          .setHeartbeatAgeMillis(session.silentMillis(nowMillis))
          .addAllNotes(last.notes());
    }
    session
        .held()
        .forEach(
            (partition, epoch) ->
                info.addHeld(
                    HeldPartition.newBuilder()
                        .setTopicId(Uuids.toBytes(partition.topicId()))
                        .setPartition(partition.partition())
                        .setClaimEpoch(epoch)));
    return info.build();
  }
}
