package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterHealth;
import io.millrace.inspect.ClusterOperations;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Racks and readiness, which let a part of the cluster go down without an outage. */
class RacksIT {
  @Test
  void everyPartitionStaysWritableWithoutOneRack() throws Exception {
    try (var cluster =
        ClusterFixture.builder()
            .brokers(3)
            .perBrokerSetting("broker.rack", id -> "rack-" + (id + 1) / 2)
            .start()) {
      MillraceClient client = cluster.client();
      var operations = ClusterOperations.of(client.admin());
      client.admin().createTopic(TopicSpec.of("old", 3, 3)).join();
      await()
          .untilAsserted(
              () ->
                  assertThat(health(client).rackMajorities().values())
                      .hasSize(4)
                      .containsOnly("rack-1"));

      for (int id = 4; id <= 6; id++) {
        cluster.join(id);
      }
      await().until(() -> health(client).brokers().size() == 6);
      client.admin().createTopic(TopicSpec.of("new", 6, 3)).join();
      assertThat(health(client).rackMajorities().keySet())
          .noneMatch(group -> group.topic().equals("new"));
      operations.reassign(operations.planReassignment(List.of()).join()).join();
      await()
          .until(
              () -> health(client),
              view -> view.rackMajorities().isEmpty() && view.problems().isEmpty());

      cluster.kill(1);
      cluster.kill(2);
      var producer = client.producer(Serdes.string(), Serdes.string());
      for (int p = 0; p < 9; p++) {
        producer.send(ProducerRecord.of(p < 6 ? "new" : "old", p % 6, "key", "value")).join();
      }
    }
  }

  private static ClusterHealth health(MillraceClient client) {
    var brokers = ClusterHealth.brokersOf(client.admin().describeCluster().join());
    return ClusterHealth.probe(client.admin(), brokers, null).join();
  }

  /** The throttle makes each broker catch up for much longer than it takes to start. */
  @Test
  void readinessPacesARollingRestart() throws Exception {
    try (var cluster =
            ClusterFixture.builder()
                .brokers(3)
                .http()
                .setting("catchup.bytes.per.second", 4 << 20)
                .topic("orders", 1)
                .topic("bulk", 1)
                .start();
        var load = new SteadyLoad(cluster.client(), "orders")) {
      var producer = cluster.client().producer();
      var http = HttpClient.newHttpClient();
      for (int id : cluster.ids()) {
        cluster.stop(id);
        for (int i = 0; i < 200; i++) {
          producer.send(ProducerRecord.of("bulk", new byte[80_000])).join();
        }
        cluster.start(id);
        var ready =
            HttpRequest.newBuilder(URI.create(cluster.httpUrl(id) + "/health/ready")).build();
        await()
            .until(
                () -> http.send(ready, HttpResponse.BodyHandlers.discarding()).statusCode() == 200);
        assertThat(cluster.broker(id).replicaStatus())
            .filteredOn(replica -> replica.getTopic().equals("bulk"))
            .map(replica -> replica.getLogEndOffset())
            .containsExactly(200L * id);
      }
      load.stop(cluster);
      assertThat(load.failures()).isEmpty();
      load.verify(cluster.client());
    }
  }
}
