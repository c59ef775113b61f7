package io.millrace.cluster.kafka;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.tools.FreePorts;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import java.util.zip.CRC32C;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.message.AlterConfigsRequestData;
import org.apache.kafka.common.message.AlterConfigsRequestData.AlterConfigsResource;
import org.apache.kafka.common.message.AlterConfigsRequestData.AlterableConfig;
import org.apache.kafka.common.message.AlterConfigsResponseData;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.DeleteGroupsRequestData;
import org.apache.kafka.common.message.DeleteGroupsResponseData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchRequestData.FetchPartition;
import org.apache.kafka.common.message.FetchRequestData.FetchTopic;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.HeartbeatRequestData;
import org.apache.kafka.common.message.HeartbeatResponseData;
import org.apache.kafka.common.message.JoinGroupRequestData;
import org.apache.kafka.common.message.JoinGroupResponseData;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataRequestData.MetadataRequestTopic;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestPartition;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestTopic;
import org.apache.kafka.common.message.OffsetCommitResponseData;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.ProduceRequestData.PartitionProduceData;
import org.apache.kafka.common.message.ProduceRequestData.TopicProduceData;
import org.apache.kafka.common.message.ProduceResponseData;
import org.apache.kafka.common.message.SyncGroupRequestData;
import org.apache.kafka.common.message.UnregisterBrokerRequestData;
import org.apache.kafka.common.message.UnregisterBrokerResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Sends the Kafka listener requests that the Java client would not send. */
class KafkaWireIT {

  private static ClusterFixture cluster;
  private static MillraceClient client;
  private static int forwardedPort;

  private final Deque<RequestHeader> unanswered = new ArrayDeque<>();
  private final String topic = UUID.randomUUID().toString();
  private Socket socket;
  private int correlation;

  @BeforeAll
  static void start() throws IOException {
    forwardedPort = FreePorts.find(1);
    cluster =
        ClusterFixture.builder()
            .brokers(1)
            .kafka()
            .setting("kafka.advertised", "broker.invalid:0")
            .setting("kafka.forwarded.listen", "127.0.0.1:" + forwardedPort)
            .setting("auto.create.topics.enable", false)
            .start();
    client = cluster.connect();
  }

