package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

@Tag("faults")
class RollingRestartIT {
  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(3);

  @Test
  void failsNoSend() {
    cluster.succeed("topic", "create", "orders", "--partitions", "6");
    List<Long> before = pids();
    var sent = new ArrayList<String>();

    try (var client = MillraceClient.connect("127.0.0.1:" + cluster.basePort())) {
      var producer = client.producer(Serdes.string(), Serdes.string());
      var restart =
          CompletableFuture.runAsync(() -> cluster.succeed("cluster", "restart", "--rolling"));
      while (!restart.isDone()) {
        var acks = new ArrayList<CompletableFuture<?>>();
        for (int key = 0; key < 20; key++) {
          String value = "record-" + sent.size();
          sent.add(value);
          acks.add(producer.send(ProducerRecord.of("orders", "key-" + key, value)));
        }
        acks.forEach(CompletableFuture::join);
      }
      restart.join();
    }

    assertThat(pids()).doesNotContainAnyElementsOf(before);
    String stored = cluster.succeed("consume", "orders", "--from", "earliest").out();
    assertThat(stored.lines().sorted().toList()).isEqualTo(sent.stream().sorted().toList());
  }

  @Test
  void isRejectedWhileABrokerIsDown() {
    cluster.succeed("cluster", "stop", "3");

    assertThat(cluster.fail("cluster", "restart", "--rolling")).contains("broker 3 is not running");

    cluster.succeed("cluster", "restart");
  }

  private static List<Long> pids() {
    cluster.awaitHealthy();
    var status = cluster.json("cluster", "status", "--output", "json").getAsJsonObject();
    return status.getAsJsonArray("brokers").asList().stream()
        .map(broker -> broker.getAsJsonObject().get("pid").getAsLong())
        .toList();
  }
}
