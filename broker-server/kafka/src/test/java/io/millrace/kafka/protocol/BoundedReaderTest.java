package io.millrace.kafka.protocol;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.ByteBuffer;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import net.jqwik.api.Assume;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ElectLeadersRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.utils.ImplicitLinkedHashCollection;

/** Builds requests from Kafka's schemas, and checks which of them are decoded. */
class BoundedReaderTest {

  private static final int TOPICS = 12_000;

  @Example
  void requestMayListEverythingInItsCluster() {
    String apis =
        """
    PRODUCE FETCH METADATA LIST_OFFSETS OFFSET_FOR_LEADER_EPOCH OFFSET_COMMIT OFFSET_FETCH
    OFFSET_DELETE TXN_OFFSET_COMMIT ADD_PARTITIONS_TO_TXN CREATE_TOPICS DELETE_TOPICS
    CREATE_PARTITIONS DELETE_RECORDS DESCRIBE_CONFIGS ALTER_CONFIGS INCREMENTAL_ALTER_CONFIGS
    DESCRIBE_LOG_DIRS ELECT_LEADERS ALTER_PARTITION_REASSIGNMENTS LIST_PARTITION_REASSIGNMENTS
    DESCRIBE_PRODUCERS FIND_COORDINATOR DESCRIBE_GROUPS DELETE_GROUPS SHARE_FETCH
    SHARE_ACKNOWLEDGE ALTER_SHARE_GROUP_OFFSETS DELETE_SHARE_GROUP_OFFSETS
    """;
    for (String name : apis.split("\\s+", 0)) {
      ApiKeys api = ApiKeys.valueOf(name);
      short version = newestVersion(api);
      ByteBuffer request = request(api, version, TOPICS, 1);
      assertRoundTrip(api, version, request);
      assertThatThrownBy(() -> read(api, version, request, 0))
          .as(name)
          .hasMessageContaining("the limit is 10000");
    }
  }

  @Property
  void tablesKeepAllPartitionsInEveryVersion(@ForAll ApiKeys api) {
    for (short version = api.oldestVersion();
        Table.of(api) != null && version <= newestVersion(api);
        version++) {
      assertRoundTrip(api, version, request(api, version, 2, 1000));
      assertRoundTrip(api, version, request(api, version, 2, 0));
    }
  }

  /** Fails if a new release of Kafka turns a list that may be long into a hash table. */
  @Property
  void hashTableIsEitherDeclaredOrShort(@ForAll ApiKeys api) {
    Assume.that(api.hasValidVersion());
    long tables =
        Stream.of(api.messageType.newRequest().getClass().getClasses())
            .filter(ImplicitLinkedHashCollection.class::isAssignableFrom)
            .count();
    if (Table.of(api) != null) {
      int inUnsupportedVersions = api == ApiKeys.ADD_PARTITIONS_TO_TXN ? 1 : 0;
      assertThat(tables).isEqualTo(1L + Table.of(api).nested().size() + inUnsupportedVersions);
    } else if (tables > 0) {
      short version = newestVersion(api);
      assertThatThrownBy(() -> read(api, version, request(api, version, 401, 1), TOPICS))
          .hasMessageContaining("the limit is 400");
    }
  }

  @Example
  void nullTableStaysNull() {
    var all = new ElectLeadersRequestData().setTopicPartitions(null);
    assertRoundTrip(ApiKeys.ELECT_LEADERS, (short) 2, encode(all, (short) 2));
  }

  @Example
  void numberedNamesFitButCollidingOnesDoNot() {
    for (int count = 8191; count < 150_000; count = 2 * count + 1) {
      fill(count, i -> "table" + i);
      fill(count, i -> "tenant-" + i + ".orders");
    }
    // "Aa" and "BB" have the same hash code.
    assertThatThrownBy(
            () ->
                fill(
                    8000,
                    i -> Integer.toBinaryString(8192 + i).replace("0", "Aa").replace("1", "BB")))
        .isInstanceOf(CloseConnectionException.class);
  }

  private static void fill(int count, IntFunction<String> names) {
    HashTables.fill(
        new ElectLeadersRequestData().topicPartitions(),
        IntStream.range(0, count)
            .mapToObj(i -> new ElectLeadersRequestData.TopicPartitions().setTopic(names.apply(i)))
            .toList());
  }

  private static short newestVersion(ApiKeys api) {
    return api == ApiKeys.ADD_PARTITIONS_TO_TXN ? 3 : api.latestVersion();
  }

  private static void assertRoundTrip(ApiKeys api, short version, ByteBuffer request) {
    assertThat(encode(read(api, version, request, TOPICS), version))
        .as("%s %s", api, version)
        .isEqualTo(request);
  }

  private static ByteBuffer encode(ApiMessage message, short version) {
    return MessageUtil.toByteBufferAccessor(message, version).buffer();
  }

  private static ApiMessage read(ApiKeys api, short version, ByteBuffer request, int clusterSize) {
    return new BoundedReader(
            request.duplicate(), api, version, true, () -> clusterSize, Long.MAX_VALUE)
        .readBody()
        .data();
  }

  private static ByteBuffer request(ApiKeys api, short version, int outerLength, int innerLength) {
    var body =
        (Struct) valueOf(api.messageType.requestSchemas()[version], 0, outerLength, innerLength);
    ByteBuffer bytes = ByteBuffer.allocate(body.sizeOf());
    body.writeTo(bytes);
    return bytes.flip();
  }

  private static Object valueOf(Type type, int index, int length, int innerLength) {
    if (type instanceof Schema schema) {
      var struct = new Struct(schema);
      for (BoundField field : schema.fields()) {
        struct.set(field, valueOf(field.def.type, index, length, innerLength));
      }
      return struct;
    } else if (type.isArray()) {
      Type element = type.arrayElementType().orElseThrow();
      return IntStream.range(0, length)
          .mapToObj(i -> valueOf(element, i, innerLength, 1))
          .toArray();
    } else if (type.equals(Type.STRING) || type.equals(Type.COMPACT_STRING)) {
      return "topic-" + index;
    } else if (type.equals(Type.UUID)) {
      return new Uuid(1, index);
    } else if (type.equals(Type.INT32)) {
      return index;
    } else if (type.equals(Type.COMPACT_BYTES)) {
      return ByteBuffer.allocate(0);
    }
    return type.isNullable() ? null : type.read(ByteBuffer.allocate(Long.BYTES));
  }
}
