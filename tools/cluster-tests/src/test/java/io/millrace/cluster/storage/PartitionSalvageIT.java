package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Corrupts the same entry on all replicas, so that only an operator can restore availability. */
@Tag("faults")
class PartitionSalvageIT {

  private static final int RECORDS = 300;

  @TempDir Path directory;
  private ClusterFixture cluster;

  @Test
  void discardsUnrecoverableRecordsOnlyOnRequest() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .directory(directory)
            .setting("scrub.interval.millis", 300)
            .start();
    try (ClusterFixture closing = cluster) {
      assertThat(closing.ids()).hasSize(3);
      produce(RECORDS, true);
      cluster.await("equal logs", this::hasEqualSegments);
      assertThat(salvage(1).get("keptToOffset").isJsonNull()).as("no replica is waiting").isTrue();

      for (int id : cluster.ids()) {
        flip(segments(id).get(0), 30_000);
      }
      cluster.await("three waiting replicas", () -> waiting(salvage(-1)) == 3);
      JsonObject plan = salvage(0);
      long kept = plan.get("keptToOffset").getAsLong();
      assertThat(kept).isBetween(10L, 60L);
      assertThat(plan.get("lostOffsets").getAsString())
          .isEqualTo(kept + " to " + (RECORDS - 1) + ", and possibly later offsets");
      assertThat(run("--accept-loss-from", Long.toString(kept + 1)).err())
          .contains("only records before offset " + kept)
          .contains("nothing was changed");
      assertThat(run("--accept-loss-from", Long.toString(kept), "--dry-run").out())
          .contains("\"salvaging\": false");
      assertThat(waiting(salvage(0))).as("still").isEqualTo(3);

      TestTerminal.Finished executed = run("--accept-loss-from", Long.toString(kept));
      assertThat(executed.exitCode()).as(executed.err()).isZero();
      cluster.await("healthy replicas", this::allSound);
      assertThat(produce(1, false).get(0).offset())
          .as("offsets continue after the kept records")
          .isEqualTo(kept);
      for (int id : cluster.ids()) {
        try (Stream<Path> files = Files.walk(cluster.dataDirectory(id).resolve("topics"))) {
          assertThat(files.filter(file -> file.toString().contains("aside-")).toList())
              .as("old files of broker %d", id)
              .hasSizeGreaterThan(segmentsAtFirst / 2);
        }
      }
    }
  }

  @Test
  void permittedLossSurvivesRestarts() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .stableLeaders(false)
            .directory(directory)
            .setting("scrub.interval.millis", 300)
            .start();
    try (ClusterFixture closing = cluster) {
      assertThat(closing.ids()).hasSize(3);
      produce(RECORDS, true);
      cluster.await("equal logs", this::hasEqualSegments);
      for (int id : cluster.ids()) {
        flip(segments(id).get(0), 30_000);
      }
      cluster.await("three waiting replicas", () -> waiting(salvage(-1)) == 3);
      long kept = salvage(0).get("keptToOffset").getAsLong();

      cluster.isolate(2); // Clients still reach it.
      TestTerminal.Finished executed = run("--accept-loss-from", Long.toString(kept));
      assertThat(executed.exitCode()).as(executed.err()).isZero();
      for (int id : List.of(1, 3)) {
        cluster.await("wait for broker 2", () -> step(id).contains("broker 2"));
      }
      for (int id : List.of(1, 3)) {
        cluster.stop(id);
      }
      for (int id : List.of(1, 3)) {
        cluster.start(id);
      }
      for (int id : List.of(1, 3)) {
        cluster.await(
            "permitted loss reported by broker " + id,
            () -> step(id).contains("(loss is permitted from offset " + kept + ")"));
      }
      cluster.heal();
      cluster.await("healthy replicas", this::allSound);
      assertThat(produce(1, false).get(0).offset()).isEqualTo(kept);
    }
  }

  private String step(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(each -> each.getTopic().equals("t"))
        .map(each -> each.getResync().getStep())
        .findFirst()
        .orElse("");
  }

  private int segmentsAtFirst;

  private List<RecordMetadata> produce(int count, boolean create) throws Exception {
    List<CompletableFuture<RecordMetadata>> sent = new ArrayList<>();
    List<RecordMetadata> acks = new ArrayList<>();
    try (MillraceClient client = cluster.connect();
        Producer<byte[], byte[]> producer =
            client.producer(ProducerConfig.builder().batchBytes(3000).build())) {
      if (create) {
        client
            .admin()
            .createTopic(
                TopicSpec.builder("t").partitions(1).replicas(3).segmentBytes(64 * 1024).build())
            .get();
      }
      for (int i = 0; i < count; i++) {
        sent.add(producer.send(ProducerRecord.of("t", null, new byte[1000])));
      }
      for (CompletableFuture<RecordMetadata> each : sent) {
        acks.add(each.get());
      }
    }
    return acks;
  }

  private List<Path> segments(int broker) throws IOException {
    try (Stream<Path> files = Files.walk(cluster.dataDirectory(broker).resolve("topics"))) {
      return files
          .filter(file -> file.toString().endsWith(".log") && !file.toString().contains("aside"))
          .sorted()
          .toList();
    }
  }

  private boolean hasEqualSegments() {
    try {
      segmentsAtFirst = segments(1).size();
      byte[] first = Files.readAllBytes(segments(1).get(0));
      return segmentsAtFirst > 3
          && java.util.Arrays.equals(first, Files.readAllBytes(segments(2).get(0)))
          && java.util.Arrays.equals(first, Files.readAllBytes(segments(3).get(0)));
    } catch (IOException | IndexOutOfBoundsException e) {
      return false;
    }
  }

  private static void flip(Path file, int position) throws IOException {
    try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "rw")) {
      open.seek(position);
      int old = open.read();
      open.seek(position);
      open.write(old ^ 4);
    }
  }

  private boolean allSound() {
    return cluster.ids().stream()
        .flatMap(id -> cluster.broker(id).replicaStatus().stream())
        .filter(each -> each.getTopic().equals("t"))
        .allMatch(each -> each.getHealth() == ReplicaHealth.HEALTH_OK && each.getLeader() != 0);
  }

  private static long waiting(JsonObject plan) {
    long count = 0;
    for (JsonElement row : plan.getAsJsonArray("replicas")) {
      count += row.getAsJsonObject().get("state").getAsString().equals("waiting") ? 1 : 0;
    }
    return count;
  }

  private TestTerminal.Finished run(String... more) {
    List<String> line = new ArrayList<>(List.of("partition", "salvage", "t/0", "--output", "json"));
    line.addAll(List.of("--bootstrap", String.join(",", cluster.bootstrap())));
    line.addAll(List.of(more));
    return new TestTerminal(directory).run(line.toArray(String[]::new));
  }

  /** An expected exit code of -1 matches any code. */
  private JsonObject salvage(int exitCode) {
    TestTerminal.Finished finished = run();
    assertThat(finished.exitCode())
        .as(finished.err())
        .matches(code -> exitCode < 0 || code == exitCode);
    return JsonParser.parseString(finished.out()).getAsJsonObject();
  }
}
