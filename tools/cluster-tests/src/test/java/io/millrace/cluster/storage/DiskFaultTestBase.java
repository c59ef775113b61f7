package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.simulation.platform.SimulatedDisk;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;

/**
 * Three brokers on simulated disks with one partition. Tracks acknowledged records. Not
 * thread-safe.
 */
abstract class DiskFaultTestBase {

  static final String TOPIC = "ledger";
  static final int SEGMENT_BYTES = 64 * 1024;

  @TempDir Path directory;

  private final long seed;
  final Random random;
  final Map<Integer, SimulatedDisk> disks = new HashMap<>();
  final TreeMap<Long, String> acknowledged = new TreeMap<>();
  int retentionCheckMillis = 1000;
  int deleteDelayMillis = 60_000;
  boolean stableLeaders = true;
  ClusterFixture cluster;
  private int sent;

  DiskFaultTestBase(long seed) {
    this.seed = seed;
    this.random = new Random(seed);
  }

  void start(io.millrace.client.admin.FsyncPolicy fsync) throws Exception {
    start(fsync, 3_600_000);
  }

  void start(io.millrace.client.admin.FsyncPolicy fsync, long scrubMillis) throws Exception {
    System.out.println("disk fault seed " + seed);
    for (int id = 1; id <= 3; id++) {
      disks.put(id, new SimulatedDisk(seed + id));
    }
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .directory(directory)
            .disks(disks::get)
            .setting("retention.check.interval.millis", retentionCheckMillis)
            .setting("segment.delete.delay.millis", deleteDelayMillis)
            .stableLeaders(stableLeaders)
            .setting("scrub.interval.millis", scrubMillis)
            .start();
    try (MillraceClient client = connect()) {
      TopicSpec topic =
          TopicSpec.builder(TOPIC)
              .partitions(1)
              .replicas(3)
              .segmentBytes(SEGMENT_BYTES)
              .fsync(fsync)
              .build();
      client.admin().createTopic(topic).get();
    }
  }

  @AfterEach
  void stop() throws IOException {
    if (cluster != null) {
      cluster.close();
    }
  }

  MillraceClient connect() {
    return cluster.connect();
  }

