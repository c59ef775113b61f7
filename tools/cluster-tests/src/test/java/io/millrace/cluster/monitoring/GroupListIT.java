package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.cluster.replication.SteadyLoad;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.tools.TestTerminal;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The lists of groups, in the console and on the command line. */
@Tag("faults")
class GroupListIT {

  @TempDir private Path home;

  @Test
  void consoleTellsAStuckGroupFromASlowOne() throws Exception {
    var slow = new Semaphore(0);
    var hung = new Semaphore(0);
    try (var cluster = ClusterFixture.builder().brokers(1).http().topic("orders", 1).start();
        var client = cluster.connect();
        var load = new SteadyLoad(client, "orders")) {
      Map.of("hung", hung, "slow", slow)
          .forEach(
              (group, permits) ->
                  client.subscribe(
                      ConsumerConfig.builder(group, "orders").workers(1).build(),
                      record -> permits.acquire()));
      try {
        await()
            .untilAsserted(
                () -> {
                  slow.release();
                  JsonNode trends = api(cluster, "groups").get("trends");
                  assertThat(trends.path(0).asText()).startsWith("stuck: producers write");
                  assertThat(trends.path(1).asText()).contains("finishes", "the lag grows by");
                });
        assertThat(api(cluster, "group?name=hung").get("trend").asText()).startsWith("stuck");
        load.stop(cluster);
      } finally {
        slow.release(1_000_000);
        hung.release(1_000_000);
      }
    }
  }

