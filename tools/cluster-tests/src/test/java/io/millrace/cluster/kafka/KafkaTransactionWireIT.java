package io.millrace.cluster.kafka;

import static io.millrace.cluster.kafka.KafkaTransactor.LONG_TIMEOUT_MILLIS;
import static io.millrace.cluster.kafka.KafkaTransactor.errorOf;
import static org.apache.kafka.common.protocol.Errors.INVALID_PRODUCER_EPOCH;
import static org.apache.kafka.common.protocol.Errors.INVALID_TXN_STATE;
import static org.apache.kafka.common.protocol.Errors.NONE;
import static org.apache.kafka.common.protocol.Errors.PRODUCER_FENCED;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.cluster.kafka.KafkaTransactor.Dialect;
import io.millrace.embedded.ClusterFixture;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.embedded.EmbeddedMillrace;
import java.io.IOException;
import java.util.Map;
import java.util.UUID;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Sends single transactional requests, some of them out of order, repeated or late. */
@EmbeddedMillrace(brokers = 1)
class KafkaTransactionWireIT {

  /** The name of this test's topic, group and transactional id. */
  private final String name = UUID.randomUUID().toString();

  private ClusterFixture cluster;
  private KafkaSocket socket;
  private KafkaReader reader;
  private Dialect dialect;
  private KafkaTransactor producer = KafkaTransactor.named(name);

  @BeforeEach
  void connect(EmbeddedCluster started) throws IOException {
    cluster = ClusterFixture.of(started);
    socket = new KafkaSocket(cluster, 1);
    socket.call(KafkaMessages.create(KafkaMessages.topic(name, 1, 1, Map.of())), 7);
    reader = new KafkaReader(cluster.kafkaBootstrapServers(), name);
  }

  @AfterEach
  void disconnect() throws IOException {
    socket.close();
    reader.close();
  }

  @ParameterizedTest
  @EnumSource(names = {"OLD", "VERSION_1"})
  void version1KeepsItsEpochAndSequencesAcrossTransactions(Dialect chosen) {
    init(chosen);
    succeed(producer.addPartition(name), producer.write(name, 0, "a"), producer.addOffsets(name));
    succeed(producer.commitOffset(name, name, 1), producer.commit());
    succeed(producer.addPartition(name), producer.write(name, 1, "b"), producer.addOffsets(name));
    succeed(producer.commitOffset(name, name, 2), producer.abort());
    succeed(producer.addPartition(name), producer.write(name, 2, "c"), producer.commit());

    assertThat(reader.readWhenStable()).containsExactly("a", "c");
    assertThat(stableOffset()).isEqualTo(1);
  }

  /** Such a write would open a transaction that no coordinator ends (KIP-890). */
  @Test
  void version1RejectsWritesOutsideATransaction() {
    init(Dialect.VERSION_1);
    fail(producer.write(name, 0, "early"), Errors.TRANSACTION_ABORTABLE);
    fail(producer.commitOffset(name, name, 1), Errors.TRANSACTION_ABORTABLE);
    succeed(producer.addPartition(name), producer.write(name, 0, "inside"));
    fail(producer.writePlain(name, 1, "plain"), INVALID_TXN_STATE);
    succeed(producer.commit());
    fail(producer.write(name, 1, "late"), Errors.TRANSACTION_ABORTABLE);
    fail(producer.commitOffset(name, name, 2), Errors.TRANSACTION_ABORTABLE);

    assertThat(reader.readWhenStable()).containsExactly("inside");
    assertThat(reader.highWatermark()).isEqualTo(1);
    assertThat(stableOffset()).isEqualTo(-1);
  }

  @ParameterizedTest
  @CsvSource({"VERSION_1, true", "VERSION_1, false", "VERSION_2, true", "VERSION_2, false"})
  void decisionCanBeRepeatedButNotChanged(Dialect chosen, boolean commit) {
    init(chosen);
    begin("a");
    ApiMessage end = producer.abort().setCommitted(commit);
    ApiMessage opposite = producer.abort().setCommitted(!commit);

    succeed(end);
    KafkaTransactor next = producer;
    succeed(end);
    fail(opposite, INVALID_TXN_STATE);

    assertThat(producer).as("a repeat does not raise the epoch again").isEqualTo(next);
    assertThat(reader.readWhenStable()).hasSize(commit ? 1 : 0);
  }

  /**
   * A version 1 epoch spans transactions, so only its connection shows that a request is late.
   *
   * <pre>
   * connection 1   commit ...................................... arrives: must not commit b
   * connection 2          commit (a retry), write b, write c, abort
   * </pre>
   */
  @ParameterizedTest
  @ValueSource(strings = {"commit", "abort", "add partition", "add offsets"})
  void lateVersion1RequestClosesItsConnectionAndChangesNothing(String kind) throws IOException {
    init(Dialect.VERSION_1);
    begin("a");
    ApiMessage late =
        switch (kind) {
          case "commit" -> producer.commit();
          case "abort" -> producer.abort();
          case "add partition" -> producer.addPartition(name);
          default -> producer.addOffsets(name);
        };
    try (KafkaSocket abandoned = reconnect()) {
      succeed(producer.commit());
      assertThat(reader.readWhenStable()).containsExactly("a");
      succeed(producer.addPartition(name), producer.write(name, 1, "b"));

      abandoned.assertClosedBy(late, dialect.versionOf(late));
    }

    assertThat(reader.readCommitted()).isEmpty();
    succeed(producer.write(name, 2, "c"), producer.commit());
    assertThat(reader.readWhenStable()).containsExactly("b", "c");
  }

