package io.millrace.cluster.kafka;

import static io.millrace.cluster.kafka.KafkaMessages.alter;
import static io.millrace.cluster.kafka.KafkaMessages.batch;
import static io.millrace.cluster.kafka.KafkaMessages.commit;
import static io.millrace.cluster.kafka.KafkaMessages.create;
import static io.millrace.cluster.kafka.KafkaMessages.delete;
import static io.millrace.cluster.kafka.KafkaMessages.deleteOffset;
import static io.millrace.cluster.kafka.KafkaMessages.deleteRecords;
import static io.millrace.cluster.kafka.KafkaMessages.describeConfigs;
import static io.millrace.cluster.kafka.KafkaMessages.fetch;
import static io.millrace.cluster.kafka.KafkaMessages.fetchOffsets;
import static io.millrace.cluster.kafka.KafkaMessages.grow;
import static io.millrace.cluster.kafka.KafkaMessages.listOffsets;
import static io.millrace.cluster.kafka.KafkaMessages.metadata;
import static io.millrace.cluster.kafka.KafkaMessages.produce;
import static io.millrace.cluster.kafka.KafkaMessages.replaceConfigs;
import static io.millrace.cluster.kafka.KafkaMessages.seal;
import static io.millrace.cluster.kafka.KafkaMessages.topic;

import io.millrace.cluster.kafka.KafkaMessages.Row;
import io.millrace.cluster.kafka.KafkaMessages.Sequence;
import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableReplicaAssignment;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableTopic;
import org.apache.kafka.common.message.DeleteGroupsRequestData;
import org.apache.kafka.common.message.DescribeGroupsRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestPartition;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestTopics;
import org.apache.kafka.common.protocol.ApiMessage;

/**
 * Generates a sequence of admin, produce, fetch and commit requests for a few topics and groups.
 * Many are invalid, by their values or by coming at the wrong time. None is meant to meet one of
 * the known differences in {@link KafkaDifferentialIT}.
 */
final class KafkaScript {

  /** Configs that do not delete records, whatever the time. */
  private static final List<String> DATA_CONFIGS =
      List.of(
          "message.timestamp.type=LogAppendTime",
          "message.timestamp.type=CreateTime",
          "message.timestamp.before.max.ms=3600000",
          "message.timestamp.after.max.ms=999999999999",
          "max.message.bytes=200",
          "max.message.bytes=5000",
          "min.insync.replicas=2",
          "flush.messages=1",
          "flush.ms=100");

  private static final List<String> CONFIG_NAMES =
      List.of(
          "cleanup.policy",
          "compression.lz4.level",
          "compression.type",
          "delete.retention.ms",
          "file.delete.delay.ms",
          "flush.messages",
          "flush.ms",
          "index.interval.bytes",
          "max.message.bytes",
          "message.timestamp.after.max.ms",
          "message.timestamp.before.max.ms",
          "message.timestamp.type",
          "min.cleanable.dirty.ratio",
          "min.compaction.lag.ms",
          "min.insync.replicas",
          "no.such.config",
          "preallocate",
          "retention.bytes",
          "retention.ms",
          "segment.bytes",
          "segment.index.bytes",
          "segment.jitter.ms",
          "segment.ms");

  private static final List<String> CONFIG_VALUES =
      List.of(
          "-2",
          "-1",
          "0",
          "1",
          " 9 ",
          "0.25",
          "2097152",
          "2147483647",
          "9999999999999",
          "9223372036854775807",
          "FALSE",
          "soon",
          "zstd",
          "LogAppendTime",
          "compact",
          "delete, compact");

  private final Random random;
  private final String prefix;
  private final long now = System.currentTimeMillis();

  /** The sequence that each producer would use next in a partition if every batch were accepted. */
  private final Map<String, Integer> sequences = new HashMap<>();

  private ApiMessage lastProduce;
  private int keys;
  private int epoch;

  /** After that, Kafka can report a deleted record as the one with the largest timestamp. */
  private final Set<String> trimmed = new HashSet<>();

  KafkaScript(long seed) {
    random = new Random(seed);
    prefix = UUID.randomUUID().toString();
  }

  /** The topics that get records. Only the first is compacted, and never grows. */
  private List<String> dataTopics() {
    return List.of(prefix + "-table", "__" + prefix, "-" + prefix);
  }

