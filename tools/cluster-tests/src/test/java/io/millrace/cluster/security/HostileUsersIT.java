package io.millrace.cluster.security;

import static io.millrace.client.admin.Acl.Operation.READ;
import static io.millrace.client.admin.Acl.Operation.WRITE;
import static io.millrace.embedded.ClusterFixture.ADMIN;
import static io.millrace.embedded.ClusterFixture.passwordOf;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.millrace.broker.BrokerInternals;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.net.RawClient;
import io.millrace.client.admin.Acl;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.kafka.KafkaRule;
import io.millrace.cluster.kafka.KafkaSocket;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.InitProducerIdResponse;
import io.millrace.protocol.message.MetadataResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.InitProducerIdRequestData;
import org.apache.kafka.common.message.InitProducerIdResponseData;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Users who stay within their ACLs cannot lock out the administrator or void another's ack. */
class HostileUsersIT {

  private static final int MAX_CONNECTIONS = 16;
  private static final Duration TIMEOUT = Duration.ofSeconds(90);

  private final List<AutoCloseable> connections = new ArrayList<>();
  private ClusterFixture secure;
  private ByteString topicId;

  @BeforeEach
  void start(@TempDir Path directory) throws Exception {
    var builder =
        ClusterFixture.builder().brokers(1).kafka().setting("max.connections", MAX_CONNECTIONS);
    secure = builder.secure(directory).start();
    secure.client().admin().createTopic(TopicSpec.of("t", 1, 1)).join();
    for (String user : List.of("alice", "mallory")) {
      secure.addUser(user, Acl.topic(user, WRITE, "t"), Acl.topic(user, READ, "t"));
    }
    RawSession admin = nativeLogin(ADMIN);
    admin.send(ApiKind.METADATA, "topics: 't'");
    topicId = admin.client().read().header(MetadataResponse.parser()).getTopics(0).getId();
  }

  @AfterEach
  void stop() throws Exception {
    for (AutoCloseable connection : connections) {
      connection.close();
    }
    secure.close();
    assertThat(secure.fatalErrors()).isEmpty();
  }

  @Test
  void administratorGetsInWhenUsersHoldAllConnections() throws Exception {
    for (int i = 0; i < MAX_CONNECTIONS; i++) {
      secure.addUser("user" + i);
    }
    assertThat(takeAllConnections("mallory")).isBetween(1, MAX_CONNECTIONS / 2);
    assertThatThrownBy(() -> kafkaLogin("mallory")).isInstanceOf(IOException.class);
    kafkaLogin("alice");

    int user = 0;
    while (takeAllConnections("user" + user) > 0) {
      user++;
    }
    kafkaLogin(ADMIN);
    nativeLogin(ADMIN).alter("mallory", "delete: true");
    await().until(() -> takeAllConnections("alice") > 0);
  }

  private int takeAllConnections(String user) throws Exception {
    for (int taken = 0; ; taken++) {
      ErrorInfo error = openNative().login(Scram.SHA_256, user, passwordOf(user));
      if (error.getCode() != 0) {
        assertThat(error.getCode()).isEqualTo(ErrorCode.REJECTED.number());
        assertThat(error.getText()).contains("user " + user, "max.connections");
        return taken;
      }
    }
  }

  @Test
  void closingAConnectionFreesTheMemoryOfItsWaitingFetches() throws Exception {
    RawSession mallory = nativeLogin("mallory");
    mallory.send(
        ApiKind.FETCH,
        "max_wait_millis: 60000 " + "partitions { %s }".formatted(topic()).repeat(4000));
    await().until(() -> requestBytes() > 1_000_000);
    mallory.close();
    await().until(() -> requestBytes() == 0);
  }

  private long requestBytes() {
    return BrokerInternals.gauges(secure.broker(1)).stream()
        .filter(
            gauge -> gauge.getName().equals("millrace.budget.used.bytes,budget=network_request"))
        .findFirst()
        .orElseThrow()
        .getUsed();
  }

