package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.Crc32c;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A broker that finds a file of a newer format must fail to start without modifying anything. */
class NewerFormatIT {

  @TempDir Path directory;

  private record State(ByteBuffer content, FileTime modified) {}

  private Map<Path, State> files(Path data) throws IOException {
    Map<Path, State> files = new TreeMap<>();
    try (Stream<Path> all = Files.walk(data)) {
      for (Path file : all.filter(Files::isRegularFile).toList()) {
        files.put(
            file,
            new State(ByteBuffer.wrap(Files.readAllBytes(file)), Files.getLastModifiedTime(file)));
      }
    }
    return files;
  }

  private static Path find(Path data, String pattern) throws IOException {
    try (Stream<Path> all = Files.walk(data)) {
      return all.filter(file -> data.relativize(file).toString().matches(pattern))
          .findFirst()
          .orElseThrow();
    }
  }

  private static byte[] versionAt4(byte[] content) {
    ByteBuffer.wrap(content).putShort(4, (short) 2).putShort(6, (short) Crc32c.of(content, 0, 6));
    return content;
  }

  private static byte[] formatLine(byte[] content) {
    String newer = new String(content, StandardCharsets.UTF_8).replace("format=1", "format=2");
    String body = newer.substring(0, newer.lastIndexOf("crc32c="));
    CRC32C crc = new CRC32C();
    crc.update(body.getBytes(StandardCharsets.UTF_8));
    return String.format("%scrc32c=%08x\n", body, crc.getValue()).getBytes(StandardCharsets.UTF_8);
  }

  private static byte[] head(byte[] content) {
    try {
      int bytes = (int) BatchHeader.sizeInBytes(ByteBuffer.wrap(content), 0);
      byte[] value =
          ControlBatch.decode(ByteBuffer.wrap(content, 0, bytes).slice()).value().toByteArray();
      value[1] = 2;
      ByteBuffer head = ControlBatch.encode(ControlType.SEGMENT_HEADER.code(), value);
      ByteBuffer.wrap(content).put(0, head, 0, bytes);
      return content;
    } catch (io.millrace.protocol.batch.InvalidBatchException e) {
      throw new AssertionError(e);
    }
  }

  @Test
  void rejectsNewerFormatWithoutChanges() throws Exception {
    try (ClusterFixture cluster =
        ClusterFixture.builder().brokers(1).directory(directory).start()) {
      try (MillraceClient client = cluster.connect();
          Producer<byte[], byte[]> producer = client.producer()) {
        client.admin().createTopic(TopicSpec.of("t", 1, 1)).get();
        producer.send(ProducerRecord.of("t", null, "value".getBytes(StandardCharsets.UTF_8))).get();
      }
      cluster.stop(1);
      Path data = cluster.dataDirectory(1);
      String topic = "topics/[0-9a-f-]+/";
      assertRejected(cluster, find(data, "broker\\.id"), NewerFormatIT::formatLine);
      assertRejected(cluster, find(data, "last-run"), NewerFormatIT::formatLine);
      assertRejected(cluster, find(data, "raft/peers"), NewerFormatIT::formatLine);
      assertRejected(cluster, find(data, topic + "replica\\.id"), NewerFormatIT::formatLine);
      assertRejected(cluster, find(data, "raft/votes\\.a"), NewerFormatIT::versionAt4);
      assertRejected(cluster, find(data, "raft/votes\\.b"), NewerFormatIT::versionAt4);
      assertRejected(cluster, find(data, topic + "checkpoint\\.[01]"), NewerFormatIT::versionAt4);
      assertRejected(cluster, find(data, "raft/meta/checkpoint\\.[01]"), NewerFormatIT::versionAt4);
      assertRejected(cluster, find(data, topic + "[0-9.]+\\.log"), NewerFormatIT::head);
      assertRejected(cluster, find(data, "raft/meta/[0-9.]+\\.log"), NewerFormatIT::head);

      cluster.start(1);
      cluster.await("a leader", () -> cluster.leaderOf("t", 0) == 1);
    }
  }

  private void assertRejected(ClusterFixture cluster, Path file, UnaryOperator<byte[]> change)
      throws IOException {
    byte[] before = Files.readAllBytes(file);
    byte[] newer = change.apply(before.clone());
    assertThat(newer).isNotEqualTo(before);
    Files.write(file, newer);
    Map<Path, State> all = files(cluster.dataDirectory(1));
    assertThatThrownBy(() -> cluster.start(1))
        .as(file.toString())
        .isInstanceOf(DataDirectoryException.class)
        .hasMessageContaining(file.toString())
        .hasMessageMatching("(?s).*format version 2.*Use a newer release.*");
    assertThat(files(cluster.dataDirectory(1))).as(file.toString()).isEqualTo(all);
    Files.write(file, before);
  }
}
