package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.config.RetentionTimes;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.internal.admin.ClusterOperations;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.ReplicaHealth;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Files of one replica that rot or end early, in every place and while the broker runs or not:
 * nothing acknowledged is lost, the service stays up, and the replica is sound again by itself.
 */
@Timeout(240)
class BitFlipIT extends DiskFaultCluster {

  private static final long SEED = Long.getLong("millrace.bitFlipSeed", System.nanoTime());

  BitFlipIT() {
    super(SEED);
  }

  private enum Place {
    CLOSED_SEGMENT,
    BEGIN_OF_A_SEGMENT,
    WHOLE_SEGMENT,
    LAST_SEGMENT,
    END_OF_LAST_SEGMENT,
    INDEX,
    CHECKPOINT,
    VERSION_OF_A_CHECKPOINT,
    VOTES_A,
    VOTES_B,
    VERSION_OF_VOTES,
    LAST_RUN,
    REPLICA_ID,
    BROKER_ID,
    PEERS
  }

  /** The others are read by a start only, and have no effect before. */
  private static final List<Place> FOUND_BY_THE_SCRUB =
      List.of(
          Place.CLOSED_SEGMENT,
          Place.BEGIN_OF_A_SEGMENT,
          Place.WHOLE_SEGMENT,
          Place.LAST_SEGMENT,
          Place.END_OF_LAST_SEGMENT);

  private void flip(int broker, Place place) {
    List<Path> segments = segments(broker);
    Path last = segments.get(segments.size() - 1);
    Path raft = cluster.dataDirectory(broker).resolve("raft");
    switch (place) {
      case CLOSED_SEGMENT -> flip(broker, segments.get(random.nextInt(segments.size() - 1)), -1);
      case BEGIN_OF_A_SEGMENT -> flip(broker, segments.get(segments.size() / 2), 30);
      case WHOLE_SEGMENT -> disks.get(broker).lose(segments.get(segments.size() / 2));
      case LAST_SEGMENT -> flip(broker, last, disks.get(broker).content(last).length / 2);
      case END_OF_LAST_SEGMENT -> flip(broker, last, disks.get(broker).content(last).length - 1);
      case INDEX -> flip(broker, anIndex(broker), 256 + 70);
      case CHECKPOINT -> flip(broker, newestCheckpoint(broker), 20);
      case VERSION_OF_A_CHECKPOINT -> flip(broker, newestCheckpoint(broker), 5);
      case VOTES_A -> flip(broker, raft.resolve("votes.a"), 40);
      case VOTES_B -> flip(broker, raft.resolve("votes.b"), 40);
      case VERSION_OF_VOTES -> flip(broker, raft.resolve("votes.a"), 5);
      case REPLICA_ID -> flip(broker, replicaDirectory(broker).resolve("replica.id"), 30);
      case BROKER_ID -> flip(broker, cluster.dataDirectory(broker).resolve("broker.id"), -1);
      case PEERS -> flip(broker, raft.resolve("peers"), -1);
      case LAST_RUN -> flip(broker, cluster.dataDirectory(broker).resolve("last-run"), -1);
    }
  }

  private int lastSegmentBytes(int broker) {
    List<Path> segments = segments(broker);
    return disks.get(broker).content(segments.get(segments.size() - 1)).length;
  }

  /** A place of -1 is any. */
  private void flip(int broker, Path file, int position) {
    int size = disks.get(broker).content(file).length;
    int at = position < 0 ? random.nextInt(size) : position;
    System.out.println("flips a bit of " + file + " at " + at + " of " + size);
    disks.get(broker).flip(file, at, random.nextInt(8));
  }

  /** Not every segment has one: after a refill they are made when they are needed. */
  private Path anIndex(int broker) {
    return disks.get(broker).allContent().keySet().stream()
        .filter(path -> path.getParent().equals(replicaDirectory(broker)))
        .filter(path -> path.toString().endsWith(".idx"))
        .findFirst()
        .orElseThrow();
  }

  private Path newestCheckpoint(int broker) {
    Path first = replicaDirectory(broker).resolve("checkpoint.0");
    Path second = replicaDirectory(broker).resolve("checkpoint.1");
    assertThat(disks.get(broker).exists(first)).isTrue();
    return disks.get(broker).exists(second) ? second : first;
  }

  /** Two checkpoints, so that one of them can be lost. */
  private void restartTwice(int broker) throws Exception {
    for (int i = 0; i < 2; i++) {
      produce(10);
      cluster.stop(broker);
      cluster.start(broker);
      awaitAllOk();
    }
  }

