package io.millrace.cluster.kafka;

import static io.millrace.client.admin.Acl.Operation.READ;
import static io.millrace.client.admin.Acl.Operation.WRITE;

import io.millrace.client.admin.Acl;
import java.util.List;
import java.util.Set;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.AlterConfigsRequestData;
import org.apache.kafka.common.message.AlterPartitionReassignmentsRequestData;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.AlterUserScramCredentialsRequestData;
import org.apache.kafka.common.message.AlterUserScramCredentialsRequestData.ScramCredentialDeletion;
import org.apache.kafka.common.message.ConsumerGroupDescribeRequestData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreatePartitionsRequestData;
import org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsTopic;
import org.apache.kafka.common.message.CreateTopicsRequestData;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableTopic;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteGroupsRequestData;
import org.apache.kafka.common.message.DeleteRecordsRequestData;
import org.apache.kafka.common.message.DeleteRecordsRequestData.DeleteRecordsPartition;
import org.apache.kafka.common.message.DeleteRecordsRequestData.DeleteRecordsTopic;
import org.apache.kafka.common.message.DeleteShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.DeleteTopicsRequestData;
import org.apache.kafka.common.message.DeleteTopicsRequestData.DeleteTopicState;
import org.apache.kafka.common.message.DescribeClientQuotasRequestData;
import org.apache.kafka.common.message.DescribeClusterRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeGroupsRequestData;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.DescribeProducersRequestData;
import org.apache.kafka.common.message.DescribeQuorumRequestData;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsRequestData.DescribeShareGroupOffsetsRequestGroup;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData.UserName;
import org.apache.kafka.common.message.ElectLeadersRequestData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchRequestData.FetchPartition;
import org.apache.kafka.common.message.FetchRequestData.FetchTopic;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.HeartbeatRequestData;
import org.apache.kafka.common.message.IncrementalAlterConfigsRequestData;
import org.apache.kafka.common.message.IncrementalAlterConfigsRequestData.AlterableConfig;
import org.apache.kafka.common.message.InitProducerIdRequestData;
import org.apache.kafka.common.message.JoinGroupRequestData;
import org.apache.kafka.common.message.LeaveGroupRequestData;
import org.apache.kafka.common.message.ListConfigResourcesRequestData;
import org.apache.kafka.common.message.ListGroupsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.ListPartitionReassignmentsRequestData;
import org.apache.kafka.common.message.ListTransactionsRequestData;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataRequestData.MetadataRequestTopic;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestPartition;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestTopic;
import org.apache.kafka.common.message.OffsetDeleteRequestData;
import org.apache.kafka.common.message.OffsetDeleteRequestData.OffsetDeleteRequestPartition;
import org.apache.kafka.common.message.OffsetDeleteRequestData.OffsetDeleteRequestTopic;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestGroup;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestTopics;
import org.apache.kafka.common.message.OffsetForLeaderEpochRequestData;
import org.apache.kafka.common.message.OffsetForLeaderEpochRequestData.OffsetForLeaderPartition;
import org.apache.kafka.common.message.OffsetForLeaderEpochRequestData.OffsetForLeaderTopic;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.ProduceRequestData.PartitionProduceData;
import org.apache.kafka.common.message.ProduceRequestData.TopicProduceData;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.apache.kafka.common.message.ShareGroupDescribeRequestData;
import org.apache.kafka.common.message.ShareGroupHeartbeatRequestData;
import org.apache.kafka.common.message.SyncGroupRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

/**
 * The expected access rule of a Kafka API.
 *
 * @param request a sample request
 * @param needs the weakest ACLs that together allow the request
 */
public record KafkaRule(ApiMessage request, List<Acl> needs) {
  /** The APIs that need no login. */
  static final Set<ApiKeys> PUBLIC =
      Set.of(ApiKeys.API_VERSIONS, ApiKeys.SASL_HANDSHAKE, ApiKeys.SASL_AUTHENTICATE);

  /** The APIs that fail for every user. */
  static final Set<ApiKeys> REJECTED =
      Set.of(
          ApiKeys.CREATE_DELEGATION_TOKEN,
          ApiKeys.RENEW_DELEGATION_TOKEN,
          ApiKeys.EXPIRE_DELEGATION_TOKEN,
          ApiKeys.DESCRIBE_DELEGATION_TOKEN,
          ApiKeys.ALTER_REPLICA_LOG_DIRS,
          ApiKeys.ALTER_CLIENT_QUOTAS);

