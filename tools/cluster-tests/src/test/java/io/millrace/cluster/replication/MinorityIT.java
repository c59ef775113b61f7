package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.embedded.ClusterFixture;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Three brokers tolerate one failure. With two brokers down, no write is acknowledged. */
class MinorityIT {

  private static final int FULL_BATCH = 256;
  private static final String TOPIC = "ledger";
  private static final String NEVER_PROPOSED = "never proposed";
  private static final int DELIVERY_MILLIS = 10_000;

  private ClusterFixture cluster;

  @BeforeEach
  void start() throws Exception {
    cluster =
        ClusterFixture.builder().brokers(3).setting("raft.election.timeout.millis", 1000).start();
  }

  @AfterEach
  void stop() throws Exception {
    cluster.close();
  }

  @Test
  void minorityRejectsWritesAndNeverDuplicates() throws Exception {
    Map<String, Outcome> outcomes = new HashMap<>();
    ClientConfig config = ClientConfig.of(cluster.bootstrap());
    try (MillraceClient client = MillraceClient.connect(config);
        Producer<byte[], byte[]> producer =
            client.producer(
                ProducerConfig.builder()
                    .batchBytes(
                        FULL_BATCH) // Only full batches are sent while another is in flight.
                    .requestTimeout(Duration.ofSeconds(4))
                    .deliveryTimeout(Duration.ofMillis(DELIVERY_MILLIS))
                    .build())) {
      client.admin().createTopic(TopicSpec.of(TOPIC, 1, 3)).get();
      send(producer, "with three", 50, outcomes);
      int leader = cluster.leaderOf(TOPIC, 0);
      List<Integer> others = cluster.ids().stream().filter(id -> id != leader).toList();

      cluster.kill(others.get(0));
      send(producer, "with two", 50, outcomes);
      assertThat(outcomes.values()).containsOnly(Outcome.DONE);

      // A leader soon steps down if its last follower is dead, but waits for one that is silent.
      cluster.blockOneWay(leader, others.get(1));
      // The leader has not stepped down yet, so these are proposed but cannot commit.
      List<CompletableFuture<RecordMetadata>> first = sendAsync(producer, "proposed", 3);
      collect(first, "proposed", outcomes);
      cluster.kill(others.get(1));
      cluster.heal();
      cluster.await("the leader to step down", () -> !leads(leader));
      assertThat(outcome(outcomes, "proposed")).containsOnly(Outcome.UNKNOWN);
      // The leader has stepped down, so these are never proposed. The producer cannot know that if
      // a retry is in flight when the delivery timeout expires. The test then sends new records.
      await()
          .untilAsserted(
              () -> {
                String text = NEVER_PROPOSED + " " + outcomes.size();
                send(producer, text, 3, outcomes);
                assertThat(outcome(outcomes, text)).containsOnly(Outcome.NOT_DONE);
              });

      cluster.start(others.get(0));
      cluster.start(others.get(1));
      cluster.await("leader again", () -> cluster.leaderOf(TOPIC, 0) != 0);
    }
    try (MillraceClient client = cluster.connect();
        Producer<byte[], byte[]> producer = client.producer()) {
      send(producer, "again with three", 20, outcomes);
      verify(client, outcomes);
    }
  }

  private boolean leads(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .anyMatch(replica -> replica.getTopic().equals(TOPIC) && replica.getLeader() == broker);
  }

  private static List<Outcome> outcome(Map<String, Outcome> outcomes, String text) {
    return outcomes.entrySet().stream()
        .filter(e -> e.getKey().startsWith(text + " #"))
        .map(Map.Entry::getValue)
        .toList();
  }

  private static void send(
      Producer<byte[], byte[]> producer, String text, int count, Map<String, Outcome> outcomes)
      throws InterruptedException {
    collect(sendAsync(producer, text, count), text, outcomes);
  }

  private static List<CompletableFuture<RecordMetadata>> sendAsync(
      Producer<byte[], byte[]> producer, String text, int count) {
    List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      byte[] value = (text + " #" + i).getBytes(StandardCharsets.UTF_8);
      acks.add(producer.send(ProducerRecord.of(TOPIC, new byte[FULL_BATCH], value)));
    }
    return acks;
  }

  private static void collect(
      List<CompletableFuture<RecordMetadata>> acks, String text, Map<String, Outcome> outcomes)
      throws InterruptedException {
    for (int i = 0; i < acks.size(); i++) {
      Outcome outcome;
      try {
        acks.get(i).get();
        outcome = Outcome.DONE;
      } catch (ExecutionException e) {
        assertThat(e.getCause()).isInstanceOf(MillraceException.class);
        outcome = ((MillraceException) e.getCause()).outcome();
      }
      outcomes.put(text + " #" + i, outcome);
    }
  }

  private static void verify(MillraceClient client, Map<String, Outcome> outcomes) {
    Map<String, Integer> seen = new HashMap<>();
    try (Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll(TOPIC);
      long end = reader.endOffsets().values().iterator().next();
      for (long next = 0; next < end; ) {
        for (ConsumerRecord<byte[], byte[]> record : reader.poll(Duration.ofMillis(1000))) {
          assertThat(record.offset()).isEqualTo(next++);
          seen.merge(new String(record.value(), StandardCharsets.UTF_8), 1, Integer::sum);
        }
      }
    }
    outcomes.forEach(
        (value, outcome) -> {
          int copies = seen.getOrDefault(value, 0);
          switch (outcome) {
            case DONE -> assertThat(copies).as("acknowledged: " + value).isEqualTo(1);
            case NOT_DONE -> assertThat(copies).as("not done: " + value).isZero();
            case UNKNOWN -> assertThat(copies).as("unknown: " + value).isLessThanOrEqualTo(1);
          }
        });
    assertThat(seen.keySet())
        .isSubsetOf(outcomes.keySet())
        .noneMatch(value -> value.startsWith(NEVER_PROPOSED));
  }
}