  @Test
  void whileTheBrokerIsStopped() throws Exception {
    start(FsyncPolicy.ALWAYS, 200);
    produce(300);
    restartTwice(3);
    for (Place place : Place.values()) {
      if (random.nextBoolean()) {
        cluster.stop(3);
      } else {
        cluster.kill(3);
      }
      flip(3, place);
      produce(10); // Two of three go on.
      cluster.start(3);
      produce(10);
      if (FOUND_BY_THE_SCRUB.contains(place)) {
        awaitRefilled(3); // At its start, or by the scrub if a checkpoint lies behind it.
      }
      awaitAllOk();
      System.out.println(place + ": " + replicas(3).get(0).getRecovery());
    }
    assertWhole();
  }

  @Test
  void whileTheBrokerRuns() throws Exception {
    start(FsyncPolicy.ALWAYS, 100);
    produce(300);
    restartTwice(3);
    for (Place place : Place.values()) {
      int broker = place == Place.CLOSED_SEGMENT ? leader() : 3;
      String before = replicas(broker).get(0).getRecovery();
      flip(broker, place);
      produce(10);
      if (FOUND_BY_THE_SCRUB.contains(place)) {
        await(
            broker,
            "replica refilled once more",
            r ->
                r.getHealth() == ReplicaHealth.HEALTH_OK
                    && r.getRecovery().contains("was refilled")
                    && !r.getRecovery().equals(before));
      } else {
        cluster.kill(broker);
        cluster.start(broker);
      }
      awaitAllOk();
      System.out.println(place + ": " + replicas(broker).get(0).getRecovery());
      produce(10);
    }
    assertWhole();
  }

  /** The disk gives an error instead of wrong bytes, and nothing is scrubbed. */
  @Test
  void sectorsCannotBeReadAnyMore() throws Exception {
    start(FsyncPolicy.ALWAYS);
    produce(300);
    int leader = leader();
    disks.get(leader).loseSector(segments(leader).get(1), SEGMENT_BYTES / 2);
    readAll();
    assertThat(awaitRefilled(leader).getRecovery()).contains("was refilled: damaged log");

    cluster.kill(leader);
    Path data = cluster.dataDirectory(leader);
    Path last = segments(leader).get(segments(leader).size() - 1);
    disks.get(leader).loseSector(last, disks.get(leader).content(last).length - 1);
    disks.get(leader).loseSector(data.resolve("broker.id"), 0);
    disks.get(leader).loseSector(data.resolve("raft/votes.a"), 0);
    cluster.start(leader);
    awaitRefilled(leader);
    awaitAllOk();
    produce(10);
    assertWhole();
  }

  /** What is damaged comes from the one other replica that is there: no leader is needed for it. */
  @Test
  void withAnotherReplicaAwayItIsBackAtOnce() throws Exception {
    start(FsyncPolicy.ALWAYS, 200);
    produce(300);
    cluster.stop(2);
    cluster.await("leader of two", WAIT_MILLIS, () -> leader() == 1 || leader() == 3);
    produce(10);
    flip(3, Place.CLOSED_SEGMENT);
    assertThat(awaitRefilled(3).getRecovery()).contains("was refilled: damaged log");
    // Broker 2 is still away. Of what stands at the very end only a leader could tell that it is
    // all.
    do {
      produce(10);
    } while (lastSegmentBytes(3) < SEGMENT_BYTES / 2);

    // The same at a start: both that are left are needed, and one of them cannot start.
    cluster.kill(3);
    flip(3, Place.LAST_SEGMENT);
    cluster.await("step-down of the last one", WAIT_MILLIS, () -> !leads(1));
    cluster.start(3);
    awaitRefilled(3);
    produce(10);
    cluster.start(2);
    awaitAllOk();
    assertWhole();
  }

