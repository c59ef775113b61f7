package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.Crc32c;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks that verification accepts equal replicas and locates a single differing entry. */
class PartitionVerifyIT {

  private static final int RECORDS = 300;

  @TempDir Path directory;

  @Test
  void comparesEveryEntry() throws Exception {
    try (ClusterFixture cluster =
        ClusterFixture.builder().brokers(3).directory(directory).start()) {
      try (MillraceClient client = cluster.connect();
          Producer<byte[], byte[]> producer =
              client.producer(ProducerConfig.builder().batchBytes(1000).build())) {
        client.admin().createTopic(TopicSpec.of("t", 1, 3)).get();
        for (int i = 0; i < RECORDS; i++) {
          byte[] value = ("value " + i).getBytes(StandardCharsets.UTF_8);
          producer.send(ProducerRecord.of("t", null, value)).get();
        }
      }
      cluster.await("equal ends", () -> applied(cluster) == 1);
      JsonObject equal = verify(cluster, 0);
      assertThat(equal.get("result").getAsString()).isEqualTo("equal");
      assertThat(equal.get("lastEntry").getAsLong()).isGreaterThan(RECORDS);
      assertThat(equal.getAsJsonArray("brokers")).hasSize(3);

      cluster.stop(2);
      long changed = changeOneEntry(cluster.dataDirectory(2));
      assertThat(verify(cluster, 1).get("result").getAsString())
          .contains("broker 2 is unreachable");
      cluster.startAtNewAddress(2);
      // The new address takes time to propagate.
      cluster.await(
          "a response from broker 2", () -> !resultOf(cluster).contains("is unreachable"));
      String result = verify(cluster, 1).get("result").getAsString();
      assertThat(result)
          .startsWith("differ: entry ")
          .contains(", offset " + changed + ": brokers 1, 3 against 2");
    }
  }

  @Test
  void reportsACorruptEntryAsAStorageError() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).directory(directory).start();
        MillraceClient client = cluster.connect()) {
      client.admin().createTopic(TopicSpec.of("t", 1, 3)).get();
      client
          .producer()
          .send(ProducerRecord.of("t", null, "needle".getBytes(StandardCharsets.UTF_8)))
          .get();
      cluster.await("equal ends", () -> applied(cluster) == 1);
      verify(cluster, 0);

      Path segment = segmentIn(cluster.dataDirectory(2));
      try (var file = new RandomAccessFile(segment.toFile(), "rw")) {
        file.seek(Files.readString(segment, StandardCharsets.ISO_8859_1).indexOf("needle"));
        file.write('N');
      }

      assertThat(resultOf(cluster)).contains("STORAGE_ERROR", "Cannot read entry");
    }
  }

  private static long applied(ClusterFixture cluster) {
    return cluster.ids().stream()
        .map(
            id ->
                cluster.broker(id).replicaStatus().stream()
                    .filter(each -> each.getTopic().equals("t"))
                    .map(each -> each.getAppliedIndex() + " " + each.getRole().name().isEmpty())
                    .toList())
        .distinct()
        .count();
  }

  private String resultOf(ClusterFixture cluster) {
    return verify(cluster, 1).get("result").getAsString();
  }

  private JsonObject verify(ClusterFixture cluster, int exitCode) {
    TestTerminal.Finished finished =
        new TestTerminal(directory)
            .run(
                "partition",
                "verify",
                "t",
                "--output",
                "json",
                "--bootstrap",
                String.join(",", cluster.bootstrap()));
    assertThat(finished.exitCode()).as(finished.err()).isEqualTo(exitCode);
    return JsonParser.parseString(finished.out())
        .getAsJsonObject()
        .getAsJsonArray("partitions")
        .get(0)
        .getAsJsonObject();
  }

  private static Path segmentIn(Path data) throws IOException {
    try (Stream<Path> files = Files.walk(data.resolve("topics"))) {
      return files.filter(file -> file.toString().endsWith(".log")).findFirst().orElseThrow();
    }
  }

  /** Changes a record and recomputes its checksum, then returns its offset. */
  private static long changeOneEntry(Path data) throws IOException {
    Path segment = segmentIn(data);
    ByteBuffer all = ByteBuffer.wrap(Files.readAllBytes(segment));
    int at = 0;
    while (BatchHeader.isControl(all, at) || BatchHeader.baseOffset(all, at) < RECORDS / 2) {
      at += (int) BatchHeader.sizeInBytes(all, at);
    }
    int size = (int) BatchHeader.sizeInBytes(all, at);
    all.put(at + size - 2, (byte) (all.get(at + size - 2) ^ 1));
    int from = at + BatchHeader.ATTRIBUTES_OFFSET;
    all.putInt(at + BatchHeader.CRC_OFFSET, Crc32c.of(all, from, at + size - from));
    Files.write(segment, all.array());
    return BatchHeader.baseOffset(all, at);
  }
}