  @Test
  void countsANewPartitionBeforeTheGroupHasCommittedThere() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).topic("orders", 3).start()) {
      var client = cluster.client();
      for (int partition = 0; partition < 3; partition++) {
        client.producer().send(ProducerRecord.of("orders", partition, null, new byte[1])).join();
      }
      var consumer =
          client.subscribe(ConsumerConfig.builder("billing", "orders").build(), record -> {});
      try (consumer) {
        await().untilAsserted(() -> assertThat(list(cluster).out()).contains("stable\t1\t3\t0\t"));
      }
      client.admin().alterTopic("orders", TopicChange.builder().partitions(4).build()).join();
      client.producer().send(ProducerRecord.of("orders", 3, null, new byte[1])).join();
      assertThat(list(cluster).out()).startsWith("billing\tempty\t0\t4\t1\t");
    }
  }

  @Test
  void partitionCountsOnceWhileItsLeaderMoves() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).topic("orders", 1).start()) {
      var orders = new TopicPartition("orders", 0);
      var groups = cluster.client().admin().groups();
      groups.reset("billing", Map.of(orders, 0L), false).join();
      for (int move = 0; move < 100; move++) {
        int target = move % 3 + 1;
        var moved = CompletableFuture.runAsync(() -> cluster.moveLeader("orders", 0, target));
        do {
          var description = groups.describe("billing");
          var listing = groups.list().join();
          assertThat(listing.brokerErrors()).isEmpty();
          assertThat(listing.groups()).extracting(GroupAdmin.Group::partitions).containsExactly(1);
          assertThat(description.join().errors()).isEmpty();
          assertThat(description.join().partitions()).containsOnlyKeys(orders);
        } while (!moved.isDone());
        moved.join();
      }
    }
  }

  @Test
  void commandFailsWhenAllBrokersRespondButNoneLeads() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).stableLeaders(false).start()) {
      var admin = cluster.client().admin();
      admin.createTopic(TopicSpec.of("orders", 1, 3)).join();
      admin.groups().reset("billing", Map.of(new TopicPartition("orders", 0), 0L), false).join();
      await().untilAsserted(() -> assertThat(list(cluster).exitCode()).isEqualTo(ExitCodes.OK));
      cluster.ids().forEach(cluster::isolate);
      await()
          .untilAsserted(
              () -> {
                var listed = list(cluster);
                assertThat(listed.err()).contains("incomplete", "cannot be read", "cannot change");
                assertThat(listed.exitCode()).isEqualTo(ExitCodes.FAILED);
                assertThat(listed.out()).isEmpty();
              });
    }
  }

  @Test
  void commandDoesNotCallAnUnknownLagZero() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).start()) {
      var client = cluster.client();
      client.admin().createTopic(TopicSpec.of("orders", 1, 1)).join();
      client.admin().queues().create(QueueSpec.of("mailer", "orders")).join();
      client.producer().send(ProducerRecord.of("orders", new byte[1])).join();
      var start = Map.of(new TopicPartition("orders", 0), 0L);
      client.admin().groups().reset("billing", start, false).join();
      cluster.kill(cluster.leaderOf("orders", 0));
      await()
          .untilAsserted(
              () -> assertThat(list(cluster).out()).startsWith("billing\tempty\t0\t-\t-\t-\t"));
      var listed = list(cluster);
      assertThat(listed.exitCode()).isEqualTo(ExitCodes.FAILED);
      assertThat(listed.err()).contains("groups may be missing, and numbers too low");
      String[] queues = {
        "queue", "list", "--output=plain", "--request-timeout=2s", "-b", cluster.bootstrapServers()
      };
      await().until(() -> new TestTerminal(home).run(queues).out().contains("orders\t-\t-\t"));
    }
  }

  @Test
  void groupWithOffsetsOnlyOnAStoppedBrokerIsNotCalledMissing() throws Exception {
    String group = DeadLetterNames.PROGRESS_GROUP; // The coordinator does not know this one.
    try (var cluster = ClusterFixture.builder().brokers(3).start()) {
      var admin = cluster.client().admin();
      admin.createTopic(TopicSpec.of("letters", 1, 1)).join();
      cluster.client().producer().send(ProducerRecord.of("letters", new byte[1])).join();
      admin.markProcessed(group, new TopicPartition("letters", 0), 1, List.of()).join();
      cluster.kill(cluster.leaderOf("letters", 0));
      cluster.awaitMetadataLeader();

      assertThat(admin.groups().describe(group).join().errors()).isNotEmpty();
      String bootstrap = "--bootstrap=" + cluster.bootstrapServers();
      var misspelled = new TestTerminal(home).run("group", "describe", "biling", bootstrap);
      assertThat(misspelled.out()).containsPattern("state\\s+unknown");
      assertThat(misspelled.err()).contains("partitions may be missing");
    }
  }

  @Test
  void misspelledGroupIsMissingWhileAStoppedBrokerLeadsNothing() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).topic("orders", 1).start()) {
      var groups = cluster.client().admin().groups();
      cluster.kill(cluster.leaderOf("orders", 0) % 3 + 1);
      cluster.awaitMetadataLeader();

      assertThatThrownBy(() -> groups.describe("biling").join())
          .hasMessageContaining("group biling does not exist");
    }
  }

  @Test
  void commandsSucceedWhileAStoppedBrokerLeadsNothing() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).topic("orders", 1).start()) {
      var client = cluster.client();
      client.producer().send(ProducerRecord.of("orders", new byte[1])).join();
      var start = Map.of(new TopicPartition("orders", 0), 0L);
      client.admin().groups().reset("billing", start, false).join();
      cluster.kill(cluster.leaderOf("orders", 0) % 3 + 1);
      String bootstrap = "--bootstrap=" + cluster.bootstrapServers();

      await()
          .untilAsserted(
              () -> {
                var listed = list(cluster);
                assertThat(listed.exitCode()).as(listed.err()).isEqualTo(ExitCodes.OK);
                assertThat(listed.out()).startsWith("billing\tempty\t0\t1\t1\t");
                var described =
                    new TestTerminal(home).run("group", "describe", "billing", bootstrap);
                assertThat(described.exitCode()).as(described.err()).isEqualTo(ExitCodes.OK);
              });
    }
  }

  private TestTerminal.Finished list(ClusterFixture cluster) {
    return new TestTerminal(home)
        .run("group", "list", "--output=plain", "--bootstrap=" + cluster.bootstrapServers());
  }

  private static JsonNode api(ClusterFixture cluster, String path) throws IOException {
    try (var body = URI.create(cluster.httpUrl(1) + "/api/" + path).toURL().openStream()) {
      return new ObjectMapper().readTree(body);
    } catch (IOException unavailable) {
      throw new AssertionError(unavailable); // Makes untilAsserted try again.
    }
  }
}