  List<ApiMessage> setUp() {
    return List.of(
        create(
            topic(
                dataTopics().get(0),
                1,
                1,
                Map.of("cleanup.policy", pick("compact", "compact,delete")))),
        create(topic(dataTopics().get(1), 2, -1, Map.of())),
        create(topic(prefix + "-configs", 1, 1, Map.of())),
        commit(prefix, dataTopics().get(0), 0, 0));
  }

  ApiMessage tearDown() {
    return delete(
        Stream.concat(dataTopics().stream(), Stream.of(prefix + "-configs", prefix + "-new"))
            .toArray(String[]::new));
  }

  ApiMessage next() {
    return switch (random.nextInt(10)) {
      case 0 -> topicRequest();
      case 1, 2 -> configRequest();
      case 3, 4, 5 -> produceRequest();
      case 6, 7 -> readRequest();
      default -> groupRequest();
    };
  }

  private ApiMessage topicRequest() {
    String name =
        random.nextInt(5) == 0
            ? pick("", ".", "a b", "x".repeat(250))
            : dataTopics().get(1 + random.nextInt(2));
    return switch (random.nextInt(7)) {
      case 0 ->
          create(topic(name, pick(-2, -1, 0, 1, 2), pick(-1, 0, 1, 1, 1, 3), Map.of()))
              .setValidateOnly(random.nextInt(4) == 0);
      case 1 -> create(assigned(name));
      case 2 -> random.nextBoolean() ? delete(name) : delete(name, name);
      case 3 ->
          grow(name, pick(0, 1, 2, 3), pick(null, null, List.of(1), List.of(1, 1), List.of(7)));
      case 4 -> create(topic(name, 1, 1, Map.of()), topic(name, 2, 1, Map.of()));
      default -> metadata(name, false);
    };
  }

  private CreatableTopic assigned(String name) {
    CreatableTopic topic = topic(name, pick(-1, -1, -1, 1), -1, Map.of());
    for (int partition : pick(List.of(0), List.of(1, 0), List.of(0, 2))) {
      topic
          .assignments()
          .add(
              new CreatableReplicaAssignment()
                  .setPartitionIndex(partition)
                  .setBrokerIds(
                      pick(List.of(1), List.of(1), List.of(1, 1), List.of(7), List.of())));
    }
    return topic;
  }

  private ApiMessage configRequest() {
    String topic = prefix + "-configs";
    String name = pick(CONFIG_NAMES);
    String value = pick(CONFIG_VALUES);
    return switch (random.nextInt(12)) {
      case 0, 1 -> {
        String[] config = pick(DATA_CONFIGS).split("=");
        yield alter(
            pick(dataTopics()), pick(OpType.SET, OpType.SET, OpType.DELETE), config[0], config[1]);
      }
      case 2 ->
          create(
                  topic(
                      prefix + "-new",
                      1,
                      1,
                      Collections.singletonMap(name, pick(null, value, value))))
              .setValidateOnly(true);
      case 3 -> replaceConfigs(topic, name, value);
      case 4 -> alter(topic, OpType.DELETE, name, null);
      case 5 ->
          alter(
              topic,
              pick(OpType.APPEND, OpType.SUBTRACT),
              pick("cleanup.policy", "retention.ms"),
              pick("shred", "x"));
      case 6, 7 -> describeConfigs(pick(topic, topic, pick(dataTopics())));
      default -> alter(topic, OpType.SET, name, value).setValidateOnly(random.nextInt(5) == 0);
    };
  }

