package io.millrace.tools.log;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.metadata.ReplicaId;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.BrokerStorage;
import io.millrace.protocol.batch.Crc32c;
import io.millrace.tools.log.LogProblem.Severity;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StorageVerifierReplicaTest {

  private static final UUID TOPIC = new UUID(5, 6);

  @TempDir Path parent;
  private final Disk disk = new LocalDisk();
  private final StorageVerifier verifier =
      new StorageVerifier(LocalDisk.readOnly(), Throttler.NONE, () -> {});
  private Path data;
  private Path directory;

  @BeforeEach
  void write() throws IOException {
    data = parent.resolve("data");
    BrokerStorage.format(disk, data, "shop", 1, List.of(1));
    directory = data.resolve("topics").resolve(TOPIC + "-0");
    try (PartitionLog log = open()) {
      for (int i = 1; i <= 10; i++) {
        log.append(List.of(new BatchEntry(i, i < 6 ? 1 : 4, TestBatches.records(1, 100, i, i))));
      }
    }
  }

  private PartitionLog open() throws IOException {
    return PartitionLog.open(
        disk,
        directory,
        new LogIdentity("shop", TOPIC, 0),
        new LogConfig(FsyncPolicy.ALWAYS, 0, LogConfig.DEFAULT_SEGMENT_BYTES),
        RecoveryHint.NONE,
        LogListener.NONE);
  }

  private void checkpoint(long index, long term) throws IOException {
    CheckpointStore.open(disk, directory)
        .write(Checkpoint.newBuilder().setIndex(index).setTerm(term).build());
  }

  private StorageVerifier.Report verify() throws IOException {
    return verifier.verifyReplica(directory);
  }

  private void finds(Severity severity, String text) throws IOException {
    assertThat(verify().problems())
        .anySatisfy(
            problem -> {
              assertThat(problem.severity()).isEqualTo(severity);
              assertThat(problem.text()).contains(text);
            });
  }

  @Test
  void acceptsMatchingCheckpoints() throws IOException {
    checkpoint(5, 1);
    checkpoint(10, 4);
    StorageVerifier.Report report = verify();
    assertThat(report.problems()).isEmpty();

    assertThat(report.nextIndex()).isEqualTo(11);
  }

  @Test
  void reportsCheckpointBeyondLog() throws IOException {
    checkpoint(11, 4);
    finds(Severity.CORRUPTION, "the checkpoint at entry 11 is beyond the last entry, 10");
  }

  @Test
  void reportsCheckpointWithWrongTerm() throws IOException {
    checkpoint(5, 4);
    finds(Severity.CORRUPTION, "the checkpoint at entry 5 has term 4, expected 1");
  }

  @Test
  void reportsCorruptCheckpoint() throws IOException {
    checkpoint(5, 1);
    try (var file = new RandomAccessFile(directory.resolve("checkpoint.0").toFile(), "rw")) {
      file.seek(17);
      file.write(99);
    }
    assertThat(verify().problems())
        .containsExactly(
            new LogProblem(
                Severity.CORRUPTION,
                directory.resolve("checkpoint.0"),
                "length or CRC does not match"));
  }

  @Test
  void reportsNewerCheckpointFormat() throws IOException {
    checkpoint(5, 1);
    try (var file = new RandomAccessFile(directory.resolve("checkpoint.0").toFile(), "rw")) {
      byte[] start = {'M', 'R', 'C', 'P', 0, 2};
      file.write(start);
      file.writeShort(Crc32c.of(start, 0, start.length));
    }
    assertThat(verify().problems())
        .containsExactly(
            new LogProblem(
                Severity.NEWER_FORMAT,
                directory.resolve("checkpoint.0"),
                LogFormatException.newerVersion(directory.resolve("checkpoint.0"), 2, 1)));
  }

  @Test
  void deletedPrefixRequiresCheckpoint() throws IOException {
    try (PartitionLog log = open()) {
      log.reset(20, 12);
      log.append(List.of(new BatchEntry(20, 5, TestBatches.records(1, 100, 1, 1))));
    }
    finds(Severity.CORRUPTION, "no readable checkpoint covers the entries before 20");
    checkpoint(10, 4);
    finds(Severity.CORRUPTION, "no readable checkpoint covers the entries before 20");
    checkpoint(19, 4);
    assertThat(verify().problems()).isEmpty();
  }

  @Test
  void checksRecoveryPointInHardState() throws IOException {
    Path raft = data.resolve("raft");
    try (HardStateStore votes = HardStateStore.open(disk, raft, TestExecutors.of(1))) {
      votes.saveRecoveryPoints(Map.of(ReplicaId.groupName(TOPIC, 0), new RecoveryPoint(10, 1, 0)));
    }
    assertThat(verify().problems()).isEmpty();
    try (HardStateStore votes = HardStateStore.open(disk, raft, TestExecutors.of(1))) {
      votes.saveRecoveryPoints(Map.of(ReplicaId.groupName(TOPIC, 0), new RecoveryPoint(12, 1, 0)));
    }
    finds(Severity.CORRUPTION, "entry 12 was synced, but the log ends at 10");
  }

  @Test
  void retriesWhileHardStateFilesDiffer() throws IOException {
    Path raft = data.resolve("raft");
    Path b = raft.resolve(HardStateStore.FILE_B);
    byte[] before = Files.readAllBytes(b);
    try (HardStateStore votes = HardStateStore.open(disk, raft, TestExecutors.of(1))) {
      votes.saveVote("g", 3, "b1:0:0");
    }
    byte[] after = Files.readAllBytes(b);
    assertThat(verifier.verifyHardState(raft).problems()).isEmpty();

    Files.write(b, before);
    StorageVerifier.Report report = verifier.verifyHardState(raft);
    assertThat(report.problems())
        .singleElement()
        .satisfies(
            problem -> {
              assertThat(problem.severity()).isEqualTo(Severity.WARNING);
              assertThat(problem.text()).startsWith("the two hard state files differ");
            });

    report =
        new StorageVerifier(disk, Throttler.NONE, () -> Files.write(b, after))
            .verifyHardState(raft);
    assertThat(report.problems()).as("after the second write").isEmpty();

    byte[] newer = after.clone();
    newer[5] = 2;
    ByteBuffer.wrap(newer).putShort(6, (short) Crc32c.of(newer, 0, 6));
    Files.write(b, newer);
    assertThat(verifier.verifyHardState(raft).problems())
        .containsExactly(
            new LogProblem(Severity.NEWER_FORMAT, b, LogFormatException.newerVersion(b, 2, 1)));
  }
}
