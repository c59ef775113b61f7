package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.Subscription;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests the group commands against a broker process. */
class GroupCommandIT {

  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(1);

  private static JsonArray partitions(String group) {
    return cluster
        .json("group", "describe", group, "--output", "json")
        .getAsJsonObject()
        .getAsJsonArray("partitions");
  }

  @Test
  void describesResetsAndDeletesAGroup() throws Exception {
    cluster.succeed("topic", "create", "orders", "--partitions", "2");
    cluster.succeedWith("a\nb\nc\nd\n", "produce", "orders/1");
    AtomicInteger handled = new AtomicInteger();
    String bootstrap = "127.0.0.1:" + cluster.basePort();
    try (MillraceClient client = MillraceClient.connect(ClientConfig.of(List.of(bootstrap)))) {
      Subscription consumer =
          client.subscribe(
              ConsumerConfig.builder("billing", "orders").start(OffsetSpec.earliest()).build(),
              record -> handled.incrementAndGet());
      try (consumer) {
        await()
            .untilAsserted(
                () -> {
                  assertThat(handled).hasValue(4);
                  assertThat(partitions("billing").get(1).getAsJsonObject().get("committed"))
                      .hasToString("4");
                });
        JsonObject listed =
            cluster
                .json("group", "list", "--output", "json")
                .getAsJsonArray()
                .get(0)
                .getAsJsonObject();
        assertThat(listed.get("group").getAsString()).isEqualTo("billing");
        assertThat(listed.get("members").getAsInt()).isEqualTo(1);
        assertThat(listed.get("state").getAsString()).isEqualTo("stable");
        assertThat(listed.get("lagRecords").getAsLong()).isZero();
        assertThat(listed.get("retentionLeftMillis").isJsonNull()).isTrue();
        assertThat(cluster.succeed("group", "why", "billing").out()).contains("up to date");

        assertThat(cluster.fail("group", "reset", "billing", "--topic", "orders", "--to-earliest"))
            .contains("GROUP_ACTIVE", "has members (1)");
        assertThat(
                cluster
                    .succeed("group reset billing --topic orders --to-latest --dry-run".split(" "))
                    .err())
            .contains("has members (1)");
        assertThat(
                cluster
                    .succeed("group reset biling --topic orders --to-latest --dry-run".split(" "))
                    .err())
            .contains("would be created");
        assertThat(cluster.fail("group", "delete", "billing")).contains("GROUP_ACTIVE");
        cluster.succeed(
            "group", "reset", "billing", "--topic", "orders", "--to-earliest", "--force");
        // The fenced member rejoins and processes all records again.
        await().untilAsserted(() -> assertThat(handled).hasValue(8));
      }
    }
    await()
        .untilAsserted(
            () ->
                assertThat(cluster.succeed("group", "list", "--output", "plain").out())
                    .contains("billing\tempty\t0"));
    String reset =
        cluster
            .succeed(
                "group",
                "reset",
                "billing",
                "--topic",
                "orders/1",
                "--to-offset",
                "2",
                "--output",
                "plain")
            .out();
    assertThat(reset).isEqualTo("billing\torders\t1\t4\t2\t0\t2\n");
    TestTerminal.Finished byDate =
        cluster.succeed("group", "reset", "new", "--topic", "orders", "--to-time", "2026-01-31");
    assertThat(byDate.err()).contains("created group new");
    assertThat(cluster.succeed("group", "delete", "--idle", "1d").out()).doesNotContain("new");
    assertThat(cluster.succeed("group", "delete", "--idle", "1ms", "--prefix", "ne").out())
        .contains("new")
        .doesNotContain("billing");
    assertThat(cluster.fail("group", "reset", "new", "--topic", "order", "--to-latest"))
        .contains("did you mean orders?");
    JsonObject second = partitions("billing").get(1).getAsJsonObject();
    assertThat(second.get("committed").getAsLong()).isEqualTo(2);
    assertThat(second.get("lagRecords").getAsLong()).isEqualTo(2);
    assertThat(second.get("lagMillis").getAsLong()).isNotNegative();
    assertThat(cluster.succeed("group", "why", "billing").out())
        .contains("the group has no members");

    cluster.succeed("group", "delete", "billing");
    assertThat(cluster.fail("group", "describe", "billing")).contains("UNKNOWN_GROUP");
    assertThat(cluster.succeed("group", "list", "--output", "json").out().strip()).isEqualTo("[]");
    assertThat(cluster.fail("group", "delete", "nobody")).contains("UNKNOWN_GROUP", "nobody");
  }

  /** A member that is waiting for a failed dependency must not appear healthy. */
  @Test
  void whyReportsRetriesAndTheirCause() throws Exception {
    cluster.succeed("topic", "create", "stuck", "--partitions", "1");
    cluster.succeedWith("a\n".repeat(30), "produce", "stuck");
    String bootstrap = "127.0.0.1:" + cluster.basePort();

    try (MillraceClient client = MillraceClient.connect(ClientConfig.of(List.of(bootstrap)));
        Subscription consumer =
            client.subscribe(
                ConsumerConfig.builder("stuck", "stuck").start(OffsetSpec.earliest()).build(),
                record -> {
                  throw new IllegalStateException("the database is gone");
                })) {
      await()
          .untilAsserted(
              () ->
                  assertThat(cluster.succeed("group", "why", "stuck").out())
                      .contains("wait for or behind a retry", "the database is gone"));
      assertThat(cluster.succeed("where", "stuck/0/3").out()).contains("the database is gone");
      assertThat(consumer.stats().handled()).isZero();
    }
    cluster.succeed("group", "delete", "stuck", "--force");
  }

  @Test
  void routeShowsThePartitionOfAKey() {
    cluster.succeed("topic", "create", "routed", "--partitions", "7");
    cluster.succeedWith("customer-7\tx\n", "produce", "routed", "--key-separator", "\\t");
    JsonObject route =
        cluster
            .json("topic", "route", "routed", "--key", "customer-7", "--output", "json")
            .getAsJsonObject();
    String where =
        cluster.succeed("consume", "routed", "--format", "%p\n", "--from", "earliest").out();
    assertThat(where.strip()).isEqualTo(route.get("partition").getAsString());
  }

  @Test
  void whyReportsAnIdleMemberAndItsMisspelledTopic() {
    try (MillraceClient client = MillraceClient.connect("127.0.0.1:" + cluster.basePort())) {
      client.subscribe(ConsumerConfig.builder("typo", "jbos").build(), record -> {});
      await()
          .untilAsserted(
              () ->
                  assertThat(cluster.run("group", "why", "typo").out())
                      .contains("idle, no partition", "topic 'jbos' does not exist"));
    }
    cluster.succeed("group", "delete", "typo", "--force");
  }
}
