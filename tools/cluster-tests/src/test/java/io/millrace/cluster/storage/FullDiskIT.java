package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.Broker;
import io.millrace.broker.BrokerInternals;
import io.millrace.broker.common.Status;
import io.millrace.broker.io.DiskSpace;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks that brokers keep running on a full disk and recover when space is freed. */
class FullDiskIT {

  private static final int DISK_BYTES = 24 << 20;
  private static final String TOPIC = "ledger";

  @TempDir Path directory;

  private final Random random = new Random(1);
  private final Map<Integer, SimulatedDisk> disks = new HashMap<>();
  private ClusterFixture cluster;

  /** Records acknowledged while waiting for a rejection. */
  private int extra;

  /** Records with an unknown outcome, sent while waiting for a rejection. */
  private int unknown;

  @BeforeEach
  void start() throws Exception {
    for (int id = 1; id <= 3; id++) {
      disks.put(id, new SimulatedDisk(id));
      disks.get(id).capacity(DISK_BYTES);
    }
    cluster = ClusterFixture.builder().brokers(3).directory(directory).disks(disks::get).start();
    create(TOPIC);
  }

  @AfterEach
  void stop() throws IOException {
    cluster.close();
  }

  @Test
  @Tag("faults")
  void rejectsRecordsBeforeDiskFillsAndResumesAfterTopicDeletion() throws Exception {
    int acknowledged = produceUntilRejected(TOPIC);
    assertThat(acknowledged).isGreaterThan(100);
    for (SimulatedDisk disk : disks.values()) {
      assertThat(disk.usableBytes(directory)).as("free space").isPositive();
    }
    // Creating topics needs space, but reading and deleting do not.
    assertThatThrownBy(() -> create("another")).hasMessageContaining("DISK_FULL");
    assertThat(read(TOPIC)).isGreaterThanOrEqualTo(acknowledged);
    try (MillraceClient client = connect()) {
      assertThatThrownBy(() -> client.admin().queues().create(QueueSpec.of("jobs", TOPIC)).join())
          .hasMessageContaining("DISK_FULL");
      client.admin().deleteTopic(TOPIC).get();
    }
    cluster.await("free space", () -> tryCreate("after"));
    assertThat(produce("after", 20)).isEqualTo(20);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  @Tag("faults")
  void queueAndGroupDrainWithDeadLettersAndWritesResume(boolean completelyFull) throws Exception {
    try (MillraceClient client = connect()) {
      client.admin().queues().create(QueueSpec.of("jobs", TOPIC)).get();
      int records = produceUntilRejected(TOPIC);
      if (completelyFull) {
        disks.values().forEach(FullDiskIT::fill);
        long reserve = DiskSpace.Limits.forDiskOf(DISK_BYTES).reserveBytes();
        cluster.await(
            "notice", () -> cluster.ids().stream().allMatch(id -> reserveBytes(id) < reserve));
      }

      // The group has yet to create its dead-letter topic.
      var config = ConsumerConfig.builder("billing", TOPIC).build();
      var partition = new TopicPartition(TOPIC, 0);
      client.subscribe(config, FullDiskIT::failAtOffset3);
      cluster.await(
          "the group's commit",
          () -> {
            var committed = client.admin().committedOffsets("billing", List.of(partition)).join();
            return committed.containsKey(partition) && committed.get(partition).offset() >= records;
          });

      client
          .admin()
          .alterTopic(TOPIC, TopicChange.builder().retention(Duration.ofSeconds(1)).build())
          .get();
      client.subscribeQueue(
          QueueConsumerConfig.builder("jobs").prefetch(500).build(),
          job -> failAtOffset3(job.record()));
      assertThat(produce(TOPIC, 20)).isEqualTo(20);
      assertThat(read(TOPIC + ".jobs.dlq")).isEqualTo(1);
      assertThat(read(TOPIC + ".billing.dlq")).isEqualTo(1);
    }
  }

  private static void failAtOffset3(ConsumerRecord<?, ?> record) {
    if (record.offset() == 3) {
      throw new PermanentFailureException("a bad job");
    }
  }

  /** Another process fills the disk completely. */
  @Test
  @Tag("faults")
  void resumesAfterForeignFileIsDeleted() throws Exception {
    produceToEveryReplica(50);
    long reserve = reserveBytes(1);
    disks.values().forEach(FullDiskIT::fill);
    cluster.await("notice", () -> rejectedWithDiskFull());
    assertStored(50, read(TOPIC));

    // A broker starts, and a leader is elected, on a disk without a free byte.
    cluster.stop(cluster.leaderOf(TOPIC, 0) == 2 ? 2 : 1);
    int stopped = cluster.isRunning(1) ? 2 : 1;
    cluster.start(stopped);
    cluster.await("leader", () -> cluster.leaderOf(TOPIC, 0) != 0);
    assertStored(50, read(TOPIC));

    disks.values().forEach(disk -> disk.lose(FOREIGN));
    assertThat(produce(TOPIC, 50)).isEqualTo(50);
    int stored = read(TOPIC);
    assertStored(100, stored);
    for (int id : cluster.ids()) {
      cluster.await(
          "healthy replica on broker " + id,
          () ->
              replicas(id).stream()
                  .anyMatch(
                      r ->
                          r.getHealth() == ReplicaHealth.HEALTH_OK
                              && r.getLogEndOffset() == stored));
      cluster.await("reserve of broker " + id, () -> reserveBytes(id) == reserve);
    }
  }

  /**
   * No fsync failed, so earlier writes must not be truncated. A single replica exposes any loss.
   */
  @Test
  @Tag("faults")
  void failedWriteLosesNoAcknowledgedRecordWithFsyncOs() throws Exception {
    String topic = "loose";
    try (MillraceClient client = connect()) {
      client
          .admin()
          .createTopic(
              TopicSpec.builder(topic).partitions(1).replicas(1).fsync(FsyncPolicy.OS).build())
          .get();
    }
    int acknowledged = produce(topic, 50);
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer = producer(client, 10_000)) {
      // These records arrive before the next free-space check, so the write itself fails.
      List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
      for (int i = 0; i < 300; i++) {
        acks.add(producer.send(record(topic)));
      }
      acks.get(0).get();
      disks.values().forEach(FullDiskIT::fill);
      for (CompletableFuture<RecordMetadata> each : acks) {
        acknowledged += each.handle((r, failure) -> failure == null ? 1 : 0).get();
      }
    }
    disks.values().forEach(disk -> disk.lose(FOREIGN));
    acknowledged += produce(topic, 20);
    assertThat(read(topic)).isGreaterThanOrEqualTo(acknowledged);
  }