  @Test
  void producerIdOfAnotherUserIsRejectedOnBothProtocols() throws Exception {
    RawSession alice = nativeLogin("alice");
    RawSession mallory = nativeLogin("mallory");
    KafkaSocket kafkaAlice = kafkaLogin("alice");
    KafkaSocket kafkaMallory = kafkaLogin("mallory");
    alice.send(ApiKind.INIT_PRODUCER_ID, "producer_id: -1");
    long nativeId = alice.client().read().header(InitProducerIdResponse.parser()).getProducerId();
    long kafkaId = initProducerId(kafkaAlice, -1);
    await().until(() -> produce(alice, batch(nativeId, 0, 0, "a0")) == ErrorCode.NONE);
    assertThat(produce(kafkaAlice, batch(kafkaId, 0, 0, "b0"))).containsExactly(Errors.NONE);

    // Mallory can read both ids from the log. She takes the next sequence, or a higher epoch.
    for (long id : List.of(nativeId, kafkaId)) {
      assertThat(initProducerId(kafkaMallory, id)).isNotEqualTo(id);
      assertThat(mallory.errorOf(ApiKind.INIT_PRODUCER_ID, "producer_id: " + id))
          .isEqualTo(ErrorCode.REJECTED);
      for (MemoryRecords forged : List.of(batch(id, 0, 1, "x"), batch(id, 1, 0, "x"))) {
        assertThat(produce(mallory, forged)).isEqualTo(ErrorCode.NOT_AUTHORIZED);
        assertThat(produce(kafkaMallory, forged))
            .containsExactly(Errors.TOPIC_AUTHORIZATION_FAILED);
      }
    }
    assertThat(produce(alice, batch(nativeId, 0, 1, "a1"))).isEqualTo(ErrorCode.NONE);
    assertThat(produce(kafkaAlice, batch(kafkaId, 0, 1, "b1"))).containsExactly(Errors.NONE);

    // An id from before logins were enabled has no owner.
    assertThat(produce(mallory, batch(7, 0, 0, "old"))).isEqualTo(ErrorCode.NONE);
    assertThat(readUntil("old")).containsExactly("a0", "b0", "a1", "b1", "old");
  }

  private List<String> readUntil(String last) {
    List<String> values = new ArrayList<>();
    try (var reader = secure.client().reader(Serdes.string(), Serdes.string())) {
      reader.assignAll("t");
      while (!values.contains(last)) {
        reader.poll(TIMEOUT).stream().map(ConsumerRecord::value).forEach(values::add);
      }
    }
    return values;
  }

  private static MemoryRecords batch(long producerId, int epoch, int sequence, String value) {
    var record = new SimpleRecord(System.currentTimeMillis(), value.getBytes(UTF_8));
    return MemoryRecords.withIdempotentRecords(
        Compression.NONE, producerId, (short) epoch, sequence, record);
  }

  private ErrorCode produce(RawSession session, MemoryRecords records) throws IOException {
    ByteBuffer batch = ByteBuffer.allocate(records.sizeInBytes()).put(records.buffer());
    String crc = Integer.toUnsignedString(BatchHeader.crc(batch, 0));
    String request = "batches { %s size: %s crc: %s }".formatted(topic(), batch.capacity(), crc);
    return session.errorOf(ApiKind.PRODUCE, request, batch.array());
  }

  private static Iterable<Errors> produce(KafkaSocket socket, MemoryRecords records)
      throws IOException {
    var request = (ProduceRequestData) KafkaRule.produce("t");
    request.topicData().iterator().next().partitionData().get(0).setRecords(records);
    return socket.call(request, 9).errorCounts().keySet();
  }

  private static long initProducerId(KafkaSocket socket, long current) throws IOException {
    var request = new InitProducerIdRequestData().setTransactionalId(null).setProducerId(current);
    return ((InitProducerIdResponseData) socket.call(request, 4).data()).producerId();
  }

  private String topic() {
    return "topic_id: '" + TextFormat.escapeBytes(topicId) + "'";
  }

  private RawSession openNative() throws IOException {
    HostPort address = HostPort.parse(secure.addressOf(1));
    var sockets = secure.sslContext().getSocketFactory();
    var session =
        new RawSession(new RawClient(sockets.createSocket(address.host(), address.port())));
    connections.add(session);
    session.client().hello();
    return session;
  }

  private RawSession nativeLogin(String user) throws Exception {
    RawSession session = openNative();
    assertThat(session.login(Scram.SHA_256, user, passwordOf(user)).getText()).isEmpty();
    return session;
  }

  private KafkaSocket kafkaLogin(String user) throws Exception {
    var socket = new KafkaSocket(secure);
    connections.add(socket);
    return socket.login(user, passwordOf(user), 1);
  }
}