  /**
   * The whole table: every place, running or stopped, and the other replica that acknowledges is
   * away. What needs a majority waits for it, nothing is lost, and all is well when it is back.
   */
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  @EnabledIfSystemProperty(named = "millrace.bitFlipMatrix", matches = "true")
  @Timeout(900)
  void everyPlaceWithAnotherReplicaAway(boolean running) throws Exception {
    start(FsyncPolicy.ALWAYS, 200);
    produce(300);
    restartTwice(3);
    for (Place place : Place.values()) {
      System.out.println((running ? "running, " : "stopped, ") + place);
      String before = replicas(3).get(0).getRecovery();
      cluster.stop(2);
      if (!running) {
        cluster.kill(3);
      }
      flip(3, place);
      if (running && !FOUND_BY_THE_SCRUB.contains(place)) {
        cluster.kill(3);
      }
      if (!cluster.isRunning(3)) {
        cluster.await("step-down of the last one", WAIT_MILLIS, () -> !leads(1));
        cluster.start(3);
      } else {
        await(
            3,
            "damage found, or repaired by now",
            r -> r.getHealth() != ReplicaHealth.HEALTH_OK || !r.getRecovery().equals(before));
      }
      cluster.start(2);
      awaitAllOk();
      produce(10);
    }
    assertWhole();
  }

  /** Each of them lacks what the others have, so they help each other, and nobody has to decide. */
  @Test
  void allReplicasWithDamageInDifferentPlaces() throws Exception {
    start(FsyncPolicy.ALWAYS, 300);
    produce(300);
    for (int id : cluster.ids()) {
      flip(id, segments(id).get(id - 1), 20_000 + id * 10_000);
    }
    for (int id : cluster.ids()) {
      assertThat(awaitRefilled(id).getRecovery()).contains("was refilled: damaged log");
    }
    awaitAllOk();
    produce(20);
    assertWhole();
  }

  /**
   * Their logs would begin too late: a leader would say that retention has removed what it lacks.
   */
  @Test
  void twoReplicasOfAShortenedLogWithoutTheirFirstSegments() throws Exception {
    retention = new RetentionTimes(100, 500);
    start(FsyncPolicy.ALWAYS, 300);
    produce(300);
    try (MillraceClient client = connect()) {
      client.admin().deleteRecords(new TopicPartition(TOPIC, 0), 100).get(30, TimeUnit.SECONDS);
    }
    for (int id : cluster.ids()) {
      await(id, "log with a late begin", r -> r.getFirstIndex() > 1);
      restartTwice(id);
    }
    for (int id : cluster.ids()) {
      // A file of removed records would not be missed.
      cluster.await("removal", WAIT_MILLIS, () -> baseOffset(segments(id).get(1)) > 100);
    }
    cluster.ids().forEach(cluster::stop);
    disks.get(2).lose(segments(2).get(0));
    disks.get(3).lose(segments(3).get(0));
    disks.get(3).lose(segments(3).get(0));
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    awaitRefilled(2);
    awaitRefilled(3);
    awaitAllOk();
    assertReadable(100, acknowledged.lastKey());
    awaitEqualEnds();
    assertSameEntries();
  }

  private static long baseOffset(Path segment) {
    return SegmentName.parse(segment).baseOffset();
  }

  /** The third has all entries, so they need neither a leader nor an operator. */
  @Test
  void twoReplicasWithoutDifferentSegments() throws Exception {
    start(FsyncPolicy.ALWAYS, 300);
    produce(300);
    cluster.ids().forEach(cluster::stop);
    for (int id : List.of(2, 3)) {
      disks.get(id).lose(segments(id).get(id - 1));
    }
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    for (int id : List.of(2, 3)) {
      assertThat(awaitRefilled(id).getRecovery()).contains("was refilled: damaged log");
    }
    awaitAllOk();
    produce(20);
    assertWhole();
  }

  /**
   * The log begins late, and no checkpoint is as old as the damage: nothing in front of it can be
   * gone on with, but all behind it.
   */
  @ParameterizedTest
  @ValueSource(ints = {30, 30_000})
  void theSameByteBehindALateBeginRotsOnAllReplicas(int position) throws Exception {
    retention = new RetentionTimes(100, 500);
    start(FsyncPolicy.ALWAYS, 300);
    TopicPartition partition = new TopicPartition(TOPIC, 0);
    produce(300);
    try (MillraceClient client = connect()) {
      client.admin().deleteRecords(partition, 100).get(30, TimeUnit.SECONDS);
    }
    for (int id : cluster.ids()) {
      await(id, "log with a late begin", r -> r.getFirstIndex() > 1);
      restartTwice(id);
    }
    cluster.await(
        "equal begins",
        WAIT_MILLIS,
        () -> cluster.ids().stream().map(this::firstSegment).distinct().count() == 1);
    loseTheBegin(position);
  }

