package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.embedded.ClusterFixture;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Repeatedly cuts the power of all brokers at once. With {@code fsync=always}, no acknowledged
 * record may be lost and every partition must elect a leader.
 *
 * <p>{@code -Dmillrace.powerLossSeed=N} reproduces a run.
 */
class PowerLossIT {

  private static final int ROUNDS = 3;
  private static final long SEED = Long.getLong("millrace.powerLossSeed", System.nanoTime());
  private static final int PARTITIONS = 3;
  private static final String TOPIC = "ledger";

  @TempDir Path directory;
  private final Random random = new Random(SEED);
  private final Map<Integer, SimulatedDisk> disks = new HashMap<>();

  /** Acknowledged values by partition and offset. */
  private final List<Map<Long, String>> acknowledged = new ArrayList<>();

  private int sent;

  @Test
  void nothingAcknowledgedIsMissingAfterPowerLossOfAll() throws Exception {

    System.out.println("power loss seed " + SEED);
    for (int id = 1; id <= 3; id++) {
      disks.put(id, new SimulatedDisk(SEED + id));
    }
    for (int p = 0; p < PARTITIONS; p++) {
      acknowledged.add(new HashMap<>());
    }
    ClusterFixture.Builder options =
        ClusterFixture.builder().brokers(3).directory(directory).disks(disks::get);
    try (ClusterFixture cluster = options.start()) {
      try (MillraceClient client = cluster.connect()) {
        client
            .admin()
            .createTopic(
                TopicSpec.builder(TOPIC)
                    .partitions(PARTITIONS)
                    .replicas(3)
                    .segmentBytes(64 * 1024)
                    .build())
            .get();
      }
      for (int round = 1; round <= ROUNDS; round++) {
        try {
          runUntilPowerLoss(cluster);
          verify(cluster);
          System.out.println("power loss " + round + " of " + ROUNDS + ": intact");
        } catch (Exception | AssertionError e) {
          throw new AssertionError("seed " + SEED + ", round " + round, e);
        }
      }
    }
    assertThat(acknowledged).allSatisfy(partition -> assertThat(partition).isNotEmpty());
  }

  private static MillraceClient connect(ClusterFixture cluster) {
    return cluster.connect();
  }

  private void runUntilPowerLoss(ClusterFixture cluster) throws Exception {
    List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
    List<String> values = new ArrayList<>();
    ProducerConfig config =
        ProducerConfig.builder().linger(Duration.ofMillis(1)).batchBytes(2048).build();

    try (MillraceClient client = connect(cluster);
        Producer<byte[], byte[]> producer = client.producer(config)) {
      // However slow the machine is, each round has acknowledged records to check.
      for (int partition = 0; partition < PARTITIONS; partition++) {
        String value = "value " + sent++;
        values.add(value);
        acks.add(producer.send(ProducerRecord.of(TOPIC, partition, null, bytes(value))));
      }
      acks.forEach(CompletableFuture::join);
      long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(50 + random.nextInt(400));
      while (System.nanoTime() < end) {
        String value = "value " + sent++ + " " + "x".repeat(random.nextInt(300));
        values.add(value);
        acks.add(
            producer.send(
                new ProducerRecord<>(
                    TOPIC, random.nextInt(PARTITIONS), null, bytes(value), List.of(), null)));
      }
      disks.values().forEach(SimulatedDisk::kill);
      for (int id : cluster.ids()) {
        cluster.kill(id);
      }
      producer.close(Duration.ZERO);
    }
    for (int i = 0; i < acks.size(); i++) {
      CompletableFuture<RecordMetadata> ack = acks.get(i);
      if (ack.isDone() && !ack.isCompletedExceptionally()) {
        RecordMetadata r = ack.join();
        String before = acknowledged.get(r.partition()).put(r.offset(), values.get(i));
        assertThat(before).as("offset %d was acknowledged twice", r.offset()).isNull();
      }
    }
    disks.values().forEach(SimulatedDisk::powerLoss);
    disks.values().forEach(SimulatedDisk::restart);
  }

  private void verify(ClusterFixture cluster) throws IOException {
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    for (int p = 0; p < PARTITIONS; p++) {
      int partition = p;
      cluster.await("leader of partition " + p, () -> cluster.leaderOf(TOPIC, partition) != 0);
    }
    try (MillraceClient client = cluster.connect();
        Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll(TOPIC);
      Map<String, Integer> seen = new HashMap<>();
      long[] next = new long[PARTITIONS];
      long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ClusterFixture.WAIT_MILLIS);
      while (!complete(next, reader)) {
        assertThat(System.nanoTime()).as("read deadline").isLessThan(deadline);
        for (ConsumerRecord<byte[], byte[]> record : reader.poll(Duration.ofMillis(500))) {
          String value = new String(record.value(), StandardCharsets.UTF_8);
          assertThat(record.offset()).as("dense offsets").isEqualTo(next[record.partition()]++);
          assertThat(seen.merge(value, 1, Integer::sum)).as("copies of " + value).isEqualTo(1);
          String expected = acknowledged.get(record.partition()).get(record.offset());
          if (expected != null) {
            assertThat(value).as("record at %d", record.offset()).isEqualTo(expected);
          }
        }
      }
      for (int p = 0; p < PARTITIONS; p++) {
        long end = next[p];
        assertThat(acknowledged.get(p).keySet())
            .as("acknowledged offsets of partition %d, which ends at %d", p, end)
            .allMatch(offset -> offset < end);
      }
    }
  }

  private boolean complete(long[] next, Reader<byte[], byte[]> reader) {
    return reader.endOffsets().entrySet().stream()
        .allMatch(end -> next[end.getKey().partition()] >= end.getValue());
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
