package io.millrace.broker.log;

import static io.millrace.broker.log.TestBatches.control;
import static io.millrace.broker.log.TestBatches.records;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Tests disk failures and invalid appends. */
class PartitionLogFailureTest {

  private final SimulatedDisk disk = new SimulatedDisk(3);
  private final List<String> failures = new ArrayList<>();

  private final LogListener listener =
      new LogListener() {
        @Override
        public void failed(String reason, Throwable cause) {
          failures.add(reason);
        }

        @Override
        public void lowerRecoveryPoint(RecoveryPoint mark) throws IOException {
          markWhenLowered = log == null ? null : log.recoveryPoint();
          if (marksCannotBeStored) {
            throw new IOException("no space");
          }
        }
      };

  private PartitionLog log;
  private RecoveryPoint markWhenLowered;
  private boolean marksCannotBeStored;

  private PartitionLog open(FsyncPolicy fsync, boolean bootChanged) throws IOException {
    return PartitionLog.open(
        disk,
        LogScript.DIRECTORY,
        LogScript.IDENTITY,
        new LogConfig(fsync, 100, 1 << 20),
        new RecoveryHint(0, null, bootChanged),
        listener);
  }

  private static BatchEntry entry(long index) {
    return new BatchEntry(index, 1, records(1, 300, index, index));
  }

