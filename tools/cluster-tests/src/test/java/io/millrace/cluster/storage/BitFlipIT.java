package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.log.segment.SegmentName;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Corrupts or truncates each kind of file, on running and stopped brokers. No acknowledged record
 * may be lost, and the replica must repair itself.
 */
@Tag("faults")
class BitFlipIT extends DiskFaultTestBase {

  private static final long SEED = Long.getLong("millrace.bitFlipSeed", System.nanoTime());

  BitFlipIT() {
    super(SEED);
  }

  private enum Place {
    CLOSED_SEGMENT,
    SEGMENT_HEADER,
    WHOLE_SEGMENT,
    LAST_SEGMENT,
    END_OF_LAST_SEGMENT,
    INDEX,
    CHECKPOINT,
    VERSION_OF_A_CHECKPOINT,
    HARD_STATE_A,
    HARD_STATE_B,
    VERSION_OF_HARD_STATE,
    LAST_RUN,
    REPLICA_ID,
    BROKER_ID,
    PEERS
  }

  /** The remaining files are read only at startup. */
  private static final List<Place> FOUND_BY_THE_SCRUB =
      List.of(
          Place.CLOSED_SEGMENT,
          Place.SEGMENT_HEADER,
          Place.WHOLE_SEGMENT,
          Place.LAST_SEGMENT,
          Place.END_OF_LAST_SEGMENT);

  private void flip(int broker, Place place) {
    List<Path> segments = segments(broker);
    Path last = segments.get(segments.size() - 1);
    Path raft = cluster.dataDirectory(broker).resolve("raft");
    switch (place) {
      case CLOSED_SEGMENT ->
          flipBeforeFooter(broker, segments.get(random.nextInt(segments.size() - 1)));
      case SEGMENT_HEADER -> flip(broker, segments.get(segments.size() / 2), 30);
      case WHOLE_SEGMENT -> disks.get(broker).lose(segments.get(segments.size() / 2));
      case LAST_SEGMENT -> flip(broker, last, disks.get(broker).content(last).length / 2);
      case END_OF_LAST_SEGMENT -> flip(broker, last, disks.get(broker).content(last).length - 1);
      case INDEX -> flipIndexEntry(broker, anIndex(broker));
      case CHECKPOINT -> flip(broker, newestCheckpoint(broker), 20);
      case VERSION_OF_A_CHECKPOINT -> flip(broker, newestCheckpoint(broker), 5);
      case HARD_STATE_A -> flip(broker, raft.resolve("votes.a"), 40);
      case HARD_STATE_B -> flip(broker, raft.resolve("votes.b"), 40);
      case VERSION_OF_HARD_STATE -> flip(broker, raft.resolve("votes.a"), 5);
      case REPLICA_ID -> flip(broker, replicaDirectory(broker).resolve("replica.id"), 30);
      case BROKER_ID -> flip(broker, cluster.dataDirectory(broker).resolve("broker.id"), -1);
      case PEERS -> flip(broker, raft.resolve("peers"), -1);
      case LAST_RUN -> flip(broker, cluster.dataDirectory(broker).resolve("last-run"), -1);
    }
  }

  /** Avoids the footer, which startup recovery rebuilds locally without a replica repair. */
  private void flipBeforeFooter(int broker, Path segment) {
    ByteBuffer content = ByteBuffer.wrap(disks.get(broker).content(segment));
    int footer = 0;
    while (footer + BatchHeader.sizeInBytes(content, footer) < content.limit()) {
      footer += (int) BatchHeader.sizeInBytes(content, footer);
    }
    flip(broker, segment, random.nextInt(footer));
  }

