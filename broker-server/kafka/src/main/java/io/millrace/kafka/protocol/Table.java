package io.millrace.kafka.protocol;

import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.apache.kafka.common.message.AddPartitionsToTxnRequestData;
import org.apache.kafka.common.message.AddPartitionsToTxnRequestData.AddPartitionsToTxnTopic;
import org.apache.kafka.common.message.AlterConfigsRequestData;
import org.apache.kafka.common.message.AlterConfigsRequestData.AlterConfigsResource;
import org.apache.kafka.common.message.AlterConfigsRequestData.AlterableConfig;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData.AlterShareGroupOffsetsRequestTopic;
import org.apache.kafka.common.message.CreatePartitionsRequestData;
import org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsTopic;
import org.apache.kafka.common.message.CreateTopicsRequestData;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableReplicaAssignment;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableTopic;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableTopicConfig;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.DescribeLogDirsRequestData.DescribableLogDirTopic;
import org.apache.kafka.common.message.ElectLeadersRequestData;
import org.apache.kafka.common.message.ElectLeadersRequestData.TopicPartitions;
import org.apache.kafka.common.message.IncrementalAlterConfigsRequestData;
import org.apache.kafka.common.message.OffsetDeleteRequestData;
import org.apache.kafka.common.message.OffsetDeleteRequestData.OffsetDeleteRequestTopic;
import org.apache.kafka.common.message.OffsetForLeaderEpochRequestData;
import org.apache.kafka.common.message.OffsetForLeaderEpochRequestData.OffsetForLeaderTopic;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.ProduceRequestData.TopicProduceData;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData.AcknowledgePartition;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData.AcknowledgeTopic;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.apache.kafka.common.message.ShareFetchRequestData.FetchPartition;
import org.apache.kafka.common.message.ShareFetchRequestData.FetchTopic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Readable;
import org.apache.kafka.common.utils.ImplicitLinkedHashCollection;
import org.apache.kafka.common.utils.ImplicitLinkedHashCollection.Element;
import org.jspecify.annotations.Nullable;

/**
 * An array of a request that can be long, and that Kafka's classes keep in a hash table. Tables
 * must be the first arrays of their structure.
 *
 * @param <S> the structure that has the table
 * @param <E> an element
 * @param decoder reads an element in a version of the request
 * @param nested the tables of each element, in order
 */
record Table<S, E extends Element>(
    Function<S, ImplicitLinkedHashCollection<E>> getter,
    BiFunction<Readable, Short, E> decoder,
    List<Table<E, ?>> nested) {

  Table(
      Function<S, ImplicitLinkedHashCollection<E>> getter, BiFunction<Readable, Short, E> decoder) {
    this(getter, decoder, List.of());
  }

  /** Returns the table in the supported versions of a request, or null if they have none. */
  static @Nullable Table<?, ?> of(ApiKeys api) {
    return switch (api) {
      case PRODUCE -> new Table<>(ProduceRequestData::topicData, TopicProduceData::new);
      case OFFSET_FOR_LEADER_EPOCH ->
          new Table<>(OffsetForLeaderEpochRequestData::topics, OffsetForLeaderTopic::new);
      case OFFSET_DELETE ->
          new Table<>(OffsetDeleteRequestData::topics, OffsetDeleteRequestTopic::new);
      case ADD_PARTITIONS_TO_TXN ->
          new Table<>(
              AddPartitionsToTxnRequestData::v3AndBelowTopics, AddPartitionsToTxnTopic::new);
      case DESCRIBE_LOG_DIRS ->
          new Table<>(DescribeLogDirsRequestData::topics, DescribableLogDirTopic::new);
      case ELECT_LEADERS ->
          new Table<>(ElectLeadersRequestData::topicPartitions, TopicPartitions::new);
      case ALTER_SHARE_GROUP_OFFSETS ->
          new Table<>(
              AlterShareGroupOffsetsRequestData::topics, AlterShareGroupOffsetsRequestTopic::new);
      case CREATE_PARTITIONS ->
          new Table<>(CreatePartitionsRequestData::topics, CreatePartitionsTopic::new);
      case CREATE_TOPICS ->
          new Table<>(
              CreateTopicsRequestData::topics,
              CreatableTopic::new,
              List.of(
                  new Table<>(CreatableTopic::assignments, CreatableReplicaAssignment::new),
                  new Table<>(CreatableTopic::configs, CreatableTopicConfig::new)));
      case ALTER_CONFIGS ->
          new Table<>(
              AlterConfigsRequestData::resources,
              AlterConfigsResource::new,
              List.of(new Table<>(AlterConfigsResource::configs, AlterableConfig::new)));
      case INCREMENTAL_ALTER_CONFIGS ->
          new Table<>(
              IncrementalAlterConfigsRequestData::resources,
              IncrementalAlterConfigsRequestData.AlterConfigsResource::new,
              List.of(
                  new Table<>(
                      IncrementalAlterConfigsRequestData.AlterConfigsResource::configs,
                      IncrementalAlterConfigsRequestData.AlterableConfig::new)));
      case SHARE_FETCH ->
          new Table<>(
              ShareFetchRequestData::topics,
              FetchTopic::new,
              List.of(new Table<>(FetchTopic::partitions, FetchPartition::new)));
      case SHARE_ACKNOWLEDGE ->
          new Table<>(
              ShareAcknowledgeRequestData::topics,
              AcknowledgeTopic::new,
              List.of(new Table<>(AcknowledgeTopic::partitions, AcknowledgePartition::new)));
      default -> null;
    };
  }
}
