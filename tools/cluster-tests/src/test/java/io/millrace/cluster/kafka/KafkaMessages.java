package io.millrace.cluster.kafka;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.Crc32c;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.message.AlterConfigsRequestData;
import org.apache.kafka.common.message.CreatePartitionsRequestData;
import org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsAssignment;
import org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsTopic;
import org.apache.kafka.common.message.CreateTopicsRequestData;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableTopic;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableTopicConfig;
import org.apache.kafka.common.message.DeleteRecordsRequestData;
import org.apache.kafka.common.message.DeleteRecordsRequestData.DeleteRecordsPartition;
import org.apache.kafka.common.message.DeleteRecordsRequestData.DeleteRecordsTopic;
import org.apache.kafka.common.message.DeleteTopicsRequestData;
import org.apache.kafka.common.message.DeleteTopicsRequestData.DeleteTopicState;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchRequestData.FetchPartition;
import org.apache.kafka.common.message.FetchRequestData.FetchTopic;
import org.apache.kafka.common.message.IncrementalAlterConfigsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataRequestData.MetadataRequestTopic;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestPartition;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestTopic;
import org.apache.kafka.common.message.OffsetDeleteRequestData;
import org.apache.kafka.common.message.OffsetDeleteRequestData.OffsetDeleteRequestPartition;
import org.apache.kafka.common.message.OffsetDeleteRequestData.OffsetDeleteRequestTopic;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestTopic;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.ProduceRequestData.PartitionProduceData;
import org.apache.kafka.common.message.ProduceRequestData.TopicProduceData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.record.internal.DefaultRecord;
import org.apache.kafka.common.record.internal.MemoryRecords;

/** Builds single Kafka requests, valid or not, in the highest version that Millrace serves. */
final class KafkaMessages {

  /** A record of a batch. */
  record Row(long timestamp, String key, int valueBytes) {}

  /** The idempotence fields of a batch. */
  record Sequence(long producerId, int epoch, int first) {
    static final Sequence NONE = new Sequence(-1, -1, -1);
  }

  private KafkaMessages() {}

  static CreatableTopic topic(
      String name, int partitions, int replicas, Map<String, String> configs) {
    var topic =
        new CreatableTopic()
            .setName(name)
            .setNumPartitions(partitions)
            .setReplicationFactor((short) replicas);
    configs.forEach(
        (key, value) ->
            topic.configs().add(new CreatableTopicConfig().setName(key).setValue(value)));
    return topic;
  }

  static CreateTopicsRequestData create(CreatableTopic... topics) {
    var request = new CreateTopicsRequestData();
    Stream.of(topics).forEach(request.topics()::add);
    return request;
  }

  static ApiMessage create(String name, String config, String value) {
    return create(topic(name, 1, 1, Map.of(config, value)));
  }

  static ApiMessage delete(String... topics) {
    return new DeleteTopicsRequestData()
        .setTimeoutMs(60_000)
        .setTopics(Stream.of(topics).map(name -> new DeleteTopicState().setName(name)).toList());
  }

  static ApiMessage grow(String topic, int count, List<Integer> brokersOfAdded) {
    var item = new CreatePartitionsTopic().setName(topic).setCount(count);
    item.setAssignments(
        brokersOfAdded == null
            ? null
            : brokersOfAdded.stream()
                .map(id -> new CreatePartitionsAssignment().setBrokerIds(List.of(id)))
                .toList());
    var request = new CreatePartitionsRequestData().setTimeoutMs(60_000);
    request.topics().add(item);
    return request;
  }

  static ApiMessage metadata(String topic, boolean create) {
    return new MetadataRequestData()
        .setTopics(List.of(new MetadataRequestTopic().setName(topic)))
        .setAllowAutoTopicCreation(create)
        .setIncludeTopicAuthorizedOperations(true);
  }

  static IncrementalAlterConfigsRequestData alter(
      String topic, OpType operation, String name, String value) {
    var resource = new IncrementalAlterConfigsRequestData.AlterConfigsResource();
    resource.setResourceType(ConfigResource.Type.TOPIC.id()).setResourceName(topic);
    resource
        .configs()
        .add(
            new IncrementalAlterConfigsRequestData.AlterableConfig()
                .setName(name)
                .setValue(value)
                .setConfigOperation(operation.id()));
    var request = new IncrementalAlterConfigsRequestData();
    request.resources().add(resource);
    return request;
  }

  static ApiMessage replaceConfigs(String topic, String name, String value) {
    var resource = new AlterConfigsRequestData.AlterConfigsResource();
    resource.setResourceType(ConfigResource.Type.TOPIC.id()).setResourceName(topic);
    resource
        .configs()
        .add(new AlterConfigsRequestData.AlterableConfig().setName(name).setValue(value));
    var request = new AlterConfigsRequestData();
    request.resources().add(resource);
    return request;
  }