  /** Flips a high bit in the term of a batch in the middle, which its checksum does not cover. */
  private void raiseTermInLastSegment(int broker) {
    List<Path> segments = segments(broker);
    Path last = segments.get(segments.size() - 1);
    ByteBuffer content = ByteBuffer.wrap(disks.get(broker).content(last));
    int batch = 0;
    while (batch < content.limit() / 2) {
      batch += (int) BatchHeader.sizeInBytes(content, batch);
    }
    flip(broker, last, batch + BatchHeader.PARTITION_LEADER_EPOCH_OFFSET + 1);
  }

  /** Hits the second entry, or the end of the file if the segment is too short to have one. */
  private void flipIndexEntry(int broker, Path index) {
    flip(broker, index, Math.min(256 + 70, disks.get(broker).content(index).length - 1));
  }

  private int lastSegmentBytes(int broker) {
    List<Path> segments = segments(broker);
    return disks.get(broker).content(segments.get(segments.size() - 1)).length;
  }

  /** A position of -1 selects a random byte. */
  private void flip(int broker, Path file, int position) {
    int size = disks.get(broker).content(file).length;
    int at = position < 0 ? random.nextInt(size) : position;
    System.out.println("Flipping a bit of " + file + " at " + at + " of " + size);
    disks.get(broker).flip(file, at, random.nextInt(8));
  }

  /** Finds an existing index. After a repair, indexes are rebuilt lazily. */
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

  /** Creates two checkpoints, so that one can be lost. */
  private void restartTwice(int broker) throws Exception {
    for (int i = 0; i < 2; i++) {
      produce(10);
      cluster.stop(broker);
      cluster.start(broker);
      awaitAllOk();
    }
  }