  @Test
  void lateVersion1OffsetDoesNotJoinTheNextTransaction() throws IOException {
    init(Dialect.VERSION_1);
    succeed(producer.addOffsets(name));
    ApiMessage late = producer.commitOffset(name, name, 7);
    try (KafkaSocket abandoned = reconnect()) {
      succeed(late, producer.abort(), producer.addOffsets(name));
      succeed(producer.commitOffset(name, name, 1));

      abandoned.assertClosedBy(late, dialect.versionOf(late));
    }

    succeed(producer.commit());
    assertThat(stableOffset()).isEqualTo(1);
  }

  /** Clients keep one connection to the group's coordinator and another to the transaction's. */
  @Test
  void version1OffsetsMayUseAConnectionOfTheirOwn() throws IOException {
    init(Dialect.VERSION_1);
    try (var toGroup = new KafkaSocket(cluster, 1)) {
      for (long offset = 1; offset <= 2; offset++) {
        succeed(producer.addOffsets(name));
        ApiMessage request = producer.commitOffset(name, name, offset);
        assertThat(errorOf(toGroup.callUntilFinal(request, dialect.versionOf(request))))
            .isEqualTo(NONE);
        succeed(producer.commit());
      }
    }
    assertThat(stableOffset()).isEqualTo(2);
  }

  /** KAFKA-17754: a late EndTxn must not end the next transaction. */
  @Test
  void lateVersion2RequestsDoNotTouchTheNextTransaction() {
    init(Dialect.VERSION_2);
    KafkaTransactor late = producer;
    begin("a");
    succeed(producer.commit());
    assertThat(producer.epoch()).isGreaterThan(late.epoch());
    assertThat(reader.readWhenStable()).containsExactly("a");
    fail(late.write(name, 1, "between"), INVALID_PRODUCER_EPOCH);
    begin("b");
    succeed(producer.commitOffset(name, name, 1));

    fail(late.commit(), PRODUCER_FENCED);
    fail(late.abort(), PRODUCER_FENCED);
    fail(late.write(name, 1, "late"), INVALID_PRODUCER_EPOCH);
    fail(late.commitOffset(name, name, 7), INVALID_PRODUCER_EPOCH);

    assertThat(reader.readCommitted()).isEmpty();
    succeed(producer.write(name, 1, "c"), producer.commit());
    assertThat(reader.readWhenStable()).containsExactly("b", "c");
    assertThat(stableOffset()).isEqualTo(1);
  }

  @ParameterizedTest
  @EnumSource
  void producerRecoversWithItsEpochUnlessItHasASuccessor(Dialect chosen) {
    init(chosen);
    begin("abandoned");
    succeed(producer.init(LONG_TIMEOUT_MILLIS));
    begin("zombie");
    KafkaTransactor zombie = producer;

    init(chosen);
    begin("successor");

    Errors fenced = chosen == Dialect.OLD ? INVALID_PRODUCER_EPOCH : PRODUCER_FENCED;
    fail(zombie.init(LONG_TIMEOUT_MILLIS), fenced);
    fail(zombie.commit(), fenced);
    fail(zombie.write(name, 1, "zombie"), INVALID_PRODUCER_EPOCH);
    succeed(producer.commit());
    assertThat(reader.readWhenStable()).containsExactly("successor");
  }

  private void init(Dialect chosen) {
    dialect = chosen;
    succeed(KafkaTransactor.named(name).init(LONG_TIMEOUT_MILLIS));
  }

  /** Begins a transaction with the first record of an epoch. */
  private void begin(String key) {
    if (dialect != Dialect.VERSION_2) {
      succeed(producer.addPartition(name));
    }
    succeed(producer.write(name, 0, key));
  }

  /** Continues on a new connection, and returns the previous one. */
  private KafkaSocket reconnect() throws IOException {
    KafkaSocket previous = socket;
    socket = new KafkaSocket(cluster, 1);
    return previous;
  }

  private void succeed(ApiMessage... requests) {
    for (ApiMessage request : requests) {
      AbstractResponse response = call(request);
      assertThat(errorOf(response)).as("%s", request).isEqualTo(NONE);
      producer = producer.after(response);
    }
  }

  private void fail(ApiMessage request, Errors expected) {
    assertThat(errorOf(call(request))).as("%s", request).isEqualTo(expected);
  }

  private AbstractResponse call(ApiMessage request) {
    return socket.callUntilFinal(request, dialect.versionOf(request));
  }

  private long stableOffset() {
    return socket.stableOffset(name, name);
  }
}