  static ApiMessage describeConfigs(String topic) {
    var resource = new DescribeConfigsResource().setResourceType(ConfigResource.Type.TOPIC.id());
    return new DescribeConfigsRequestData()
        .setResources(List.of(resource.setResourceName(topic).setConfigurationKeys(null)));
  }

  /** Encodes a batch without the checks of Kafka's builder, which rejects a negative timestamp. */
  static ByteBuffer batch(Sequence sequence, List<Row> rows) {
    var records = new ByteArrayOutputStream();
    long base = rows.get(0).timestamp;
    try {
      for (int i = 0; i < rows.size(); i++) {
        Row row = rows.get(i);
        ByteBuffer key = row.key == null ? null : UTF_8.encode(row.key);
        DefaultRecord.writeTo(
            new DataOutputStream(records),
            i,
            row.timestamp - base,
            key,
            ByteBuffer.allocate(row.valueBytes),
            new RecordHeader[0]);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    ByteBuffer batch = ByteBuffer.allocate(BatchHeader.SIZE + records.size());
    batch.putLong(0).putInt(batch.capacity() - BatchHeader.LOG_OVERHEAD).putInt(-1);
    batch.put(BatchHeader.MAGIC).putInt(0).putShort((short) 0).putInt(rows.size() - 1);
    batch.putLong(base).putLong(rows.stream().mapToLong(Row::timestamp).max().orElseThrow());
    batch.putLong(sequence.producerId).putShort((short) sequence.epoch).putInt(sequence.first);
    return seal(batch.putInt(rows.size()).put(records.toByteArray()).flip());
  }

  /** Corrects the checksum after a change. */
  static ByteBuffer seal(ByteBuffer batch) {
    return batch.putInt(
        BatchHeader.CRC_OFFSET,
        Crc32c.of(batch.duplicate().position(BatchHeader.ATTRIBUTES_OFFSET)));
  }

  static ProduceRequestData produce(String topic, int partition, ByteBuffer batch) {
    var item =
        new PartitionProduceData()
            .setIndex(partition)
            .setRecords(MemoryRecords.readableRecords(batch));
    var request = new ProduceRequestData().setAcks((short) -1).setTimeoutMs(60_000);
    request.topicData().add(new TopicProduceData().setName(topic).setPartitionData(List.of(item)));
    return request;
  }

  static ApiMessage produce(String topic, Row row) {
    return produce(topic, 0, batch(Sequence.NONE, List.of(row)));
  }

  static ApiMessage fetch(String topic, int partition, long offset) {
    var item =
        new FetchPartition()
            .setPartition(partition)
            .setFetchOffset(offset)
            .setPartitionMaxBytes(8 << 20);
    return new FetchRequestData()
        .setTopics(List.of(new FetchTopic().setTopic(topic).setPartitions(List.of(item))));
  }

  static ApiMessage listOffsets(String topic, int partition, long timestamp) {
    var item = new ListOffsetsPartition().setPartitionIndex(partition).setTimestamp(timestamp);
    return new ListOffsetsRequestData()
        .setReplicaId(-1)
        .setTopics(List.of(new ListOffsetsTopic().setName(topic).setPartitions(List.of(item))));
  }

  static ApiMessage deleteRecords(String topic, int partition, long offset) {
    var item = new DeleteRecordsPartition().setPartitionIndex(partition).setOffset(offset);
    return new DeleteRecordsRequestData()
        .setTimeoutMs(60_000)
        .setTopics(List.of(new DeleteRecordsTopic().setName(topic).setPartitions(List.of(item))));
  }

  static OffsetCommitRequestData commit(
      String group, String topic, OffsetCommitRequestPartition item) {
    return new OffsetCommitRequestData()
        .setGroupId(group)
        .setTopics(
            List.of(new OffsetCommitRequestTopic().setName(topic).setPartitions(List.of(item))));
  }

  static OffsetCommitRequestData commit(String group, String topic, int partition, long offset) {
    return commit(
        group,
        topic,
        new OffsetCommitRequestPartition().setPartitionIndex(partition).setCommittedOffset(offset));
  }

  /** Without a topic, lists all offsets of the group. */
  static OffsetFetchRequestData fetchOffsets(String group, String topic, Integer... partitions) {
    var item =
        new OffsetFetchRequestTopic().setName(topic).setPartitionIndexes(List.of(partitions));
    return new OffsetFetchRequestData()
        .setGroupId(group)
        .setTopics(topic == null ? null : List.of(item));
  }

  static ApiMessage deleteOffset(String group, String topic, int partition) {
    var request = new OffsetDeleteRequestData().setGroupId(group);
    request
        .topics()
        .add(
            new OffsetDeleteRequestTopic()
                .setName(topic)
                .setPartitions(
                    List.of(new OffsetDeleteRequestPartition().setPartitionIndex(partition))));
    return request;
  }
}