  @Test
  void repairsCorruptionOnStoppedBroker() throws Exception {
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
      produce(10); // The other two brokers remain available.
      cluster.start(3);
      produce(10);
      if (FOUND_BY_THE_SCRUB.contains(place)) {
        awaitRepaired(3); // Detected at startup, or by the scrubber if before the checkpoint.
      }
      awaitAllOk();
      System.out.println(place + ": " + replicas(3).get(0).getRecovery());
    }
    assertWhole();
  }

  @Test
  void repairsCorruptionOnRunningBroker() throws Exception {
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
            "another completed repair",
            r ->
                r.getHealth() == ReplicaHealth.HEALTH_OK
                    && r.getRecovery().contains("repaired after")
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

  /** The disk returns I/O errors instead of wrong bytes. The scrubber does not run. */
  @Test
  void repairsUnreadableSectors() throws Exception {
    start(FsyncPolicy.ALWAYS);
    produce(300);
    int leader = leader();
    disks.get(leader).loseSector(segments(leader).get(1), SEGMENT_BYTES / 2);
    readAll();
    assertThat(awaitRepaired(leader).getRecovery()).contains("repaired after: corrupt log");

    cluster.kill(leader);
    Path data = cluster.dataDirectory(leader);
    Path last = segments(leader).get(segments(leader).size() - 1);
    disks.get(leader).loseSector(last, disks.get(leader).content(last).length - 1);
    disks.get(leader).loseSector(data.resolve("broker.id"), 0);
    disks.get(leader).loseSector(data.resolve("raft/votes.a"), 0);
    cluster.start(leader);
    awaitRepaired(leader);
    awaitAllOk();
    produce(10);
    assertWhole();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void repairsRangeWithoutLeader(boolean inTerm) throws Exception {
    start(FsyncPolicy.ALWAYS, 200);
    produce(300);
    cluster.stop(2);
    cluster.await("leader of two", () -> leader() == 1 || leader() == 3);
    produce(10);
    flip(3, Place.CLOSED_SEGMENT);
    assertThat(awaitRepaired(3).getRecovery()).contains("repaired after: corrupt log");
    // Keep the next corruption away from the last entry, which only a leader can restore.
    do {
      produce(10);
    } while (lastSegmentBytes(3) < SEGMENT_BYTES / 2);

    // Repeat with corruption that is detected at startup.
    cluster.kill(3);
    if (inTerm) {
      raiseTermInLastSegment(3);
    } else {
      flip(3, Place.LAST_SEGMENT);
    }
    cluster.await("broker 1 to step down", () -> !leads(1));
    cluster.start(3);
    awaitRepaired(3);
    produce(10);
    cluster.start(2);
    awaitAllOk();
    assertWhole();
  }

  /**
   * Corrupts each location while another replica is down. Repairs that need it wait for its return.
   */
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void repairsEveryLocationWithAnotherReplicaDown(boolean running) throws Exception {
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
        cluster.await("broker 1 to step down", () -> !leads(1));
        cluster.start(3);
      } else {
        await(
            3,
            "corruption detected or repaired",
            r -> r.getHealth() != ReplicaHealth.HEALTH_OK || !r.getRecovery().equals(before));
      }
      cluster.start(2);
      awaitAllOk();
      produce(10);
    }
    assertWhole();
  }

  @Test
  void replicasCorruptInDifferentPlacesRepairEachOther() throws Exception {
    start(FsyncPolicy.ALWAYS, 300);
    produce(300);
    for (int id : cluster.ids()) {
      flip(id, segments(id).get(id - 1), 20_000 + id * 10_000);
    }
    for (int id : cluster.ids()) {
      assertThat(awaitRepaired(id).getRecovery()).contains("repaired after: corrupt log");
    }
    awaitAllOk();
    produce(20);
    assertWhole();
  }

  /** Missing first segments must not be mistaken for retention. */
  @Test
  void restoresMissingFirstSegmentsAfterRetention() throws Exception {
    retentionCheckMillis = 100;
    deleteDelayMillis = 500;
    start(FsyncPolicy.ALWAYS, 300);
    produce(300);
    try (MillraceClient client = connect()) {
      client.admin().deleteRecords(new TopicPartition(TOPIC, 0), 100).get();
    }
    for (int id : cluster.ids()) {
      await(id, "truncated log prefix", r -> r.getFirstIndex() > 1);
      restartTwice(id);
    }
    for (int id : cluster.ids()) {
      // Wait until the first segment contains live records.
      cluster.await("removal", () -> baseOffset(segments(id).get(1)) > 100);
    }
    cluster.ids().forEach(cluster::stop);
    disks.get(2).lose(segments(2).get(0));
    disks.get(3).lose(segments(3).get(0));
    disks.get(3).lose(segments(3).get(0));
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    awaitRepaired(2);
    awaitRepaired(3);
    awaitAllOk();
    assertReadable(100, acknowledged.lastKey());
    awaitEqualEnds();
    assertSameEntries();
  }

  private static long baseOffset(Path segment) {
    return SegmentName.parse(segment).baseOffset();
  }

  /** The third replica has all entries, so neither a leader nor an operator is needed. */
  @Test
  void restoresDifferentMissingSegmentsOnTwoReplicas() throws Exception {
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
      assertThat(awaitRepaired(id).getRecovery()).contains("repaired after: corrupt log");
    }
    awaitAllOk();
    produce(20);
    assertWhole();
  }

  /**
   * Without the log prefix or an earlier checkpoint, only records after the corruption are usable.
   */
  @ParameterizedTest
  @ValueSource(ints = {30, 30_000})
  void salvagesSuffixAfterRetention(int position) throws Exception {
    retentionCheckMillis = 100;
    deleteDelayMillis = 500;
    start(FsyncPolicy.ALWAYS, 300);
    TopicPartition partition = new TopicPartition(TOPIC, 0);
    produce(300);
    try (MillraceClient client = connect()) {
      client.admin().deleteRecords(partition, 100).get();
    }
    for (int id : cluster.ids()) {
      await(id, "truncated log prefix", r -> r.getFirstIndex() > 1);
      restartTwice(id);
    }
    cluster.await(
        "equal log starts",
        () -> cluster.ids().stream().map(this::firstSegment).distinct().count() == 1);
    salvageSuffix(position);
  }

  @Test
  void salvagesSuffixIfFirstEntryIsCorruptEverywhere() throws Exception {
    retentionCheckMillis = 100;
    deleteDelayMillis = 500;
    start(FsyncPolicy.ALWAYS, 300);
    produce(300);
    for (int id : cluster.ids()) {
      restartTwice(id);
    }
    byte[] segment = disks.get(1).content(segments(1).get(0));
    salvageSuffix((int) BatchHeader.sizeInBytes(ByteBuffer.wrap(segment), 0) + 30);
  }

  /** Corrupts the first segment on all replicas and salvages the later ones. */
  private void salvageSuffix(int position) throws Exception {
    long next = acknowledged.lastKey() + 1;
    cluster.ids().forEach(cluster::stop); // Prevents repair between the flips.
    for (int id : cluster.ids()) {
      flip(id, segments(id).get(0), position);
    }
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    for (int id : cluster.ids()) {
      await(id, "waiting repair", r -> r.getResync().getStep().startsWith("waiting"));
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
    cluster.kill(2); // Crash at an arbitrary point of the salvage.
    cluster.start(2);
    awaitAllOk();
    // A replica verifies its log start before it serves as leader.
    for (int id : cluster.ids()) {
      cluster.moveLeader(TOPIC, 0, id);
      assertReadable(keptFrom, next - 1);
    }
    awaitAllOk();
    produce(1);
    assertThat(acknowledged.lastKey()).as("offset of the next record").isEqualTo(next);
    assertReadable(keptFrom, next);
    awaitEqualEnds();
    assertSameEntries();
  }

  /** Asserts that reading from the earliest offset returns exactly this range. */
  private void assertReadable(long first, long last) {
    try (MillraceClient client = connect();
        Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll(TOPIC);
      long expected = first;
      long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ClusterFixture.WAIT_MILLIS);
      while (expected <= last) {
        assertThat(System.nanoTime()).as("read deadline").isLessThan(deadline);
        for (ConsumerRecord<byte[], byte[]> record : reader.poll(Duration.ofMillis(500))) {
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

  /** Retries until the restarted broker is reachable. An offset of -1 requests only a report. */
  private PartitionSalvageResponse salvage(MillraceClient client, int broker, long lossFrom) {
    PartitionSalvageRequest request =
        PartitionSalvageRequest.newBuilder()
            .setGroup("t-" + replicaDirectory(broker).getFileName())
            .setExecute(lossFrom >= 0)
            .setAcceptLossFrom(Math.max(0, lossFrom))
            .build();
    return Awaitility.await()
        .ignoreExceptionsInstanceOf(ExecutionException.class)
        .until(
            () -> ClusterOperations.of(client.admin()).salvage(broker, request).get(),
            PartitionSalvageResponse::getWaiting);
  }

  @Test
  void repairsTruncatedActiveSegment() throws Exception {
    start(FsyncPolicy.ALWAYS);
    produce(100);
    for (String length : List.of("0", "1", "7", "head", "n-1")) {
      cluster.kill(3);
      Path last = segments(3).get(segments(3).size() - 1);
      byte[] content = disks.get(3).content(last);
      int head = java.nio.ByteBuffer.wrap(content).getInt(8) + 12;
      int size =
          switch (length) {
            case "head" -> head;
            case "n-1" -> content.length - 1;
            default -> Integer.parseInt(length);
          };
      disks.get(3).put(last, Arrays.copyOf(content, size));
      cluster.start(3);
      await(
          3,
          "healthy replica",
          r -> r.getHealth() == ReplicaHealth.HEALTH_OK && r.getLeader() != 0);
      long end = acknowledged.lastKey() + 1;
      produce(1);
      assertThat(acknowledged.lastKey()).as("offset after truncation to %s", length).isEqualTo(end);
      produce(9);
    }
    awaitAllOk();
    assertWhole();
  }
}
