package io.millrace.cluster.topics;

import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.TopicSpec;
import io.millrace.embedded.ClusterFixture;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Updates 100,000 keys while leaders are killed and a broker loses its disk. Only the tombstone
 * retention differs from the default topic settings. Set {@code -Dcompaction.updates=10000000} for
 * a longer run.
 */
@Tag("faults")
class CompactionScaleIT {

  private static final int UPDATES = Integer.getInteger("compaction.updates", 1_000_000);
  private static final int KEYS = 100_000;
  private static final int ROUNDS = 10;
  private static final long SEGMENT_BYTES = 16 << 20;

  @Test
  void keepsTheLatestValuesAndReclaimsTheRest(@TempDir Path directory) throws Exception {
    try (var cluster =
            ClusterFixture.builder()
                .brokers(3)
                .directory(directory)
                .setting("segment.delete.delay.millis", 5000)
                .start();
        var client = cluster.connect()) {
      var topic =
          new CompactedTopic(
              cluster,
              client,
              TopicSpec.builder("table")
                  .cleanupPolicy(CleanupPolicy.COMPACT)
                  .tombstoneRetention(Duration.ofSeconds(2)));
      for (int round = 0; round < ROUNDS; round++) {
        // Each round retires some keys, whose state must survive all later compactions.
        int firstKey = round * KEYS / (4 * ROUNDS);
        var writes =
            CompletableFuture.runAsync(() -> topic.update(UPDATES / ROUNDS, firstKey, KEYS));
        if (round % 2 == 1) {
          int leader = topic.leader();
          long middle = (2L * round + 1) * UPDATES / (2 * ROUNDS);
          topic.await(leader, "writes", r -> r.getHighWatermark() >= middle);
          cluster.kill(leader);
          writes.join();
          if (round == 7) {
            topic.awaitAll("deleted segments", r -> r.getFirstIndex() > 1);
            cluster.wipe(leader);
          }
          cluster.start(leader);
        } else {
          writes.join();
          topic.awaitAll(
              "three voters",
              r -> r.getMembersCount() == 3 && r.getMembersList().contains(r.getReplica()));
        }
      }

      long liveBytes =
          topic.expected.entrySet().stream()
              .mapToLong(entry -> entry.getKey().length() + entry.getValue().length())
              .sum();
      topic.awaitAll(
          "compaction",
          r ->
              r.getHighWatermark() == UPDATES
                  && r.getSegments() <= 2
                  && r.getCompacted().getTombstones() == 0);
      topic.awaitEqualFiles();
      for (int broker : cluster.ids()) {
        cluster.await("free space", () -> topic.diskBytes(broker) < 3 * liveBytes + SEGMENT_BYTES);
        System.out.printf(
            "broker %d: %,d bytes on disk, %,d compacted, %,d live%n",
            broker,
            topic.diskBytes(broker),
            topic.status(broker).getCompacted().getBytes(),
            liveBytes);
      }
      topic.assertLatestValues();
    }
  }
}