  private ApiMessage produceRequest() {
    if (lastProduce != null && random.nextInt(8) == 0) {
      return lastProduce;
    }
    String topic = pick(dataTopics());
    int partition = pick(0, 0, 0, 1, 5);
    epoch += random.nextInt(20) == 0 ? 1 : 0;
    int damage = random.nextInt(20);
    // A batch has one kind of fault, because brokers need not look for them in the same order.
    List<Row> rows = Stream.generate(() -> row(damage > 3)).limit(1 + random.nextInt(3)).toList();
    int next = sequences.merge(topic + partition, rows.size(), Integer::sum) - rows.size();
    Sequence sequence =
        random.nextBoolean()
            ? Sequence.NONE
            : new Sequence(pick(7, 7, 8), epoch, pick(next, next, 0, 1));
    ByteBuffer batch = batch(sequence, rows);
    switch (damage) {
      case 0 -> seal(batch.putLong(BatchHeader.MAX_TIMESTAMP_OFFSET, pick(-1L, 5L, now)));
      case 1 -> batch.putInt(BatchHeader.CRC_OFFSET, 1);
      case 2 -> seal(batch.putInt(BatchHeader.LAST_OFFSET_DELTA_OFFSET, 9));
      case 3 ->
          seal(batch.putShort(BatchHeader.ATTRIBUTES_OFFSET, (short) BatchHeader.CONTROL_BIT));
      default -> {}
    }
    if (damage == 4) {
      return produce(dataTopics().get(0), 0, batch).setAcks((short) 2);
    }
    lastProduce = produce(topic, partition, batch).setAcks(pick((short) -1, (short) 1));
    return lastProduce;
  }

  private Row row(boolean mayBeOdd) {
    long recent = now - 600_000 - random.nextInt(5);
    return switch (mayBeOdd ? random.nextInt(12) : -1) {
      case 0 -> new Row(pick(-1L, 1000L, now + 172_800_000), "key" + keys++, 10);
      case 1 -> new Row(recent, null, 10);
      case 2 -> new Row(recent, "key" + keys++, 6000);
      default -> new Row(recent, "key" + keys++, 10);
    };
  }

  private ApiMessage readRequest() {
    String topic = pick(dataTopics());
    int partition = pick(0, 0, 0, 1, 5);
    return switch (random.nextInt(7)) {
      case 0 -> {
        trimmed.add(topic);
        yield deleteRecords(topic, partition, pick(-2L, -1L, 0L, 1L, 1000L));
      }
      case 1, 2, 3 ->
          listOffsets(
              topic,
              partition,
              pick(
                  -1L,
                  -2L,
                  trimmed.contains(topic) ? -1L : -3L,
                  -4L,
                  0L,
                  now - 600_002,
                  Long.MAX_VALUE));
      default -> fetch(topic, partition, pick(-1L, 0L, 0L, 1L, 3L, 1000L));
    };
  }

  private ApiMessage groupRequest() {
    String group = pick(prefix, prefix, "shop::" + prefix, "Übung / " + prefix);
    String topic = pick(dataTopics());
    int partition = pick(0, 0, 1, 5);
    var offset =
        new OffsetCommitRequestPartition()
            .setPartitionIndex(partition)
            .setCommittedOffset(pick(-2L, 0L, 1L, 1000L, Long.MAX_VALUE))
            .setCommittedLeaderEpoch(pick(-1, 3))
            .setCommittedMetadata(pick(null, "", "note"));
    return switch (random.nextInt(12)) {
      case 0 -> new DeleteGroupsRequestData().setGroupsNames(List.of(group));
      case 1 ->
          new DescribeGroupsRequestData()
              .setGroups(List.of(group))
              .setIncludeAuthorizedOperations(true);
      case 2 -> deleteOffset(group, topic, partition);
      case 3 ->
          commit(group, topic, offset).setMemberId("stranger").setGenerationIdOrMemberEpoch(1);
      case 4 -> pick(fetchOffsets(group, null), KafkaRule.fetchOffsets(group, null));
      case 5 -> {
        var request = commit(group, dataTopics().get(0), new OffsetCommitRequestPartition());
        var large =
            commit(group, dataTopics().get(1), offset.setCommittedMetadata("x".repeat(4097)));
        yield request.setTopics(List.of(request.topics().get(0), large.topics().get(0)));
      }
      case 6 -> fetchOffsets(group, topic, partition);
      case 7 -> {
        var topics = new OffsetFetchRequestTopics().setName(topic);
        yield KafkaRule.fetchOffsets(
            group, List.of(topics.setPartitionIndexes(List.of(partition))));
      }
      default -> commit(group, topic, offset);
    };
  }

  private <T> T pick(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }

  @SafeVarargs
  private <T> T pick(T first, T second, T... others) {
    int index = random.nextInt(2 + others.length);
    return index == 0 ? first : index == 1 ? second : others[index - 2];
  }
}