  private static List<BatchEntry> entries(long from, int count) {
    List<BatchEntry> entries = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      entries.add(entry(from + i));
    }
    return entries;
  }

  @Test
  void requiredFsyncOverridesThePolicyUpToItsIndex() throws IOException {
    PartitionLog log = open(FsyncPolicy.OS, false);
    log.requireFsyncUpTo(2);

    log.append(entries(1, 2));
    log.append(entries(3, 1));

    assertThat(log.recoveryPoint().index()).isEqualTo(2);
  }

  @Test
  void strongerPolicyIsNotClaimedForEarlierRecords() throws IOException {
    PartitionLog log = open(FsyncPolicy.OS, false);
    log.append(entries(1, 1));

    log.setFsync(FsyncPolicy.ALWAYS, 0);
    log.append(entries(2, 1));

    assertThat(log.fsyncPolicyAt(0)).isEqualTo(FsyncPolicy.OS);
    assertThat(log.fsyncPolicyAt(1)).isEqualTo(FsyncPolicy.ALWAYS);
    assertThat(log.recoveryPoint().index()).isEqualTo(2);
  }

  @Test
  void failedFsyncMakesLogReadOnlyWithoutRetry() throws IOException {
    PartitionLog log = open(FsyncPolicy.ALWAYS, false);
    log.append(entries(1, 3));
    RecoveryPoint mark = log.recoveryPoint();
    disk.failSync(1);
    assertThatThrownBy(() -> log.append(entries(4, 2)))
        .isInstanceOf(LogFailedException.class)
        .hasMessageContaining("fsync failed")
        .hasMessageContaining("simulated fsync failure");
    long syncs = disk.syncs();
    long writes = disk.writes();
    assertThatThrownBy(() -> log.append(entries(6, 1))).isInstanceOf(LogFailedException.class);
    assertThatThrownBy(log::sync).isInstanceOf(LogFailedException.class);
    assertThatThrownBy(() -> log.truncateSuffix(1)).isInstanceOf(LogFailedException.class);
    log.close();
    assertThat(disk.syncs()).as("no fsync after the failed one").isEqualTo(syncs);
    assertThat(disk.writes()).as("no write after the failed fsync").isEqualTo(writes);
    assertThat(failures).hasSize(1);
    assertThat(log.recoveryPoint()).isEqualTo(mark);
    assertThat(log.failed()).isTrue();
    assertThat(log.durabilityUnknown()).isTrue();

    disk.powerLoss();
    try (PartitionLog again = open(FsyncPolicy.ALWAYS, true)) {
      assertThat(again.lastIndex()).isEqualTo(3);
      again.append(entries(4, 2));
    }
  }

  @Test
  void readsContinueAfterFailure() throws IOException {
    PartitionLog log = open(FsyncPolicy.ALWAYS, false);
    log.append(entries(1, 3));
    disk.failWrite(1);
    assertThatThrownBy(() -> log.append(entries(4, 1))).isInstanceOf(LogFailedException.class);
    assertThat(log.lastIndex()).isEqualTo(3);
    assertThat(log.read(3)).isNotNull();
    assertThat(log.read(4)).isNull();
    FetchSlice slice = LogFixtures.slice(log, 0, 3, 1 << 20);
    assertThat(slice.nextOffset()).isEqualTo(3);
    slice.release();
  }

  @Test
  void recoveryTruncatesPartialWriteOfFullDisk() throws IOException {
    PartitionLog log = open(FsyncPolicy.ALWAYS, false);
    log.append(entries(1, 10));
    disk.capacity(disk.usedBytes() + 1000);
    assertThatThrownBy(() -> log.append(entries(11, 5)))
        .isInstanceOf(LogFailedException.class)
        .hasMessageContaining("No space left");
    assertThat(log.lastIndex()).isEqualTo(10);
    assertThat(log.failed()).isTrue();
    assertThat(log.durabilityUnknown()).as("earlier writes").isFalse();
    log.close();

    disk.capacity(Long.MAX_VALUE);
    try (PartitionLog again = open(FsyncPolicy.ALWAYS, false)) {
      assertThat(again.lastIndex()).isEqualTo(13);
      assertThat(again.recovery().truncatedBytes()).isEqualTo(100);
      assertThat(again.recovery().firstTruncatedIndex()).isEqualTo(14);
      again.append(entries(14, 1));
    }
  }

  @Test
  void rejectsInvalidEntriesWithoutWriting() throws IOException {
    PartitionLog log = open(FsyncPolicy.ALWAYS, false);
    log.append(List.of(new BatchEntry(1, 5, records(1, 100, 0, 0))));
    long writes = disk.writes();
    ByteBuffer good = records(1, 100, 0, 0);
    assertThatThrownBy(() -> log.append(List.of(new BatchEntry(3, 5, good))))
        .isInstanceOf(IllegalStateException.class)
        .hasMessageContaining("expected index 2");
    assertThatThrownBy(
            () -> log.append(List.of(new BatchEntry(2, 5, good), new BatchEntry(2, 5, good))))
        .isInstanceOf(IllegalStateException.class)
        .hasMessageContaining("expected index 3");
    for (long term : new long[] {4, 0, -1, 1L << 31}) {
      assertThatThrownBy(() -> log.append(List.of(new BatchEntry(2, term, good))))
          .isInstanceOf(IllegalStateException.class)
          .hasMessageContaining("term " + term + " is outside 5..2147483647");
    }
    ByteBuffer shortened = good.duplicate().limit(99);
    ByteBuffer oldMagic = records(1, 100, 0, 0).put(BatchHeader.MAGIC_OFFSET, (byte) 1);
    ByteBuffer noRecords = records(1, 100, 0, 0).putInt(BatchHeader.RECORD_COUNT_OFFSET, 0);
    ByteBuffer head = new SegmentHeader(LogScript.IDENTITY, new SegmentName(0, 1), 0).encode();
    for (ByteBuffer bad : List.of(shortened, oldMagic, noRecords, head, ByteBuffer.allocate(3))) {
      assertThatThrownBy(() -> log.append(List.of(new BatchEntry(2, 5, bad))))
          .isInstanceOf(IllegalArgumentException.class)
          .hasMessageContaining("Cannot append entry 2");
    }
    assertThatThrownBy(() -> log.truncateSuffix(-1)).isInstanceOf(IllegalArgumentException.class);
    assertThat(disk.writes()).isEqualTo(writes);
    assertThat(log.failed()).isFalse();
    log.append(List.of(new BatchEntry(2, Integer.MAX_VALUE, good)));
    assertThat(log.termAt(2)).isEqualTo(Integer.MAX_VALUE);
  }

  @Test
  void batchGivenToAppendIsNeverChanged() throws IOException {
    PartitionLog log = open(FsyncPolicy.OS, false);
    byte[] frame = new byte[500];
    ByteBuffer batch = records(2, 300, 1, 1);
    System.arraycopy(batch.array(), 0, frame, 100, 300);
    ByteBuffer inside = ByteBuffer.wrap(frame.clone(), 100, 300).asReadOnlyBuffer();
    log.append(List.of(new BatchEntry(1, 1, records(1, 100, 1, 1)), new BatchEntry(2, 7, inside)));
    assertThat(inside.position()).isEqualTo(100);
    assertThat(inside.limit()).isEqualTo(400);
    assertThat(inside).isEqualTo(batch);
    assertThat(BatchHeader.baseOffset(log.read(2), 0)).isEqualTo(1);
    assertThat(BatchHeader.partitionLeaderEpoch(log.read(2), 0)).isEqualTo(7);
  }

  @Test
  void failedFsyncOfTheRecoveryPointAtStartupDiscardsNoEntry() throws IOException {
    open(FsyncPolicy.OS, false).append(entries(1, 5));
    disk.kill();
    disk.restart();
    disk.beforeSync(path -> disk.failSync(path.toString().endsWith(".idx") ? 1 : 0));

    assertThatThrownBy(() -> open(FsyncPolicy.ALWAYS, false))
        .isInstanceOfSatisfying(
            LogFailedException.class, e -> assertThat(e.lastSynced().index()).isEqualTo(5));
  }

  @Test
  void oneAppendIsTwoFsyncsAndFewWrites() throws IOException {
    PartitionLog log = open(FsyncPolicy.ALWAYS, false);
    long syncs = disk.syncs();
    long writes = disk.writes();
    List<BatchEntry> small = new ArrayList<>();
    for (int i = 1; i <= 70; i++) {
      small.add(new BatchEntry(i, 1, records(1, 100, i, i)));
    }
    log.append(small);
    assertThat(disk.syncs() - syncs).as("the entries, and the recovery point").isEqualTo(2);
    // 7,000 bytes through 700-byte buffers, plus the recovery point.
    assertThat(disk.writes() - writes).isLessThanOrEqualTo(12);
  }

  @Test
  void policiesOtherThanAlwaysDoNotSync() throws Exception {
    for (FsyncPolicy policy : List.of(FsyncPolicy.INTERVAL, FsyncPolicy.OS)) {
      PartitionLog log = open(policy, false);
      long syncs = disk.syncs();
      long from = log.lastIndex() + 1;
      log.append(entries(from, 10));
      assertThat(disk.syncs()).isEqualTo(syncs);
      assertThat(log.dirty()).isTrue();
      assertThat(log.recoveryPoint().index()).isEqualTo(from - 1);
      CompletableFuture.runAsync(() -> syncUnchecked(log)).get();
      assertThat(log.dirty()).isFalse();
      assertThat(log.recoveryPoint().index()).isEqualTo(from + 9);
      assertThat(disk.syncs()).isEqualTo(syncs + 1);
      log.sync();
      assertThat(disk.syncs()).as("nothing to do").isEqualTo(syncs + 1);
      log.close();
    }
  }

  @Test
  void truncationIsDurableUnderEveryPolicy() throws IOException {
    PartitionLog log = open(FsyncPolicy.OS, false);
    log.append(entries(1, 5));
    log.sync();
    log.append(entries(6, 5));
    long syncs = disk.syncs();
    log.truncateSuffix(5);
    assertThat(disk.syncs()).isGreaterThan(syncs);
    assertThat(log.dirty()).isFalse();
    assertThat(log.recoveryPoint().index()).isEqualTo(5);
    assertThat(log.recoveryPoint().position()).isPositive();
    disk.kill();
    disk.powerLoss();
    try (PartitionLog again = open(FsyncPolicy.OS, true)) {
      assertThat(again.lastIndex()).isEqualTo(5);
    }
  }

  @Test
  void lowersRecoveryPointInMemoryFirstAndRestoresItOnFailure() throws IOException {
    log = open(FsyncPolicy.ALWAYS, false);
    log.append(entries(1, 10));
    log.truncateSuffix(8);
    assertThat(markWhenLowered.index()).isEqualTo(8);

    RecoveryPoint mark = log.recoveryPoint();
    marksCannotBeStored = true;
    assertThatThrownBy(() -> log.truncateSuffix(5)).isInstanceOf(LogFailedException.class);
    assertThat(markWhenLowered.index()).isEqualTo(5);
    assertThat(log.recoveryPoint()).isEqualTo(mark);
  }

  private static void syncUnchecked(PartitionLog log) {
    try {
      log.sync();
    } catch (IOException e) {
      throw new java.io.UncheckedIOException(e);
    }
  }

  @Test
  void readsDoNotWaitForFsync() throws Exception {
    PartitionLog log = open(FsyncPolicy.ALWAYS, false);
    log.append(entries(1, 5));
    CountDownLatch inSync = new CountDownLatch(1);
    CountDownLatch goOn = new CountDownLatch(1);
    AtomicInteger waits = new AtomicInteger();
    disk.beforeSync(
        path -> {
          inSync.countDown();
          waits.incrementAndGet();
          await(goOn);
        });
    CompletableFuture<Void> append =
        CompletableFuture.runAsync(
            () -> {
              try {
                log.append(entries(6, 5));
              } catch (IOException e) {
                throw new java.io.UncheckedIOException(e);
              }
            });
    await(inSync);
    assertThat(log.lastIndex()).isEqualTo(10);
    assertThat(log.logEndOffset()).isEqualTo(10);
    assertThat(log.recoveryPoint().index()).isEqualTo(5);
    assertThat(log.read(10)).isNotNull();
    assertThat(log.termAt(10)).isEqualTo(1);
    FetchSlice slice = LogFixtures.slice(log, 0, 10, 1 << 20);
    assertThat(slice.nextOffset()).isEqualTo(10);
    slice.release();
    assertThat(LogFixtures.endOffsetAt(log, 7)).isEqualTo(7);
    assertThat(append.isDone()).isFalse();
    goOn.countDown();
    append.get();
    assertThat(log.recoveryPoint().index()).isEqualTo(10);
    assertThat(waits.get()).isEqualTo(2);
  }

  private static void await(CountDownLatch latch) {
    try {
      latch.await();
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  @Test
  void resetQuarantinesFiles() throws IOException {
    PartitionLog log = open(FsyncPolicy.ALWAYS, false);
    log.append(entries(1, 5));
    FetchSlice lent = LogFixtures.slice(log, 0, 5, 1 << 20);
    log.reset(100, 50);
    assertThat(log.firstIndex()).isEqualTo(100);
    assertThat(log.lastIndex()).isEqualTo(99);
    assertThat(log.logStartOffset()).isEqualTo(50);
    assertThat(log.logEndOffset()).isEqualTo(50);
    assertThat(log.termAt(99)).isZero();
    assertThat(log.read(5)).isNull();
    assertThat(TestBatches.bytesOf(lent).remaining()).isEqualTo(1500);
    lent.release();
    assertThatThrownBy(lent::release).isInstanceOf(IllegalStateException.class);
    log.append(List.of(new BatchEntry(100, 3, control(5, 5)), entry3(101)));
    log.reset(1, 0);
    assertThat(log.logEndOffset()).isZero();
    log.append(entries(1, 1));
    log.close();
    Path quarantine1 = LogScript.DIRECTORY.resolve("aside-1");
    Path quarantine2 = LogScript.DIRECTORY.resolve("aside-2");
    assertThat(disk.content(new SegmentName(0, 1).log(quarantine1)).length).isGreaterThan(1500);
    assertThat(disk.content(new SegmentName(50, 100).log(quarantine2)).length).isGreaterThan(300);
    try (PartitionLog again = open(FsyncPolicy.ALWAYS, false)) {
      assertThat(again.lastIndex()).isEqualTo(1);
    }
  }

  private static BatchEntry entry3(long index) {
    return new BatchEntry(index, 3, records(1, 300, index, index));
  }

  @Test
  void closedLogReadsAsEmpty() throws IOException {
    PartitionLog log = open(FsyncPolicy.ALWAYS, false);
    log.append(entries(1, 5));
    FetchSlice lent = LogFixtures.slice(log, 0, 5, 1 << 20);
    log.close();
    log.close();
    assertThat(log.read(1)).isNull();
    assertThat(LogFixtures.slice(log, 0, 5, 100).isEmpty()).isTrue();
    log.sync();
    assertThatThrownBy(() -> log.append(entries(6, 1)))
        .isInstanceOf(IllegalStateException.class)
        .hasMessageContaining("is closed");
    assertThat(TestBatches.bytesOf(lent).remaining()).isEqualTo(1500);
    lent.release();
  }
}
