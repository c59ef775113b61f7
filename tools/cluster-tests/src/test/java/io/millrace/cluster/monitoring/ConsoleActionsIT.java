package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The console's actions over HTTP. See also {@link ConsoleActionsBrowserIT}. */
class ConsoleActionsIT {
  private static ClusterFixture cluster;
  private static ConsoleRequests console;

  @BeforeAll
  static void start() throws IOException {
    var builder = ClusterFixture.builder().brokers(1).http();
    List.of("large", "tagged", "busy", "slow", "slow.g.dlq")
        .forEach(name -> builder.topic(name, 1));
    cluster = builder.start();
    console = ConsoleRequests.of(cluster);
  }

  @AfterAll
  static void stop() throws IOException {
    cluster.close();
  }

  @Test
  void storesAValueOf64KibAndNoMore() throws IOException {
    String send = "topic=large&key=k\n" + "€\"&%+\n".repeat(8192);
    ConsoleRequests.json(console.post("send", send).join());
    assertThat(console.query("records?topic=large").at("/records/0/value/size").asInt())
        .isEqualTo(65_536);
    assertThat(console.post("send", send + "x").join().body())
        .contains("65537 bytes", "the limit is 65536");
  }

  @Test
  void headerNeedsANameAndLosesItsSurroundingSpaces() throws IOException {
    String send = "topic=tagged&value=v&headers=";
    ConsoleRequests.json(console.post("send", send + "a+%3D+b").join());
    assertThat(console.post("send", send + "%3Dx").join().statusCode()).isEqualTo(400);
    JsonNode found = console.query("search?topic=tagged&partition=0&header=a+%3D+b");
    assertThat(found.at("/records/0/headers").findValuesAsText("text")).containsExactly("a", "b");
  }

  @Test
  void resetOfAGroupWithMembersDoesNotAdviseForcing() {
    var config = ConsumerConfig.builder("busy", "busy").build();
    try (var member = cluster.client().subscribe(config, record -> {})) {
      await().until(() -> !member.assignment().isEmpty());
      var response = console.post("reset", "group=busy&topic=busy&to=latest").join();
      assertThat(response.statusCode()).isEqualTo(409);
      assertThat(response.body()).contains("Stop them").doesNotContain("force");
    }
  }

  @Test
  @Tag("faults")
  void redriveNamesTheConsolesTimeLimitAndDoesNotBlameASlowConsumer() throws IOException {
    var origin =
        new FailureHeaders("slow", 0, 0, 0, "g", 1, FailureKind.PERMANENT, null, null, 0, 0);
    var letter = ProducerRecord.of("slow.g.dlq", new byte[1]).withHeaders(origin.addTo(List.of()));
    try (var producer = cluster.client().producer()) {
      IntStream.range(0, 1000).forEach(i -> producer.send(letter));
    }
    var permits = new Semaphore(0);
    var config = ConsumerConfig.builder("g", "slow").build();
    try (var member = cluster.client().subscribe(config, record -> permits.acquire())) {
      await().until(() -> !member.assignment().isEmpty());
      var response = console.post("redrive", "topic=slow.g.dlq&count=1000");
      await()
          .pollInterval(Duration.ofMillis(100))
          .until(
              () -> {
                permits.release();
                return response.isDone();
              });
      permits.release(1000);

      assertThat(response.join().body())
          .contains("\"limitMillis\":20000", "has yet to finish")
          .doesNotContain("may be stopped");
    }
  }
}
