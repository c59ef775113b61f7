package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.millrace.broker.BrokerInternals;
import io.millrace.broker.common.Uuids;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.cluster.kafka.KafkaSocket;
import io.millrace.cluster.security.RawSession;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterHealth;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.ListOffsetsResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests leaders that hear nothing from their followers, while their broker suspects nobody. */
class LeadershipIT {

  private static final String TOPIC = "ledger";

  private ClusterFixture cluster;

  private void start(ClusterFixture.Builder builder) throws IOException {
    cluster = builder.start();
    try (MillraceClient client = cluster.connect()) {
      client.admin().createTopic(TopicSpec.of(TOPIC, 1, 3)).join();
    }
    produceAt(1);
  }

  @AfterEach
  void stop() throws IOException {
    cluster.close();
  }

  /** To a Raft group, a stall of all machines looks like this silence of five election timeouts. */
  @Test
  void silenceBetweenLiveBrokersCausesNoElection() throws IOException {
    start(ClusterFixture.builder());
    cluster.await("a healthy cluster", () -> health(null).problems().isEmpty());
    List<Long> before = terms();

    cluster.ids().forEach(cluster::isolate);
    await()
        .during(Duration.ofMillis(5 * ClusterFixture.DEFAULT_ELECTION_TIMEOUT_MILLIS))
        .until(() -> cluster.ids().stream().allMatch(id -> replicaAt(id).getLeader() != 0));
    cluster.heal();

    assertThat(produceAt(1)).isEqualTo(1);
    assertThat(terms()).isEqualTo(before);
  }

  /** Broker 1 waits ten minutes for its peers, so it behaves as if its clock stood still. */
  @Test
  void deposedLeaderReportsNothingStaleAlthoughItsTimersNeverExpire() throws Exception {
    start(
        ClusterFixture.builder()
            .kafka()
            .perBrokerSetting("failure.detection.millis", id -> id == 1 ? 600_000 : 800));
    String partition = "topic_id: '%s'".formatted(TextFormat.escapeBytes(topicId()));
    String latest = "partitions { %s kind: OFFSET_LATEST }".formatted(partition);
    try (RawSession old = RawSession.open(cluster, 1);
        KafkaSocket kafka = new KafkaSocket(cluster, 1)) {
      await()
          .until(
              () -> {
                moveLeaderToBroker1();
                return old.call(ApiKind.LIST_OFFSETS, latest).contains("offset: 1\n");
              });

      cluster.isolate(1);
      cluster.await("a new leader", () -> leads(2) || leads(3));
      assertThat(produceAt(2)).isEqualTo(1);

      assertThat(old.errorOf(ApiKind.LIST_OFFSETS, latest)).isEqualTo(ErrorCode.NOT_READY);
      assertThat(latestError(kafka)).isNotEqualTo(Errors.NONE);
      // Position 2 is valid now. OFFSET_OUT_OF_RANGE would make a consumer reset it.
      assertThat(old.errorOf(ApiKind.FETCH, "partitions { %s position: 2 }".formatted(partition)))
          .isEqualTo(ErrorCode.NOT_READY);
      String offsets = "group: 'billing' partitions { %s }".formatted(partition);
      assertThat(old.errorOf(ApiKind.OFFSET_FETCH, offsets)).isEqualTo(ErrorCode.NOT_READY);
      assertThat(leads(1)).as("the old leader has still not noticed").isTrue();
    }
  }

  @Test
  void healthReportsALeaderThatCannotCommit() throws IOException {
    start(ClusterFixture.builder());
    int leader = cluster.leaderOf(TOPIC, 0);
    try (MillraceClient client = MillraceClient.connect(cluster.addressOf(leader))) {
      var producer = client.producer();
      producer.send(ProducerRecord.of(TOPIC, null, new byte[1])).join();
      long before = replicaAt(leader).getLastIndex();
      cluster.isolate(leader);
      var stuck = producer.send(ProducerRecord.of(TOPIC, null, new byte[1]));
      cluster.await("an append", () -> replicaAt(leader).getLastIndex() > before);

      ClusterHealth baseline = health(null);
      assertThat(health(baseline).problems())
          .anyMatch(problem -> problem.startsWith("ledger/0: not committing"));

      cluster.heal();
      stuck.join();
      cluster.await("a healthy cluster", () -> health(baseline).problems().isEmpty());
    }
  }

  private ClusterHealth health(ClusterHealth baseline) {
    try (MillraceClient client = cluster.connect()) {
      var brokers = ClusterHealth.brokersOf(client.admin().describeCluster().join());
      return ClusterHealth.probe(client.admin(), brokers, baseline).join();
    }
  }

  private static Errors latestError(KafkaSocket kafka) throws IOException {
    var partition = new ListOffsetsPartition().setTimestamp(ListOffsetsRequest.LATEST_TIMESTAMP);
    var topic = new ListOffsetsTopic().setName(TOPIC).setPartitions(List.of(partition));
    var request = new ListOffsetsRequestData().setReplicaId(-1).setTopics(List.of(topic));
    var response = (ListOffsetsResponseData) kafka.call(request, 6).data();
    return Errors.forCode(response.topics().get(0).partitions().get(0).errorCode());
  }

  private void moveLeaderToBroker1() {
    for (int id : List.of(2, 3)) {
      if (leads(id)) {
        BrokerInternals.moveLeader(cluster.broker(id), Uuids.orNull(topicId()), 0, 1).join();
      }
    }
  }

  /** Writes one record through a client that starts at the given broker, and returns its offset. */
  private long produceAt(int broker) {
    try (MillraceClient client = MillraceClient.connect(cluster.addressOf(broker))) {
      return client.producer().send(ProducerRecord.of(TOPIC, null, new byte[1])).join().offset();
    }
  }

  private ByteString topicId() {
    var request = MetadataRequest.newBuilder().addTopics(TOPIC).build();
    return cluster.broker(1).metadata().describe(request).getTopics(0).getId();
  }

  private boolean leads(int broker) {
    return replicaAt(broker).getRole() == ReplicaRole.ROLE_LEADER;
  }

  private ReplicaStatus replicaAt(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .findFirst()
        .orElseThrow();
  }

  /** Returns the terms of all replicas, including those of the metadata group. */
  private List<Long> terms() {
    return cluster.ids().stream()
        .flatMap(id -> cluster.broker(id).replicaStatus().stream())
        .map(ReplicaStatus::getTerm)
        .toList();
  }
}