  void produce(int count) throws Exception {
    List<String> values = new ArrayList<>();
    List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer =
            client.producer(ProducerConfig.builder().batchBytes(4096).build())) {

      for (int i = 0; i < count; i++) {
        String value = "record " + sent++ + " " + "x".repeat(random.nextInt(2000));
        values.add(value);
        acks.add(
            producer.send(ProducerRecord.of(TOPIC, null, value.getBytes(StandardCharsets.UTF_8))));
      }
      for (int i = 0; i < count; i++) {
        RecordMetadata ack = acks.get(i).get();
        acknowledged.put(ack.offset(), values.get(i));
      }
    }
  }

  /** Runs a command line that must succeed, and returns its output. */
  String run(String line) {
    String bootstrap = " --bootstrap " + String.join(",", cluster.bootstrap());
    var finished = new TestTerminal(directory).run((line + bootstrap).split(" "));
    assertThat(finished.exitCode()).as(finished.err()).isZero();
    return finished.out();
  }

  void losePower() throws IOException {
    disks.values().forEach(SimulatedDisk::kill);
    for (int id : cluster.ids()) {
      cluster.kill(id);
      disks.get(id).powerLoss();
    }
  }

  int leader() {
    return cluster.leaderOf(TOPIC, 0);
  }

  boolean leads(int broker) {
    return replicas(broker).stream()
        .anyMatch(r -> r.getRole() == io.millrace.protocol.message.ReplicaRole.ROLE_LEADER);
  }

  List<ReplicaStatus> replicas(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .toList();
  }

  ReplicaStatus await(int broker, String what, Predicate<ReplicaStatus> condition) {
    cluster.await(
        what + " on broker " + broker, () -> replicas(broker).stream().anyMatch(condition));
    return replicas(broker).get(0);
  }

  ReplicaStatus awaitRepaired(int broker) {
    return await(
        broker,
        "resynced replica",
        r ->
            r.getHealth() == ReplicaHealth.HEALTH_OK && r.getRecovery().contains("repaired after"));
  }

  void awaitAllOk() {
    for (int id : cluster.ids()) {
      await(
          id,
          "healthy replica",
          r -> r.getHealth() == ReplicaHealth.HEALTH_OK && r.getLeader() != 0);
    }
  }

  Path replicaDirectory(int broker) {
    Path topics = cluster.dataDirectory(broker).resolve("topics");
    return disks.get(broker).allContent().keySet().stream()
        .filter(path -> path.startsWith(topics) && path.endsWith("replica.id"))
        .map(Path::getParent)
        .findFirst()
        .orElseThrow();
  }

  List<Path> segments(int broker) {
    Path replica = replicaDirectory(broker);
    return disks.get(broker).allContent().keySet().stream()
        .filter(path -> path.getParent().equals(replica) && path.toString().endsWith(".log"))
        .sorted()
        .toList();
  }

  List<Path> quarantinedFiles(int broker) {
    Path replica = replicaDirectory(broker);
    return disks.get(broker).allContent().keySet().stream()
        .filter(path -> path.startsWith(replica) && path.toString().contains("aside-"))
        .toList();
  }

  /** Every acknowledged record can be read, and the three logs are equal, entry by entry. */
  void assertWhole() throws Exception {
    awaitEqualEnds();
    readAll();
    assertSameEntries();
  }

  void awaitEqualEnds() {
    cluster.await(
        "equal ends",
        () ->
            cluster.ids().stream()
                    .map(id -> replicas(id).get(0))
                    .map(
                        r ->
                            r.getLastIndex()
                                + " "
                                + r.getAppliedIndex()
                                + " "
                                + r.getLogEndOffset())
                    .distinct()
                    .count()
                == 1);
  }

  void readAll() {
    try (MillraceClient client = connect();
        Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll(TOPIC);
      long next = 0;
      long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ClusterFixture.WAIT_MILLIS);
      while (next <= acknowledged.lastKey()) {
        assertThat(System.nanoTime()).as("read deadline").isLessThan(deadline);
        for (ConsumerRecord<byte[], byte[]> record : reader.poll(Duration.ofMillis(500))) {
          assertThat(record.offset()).isEqualTo(next++);
          String expected = acknowledged.get(record.offset());
          if (expected != null) {
            assertThat(new String(record.value(), StandardCharsets.UTF_8)).isEqualTo(expected);
          }
        }
      }
    }
  }

  void assertSameEntries() throws IOException {
    Map<Integer, Path> directories = new HashMap<>();
    for (int id : cluster.ids()) {
      directories.put(id, replicaDirectory(id));
    }
    for (int id : cluster.ids()) {
      cluster.stop(id);
    }
    try (PartitionLog first = open(1, directories.get(1));
        PartitionLog second = open(2, directories.get(2));
        PartitionLog third = open(3, directories.get(3))) {
      long last = Math.min(first.lastIndex(), Math.min(second.lastIndex(), third.lastIndex()));
      long begin = Math.max(first.firstIndex(), Math.max(second.firstIndex(), third.firstIndex()));
      assertThat(last).isGreaterThanOrEqualTo(begin);
      for (long index = begin; index <= last; index++) {
        assertThat(second.read(index)).as("entry %d", index).isEqualTo(first.read(index));
        assertThat(third.read(index)).as("entry %d", index).isEqualTo(first.read(index));
      }
    }
  }

  PartitionLog open(int broker, Path replica) throws IOException {
    String name = replica.getFileName().toString();
    int dash = name.lastIndexOf('-');
    LogIdentity identity =
        new LogIdentity(
            cluster.clusterId(),
            UUID.fromString(name.substring(0, dash)),
            Integer.parseInt(name.substring(dash + 1)));
    return PartitionLog.open(
        disks.get(broker),
        replica,
        identity,
        new LogConfig(FsyncPolicy.OS, 0, SEGMENT_BYTES),
        RecoveryHint.NONE,
        LogFixtures.NO_LISTENER);
  }
}