  /** The APIs that any ACL on their resources allows. */
  static final Set<ApiKeys> DESCRIBING =
      Set.of(
          ApiKeys.METADATA,
          ApiKeys.LIST_OFFSETS,
          ApiKeys.OFFSET_FOR_LEADER_EPOCH,
          ApiKeys.DESCRIBE_CONFIGS,
          ApiKeys.FIND_COORDINATOR,
          ApiKeys.OFFSET_FETCH,
          ApiKeys.DESCRIBE_GROUPS,
          ApiKeys.CONSUMER_GROUP_DESCRIBE,
          ApiKeys.SHARE_GROUP_DESCRIBE,
          ApiKeys.DESCRIBE_SHARE_GROUP_OFFSETS,
          ApiKeys.DESCRIBE_TRANSACTIONS,
          ApiKeys.DESCRIBE_ACLS,
          ApiKeys.DESCRIBE_LOG_DIRS,
          ApiKeys.DESCRIBE_QUORUM,
          ApiKeys.DESCRIBE_CLIENT_QUOTAS,
          ApiKeys.DESCRIBE_USER_SCRAM_CREDENTIALS,
          ApiKeys.LIST_CONFIG_RESOURCES,
          ApiKeys.LIST_PARTITION_REASSIGNMENTS);

  private static final byte TOPIC = ConfigResource.Type.TOPIC.id();