  @AfterAll
  static void stop() throws IOException {
    client.close();
    cluster.close();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  @BeforeEach
  void connect() throws IOException {
    socket = new Socket("127.0.0.1", cluster.broker(1).kafkaAddress().port());
    socket.setSoTimeout((int) ClusterFixture.WAIT_MILLIS);
    socket.setTcpNoDelay(true);
  }

  @AfterEach
  void disconnect() throws IOException {
    socket.close();
  }

  @ParameterizedTest
  @CsvSource({
    "HTTP, 474554202f20",
    "TLS, 160301020001",
    "negative size, ffffffff",
    "one byte too large, 06400001",
    "empty frame, 00000000",
    "unknown API, 0000000a7fff000000000001ffff",
    "huge array, 0000000e0003000100000001ffff7fffffff"
  })
  void garbageClosesTheConnection(String name, String hex) throws IOException {
    socket.getOutputStream().write(HexFormat.of().parseHex(hex));
    assertThat(socket.getInputStream().read()).as(name).isEqualTo(-1);
  }

  @Test
  void newerClientLearnsTheSupportedVersions() throws IOException {
    for (byte next : HexFormat.of().parseHex("0000000b0012006300000007ffff00")) {
      socket.getOutputStream().write(next);
    }
    unanswered.add(new RequestHeader(ApiKeys.API_VERSIONS, (short) 0, "", 7));
    var response = (ApiVersionsResponseData) receive();
    assertThat(response.errorCode()).isEqualTo(Errors.UNSUPPORTED_VERSION.code());
    assertThat(response.apiKeys().find(ApiKeys.API_VERSIONS.id).maxVersion()).isEqualTo((short) 4);
  }

  @Test
  void rejectsUnsupportedApis() throws IOException {
    send(new UnregisterBrokerRequestData(), 0);
    assertThat(((UnregisterBrokerResponseData) receive()).errorCode())
        .isEqualTo(Errors.UNSUPPORTED_VERSION.code());
  }

  @Test
  void autoCreationCanBeDisabled() throws IOException {
    send(
        new MetadataRequestData().setTopics(List.of(new MetadataRequestTopic().setName(topic))), 0);
    assertThat(((MetadataResponseData) receive()).topics().find(topic).errorCode())
        .isEqualTo(Errors.UNKNOWN_TOPIC_OR_PARTITION.code());
  }

  @Test
  void immediateErrorsDoNotOvertakeAcks() throws IOException {
    createTopic();
    for (int i = 0; i < 100; i++) {
      produce(1, batch(i));
      produce(1, MemoryRecords.EMPTY);
    }
    for (int i = 0; i < 100; i++) {
      assertThat(ack(Errors.NONE)).isEqualTo(i);
      ack(Errors.INVALID_RECORD);
    }
  }

  /** The total exceeds the bytes that a partition accepts at once. */
  @Test
  void producerWithoutAcksIsSlowedAndLosesNothing() throws IOException {
    createTopic();
    for (int i = 0; i < 100; i++) {
      produce(0, MemoryRecords.withRecords(Compression.NONE, new SimpleRecord(new byte[900_000])));
      unanswered.clear();
    }
    produce(1, batch(0));
    assertThat(ack(Errors.NONE)).isEqualTo(100);

    produce(0, MemoryRecords.EMPTY);
    assertThat(socket.getInputStream().read()).as("an error disconnects").isEqualTo(-1);
  }

  @Test
  void onlyARealGapIsASequenceError() throws IOException {
    produce(-1, batch(0));
    ack(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    createTopic();
    for (int sequence : List.of(1, 0, 1, 0)) {
      produce(-1, batch(sequence));
    }
    ack(Errors.NOT_ENOUGH_REPLICAS);
    assertThat(List.of(ack(Errors.NONE), ack(Errors.NONE), ack(Errors.NONE)))
        .containsExactly(0L, 1L, 0L);
    produce(-1, batch(3));
    ack(Errors.OUT_OF_ORDER_SEQUENCE_NUMBER);
  }

  @Test
  void anUnknownProducerResumesAlsoWhereTheLeaderStampsRecords() throws IOException {
    client
        .admin()
        .createTopic(TopicSpec.builder(topic).set("timestamp-type", "append").build())
        .join();
    produce(-1, batch(5));
    receive(); // A retriable error, unless the partition is in its first term.

    produce(-1, batch(5));

    assertThat(ack(Errors.NONE)).isZero();
    assertThat(((MemoryRecords) fetch(-1).records()).firstBatch().maxTimestamp())
        .isGreaterThan(1234);
  }

  @Test
  void acceptsTheBatchHeadersOfKafkaJsAndSarama() throws IOException {
    createTopic();
    ByteBuffer bytes = batch(0).buffer();
    bytes.putLong(BatchHeader.PRODUCER_ID_OFFSET, -1).putLong(BatchHeader.MAX_TIMESTAMP_OFFSET, -1);
    var crc = new CRC32C();
    crc.update(bytes.duplicate().position(BatchHeader.ATTRIBUTES_OFFSET));
    produce(
        1,
        MemoryRecords.readableRecords(bytes.putInt(BatchHeader.CRC_OFFSET, (int) crc.getValue())));
    ack(Errors.NONE);

    var stored = ((MemoryRecords) fetch(-1).records()).firstBatch();
    stored.ensureValid();
    assertThat(stored.maxTimestamp()).isEqualTo(1234);
  }

  @Test
  void fetchChecksTheLeaderEpoch() throws IOException {
    createTopic();
    produce(1, batch(0));
    ack(Errors.NONE);
    int epoch = ((MemoryRecords) fetch(-1).records()).firstBatch().partitionLeaderEpoch();

    assertThat(fetch(epoch).highWatermark()).isEqualTo(1);
    assertThat(fetch(epoch - 1).errorCode()).isEqualTo(Errors.FENCED_LEADER_EPOCH.code());
    assertThat(fetch(epoch + 1).errorCode()).isEqualTo(Errors.UNKNOWN_LEADER_EPOCH.code());
  }

  @Test
  void legacyAlterConfigsResetsOmittedConfigs() throws IOException {
    createTopic();
    for (String name : List.of("retention.ms", "retention.bytes")) {
      var resource = new AlterConfigsResource().setResourceType((byte) 2).setResourceName(topic);
      resource.configs().add(new AlterableConfig().setName(name).setValue("20000000"));
      var request = new AlterConfigsRequestData();
      request.resources().add(resource);
      send(request, 0);
      assertThat(((AlterConfigsResponseData) receive()).responses().get(0).errorCode()).isZero();
    }
    var settings = cluster.broker(1).metadata().state().topic(topic).settings();
    assertThat(settings.getRetentionMillis()).isZero();
    assertThat(settings.getRetentionBytes()).isEqualTo(20_000_000);
  }

  @Test
  void portForwardReplacesTheAdvertisedHost() throws IOException {
    assertThat(advertisedHost()).isEqualTo("broker.invalid");
    socket.close();
    socket = new Socket("127.0.0.1", forwardedPort);
    assertThat(advertisedHost()).isEqualTo("127.0.0.1");
  }

  @Test
  void commitOnAnAbandonedConnectionIsRejected() throws IOException {
    createTopic();
    JoinGroupResponseData member = joinGroup();
    assertThat(commit(member)).isEqualTo(Errors.NONE);
    try (Socket abandoned = socket) {
      connect();
      assertThat(commit(member)).isEqualTo(Errors.NONE);
      socket.close();
      socket = abandoned;
      assertThat(commit(member)).isEqualTo(Errors.COORDINATOR_NOT_AVAILABLE);
    }
  }

  @Test
  void aMemberWithoutARebalanceTimeoutHasItsSessionToSync() throws IOException {
    JoinGroupResponseData member = joinWithoutSync(1);
    var heartbeat =
        new HeartbeatRequestData()
            .setGroupId(topic)
            .setMemberId(member.memberId())
            .setGenerationId(member.generationId());
    Awaitility.await()
        .during(Duration.ofMillis(500))
        .until(
            () -> {
              send(heartbeat, 0);
              return ((HeartbeatResponseData) receive()).errorCode()
                  != Errors.UNKNOWN_MEMBER_ID.code();
            });
  }

  /** A slow machine can only make the wait longer, so it cannot fail this test. */
  @Test
  void groupCanBeDeletedAsSoonAsItsLastSessionHasExpired() throws IOException {
    int sessionMillis = 500;
    joinWithoutSync(0, sessionMillis);
    Awaitility.await().pollDelay(Duration.ofMillis(sessionMillis + 1)).until(() -> true);

    send(new DeleteGroupsRequestData().setGroupsNames(List.of(topic)), 0);

    short error = ((DeleteGroupsResponseData) receive()).results().find(topic).errorCode();
    assertThat(Errors.forCode(error)).isEqualTo(Errors.NONE);
  }

  private JoinGroupResponseData joinWithoutSync(int version) throws IOException {
    return joinWithoutSync(version, 120_000);
  }

  private JoinGroupResponseData joinWithoutSync(int version, int sessionMillis) throws IOException {
    var join =
        new JoinGroupRequestData()
            .setGroupId(topic)
            .setProtocolType("test")
            .setRebalanceTimeoutMs(0)
            .setSessionTimeoutMs(sessionMillis);
    join.protocols().add(new JoinGroupRequestData.JoinGroupRequestProtocol().setName("test"));
    JoinGroupResponseData member;
    do {
      send(join, version);
      member = (JoinGroupResponseData) receive();
    } while (Errors.forCode(member.errorCode()).exception() instanceof RetriableException);
    return member;
  }

  private JoinGroupResponseData joinGroup() throws IOException {
    JoinGroupResponseData member = joinWithoutSync(0);
    send(
        new SyncGroupRequestData()
            .setGroupId(topic)
            .setMemberId(member.memberId())
            .setGenerationId(member.generationId()),
        0);
    receive();
    return member;
  }

  @ParameterizedTest
  @CsvSource({"8, ILLEGAL_GENERATION", "9, GROUP_ID_NOT_FOUND"})
  void memberOfAMissingGroupCannotCommit(int version, Errors expected) throws Exception {
    client.admin().createTopic(TopicSpec.of(topic, 1, 1)).get();
    send(KafkaMessages.commit(topic, topic, 0, 0).setGenerationIdOrMemberEpoch(1), version);
    var response = (OffsetCommitResponseData) receive();
    assertThat(response.topics().get(0).partitions().get(0).errorCode()).isEqualTo(expected.code());
  }

  private Errors commit(JoinGroupResponseData member) throws IOException {
    var request =
        new OffsetCommitRequestData()
            .setGroupId(topic)
            .setMemberId(member.memberId())
            .setGenerationIdOrMemberEpoch(member.generationId());
    var partitions = List.of(new OffsetCommitRequestPartition());
    request.topics().add(new OffsetCommitRequestTopic().setName(topic).setPartitions(partitions));
    send(request, 2);
    var response = (OffsetCommitResponseData) receive();
    return Errors.forCode(response.topics().get(0).partitions().get(0).errorCode());
  }

  private String advertisedHost() throws IOException {
    send(new MetadataRequestData(), 1);
    return ((MetadataResponseData) receive()).brokers().find(1).host();
  }

  private void createTopic() {
    client.admin().createTopic(TopicSpec.of(topic, 1, 1)).join();
  }

  private static MemoryRecords batch(int sequence) {
    return MemoryRecords.withIdempotentRecords(
        Compression.NONE, 7, (short) 0, sequence, new SimpleRecord(1234, new byte[1]));
  }

  private void produce(int acks, MemoryRecords records) throws IOException {
    var request = new ProduceRequestData().setAcks((short) acks).setTimeoutMs(60_000);
    var partitions = List.of(new PartitionProduceData().setRecords(records));
    request.topicData().add(new TopicProduceData().setName(topic).setPartitionData(partitions));
    send(request, 3);
  }

  private long ack(Errors expected) throws IOException {
    var result =
        ((ProduceResponseData) receive()).responses().iterator().next().partitionResponses().get(0);
    assertThat(Errors.forCode(result.errorCode())).isEqualTo(expected);
    return result.baseOffset();
  }

  private FetchResponseData.PartitionData fetch(int epoch) throws IOException {
    var partitions = List.of(new FetchPartition().setCurrentLeaderEpoch(epoch));
    var topics = List.of(new FetchTopic().setTopic(topic).setPartitions(partitions));
    send(new FetchRequestData().setTopics(topics), 11);
    return ((FetchResponseData) receive()).responses().get(0).partitions().get(0);
  }

  private void send(ApiMessage body, int version) throws IOException {
    var header =
        new RequestHeader(ApiKeys.forId(body.apiKey()), (short) version, "test", correlation++);
    ByteBuffer bytes =
        RequestUtils.serialize(header.data(), header.headerVersion(), body, (short) version);
    socket
        .getOutputStream()
        .write(ByteBuffer.allocate(4 + bytes.limit()).putInt(bytes.limit()).put(bytes).array());
    unanswered.add(header);
  }

  /** Fails unless the response belongs to the oldest request. */
  private ApiMessage receive() throws IOException {
    var in = new DataInputStream(socket.getInputStream());
    return AbstractResponse.parseResponse(
            ByteBuffer.wrap(in.readNBytes(in.readInt())), unanswered.remove())
        .data();
  }
}