  /** The follower must not become leader, and catches up once it has space. */
  @Test
  void fullFollowerDoesNotBlockPartition() throws Exception {
    produceToEveryReplica(20);
    int follower = cluster.leaderOf(TOPIC, 0) == 3 ? 2 : 3;
    long reserve = reserveBytes(follower);
    fill(disks.get(follower));
    cluster.await("notice", () -> reserveBytes(follower) < reserve);
    // Also use up the released reserve.
    disks.get(follower).lose(FOREIGN);
    fill(disks.get(follower));
    assertThat(produce(TOPIC, 1000)).isEqualTo(1000);
    assertThat(moveLeader(follower).toInfo().getText()).contains("is lagging");
    disks.get(follower).lose(FOREIGN);
    awaitLogEnd(follower, 1020);
    cluster.await("a leader that is not behind", () -> moveLeader(follower).isOk());
  }

  private Status moveLeader(int to) {
    Broker leader = cluster.broker(cluster.leaderOf(TOPIC, 0));
    return BrokerInternals.moveLeader(leader, leader.metadata().state().topic(TOPIC).id(), 0, to)
        .join();
  }

  /**
   * A new leader must commit its existing records first. If followers rejected them, not even a
   * deletion could commit.
   */
  @Test
  void electsLeaderWithRecordsThatFullFollowerLacks() throws Exception {
    produceToEveryReplica(20);
    int leader = cluster.leaderOf(TOPIC, 0);
    int lagging = leader == 3 ? 2 : 3;
    int heir = 6 - leader - lagging;
    long reserve = reserveBytes(lagging);
    fill(disks.get(lagging));
    cluster.await("notice", () -> reserveBytes(lagging) < reserve);
    // Its disk stays full until the leader has stopped, so it falls behind.
    SimulatedDisk disk = disks.get(lagging);
    disk.put(SECOND, new byte[(int) disk.usableBytes(SECOND)]);
    assertThat(produce(TOPIC, 5)).isEqualTo(5);
    fill(disks.get(heir));
    cluster.await("notice", () -> reserveBytes(heir) < reserve);

    cluster.stop(leader);
    disk.lose(SECOND);

    cluster.await("leader", () -> cluster.leaderOf(TOPIC, 0) != 0);
    assertThat(read(TOPIC)).isEqualTo(25);
    cluster.await("deletion", () -> deleted(25));
  }

