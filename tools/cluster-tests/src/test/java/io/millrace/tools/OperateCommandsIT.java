package io.millrace.tools;

import static io.millrace.client.serialization.Serdes.string;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.tools.cli.ClusterHome;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** What an operator does to three running broker processes. */
class OperateCommandsIT {

  @RegisterExtension static final RunningCluster CLUSTER = new RunningCluster(3);

  private static String run(String command) {
    return CLUSTER.succeed(command.split(" ")).out();
  }

  private static JsonElement json(String command) {
    return CLUSTER.json((command + " --output json").split(" "));
  }

  private static List<JsonObject> rows(JsonElement array) {
    return array.getAsJsonArray().asList().stream().map(JsonElement::getAsJsonObject).toList();
  }

  private static MillraceClient connect(String clientId) {
    var config = ClientConfig.builder("127.0.0.1:" + CLUSTER.basePort()).clientId(clientId);
    return MillraceClient.connect(config.build());
  }

  @Test
  void clientListNamesTheWriterOfATopicWithoutItsControlCharacters() {
    run("topic create busy");
    try (var client = connect("importer\u001b[2J");
        var producer = client.producer(string(), string())) {
      await()
          .untilAsserted(
              () -> {
                producer.send(ProducerRecord.of("busy", "x".repeat(1_000))).join();
                assertThat(run("client list --topic busy"))
                    .contains("importer", "millrace-java", "127.0.0.1:")
                    .doesNotContain("\u001b", "millrace-tools");
              });
    }
    assertThat(rows(json("client list --count 1"))).hasSize(1);
    assertThat(CLUSTER.fail("client", "list", "--topic", "bussy")).contains("bussy");
  }

  @Test
  void logLevelChangesOnOneBrokerAndReturns() {
    run("broker log-level debug --logger io.millrace.broker --broker 2 --for 1h");
    assertThat(run("broker log-level --output plain").lines().filter(l -> l.contains("DEBUG")))
        .singleElement()
        .asString()
        .startsWith("2\tio.millrace.broker\tDEBUG");

    run("broker log-level trace --logger io.millrace.broker --broker 2 --for 100ms");

    await().until(() -> run("cluster logs 2").contains("io.millrace.broker at INFO again"));
    assertThat(run("broker log-level")).doesNotContain("DEBUG", "TRACE");
    assertThat(CLUSTER.fail("broker", "log-level", "debug", "--logger", "Nope")).contains("'Nope'");
  }

  @Test
  void sizesPutTheLargestTopicFirstAndAccountForEveryFile() throws IOException {
    run("topic create zebra --partitions 1");
    Path data = new ClusterHome(CLUSTER.home()).dataDirectory(1);
    var replica = rows(json("topic sizes zebra").getAsJsonObject().get("replicas")).get(0);
    Path aside = Path.of(replica.get("directory").getAsString()).resolve("aside-1");
    Files.write(Files.createDirectory(aside).resolve("old.log"), new byte[5_000_000]);
    Files.write(data.resolve("forgotten.hprof"), new byte[3_000_000]);

    await()
        .ignoreExceptionsInstanceOf(UncheckedIOException.class) // A walk can meet a deleted file.
        .untilAsserted(
            () -> {
              JsonObject sizes = json("topic sizes").getAsJsonObject();
              JsonObject first = rows(sizes.get("topics")).get(0);
              assertThat(first.get("topic").getAsString()).isEqualTo("zebra");
              JsonObject broker = rows(sizes.get("brokers")).get(0);
              assertThat(broker.get("otherBytes").getAsLong()).isGreaterThan(3_000_000);
              try (var files = Files.walk(data).filter(Files::isRegularFile)) {
                assertThat(broker.get("totalBytes").getAsLong())
                    .isEqualTo(files.mapToLong(file -> file.toFile().length()).sum());
              }
            });
  }

  private static List<Integer> leadersOf(MillraceClient client, String topic) {
    var partitions = client.admin().describeTopic(topic).join().partitions();
    return partitions.stream().map(each -> each.leader()).toList();
  }

  @Test
  @Tag("faults")
  void demotedBrokerLeadsNothingUntilThatIsCancelled() {
    run("topic create spread --partitions 9");
    try (var client = connect("test");
        var producer = client.producer(string(), string())) {
      await().until(() -> leadersOf(client, "spread").containsAll(List.of(1, 2, 3)));

      run("broker demote 2");
      assertThat(leadersOf(client, "spread")).doesNotContain(2);
      run("cluster stop 2");
      run("cluster start 2");
      await().until(() -> run("cluster status").contains("Broker 2 is demoted"));
      run("topic create later --partitions 3");
      await().until(() -> List.of(1, 3).containsAll(leadersOf(client, "later")));
      // The balancer would have begun after 10 s of uptime.
      await().during(Duration.ofSeconds(15)).until(() -> !leadersOf(client, "spread").contains(2));

      run("broker demote 3");
      assertThat(CLUSTER.fail("broker", "demote", "1")).contains("no other broker");
      run("cluster kill 1");
      producer.send(ProducerRecord.of("spread", "demoted brokers still lead")).join();
      run("cluster start 1");

      run("broker demote 2 --cancel");
      run("broker demote 3 --cancel");
      await().until(() -> leadersOf(client, "spread").containsAll(List.of(1, 2, 3)));
    }
    CLUSTER.awaitHealthy();
  }

  @Test
  void demotionFailsForAPartitionThatHasNoOtherReplica() {
    run("topic create single --partitions 3 --replicas 1");
    try (var client = connect("test")) {
      int broker = await().until(() -> leadersOf(client, "single").get(0), id -> id != 0);

      assertThat(CLUSTER.fail("broker", "demote", "" + broker))
          .contains("only replica of single/0");
      run("broker demote " + broker + " --cancel");
    }
    run("topic delete single --force");
  }
}
