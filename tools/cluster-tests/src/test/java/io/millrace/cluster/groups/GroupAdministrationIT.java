package io.millrace.cluster.groups;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.ClaimPartition;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Groups of a topic with one replica per partition, while one of those is unavailable. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class GroupAdministrationIT {
  private ClusterFixture cluster;
  private Admin admin;
  private TopicPartition healthy;
  private TopicPartition unavailable;

  @BeforeAll
  void storeOffsetsAndStopABroker() throws Exception {
    cluster = ClusterFixture.builder().topic("other", 1).start();
    admin = cluster.client().admin();
    admin.createTopic(TopicSpec.of("orders", 3, 1)).join();
    int coordinator = cluster.coordinator();
    for (int i = 0; i < 3; i++) {
      var partition = new TopicPartition("orders", i);
      int leader =
          await().until(() -> cluster.leaderOf("orders", partition.partition()), id -> id != 0);
      if (leader == coordinator) {
        healthy = partition;
      } else {
        unavailable = partition;
      }
    }
    admin.markProcessed("marked", unavailable, 0, List.of()).join();
    admin.markProcessed("marked", healthy, 0, List.of()).join();
    admin.groups().reset("reset", Map.of(unavailable, 0L, healthy, 0L), false).join();
    consume("member", "orders", 3);
    consume("elsewhere", "other", 1);
    cluster.stop(cluster.leaderOf("orders", unavailable.partition()));
  }

  private void consume(String group, String topic, int partitions) {
    try (var member =
        cluster.client().subscribe(ConsumerConfig.builder(group, topic).build(), record -> {})) {
      var all = IntStream.range(0, partitions).mapToObj(i -> new TopicPartition(topic, i)).toList();
      await().until(() -> admin.committedOffsets(group, all).join().size() == partitions);
    }
  }

  @AfterAll
  void stop() throws IOException {
    cluster.close();
  }

  @Test
  void groupThatNeverUsedThePartitionIsDeleted() {
    assertThat(admin.groups().delete("elsewhere", false).join()).isOne();
    assertThat(entry("elsewhere")).isNull();
  }

  @ParameterizedTest
  @ValueSource(strings = {"marked", "reset", "member"})
  void groupThatHasUsedThePartitionIsLeftAsItIs(String group) {
    ConsumerGroupEntry before = entry(group);
    var config = ClientConfig.builder(cluster.bootstrap()).requestTimeout(Duration.ofSeconds(1));
    try (var impatient = MillraceClient.connect(config.build())) {
      await()
          .untilAsserted(
              () ->
                  assertThatThrownBy(impatient.admin().groups().delete(group, true)::join)
                      .cause()
                      .hasMessageContaining(unavailable + " is unavailable")
                      .isInstanceOfSatisfying(
                          MillraceException.class,
                          e -> assertThat(e.outcome()).isEqualTo(Outcome.NOT_DONE)));
    }

    assertThat(entry(group)).isEqualTo(before);
    assertThat(admin.committedOffsets(group, List.of(healthy)).join()).hasSize(1);
  }

  @Test
  void resetWithOneBadOffsetChangesNothing() {
    var targets = Map.of(healthy, 0L, new TopicPartition("other", 0), 5L);

    assertThatThrownBy(admin.groups().reset("typo", targets, false)::join)
        .hasMessageContainingAll("OFFSET_OUT_OF_RANGE", "other-0");
    assertThat(admin.committedOffsets("typo", targets.keySet()).join()).isEmpty();
  }

  @Test
  void resetThatFailsAfterItsFenceHasAnUnknownOutcomeAndReleasesTheGroup() throws Exception {
    try (var wire = new GroupWire(cluster)) {
      var invented =
          ClaimPartition.newBuilder().setPartition(healthy.partition()).setEpoch(Long.MAX_VALUE);
      await()
          .until(
              () -> wire.claim("orders", "stuck", "mallory", invented),
              result -> result != null && !result.hasError());
    }

    assertThatThrownBy(admin.groups().reset("stuck", Map.of(healthy, 0L), true)::join)
        .cause()
        .hasMessageContaining("may be partly reset")
        .isInstanceOfSatisfying(
            MillraceException.class, e -> assertThat(e.outcome()).isEqualTo(Outcome.UNKNOWN));
    assertThat(admin.groups().delete("stuck", true).join()).isOne();

    // The invented fence stays in the partition, and must not prevent the next deletion.
    admin.markProcessed("stuck", healthy, 0, List.of()).join();
    assertThat(admin.groups().delete("stuck", true).join()).isOne();
  }

  @Test
  void rejectedCommitCreatesNoGroup() {
    assertThatThrownBy(admin.markProcessed("too-far", healthy, 5, List.of())::join)
        .hasMessageContaining("OFFSET_OUT_OF_RANGE");
    assertThat(entry("too-far")).isNull();
  }

  @Test
  void onlyAnIdleGroupIsDeletedByIdleTime() {
    admin.markProcessed("recent", healthy, 0, List.of()).join();
    var operations = ClusterOperations.of(admin);

    assertThatThrownBy(operations.deleteGroupIfIdle("recent", Duration.ofDays(1))::join)
        .hasMessageContaining("no longer idle");
    await()
        .ignoreExceptions()
        .until(() -> operations.deleteGroupIfIdle("recent", Duration.ofMillis(1)).join() == 1);
  }

  private ConsumerGroupEntry entry(String group) {
    return cluster.broker(cluster.coordinator()).metadata().state().groups().get(group);
  }
}
