package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.BrokerInternals;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.RecordsLostException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Retention deletes records from every replica's disk and reports the loss to readers. */
class RetentionIT {

  private static final String TOPIC = "events";
  private static final TopicPartition PARTITION = new TopicPartition(TOPIC, 0);
  private static final int CHECK_MILLIS = 100;
  private static final int DELETE_DELAY_MILLIS = 500;

  @TempDir Path directory;
  private ClusterFixture cluster;
  private MillraceClient client;

  @BeforeEach
  void start() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .directory(directory)
            .setting("retention.check.interval.millis", CHECK_MILLIS)
            .setting("segment.delete.delay.millis", DELETE_DELAY_MILLIS)
            .start();
    connect();
  }

  @AfterEach
  void stop() throws Exception {
    client.close();
    cluster.close();
  }

  @Test
  @Tag("faults")
  void anIdleTopicIsEmptiedOnEveryReplicaAndDisk() throws Exception {
    int retentionMillis = 3_000;
    create(
        TopicSpec.builder(TOPIC)
            .partitions(1)
            .replicas(3)
            .retention(Duration.ofMillis(retentionMillis))
            .build());
    long first = System.nanoTime();
    produce(50, 1000);

    // RetentionPolicyProperties checks with a manual clock how soon records are deleted.
    cluster.await("the first record to expire", () -> earliestOrElse(0) > 0);
    assertThat(millis(System.nanoTime() - first))
        .as("not before the retention time")
        .isGreaterThan(retentionMillis);
    cluster.await("all records to expire", () -> earliestOrElse(0) == 50);

    for (int id : cluster.ids()) {
      cluster.await(
          "files of broker " + id + " to be deleted",
          () -> replica(id).getSegments() == 1 && logFiles(id).size() == 1);
      assertThat(replica(id).getLogStartOffset()).isEqualTo(50);
      assertThat(replica(id).getLogEndOffset()).isEqualTo(50);
      assertThat(Files.size(logFiles(id).get(0))).isLessThan(5000);
    }
    assertThat(latest()).isEqualTo(50);

    restartAll();
    assertThat(earliest()).isEqualTo(50);
    assertThat(latest()).isEqualTo(50);
    assertThat(produce(1, 10).offset()).isEqualTo(50);
  }

  @Test
  @Tag("faults")
  void aCappedTopicKeepsItsSizeUnderLoad() throws Exception {
    long cap = 64L << 20;
    long segment = cap / 20;
    create(TopicSpec.builder(TOPIC).partitions(1).replicas(3).retentionBytes(cap).build());
    assertThat(client.admin().describeTopic(TOPIC).get().segmentBytes()).isEqualTo(segment);
    int recordBytes = 64 << 10;
    int recordsPerMib = 16;
    int mib = 160;

    for (int written = 0; written < mib; written++) {
      produce(recordsPerMib, recordBytes);
      // Deletion runs in the background, so the test writes no faster than it can follow.
      for (int id : cluster.ids()) {
        cluster.await("broker " + id + " to be within the cap", () -> bytesOnDisk(id) <= cap);
      }
    }

    for (int id : cluster.ids()) {
      cluster.await(
          "files of broker " + id + " to be deleted",
          () -> bytesOnDisk(id) <= cap * 81 / 100 + 2 * segment);
    }
    assertThat((latest() - earliest()) * recordBytes)
        .isGreaterThanOrEqualTo(cap * 4 / 5)
        .isLessThan(cap);
    assertThat(latest()).isEqualTo(mib * recordsPerMib);
  }

  @Test
  void deletionSurvivesClusterRestart() throws Exception {
    create(TopicSpec.builder(TOPIC).partitions(1).replicas(3).segmentBytes(64 << 10).build());
    produce(40, 10_000);
    assertThat(delete(25)).isEqualTo(25);
    assertThat(earliest()).isEqualTo(25);
    assertThat(delete(10)).as("already deleted").isEqualTo(25);
    assertThatThrownBy(() -> delete(41))
        .isInstanceOf(MillraceException.class)
        .hasMessageContaining("high watermark 40")
        .extracting(e -> ((MillraceException) e).code())
        .isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    awaitFirstIndexAbove(10);

    restartAll();
    assertThat(earliest()).isEqualTo(25);
    assertThat(latest()).isEqualTo(40);
    assertThat(readFrom(25)).isEqualTo(15);

    assertThat(delete(40)).isEqualTo(40);
    cluster.ids().forEach(this::awaitEmpty);
    client.close();
    cluster.ids().forEach(cluster::kill);
    startAll();
    assertThat(earliest()).isEqualTo(40);
    assertThat(latest()).isEqualTo(40);
    assertThat(produce(1, 10).offset()).isEqualTo(40);
    assertThat(readFrom(40)).isEqualTo(1);
  }

  @Test
  void reportsExactNumberOfLostRecords() throws Exception {
    create(TopicSpec.builder(TOPIC).partitions(1).replicas(3).segmentBytes(64 << 10).build());
    produce(40, 5_000);
    ReaderConfig config = ReaderConfig.builder().prefetch(5).build();
    try (Reader<byte[], byte[]> reported = client.reader(config);
        Reader<byte[], byte[]> skipping =
            client.reader(
                ReaderConfig.builder().prefetch(5).dataLossPolicy(DataLossPolicy.SKIP).build())) {
      for (Reader<byte[], byte[]> reader : List.of(reported, skipping)) {
        reader.assign(List.of(PARTITION));
        reader.seek(PARTITION, 0);
        assertThat(poll(reader)).isPositive();
      }
      delete(33);

      long[] position = new long[1];
      assertThatThrownBy(
              () -> {
                while (true) {
                  position[0] = reported.position(PARTITION);
                  poll(reported);
                }
              })
          .isInstanceOfSatisfying(
              RecordsLostException.class,
              lost -> {
                assertThat(position[0]).isBetween(1L, 32L);
                assertThat(lost.recordsLost()).isEqualTo(33 - position[0]);
                assertThat(lost.logStartOffset()).isEqualTo(33);
              });

      long read = skipping.position(PARTITION);
      while (skipping.position(PARTITION) < 40) {
        read += poll(skipping);
      }
      assertThat(read + skipping.recordsLost()).isEqualTo(40);
      assertThat(skipping.recordsLost()).isPositive();
    }
  }

  /**
   * JRaft's default snapshot index would hide entries that are still in the log. See {@code
   * PrefixTruncator}.
   */
  @Test
  @Tag("faults")
  void followerCatchesUpFromRetainedEntries() throws Exception {
    create(TopicSpec.builder(TOPIC).partitions(1).replicas(3).segmentBytes(64 << 10).build());
    produce(40, 10_000);
    int away = follower();
    cluster.stop(away);
    produce(40, 10_000);
    delete(30);
    awaitFirstIndexAbove(10);
    produce(40, 10_000);
    delete(35);
    long first = replica(leader()).getFirstIndex();
    assertThat(first).isLessThan(40);

    cluster.start(away);
    cluster.await("broker " + away + " to catch up", () -> replica(away).getHighWatermark() == 120);
    assertThat(replica(away).getHealth()).isEqualTo(ReplicaHealth.HEALTH_OK);
    cluster.await("its files to be deleted", () -> replica(away).getFirstIndex() > 10);
    assertThat(replica(away).getLogStartOffset()).isEqualTo(35);
  }

  /** A null snapshot or a missing entry would stop the leader. */
  @Test
  @Tag("faults")
  void aFollowerThatIsTooFarBehindDoesNotHarmItsLeader() throws Exception {
    create(TopicSpec.builder(TOPIC).partitions(1).replicas(3).segmentBytes(64 << 10).build());
    produce(20, 10_000);
    int away = follower();
    cluster.stop(away);
    produce(40, 10_000);
    int leader = leader();
    long term = replica(leader).getTerm();
    delete(60);
    awaitEmpty(leader);
    cluster.start(away);
    cluster.await(
        "its leader to reach it", () -> BrokerInternals.knowsPeer(cluster.broker(leader), away));
    for (int i = 0; i < 30; i++) {
      assertThat(produce(1, 100).offset()).isEqualTo(60 + i);
    }
    assertThat(replica(leader).getRole()).isEqualTo(ReplicaRole.ROLE_LEADER);
    assertThat(replica(leader).getTerm()).isEqualTo(term);
    assertThat(replica(leader).getHealth()).isEqualTo(ReplicaHealth.HEALTH_OK);
    awaitInStep(away, 90);
    assertThat(replica(away).getLogStartOffset()).isEqualTo(60);
    try (Stream<Path> files = Files.walk(cluster.dataDirectory(away).resolve("topics"))) {
      assertThat(files.filter(f -> f.getFileName().toString().startsWith("aside-")))
          .as("deleted records use no space")
          .isEmpty();
    }
  }

  @Test
  @Tag("faults")
  void resyncsFollowerFromEmptyLog() throws Exception {
    create(TopicSpec.builder(TOPIC).partitions(1).replicas(3).segmentBytes(64 << 10).build());
    produce(20, 10_000);
    int away = follower();
    cluster.stop(away);
    produce(20, 10_000);
    delete(40);
    int leader = leader();
    awaitEmpty(leader);

    cluster.start(away);
    awaitInStep(away, 40);
    assertThat(replica(away).getLogStartOffset()).isEqualTo(40);
    // The resynced replica is now needed for a majority.
    cluster.kill(leader);
    assertThat(produce(1, 100).offset()).isEqualTo(40);
    assertThat(earliest()).isEqualTo(40);
    cluster.start(leader);
    awaitInStep(leader, 41);
  }

  @Test
  @Tag("faults")
  void emptiedLogElectsLeaderAfterEachRestart() throws Exception {
    create(TopicSpec.of(TOPIC, 1, 3));
    long end = 0;
    for (int round = 0; round < 3; round++) {
      end = produce(5, 1000).offset() + 1;
      delete(end);
      cluster.ids().forEach(this::awaitEmpty);
      int leader = leader();
      cluster.kill(leader);
      assertThat(produce(1, 10).offset()).isEqualTo(end);
      cluster.start(leader);
      // Let it catch up before the next deletion, which would force a resync.
      long all = end + 1;
      cluster.await(
          "the restarted broker to catch up", () -> replica(leader).getHighWatermark() == all);
      delete(all);
    }
    restartAll();
    assertThat(earliest()).isEqualTo(end + 1);
    assertThat(latest()).isEqualTo(end + 1);
  }

  // helpers

  private void connect() {
    client = cluster.connect();
  }

  private void create(TopicSpec spec) throws Exception {
    client.admin().createTopic(spec).get();
  }

  /** Produces one batch per record. */
  private RecordMetadata produce(int count, int bytes) throws Exception {
    RecordMetadata last = null;
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < count; i++) {
        last = producer.send(ProducerRecord.of(TOPIC, null, new byte[bytes])).get();
      }
    }
    return last;
  }

  private long delete(long before) throws Exception {
    try {
      return client.admin().deleteRecords(PARTITION, before).get();
    } catch (ExecutionException e) {
      throw e.getCause() instanceof Exception cause ? cause : e;
    }
  }

  private long offset(OffsetSpec spec) throws Exception {
    return client.admin().listOffsets(List.of(PARTITION), spec).get().get(PARTITION).offset();
  }

  private long earliest() throws Exception {
    return offset(OffsetSpec.earliest());
  }

  private long earliestOrElse(long unknown) {
    try {
      return earliest();
    } catch (Exception e) {
      return unknown;
    }
  }

  private long latest() throws Exception {
    return offset(OffsetSpec.latest());
  }

  private static int poll(Reader<byte[], byte[]> reader) {
    List<ConsumerRecord<byte[], byte[]>> records =
        reader.poll(Duration.ofMillis(ClusterFixture.WAIT_MILLIS));
    return records.size();
  }

  /** Counts the readable records from an offset to the end. */
  private int readFrom(long offset) {
    try (Reader<byte[], byte[]> reader = client.reader()) {
      reader.assign(List.of(PARTITION));
      reader.seek(PARTITION, offset);
      long end = reader.endOffsets().get(PARTITION);
      int read = 0;
      while (reader.position(PARTITION) < end) {
        read += poll(reader);
      }
      return read;
    }
  }

  private int leader() {
    cluster.await("leader", () -> cluster.leaderOf(TOPIC, 0) != 0);
    return cluster.leaderOf(TOPIC, 0);
  }

  private int follower() {
    int leader = leader();
    return cluster.ids().stream().filter(id -> id != leader).findFirst().orElseThrow();
  }

  /** Waits for the deletion on all running brokers. */
  private void awaitFirstIndexAbove(long index) {
    for (int id : cluster.ids()) {
      if (cluster.isRunning(id)) {
        cluster.await(
            "files of broker " + id + " to be deleted", () -> replica(id).getFirstIndex() > index);
      }
    }
  }

  private void awaitInStep(int broker, long end) {
    cluster.await(
        "broker " + broker + " to be in sync",
        () ->
            replica(broker).getHealth() == ReplicaHealth.HEALTH_OK
                && replica(broker).getHighWatermark() == end);
  }

  /** Waits until only one empty segment remains. */
  private void awaitEmpty(int broker) {
    cluster.await(
        "an empty log on broker " + broker,
        () -> logFiles(broker).size() == 1 && bytesOnDisk(broker) < 3000);
  }

  private ReplicaStatus replica(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .findFirst()
        .orElse(ReplicaStatus.getDefaultInstance());
  }

  private List<Path> files(int broker) {
    Path topics = cluster.dataDirectory(broker).resolve("topics");
    try (Stream<Path> all = Files.walk(topics)) {
      return all.filter(file -> file.toString().matches(".*\\.(log|idx)")).toList();
    } catch (IOException | java.io.UncheckedIOException e) {
      return List.of(); // A file was deleted during the listing.
    }
  }

  private List<Path> logFiles(int broker) {
    return files(broker).stream().filter(file -> file.toString().endsWith(".log")).toList();
  }

  private long bytesOnDisk(int broker) {
    long bytes = 0;
    for (Path file : files(broker)) {
      try {
        bytes += Files.size(file);
      } catch (IOException e) {
        continue; // The file was deleted concurrently.
      }
    }
    return bytes;
  }

  private void restartAll() throws Exception {
    client.close();
    for (int id : cluster.ids()) {
      cluster.stop(id);
    }
    startAll();
  }

  private void startAll() throws Exception {
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    connect();
    cluster.await("leader", () -> cluster.leaderOf(TOPIC, 0) != 0);
  }

  private static long millis(long nanos) {
    return TimeUnit.NANOSECONDS.toMillis(nanos);
  }
}