  /** The same for a log of which no record was ever removed: all know then that some are gone. */
  @Test
  void theFirstEntryRotsOnAllReplicas() throws Exception {
    retention = new RetentionTimes(100, 500);
    start(FsyncPolicy.ALWAYS, 300);
    produce(300);
    for (int id : cluster.ids()) {
      restartTwice(id);
    }
    byte[] segment = disks.get(1).content(segments(1).get(0));
    loseTheBegin((int) BatchHeader.sizeInBytes(ByteBuffer.wrap(segment), 0) + 30);
  }

  /** Whatever stands behind the first segments is kept, if an operator says so. */
  private void loseTheBegin(int position) throws Exception {
    long next = acknowledged.lastKey() + 1;
    cluster.ids().forEach(cluster::stop); // So that no one is repaired before the next one rots.
    for (int id : cluster.ids()) {
      flip(id, segments(id).get(0), position);
    }
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    for (int id : cluster.ids()) {
      await(id, "replica that waits", r -> r.getRefill().getStep().startsWith("waits"));
    }
    long keptFrom;
    try (MillraceClient client = connect()) {
      PartitionSalvageResponse plan = salvage(client, 1, -1);
      keptFrom = plan.getKeptFromOffset();
      assertThat(plan.getKeptNextOffset()).isLessThan(keptFrom);
      assertThat(keptFrom).isLessThan(200);
      for (int id : cluster.ids()) {
        salvage(client, id, plan.getKeptNextOffset());
      }
    }
    cluster.kill(2); // Wherever that finds it.
    cluster.start(2);
    awaitAllOk();
    Thread.sleep(500); // Some looks at the begin, which is where it should be.
    awaitAllOk();
    produce(1);
    assertThat(acknowledged.lastKey()).as("offset of the next record").isEqualTo(next);
    assertReadable(keptFrom, next);
    awaitEqualEnds();
    assertSameEntries();
  }

  /** A reader from the earliest offset on gets exactly these records. */
  private void assertReadable(long first, long last) {
    try (MillraceClient client = connect();
        Reader reader = client.reader(new ReaderConfig().withStart(OffsetSpec.earliest()))) {
      reader.assignAll(TOPIC);
      long expected = first;
      long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(WAIT_MILLIS);
      while (expected <= last) {
        assertThat(System.nanoTime()).as("reading ends in time").isLessThan(deadline);
        for (ConsumerRecord<byte[], byte[]> record : reader.poll(500)) {
          assertThat(record.offset()).isEqualTo(expected);
          assertThat(new String(record.value(), StandardCharsets.UTF_8))
              .isEqualTo(acknowledged.get(expected++));
        }
      }
    }
  }

  private String firstSegment(int broker) {
    return segments(broker).get(0).getFileName().toString();
  }

  /** An offset of -1 only asks. Brokers that have just started are not known at once. */
  private PartitionSalvageResponse salvage(MillraceClient client, int broker, long lossFrom) {
    PartitionSalvageRequest request =
        PartitionSalvageRequest.newBuilder()
            .setGroup("t-" + replicaDirectory(broker).getFileName())
            .setExecute(lossFrom >= 0)
            .setAcceptLossFrom(Math.max(0, lossFrom))
            .build();
    return Awaitility.await()
        .atMost(Duration.ofMillis(WAIT_MILLIS))
        .ignoreExceptionsInstanceOf(ExecutionException.class)
        .until(
            () ->
                ClusterOperations.of(client.admin())
                    .salvage(broker, request)
                    .get(30, TimeUnit.SECONDS),
            PartitionSalvageResponse::getWaiting);
  }

  @Test
  void theNewestSegmentIsCut() throws Exception {
    start(FsyncPolicy.ALWAYS);
    produce(100);
    for (String cut : List.of("0", "1", "7", "head", "n-1")) {
      cluster.kill(3);
      Path last = segments(3).get(segments(3).size() - 1);
      byte[] content = disks.get(3).content(last);
      int head = java.nio.ByteBuffer.wrap(content).getInt(8) + 12;
      int size =
          switch (cut) {
            case "head" -> head;
            case "n-1" -> content.length - 1;
            default -> Integer.parseInt(cut);
          };
      disks.get(3).put(last, Arrays.copyOf(content, size));
      cluster.start(3);
      await(
          3, "sound replica", r -> r.getHealth() == ReplicaHealth.HEALTH_OK && r.getLeader() != 0);
      long end = acknowledged.lastKey() + 1;
      produce(1);
      assertThat(acknowledged.lastKey()).as("offset after a cut to %s", cut).isEqualTo(end);
      produce(9);
    }
    awaitAllOk();
    assertWhole();
  }
}
