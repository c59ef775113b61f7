package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.ReplicaCheckpointRequest;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class ReplicaSourceTest {

  private static final Path DIRECTORY = Path.of("/data/topics/t-0");

  private final SimulatedDisk disk = new SimulatedDisk(1);

  /**
   * Followers can commit the leader's first entry before the leader writes it. Until then its term
   * table is stale and could falsely match another log.
   */
  @Test
  void reportsLeadershipOnlyAfterWritingEntryOfOwnTerm() throws IOException {
    try (PartitionLog log = openLog()) {
      log.append(List.of(entry(1, 4), entry(2, 4)));
      ReplicaSource source =
          new ReplicaSource(
              disk,
              group ->
                  new ReplicaSource.Source(
                      "b1:0:0",
                      false,
                      ConfigurationAt.getDefaultInstance(),
                      log,
                      true,
                      true,
                      5,
                      5,
                      4,
                      failure -> {},
                      () -> {}));
      assertThat(source.state("g").getLeads()).isFalse();
      assertThat(source.state("g").getVotes()).isTrue();

      log.append(List.of(entry(3, 5)));
      assertThat(source.state("g").getLeads()).isTrue();
      assertThat(source.state("g").getLastIndex()).isEqualTo(4);
    }
  }

  private PartitionLog openLog() throws IOException {
    return PartitionLog.open(
        disk,
        DIRECTORY,
        new LogIdentity("cluster-1", new UUID(7, 8), 0),
        new LogConfig(FsyncPolicy.OS, 0, 1 << 20),
        RecoveryHint.NONE,
        LogFixtures.NO_LISTENER);
  }

  @Test
  void slowBrokerReturnsDigestsInParts() throws IOException {
    try (PartitionLog log = openLog()) {
      log.append(List.of(entry(1, 4), entry(2, 4), entry(3, 4)));
      var request = PartitionDigestsRequest.newBuilder().setFromIndex(1).setNextIndex(4).build();
      var nanos = new AtomicLong();

      var fast = EntryDigests.of(log, request, nanos::get);
      var slow = EntryDigests.of(log, request, () -> nanos.addAndGet(1_000_000_000));

      assertThat(fast.getNextIndex()).isEqualTo(4);
      assertThat(slow.getNextIndex()).isEqualTo(2);
      assertThat(slow.getDigestsList()).containsExactly(fast.getDigests(0));
    }
  }

  /** The transfer stays consistent even if a newer checkpoint is written meanwhile. */
  @Test
  void readsCheckpointOncePerTransfer() throws IOException {
    try (PartitionLog log = openLog()) {
      log.append(List.of(entry(1, 4), entry(2, 4), entry(3, 4)));
      Checkpoint first = checkpoint(2, "x".repeat(1000));
      CheckpointStore store = CheckpointStore.open(disk, DIRECTORY);
      store.write(first);
      ReplicaSource source =
          new ReplicaSource(
              disk,
              group ->
                  new ReplicaSource.Source(
                      "b1:0:0",
                      false,
                      ConfigurationAt.getDefaultInstance(),
                      log,
                      true,
                      true,
                      5,
                      5,
                      4,
                      failure -> {},
                      () -> {}));
      ByteArrayOutputStream parts = new ByteArrayOutputStream();
      long index = 0;
      long readsOfTheFirst = 0;
      while (true) {
        long before = disk.reads();
        ReplicaSource.CheckpointPart part =
            source.checkpoint(
                ReplicaCheckpointRequest.newBuilder()
                    .setGroup("g")
                    .setIndex(index)
                    .setPosition(parts.size())
                    .setMaxBytes(100)
                    .build());
        if (index == 0) {
          readsOfTheFirst = disk.reads() - before;
          store.write(checkpoint(3, "newer"));
        } else {
          assertThat(disk.reads() - before).as("reads at %d", parts.size()).isZero();
        }
        index = part.index();
        assertThat(index).isEqualTo(2);
        byte[] bytes = new byte[part.bytes().remaining()];
        part.bytes().get(bytes);
        parts.write(bytes);
        if (parts.size() == part.totalBytes()) {
          break;
        }
      }
      assertThat(readsOfTheFirst).isPositive();
      assertThat(Checkpoint.parseFrom(parts.toByteArray())).isEqualTo(first);
      // The cache entry is dropped after the last part.
      ReplicaCheckpointRequest next =
          ReplicaCheckpointRequest.newBuilder().setGroup("g").setMaxBytes(10_000).build();
      assertThat(source.checkpoint(next).index()).isEqualTo(3);
      assertThat(source.checkpoint(next.toBuilder().setIndex(2).build()).index()).isZero();
    }
  }

  private static Checkpoint checkpoint(long index, String state) {
    return Checkpoint.newBuilder()
        .setIndex(index)
        .setTerm(4)
        .setState(ByteString.copyFromUtf8(state))
        .build();
  }

  private static BatchEntry entry(long index, long term) {
    return new BatchEntry(index, term, TestBatches.records(1, 100, index, index));
  }
}