  /** Returns the rule for a user, a topic, a group and a transactional id of the given name. */
  public static KafkaRule of(ApiKeys api, String name) {
    Acl read = Acl.topic(name, READ, name);
    Acl write = Acl.topic(name, WRITE, name);
    Acl delete = Acl.topic(name, Acl.Operation.DELETE, name);
    Acl configure = Acl.topic(name, Acl.Operation.ALTER_CONFIGS, name);
    Acl monitor = Acl.cluster(name, Acl.Operation.DESCRIBE);
    Acl operate = Acl.cluster(name, Acl.Operation.ALTER);
    Acl member = Acl.group(name, READ, name);
    Acl groupAdmin = Acl.group(name, Acl.Operation.DELETE, name);
    Acl transact = Acl.transaction(name, WRITE, name);
    var producer = new KafkaTransactor(name, 1, (short) 0);
    return switch (api) {
      case DESCRIBE_CLUSTER -> rule(new DescribeClusterRequestData());
      case METADATA -> rule(metadata(new MetadataRequestTopic().setName(name)), read);
      case INIT_PRODUCER_ID ->
          rule(new InitProducerIdRequestData().setTransactionalId(null), write);
      case PRODUCE -> rule(produce(name), write);
      case FETCH -> rule(fetch(name), read);
      case LIST_OFFSETS -> rule(listOffsets(name), read);
      case OFFSET_FOR_LEADER_EPOCH -> rule(endOffset(name), read);
      case DELETE_RECORDS -> rule(deleteRecords(name), delete);
      case CREATE_TOPICS -> rule(createTopic(name), Acl.topic(name, Acl.Operation.CREATE, name));
      case DELETE_TOPICS -> rule(deleteTopic(new DeleteTopicState().setName(name)), delete);
      case CREATE_PARTITIONS ->
          rule(createPartitions(name), Acl.topic(name, Acl.Operation.ALTER, name));
      case DESCRIBE_CONFIGS -> rule(describeConfigs(ConfigResource.Type.TOPIC, name), read);
      case ALTER_CONFIGS -> rule(alterConfigs(name), configure);
      case INCREMENTAL_ALTER_CONFIGS -> rule(alterIncrementally(name), configure);
      case FIND_COORDINATOR ->
          rule(new FindCoordinatorRequestData().setCoordinatorKeys(List.of(name)), member);
      case JOIN_GROUP -> rule(new JoinGroupRequestData().setGroupId(name), member);
      case SYNC_GROUP -> rule(new SyncGroupRequestData().setGroupId(name), member);
      case HEARTBEAT -> rule(new HeartbeatRequestData().setGroupId(name), member);
      case LEAVE_GROUP -> rule(new LeaveGroupRequestData().setGroupId(name), member);
      case OFFSET_COMMIT -> rule(commit(name, name), member, read);
      case OFFSET_FETCH -> rule(fetchOffset(name), member, read);
      case OFFSET_DELETE -> rule(deleteOffset(name), groupAdmin, read);
      case LIST_GROUPS -> rule(new ListGroupsRequestData());
      case CONSUMER_GROUP_HEARTBEAT ->
          rule(new ConsumerGroupHeartbeatRequestData().setGroupId(name), member);
      case CONSUMER_GROUP_DESCRIBE ->
          rule(new ConsumerGroupDescribeRequestData().setGroupIds(List.of(name)), member);
      case SHARE_GROUP_HEARTBEAT ->
          rule(new ShareGroupHeartbeatRequestData().setGroupId(name), member);
      case SHARE_GROUP_DESCRIBE ->
          rule(new ShareGroupDescribeRequestData().setGroupIds(List.of(name)), member);
      case SHARE_FETCH -> rule(new ShareFetchRequestData().setGroupId(name), member);
      case SHARE_ACKNOWLEDGE -> rule(new ShareAcknowledgeRequestData().setGroupId(name), member);
      case DESCRIBE_SHARE_GROUP_OFFSETS ->
          rule(
              new DescribeShareGroupOffsetsRequestData()
                  .setGroups(List.of(new DescribeShareGroupOffsetsRequestGroup().setGroupId(name))),
              member);
      case ALTER_SHARE_GROUP_OFFSETS ->
          rule(new AlterShareGroupOffsetsRequestData().setGroupId(name), member);
      case DELETE_SHARE_GROUP_OFFSETS ->
          rule(new DeleteShareGroupOffsetsRequestData().setGroupId(name), groupAdmin);
      case DESCRIBE_GROUPS ->
          rule(new DescribeGroupsRequestData().setGroups(List.of(name)), member);
      case DELETE_GROUPS ->
          rule(new DeleteGroupsRequestData().setGroupsNames(List.of(name)), groupAdmin);
      case ADD_PARTITIONS_TO_TXN -> rule(producer.addPartition(name), transact, write);
      case ADD_OFFSETS_TO_TXN -> rule(producer.addOffsets(name), transact, member);
      case TXN_OFFSET_COMMIT -> rule(producer.commitOffset(name, name, 1), transact, member, read);
      case END_TXN -> rule(producer.commit(), transact);
      case DESCRIBE_TRANSACTIONS -> rule(producer.describe(), transact);
      case LIST_TRANSACTIONS -> rule(new ListTransactionsRequestData());
      case DESCRIBE_PRODUCERS -> rule(describeProducers(name), read);
      case DESCRIBE_ACLS ->
          rule(new DescribeAclsRequest.Builder(AclBindingFilter.ANY).build().data(), monitor);
      case CREATE_ACLS ->
          rule(
              new CreateAclsRequestData()
                  .setCreations(List.of(CreateAclsRequest.aclCreation(binding(name)))),
              operate);
      case DELETE_ACLS ->
          rule(
              new DeleteAclsRequestData()
                  .setFilters(
                      List.of(DeleteAclsRequest.deleteAclsFilter(binding(name).toFilter()))),
              operate);
      case DESCRIBE_LOG_DIRS -> rule(new DescribeLogDirsRequestData(), monitor);
      case DESCRIBE_QUORUM -> rule(new DescribeQuorumRequestData(), monitor);
      case DESCRIBE_CLIENT_QUOTAS ->
          rule(
              new DescribeClientQuotasRequestData(),
              Acl.cluster(name, Acl.Operation.DESCRIBE_CONFIGS));
      case DESCRIBE_USER_SCRAM_CREDENTIALS ->
          rule(
              new DescribeUserScramCredentialsRequestData()
                  .setUsers(List.of(new UserName().setName(name))),
              monitor);
      case ALTER_USER_SCRAM_CREDENTIALS ->
          rule(
              new AlterUserScramCredentialsRequestData()
                  .setDeletions(List.of(new ScramCredentialDeletion().setName("nobody"))),
              operate);
      case LIST_PARTITION_REASSIGNMENTS ->
          rule(new ListPartitionReassignmentsRequestData(), monitor);
      case ALTER_PARTITION_REASSIGNMENTS ->
          rule(new AlterPartitionReassignmentsRequestData(), operate);
      case LIST_CONFIG_RESOURCES ->
          rule(
              new ListConfigResourcesRequestData(),
              Acl.cluster(name, Acl.Operation.DESCRIBE_CONFIGS));
      case ELECT_LEADERS -> rule(new ElectLeadersRequestData(), operate);
      default -> throw new AssertionError(api + " has no rule. Authorize it and add it here");
    };
  }

  private static KafkaRule rule(ApiMessage request, Acl... needs) {
    return new KafkaRule(request, List.of(needs));
  }

  private static AclBinding binding(String name) {
    return new AclBinding(
        new ResourcePattern(ResourceType.TOPIC, name, PatternType.LITERAL),
        new AccessControlEntry("User:nobody", "*", AclOperation.READ, AclPermissionType.ALLOW));
  }

  static ApiMessage metadata(MetadataRequestTopic topic) {
    return new MetadataRequestData().setTopics(List.of(topic));
  }

