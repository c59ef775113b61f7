package io.millrace.kafka.group;

import static java.util.Objects.requireNonNull;

import io.millrace.auth.Permission;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Uuids;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.Ids;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupPhase;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.ConsumerGroupDescribeResponseData;
import org.apache.kafka.common.message.DescribeGroupsResponseData.DescribedGroup;
import org.apache.kafka.common.message.DescribeGroupsResponseData.DescribedGroupMember;

/** Describes groups, so that the tools of either protocol show both native and Kafka members. */
final class GroupDescriptions {

  private static final byte CLASSIC_MEMBER = 0;
  private static final byte CONSUMER_MEMBER = 1;

  private GroupDescriptions() {}

  static DescribedGroup toKafka(String name, ClassicGroup group) {
    boolean stable = group.state() == GroupState.STABLE;
    var result = new DescribedGroup().setGroupId(name).setGroupState(group.state().toString());
    result.setProtocolType(group.protocolType()).setProtocolData(stable ? group.protocol() : "");
    for (ClassicMember member : group.members()) {
      var described = new DescribedGroupMember().setMemberId(member.id());
      described.setGroupInstanceId(member.instance());
      described.setClientId(member.image.getClientId()).setClientHost(member.image.getHost());
      if (stable) {
        described.setMemberMetadata(member.metadata(group.protocol()).toByteArray());
        described.setMemberAssignment(member.image.getAssignment().toByteArray());
      }
      result.members().add(described);
    }
    return result;
  }

  /** Describes the native coordinator's members by their target assignments. */
  static DescribedGroup toKafka(ConsumerGroupEntry group, MetadataState metadata) {
    GroupState state = group.members().isEmpty() ? GroupState.EMPTY : GroupState.STABLE;
    var result = new DescribedGroup().setGroupId(group.name()).setGroupState(state.toString());
    result.setProtocolType(ConsumerProtocol.PROTOCOL_TYPE).setProtocolData(group.assignor());
    for (MemberEntry member : group.members().values()) {
      List<TopicPartition> assignment = new ArrayList<>();
      for (PartitionKey partition : member.target().keySet()) {
        TopicEntry topic = metadata.topic(partition.topicId());
        if (topic != null) {
          assignment.add(new TopicPartition(topic.name(), partition.partition()));
        }
      }
      var described =
          new DescribedGroupMember()
              .setMemberId(ProxyMembers.memberId(member.id()))
              .setClientId(member.clientId());
      result.members().add(described.setMemberAssignment(ConsumerPayloads.assignment(assignment)));
    }
    return result;
  }

  /** Returns the state of a group with {@code group.protocol=consumer}. */
  static GroupState stateOf(KafkaCoordinator.Group group) {
    Collection<MemberEntry> members = requireNonNull(group.entry()).members().values();
    if (group.membership.isRebalancing()) {
      return GroupState.RECONCILING;
    }
    if (members.isEmpty()) {
      return GroupState.EMPTY;
    }
    return members.stream()
            .allMatch(each -> group.mayHold(each.id()).keySet().equals(each.target().keySet()))
        ? GroupState.STABLE
        : GroupState.RECONCILING;
  }

  /** Describes such a group, or throws if the caller may not see one of its assigned topics. */
  static ConsumerGroupDescribeResponseData.DescribedGroup toKafka(
      KafkaCoordinator.Group group, MetadataState metadata, Caller caller) {
    ConsumerGroupEntry entry = group.entry();
    int epoch = MemberEpochs.toWire(requireNonNull(entry).epoch());
    var result =
        new ConsumerGroupDescribeResponseData.DescribedGroup()
            .setGroupState(stateOf(group).toString())
            .setGroupEpoch(epoch)
            .setAssignmentEpoch(epoch)
            .setAssignorName(MemberFields.kafkaAssignor(entry.assignor()));
    for (MemberEntry member : entry.members().values()) {
      ConsumerMembers.Member known = group.consumers.get(member.id());
      MemberFields fields = known == null ? MemberFields.of(member) : known.fields;
      Set<PartitionKey> assigned = new HashSet<>(group.mayHold(member.id()).keySet());
      assigned.retainAll(member.target().keySet());
      var described =
          new ConsumerGroupDescribeResponseData.Member()
              .setMemberId(member.id())
              .setMemberType(CONSUMER_MEMBER)
              .setInstanceId(member.instance().isEmpty() ? null : member.instance())
              .setRackId(requireNonNull(fields).rack())
              .setMemberEpoch(known == null ? epoch : known.wireEpoch())
              .setClientId(member.clientId())
              .setClientHost(fields.host())
              .setSubscribedTopicNames(fields.topics())
              .setSubscribedTopicRegex(fields.matches().regex())
              .setAssignment(assignment(assigned, metadata, caller))
              .setTargetAssignment(assignment(member.target().keySet(), metadata, caller));
      if (ProxyMembers.isProxyMember(member.id())) {
        described.setMemberId(ProxyMembers.memberId(member.id())).setMemberType(CLASSIC_MEMBER);
        described.setMemberEpoch(group.membership.generation());
        ClassicMember classic = group.membership.member(described.memberId());
        described.setClientHost(classic == null ? "" : classic.image.getHost());
      }
      result.members().add(described);
    }
    return result;
  }