  @Test
  @Tag("faults")
  void leaderRejectsRecordsWhileFollowersAreFull() throws Exception {
    produceToEveryReplica(20);
    int leader = cluster.leaderOf(TOPIC, 0);
    cluster.ids().stream().filter(id -> id != leader).forEach(id -> fill(disks.get(id)));
    cluster.await("notice", () -> rejectedWithDiskFull());
    cluster.await("deletion", () -> deleted(20));
    disks.values().forEach(disk -> disk.lose(FOREIGN));
    assertThat(produce(TOPIC, 20)).isEqualTo(20);
    assertStored(20, read(TOPIC));
  }

  /** The leader accepts records before it learns that the followers' disks are full. */
  @Test
  @Tag("faults")
  void unreplicatedRecordsDoNotBlockDeletion() throws Exception {
    produceToEveryReplica(20);
    int leader = cluster.leaderOf(TOPIC, 0);
    int full = leader == 3 ? 2 : 3;
    int filling = 6 - leader - full;
    long reserve = reserveBytes(full);
    fill(disks.get(full));
    cluster.await("notice", () -> reserveBytes(full) < reserve);
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer = producer(client, 1500)) {
      fill(disks.get(filling));
      for (int i = 0; i < 100; i++) {
        producer.send(record(TOPIC));
      }
    }
    cluster.await("deletion", () -> deleted(20));
    disks.values().forEach(disk -> disk.lose(FOREIGN));
    assertThat(produce(TOPIC, 20)).isEqualTo(20);
  }

  private static final Path FOREIGN = Path.of("/foreign");
  private static final Path SECOND = Path.of("/second");

  private static void fill(SimulatedDisk disk) {
    disk.put(FOREIGN, new byte[(int) disk.usableBytes(FOREIGN)]);
  }

  private long reserveBytes(int broker) {
    Path file = cluster.dataDirectory(broker).resolve(DiskSpace.RESERVE_FILE);
    SimulatedDisk disk = disks.get(broker);
    return disk.exists(file) ? disk.content(file).length : 0;
  }

  private MillraceClient connect() {
    return cluster.connect();
  }

  private void create(String topic) throws Exception {
    try (MillraceClient client = connect()) {
      client
          .admin()
          .createTopic(
              TopicSpec.builder(topic).partitions(1).replicas(3).segmentBytes(1 << 20).build())
          .get();
    }
  }

  private boolean tryCreate(String topic) {
    try {
      create(topic);
      return true;
    } catch (ExecutionException rejected) {
      assertThat(rejected).hasMessageContaining("DISK_FULL");
      return false;
    } catch (Exception e) {
      throw new AssertionError(e);
    }
  }

  private Producer<byte[], byte[]> producer(MillraceClient client, int deliveryMillis) {
    return client.producer(
        ProducerConfig.builder()
            .batchBytes(64 * 1024)
            .deliveryTimeout(Duration.ofMillis(deliveryMillis))
            .requestTimeout(Duration.ofMillis(Math.min(deliveryMillis, 5000)))
            .build());
  }

  private ProducerRecord<byte[], byte[]> record(String topic) {
    byte[] value = new byte[8 * 1024];
    random.nextBytes(value);
    return ProducerRecord.of(topic, null, value);
  }

  private int produce(String topic, int count) throws Exception {
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer = producer(client, 180_000)) {
      List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
      for (int i = 0; i < count; i++) {
        acks.add(producer.send(record(topic)));
      }
      for (CompletableFuture<RecordMetadata> each : acks) {
        each.get();
      }
      return acks.size();
    }
  }

  /**
   * Produces the topic's first records, and waits until all three replicas have them. An ack proves
   * that only for two. If the third one's disk filled first, it would need more space to catch up
   * than its reserve provides, and so could not be part of a majority.
   */
  private void produceToEveryReplica(int count) throws Exception {
    produce(TOPIC, count);
    cluster.ids().forEach(id -> awaitLogEnd(id, count));
  }

  private void awaitLogEnd(int broker, long offset) {
    cluster.await(
        "offset " + offset + " on broker " + broker,
        () -> replicas(broker).stream().anyMatch(r -> r.getLogEndOffset() == offset));
  }

  private int produceUntilRejected(String topic) throws Exception {
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer = producer(client, 10_000)) {
      for (int acknowledged = 0; ; acknowledged++) {
        try {
          producer.send(record(topic)).get();
        } catch (ExecutionException rejected) {
          assertThat(rejected).hasMessageContaining("nearly full");
          return acknowledged;
        }
        assertThat(acknowledged * 8192L).isLessThan(DISK_BYTES);
      }
    }
  }

  private boolean rejectedWithDiskFull() {
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer = producer(client, 1500)) {
      producer.send(record(TOPIC)).get();
      extra++;
      return false;
    } catch (ExecutionException rejected) {
      if (rejected.getCause() instanceof MillraceException failure
          && failure.outcome() == Outcome.UNKNOWN) {
        // The record is in the leader's log and commits once followers have space.
        unknown++;
      }
      return String.valueOf(rejected.getMessage()).contains("nearly full");
    } catch (Exception e) {
      throw new AssertionError(e);
    }
  }

  /** Acknowledged records, those that {@link #rejectedWithDiskFull} sent, and no others. */
  private void assertStored(int acknowledged, long stored) {
    assertThat(stored)
        .isBetween((long) acknowledged + extra, (long) acknowledged + extra + unknown);
  }

  /** A failed write stops its replica for a few seconds, so there may be no leader. */
  private boolean deleted(long before) {
    var config = ClientConfig.builder(cluster.bootstrap()).requestTimeout(Duration.ofSeconds(5));
    try (MillraceClient client = MillraceClient.connect(config.build())) {
      client.admin().deleteRecords(new TopicPartition(TOPIC, 0), before).get();
      return true;
    } catch (ExecutionException late) {
      assertThat(late.getMessage()).containsAnyOf("REQUEST_TIMEOUT", "NOT_READY");
      return false;
    } catch (Exception e) {
      throw new AssertionError(e);
    }
  }

  private int read(String topic) {
    try (MillraceClient client = connect();
        Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll(topic);
      int seen = 0;
      long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ClusterFixture.WAIT_MILLIS);
      while (seen == 0 || reader.endOffsets().values().stream().anyMatch(end -> end > 0)) {
        assertThat(System.nanoTime()).as("read deadline").isLessThan(deadline);
        List<ConsumerRecord<byte[], byte[]>> records = reader.poll(Duration.ofMillis(500));
        seen += records.size();
        long end = reader.endOffsets().values().stream().mapToLong(Long::longValue).sum();
        if (!records.isEmpty() && records.get(records.size() - 1).offset() + 1 >= end) {
          return seen;
        }
      }
      return seen;
    }
  }

  private List<ReplicaStatus> replicas(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .toList();
  }
}