  public static ApiMessage produce(String... topics) {
    var request = new ProduceRequestData().setAcks((short) -1).setTimeoutMs(60_000);
    for (String topic : topics) {
      var records =
          MemoryRecords.withRecords(Compression.NONE, new SimpleRecord(1234, new byte[1]));
      var partitions = List.of(new PartitionProduceData().setRecords(records));
      request.topicData().add(new TopicProduceData().setName(topic).setPartitionData(partitions));
    }
    return request;
  }

  static FetchRequestData fetch(String... topics) {
    var request = new FetchRequestData();
    for (String topic : topics) {
      request
          .topics()
          .add(new FetchTopic().setTopic(topic).setPartitions(List.of(new FetchPartition())));
    }
    return request;
  }

  static FetchRequestData fetch(Uuid topicId) {
    var topic = new FetchTopic().setTopicId(topicId).setPartitions(List.of(new FetchPartition()));
    return new FetchRequestData().setTopics(List.of(topic));
  }

  private static ApiMessage listOffsets(String name) {
    var topic = new ListOffsetsTopic().setName(name);
    topic.partitions().add(new ListOffsetsPartition());
    return new ListOffsetsRequestData().setTopics(List.of(topic));
  }

  private static ApiMessage endOffset(String name) {
    var request = new OffsetForLeaderEpochRequestData();
    var partitions = List.of(new OffsetForLeaderPartition());
    request.topics().add(new OffsetForLeaderTopic().setTopic(name).setPartitions(partitions));
    return request;
  }

  private static ApiMessage describeProducers(String name) {
    var topic = new DescribeProducersRequestData.TopicRequest().setName(name);
    return new DescribeProducersRequestData()
        .setTopics(List.of(topic.setPartitionIndexes(List.of(0))));
  }

  private static ApiMessage deleteRecords(String name) {
    var topic = new DeleteRecordsTopic().setName(name);
    topic.partitions().add(new DeleteRecordsPartition());
    return new DeleteRecordsRequestData().setTopics(List.of(topic));
  }

  private static ApiMessage createTopic(String name) {
    var request = new CreateTopicsRequestData();
    var topic = new CreatableTopic().setName(name);
    request.topics().add(topic.setNumPartitions(1).setReplicationFactor((short) 1));
    return request;
  }

  static ApiMessage deleteTopic(DeleteTopicState topic) {
    return new DeleteTopicsRequestData().setTopics(List.of(topic));
  }

  private static ApiMessage createPartitions(String name) {
    var request = new CreatePartitionsRequestData();
    request.topics().add(new CreatePartitionsTopic().setName(name).setCount(2));
    return request;
  }

  static ApiMessage describeConfigs(ConfigResource.Type type, String name) {
    var resource = new DescribeConfigsResource().setResourceType(type.id()).setResourceName(name);
    return new DescribeConfigsRequestData().setResources(List.of(resource));
  }

  private static ApiMessage alterConfigs(String name) {
    var request = new AlterConfigsRequestData();
    var resource = new AlterConfigsRequestData.AlterConfigsResource();
    request.resources().add(resource.setResourceType(TOPIC).setResourceName(name));
    return request;
  }

  private static ApiMessage alterIncrementally(String name) {
    var request = new IncrementalAlterConfigsRequestData();
    var resource = new IncrementalAlterConfigsRequestData.AlterConfigsResource();
    resource.configs().add(new AlterableConfig().setName("retention.ms").setValue("3600000"));
    request.resources().add(resource.setResourceType(TOPIC).setResourceName(name));
    return request;
  }

  static ApiMessage commit(String group, String name) {
    var topic = new OffsetCommitRequestTopic().setName(name);
    topic.partitions().add(new OffsetCommitRequestPartition());
    return new OffsetCommitRequestData().setGroupId(group).setTopics(List.of(topic));
  }

  private static ApiMessage fetchOffset(String name) {
    var topic = new OffsetFetchRequestTopics().setName(name).setPartitionIndexes(List.of(0));
    return fetchOffsets(name, List.of(topic));
  }

  /** Asks for all of the group's offsets if the topics are null. */
  static ApiMessage fetchOffsets(String group, List<OffsetFetchRequestTopics> topics) {
    return new OffsetFetchRequestData()
        .setGroups(List.of(new OffsetFetchRequestGroup().setGroupId(group).setTopics(topics)));
  }

  private static ApiMessage deleteOffset(String name) {
    var request = new OffsetDeleteRequestData().setGroupId(name);
    var partitions = List.of(new OffsetDeleteRequestPartition());
    request.topics().add(new OffsetDeleteRequestTopic().setName(name).setPartitions(partitions));
    return request;
  }
}
