package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.tools.TestTerminal;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@code log dump} against brokers under load. */
@Tag("faults")
class LiveLogIT {
  private static final String TOPIC = "busy";
  private static final int PARTITIONS = 3;
  private static final int ROUNDS = 4;

  @TempDir private Path directory;

  private record State(ByteBuffer content, FileTime modified) {}

  private static Map<Path, State> files(Path directory) throws IOException {
    var files = new TreeMap<Path, State>();
    try (Stream<Path> all = Files.walk(directory)) {
      for (Path file : all.filter(Files::isRegularFile).toList()) {
        files.put(
            file,
            new State(ByteBuffer.wrap(Files.readAllBytes(file)), Files.getLastModifiedTime(file)));
      }
    }
    return files;
  }

  @Test
  void concurrentWritesAreNotReportedAsCorruption() throws Exception {
    var terminal = new TestTerminal(directory.resolve("home"));
    var options = ClusterFixture.builder().brokers(3).directory(directory.resolve("brokers"));
    try (ClusterFixture cluster = options.start()) {
      var stopping = new AtomicBoolean();
      var acked = new AtomicLong();
      try (MillraceClient client = cluster.connect();
          Producer<byte[], byte[]> producer =
              client.producer(
                  ProducerConfig.builder()
                      .linger(Duration.ofMillis(1))
                      .batchBytes(16 * 1024)
                      .build())) {
        client
            .admin()
            .createTopic(
                TopicSpec.builder(TOPIC)
                    .partitions(PARTITIONS)
                    .replicas(3)
                    .segmentBytes(256 * 1024)
                    .build())
            .get();
        Thread sender = new Thread(() -> send(producer, stopping, acked), "sender");
        sender.start();
        try {
          cluster.await("some load", () -> acked.get() > 10_000);
          for (int check = 0; check < ROUNDS; check++) {
            long before = acked.get();
            int id = 1 + check % 3;
            if (check % 4 == 3) {
              // After the restart, the broker truncates entries that the new leaders lack.
              cluster.kill(id);
              dumpsToTheEnd(terminal, cluster.dataDirectory(id));
              cluster.start(id);
            }
            dumpsToTheEnd(terminal, cluster.dataDirectory(id));
            long looked = before;
            cluster.await("more load", () -> acked.get() > looked);
          }
        } finally {
          stopping.set(true);
          sender.join();
        }
      }
      cluster.await(
          "everything on all brokers",
          () -> cluster.ids().stream().allMatch(id -> recordsOf(cluster, id) >= acked.get()));
      for (int id : cluster.ids()) {
        cluster.stop(id);
        Map<Path, State> before = files(cluster.dataDirectory(id));
        dumpsToTheEnd(terminal, cluster.dataDirectory(id));
        assertThat(files(cluster.dataDirectory(id))).as("nothing is touched").isEqualTo(before);
      }
    }
  }

  private static void send(
      Producer<byte[], byte[]> producer, AtomicBoolean stopping, AtomicLong acked) {
    long number = 0;
    while (!stopping.get()) {
      byte[] value = ("value " + number + " ".repeat((int) (number * 37 % 500))).getBytes();
      producer
          .send(ProducerRecord.of(TOPIC, Long.toString(number).getBytes(), value))
          .whenComplete((ack, failure) -> acked.addAndGet(failure == null ? 1 : 0));
      number++;
    }
  }

  private static long recordsOf(ClusterFixture cluster, int id) {
    return cluster.broker(id).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .mapToLong(ReplicaStatus::getLogEndOffset)
        .sum();
  }

  private static void dumpsToTheEnd(TestTerminal terminal, Path data) {
    TestTerminal.Finished dump = terminal.run("log", "dump", data.toString(), "--output", "plain");
    assertThat(dump.exitCode()).as(dump.err()).isEqualTo(ExitCodes.OK);
    assertThat(dump.out()).doesNotContain("BAD").contains("METADATA createTopic", "SEGMENT_FOOT");
  }
}