  private static ConsumerGroupDescribeResponseData.Assignment assignment(
      Set<PartitionKey> partitions, MetadataState metadata, Caller caller) {
    var assignment = new ConsumerGroupDescribeResponseData.Assignment();
    byTopic(partitions)
        .forEach(
            (id, indexes) -> {
              TopicEntry topic = metadata.topic(id);
              if (topic != null) {
                caller.require(Permission.TOPIC_DESCRIBE, topic.name());
                var described =
                    new ConsumerGroupDescribeResponseData.TopicPartitions()
                        .setTopicId(Ids.toKafka(id))
                        .setTopicName(topic.name());
                assignment.topicPartitions().add(described.setPartitions(indexes));
              }
            });
    return assignment;
  }

  /** Returns the sorted partition numbers of each topic. */
  static Map<UUID, List<Integer>> byTopic(Collection<PartitionKey> partitions) {
    return partitions.stream()
        .sorted()
        .collect(
            Collectors.groupingBy(
                PartitionKey::topicId,
                TreeMap::new,
                Collectors.mapping(PartitionKey::partition, Collectors.toList())));
  }

  static GroupDescribeResponse toNative(
      String name, ClassicGroup group, MetadataState metadata, long nowMillis) {
    var result = GroupDescribeResponse.newBuilder().setGroup(name).setKafka(true);
    result.setEpoch(group.generation()).setAssignor(group.protocol());
    result.setPhase(
        switch (group.state()) {
          case EMPTY -> GroupPhase.PHASE_EMPTY;
          case STABLE -> GroupPhase.PHASE_STABLE;
          default -> GroupPhase.PHASE_REBALANCING;
        });
    Set<String> subscribed = new TreeSet<>();
    int elements = 0;
    for (ClassicMember member : group.members()) {
      // Parsed payloads are thirty times larger than stored ones, so later members may lack them.
      boolean detailed = elements < ConsumerPayloads.MAX_ELEMENTS;
      Set<String> topics = detailed ? group.topics(member).orElse(Set.of()) : Set.of();
      List<AssignedPartition> assigned = detailed ? assigned(group, member, metadata) : List.of();
      elements += topics.size() + assigned.size();
      subscribed.addAll(topics);
      result
          .addMembersBuilder()
          .setMember(member.id())
          .setInstance(member.image.getInstance())
          .setClientId(member.image.getClientId())
          .setHost(member.image.getHost())
          .setSessionTimeoutMillis(member.image.getSessionTimeoutMillis())
          .setHeartbeatAgeMillis(nowMillis - member.lastSeenMillis)
          .addAllTopics(topics)
          .addAllAssigned(assigned);
    }
    for (TopicEntry topic :
        subscribed.stream().map(metadata::topic).filter(Objects::nonNull).toList()) {
      result
          .addTopicsBuilder()
          .setTopicId(Uuids.toBytes(topic.id()))
          .setTopic(topic.name())
          .setPartitions(topic.settings().getPartitions());
    }
    return result.build();
  }

  private static List<AssignedPartition> assigned(
      ClassicGroup group, ClassicMember member, MetadataState metadata) {
    List<AssignedPartition> assigned = new ArrayList<>();
    for (TopicPartition partition :
        ConsumerPayloads.partitions(group.protocolType(), member.image.getAssignment())) {
      TopicEntry topic = metadata.topic(partition.topic());
      if (topic != null) {
        assigned.add(
            AssignedPartition.newBuilder()
                .setTopicId(Uuids.toBytes(topic.id()))
                .setTopic(topic.name())
                .setPartition(partition.partition())
                .build());
      }
    }
    return assigned;
  }
}
