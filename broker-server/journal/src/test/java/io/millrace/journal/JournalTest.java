package io.millrace.journal;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.millrace.broker.cluster.ManualScheduler;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskLane;
import io.millrace.broker.io.WriteBack;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.SharedSync;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.common.Compression;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs real logs on a journal and a simulated disk. The test decides when background work runs. */
class JournalTest {

  private static final Path DATA = Path.of("/data");
  private static final Path FILE = DataLayout.journal(DATA);
  private static final int BLOCKS = 32;
  private static final int LOGS = 3;
  private static final int SMALL = 300;
  private static final int LARGE = Journal.MAX_APPEND_BYTES;

  private static final LogListener NO_OWNER =
      new LogListener() {
        @Override
        public void failed(String reason, Throwable cause) {}

        @Override
        public void lowerRecoveryPoint(RecoveryPoint point) {}
      };

  /** A broker's storage, and the entries that it has acknowledged. */
  private static final class Storage {
    final SimulatedDisk device;
    final Queue<Runnable> commits = new ArrayDeque<>();
    final Queue<Runnable> background = new ArrayDeque<>();
    final List<String> corruptions = new ArrayList<>();
    final PartitionLog[] logs = new PartitionLog[LOGS];
    final List<TreeMap<Long, byte[]>> acked =
        Stream.generate(TreeMap<Long, byte[]>::new).limit(LOGS).toList();
    final Random random = new Random(1);
    int blocks = BLOCKS;
    ManualScheduler time;
    Predicate<String> affected;
    Map<String, Long> knownEnds;
    Journal journal;
    Disk disk;

    Storage(long seed) {
      device = new SimulatedDisk(seed);
    }

    /** Returns a storage whose journal exists and has one entry of each log. */
    static Storage inUse(long seed) throws IOException {
      return inUse(seed, BLOCKS);
    }

    static Storage inUse(long seed, int blocks) throws IOException {
      var storage = new Storage(seed);
      storage.blocks = blocks;
      storage.start();
      storage.rounds(2);
      return storage;
    }

    static Path directory(int log) {
      return DataLayout.topics(DATA).resolve(DataLayout.replicaName(new UUID(0, 0), log));
    }

    void recoverJournal() throws IOException {
      commits.clear();
      background.clear();
      device.createDirectory(DataLayout.raft(DATA));
      journal = new Journal(device, DATA, Runnable::run);
      disk = new JournaledDisk(device, DATA, journal);
      journal.recover(
          (replicas, ends, reason) -> {
            affected = replicas;
            knownEnds = ends;
            corruptions.add(reason);
          });
      time = new ManualScheduler();
      var lane = new DiskLane(time, background::add);
      journal.start(
          () -> (long) blocks * JournalFile.BLOCK_BYTES, commits::add, background::add, lane);
    }

    void start() throws IOException {
      recoverJournal();
      for (int log = 0; log < LOGS; log++) {
        open(log);
      }
    }

    void open(int log) throws IOException {
      var identity = new LogIdentity("test", new UUID(0, 0), log);
      var config = new LogConfig(FsyncPolicy.ALWAYS, 0, log == 2 ? 2000 : 1 << 20);
      logs[log] =
          PartitionLog.open(
              disk, directory(log), identity, config, new RecoveryHint(0, null, true), NO_OWNER);
    }

    /** Appends one entry to each log, as Raft does. */
    void append(int bytes) throws IOException {
      byte[] value = new byte[bytes];
      random.nextBytes(value);
      List<SharedSync> syncs = new ArrayList<>();
      for (PartitionLog log : logs) {
        var writer = new BatchWriter(Compression.NONE, BatchHeader.SIZE);
        writer.tryAppend(0, null, value, List.of());
        ByteBuffer batch = writer.build(-1, (short) -1, -1);
        log.write(List.of(new BatchEntry(log.lastIndex() + 1, 1, batch)));
        syncs.add(log.startSharedSync());
      }
      runAll(commits);
      for (int log = 0; log < LOGS; log++) {
        if (syncs.get(log) == null) {
          logs[log].sync();
        } else {
          assertThat(syncs.get(log).ready()).isDone();
          syncs.get(log).finish(() -> {});
        }
        acked.get(log).put(logs[log].lastIndex(), value);
      }
    }

    /** Appends an entry without a record, and returns whether the journal has taken it. */
    boolean appendControl(int log) throws IOException {
      ByteBuffer batch = ControlBatch.encode(ControlType.METADATA.code(), new byte[1]);
      logs[log].write(List.of(new BatchEntry(logs[log].lastIndex() + 1, 1, batch)));
      SharedSync sync = logs[log].startSharedSync();
      runAll(commits);
      if (sync == null) {
        logs[log].sync();
      } else {
        sync.finish(() -> {});
      }
      runAll(background);
      return sync != null;
    }

    boolean isAffected(int log) {
      return affected.test(directory(log).getFileName().toString());
    }

    void appendDirectly(int log) throws IOException {
      byte[] value = new byte[SMALL];
      ByteBuffer batch = ControlBatch.encode(ControlType.METADATA.code(), value);
      logs[log].append(List.of(new BatchEntry(logs[log].lastIndex() + 1, 1, batch)));
      acked.get(log).put(logs[log].lastIndex(), value);
    }

    void rounds(int count) throws IOException {
      for (int i = 0; i < count; i++) {
        append(SMALL);
        runAll(background);
      }
    }

    /** Appends until a flush has fsynced the first file. The others then wait in the lane. */
    void beginPacedFlush() throws IOException {
      List<Path> synced = syncsOf(0);
      while (synced.isEmpty()) {
        rounds(1);
      }
    }

    /** Collects the later fsyncs of one log. */
    List<Path> syncsOf(int log) {
      List<Path> synced = new ArrayList<>();
      device.beforeSync(
          path -> {
            if (path.startsWith(directory(log))) {
              synced.add(path);
            }
          });
      return synced;
    }

    void drainLane() {
      time.advance(60_000);
      runAll(background);
    }

    static void runAll(Queue<Runnable> tasks) {
      while (!tasks.isEmpty()) {
        tasks.remove().run();
      }
    }

    void failSyncsOf(int log) {
      device.beforeSync(path -> device.failSync(path.startsWith(directory(log)) ? 1 : 0));
    }

    void truncateLastEntry(int log) throws IOException {
      acked.get(log).remove(logs[log].lastIndex());
      logs[log].truncateSuffix(logs[log].lastIndex() - 1);
    }

    void recreate(int log) throws IOException {
      acked.get(log).clear();
      logs[log].close();
      Path deleted = DataLayout.topics(DATA).resolve("gone");
      disk.rename(directory(log), deleted);
      disk.syncDirectory(deleted.getParent());
      disk.deleteTree(deleted);
      open(log);
    }

    /** Creates, wraps, flushes, overfills and deletes a journal, and changes copied bytes. */
    void life() throws IOException {
      start();
      rounds(14);
      truncateLastEntry(0);
      append(LARGE);
      rounds(2);
      recreate(1);
      for (int i = 0; i < 14; i++) {
        append(SMALL + i);
      }
      rounds(2);
      for (PartitionLog log : logs) {
        log.close();
      }
      journal.close();
    }

    void losePowerAndVerify() throws Exception {
      device.powerLoss();
      start();
      assertThat(corruptions).isEmpty();
      for (int log = 0; log < LOGS; log++) {
        for (var entry : acked.get(log).entrySet()) {
          ByteBuffer batch = logs[log].read(entry.getKey());
          assertThat(batch).as("entry %d of log %d", entry.getKey(), log).isNotNull();
          assertThat(ISO_8859_1.decode(batch).toString())
              .contains(new String(entry.getValue(), ISO_8859_1));
        }
      }
    }
  }

  private static void runUntilFault(ThrowingCallable work) {
    Throwable thrown = catchThrowable(work);
    if (thrown != null) {
      assertThat(thrown).isInstanceOf(IOException.class);
    }
  }

  private static SimulatedDisk afterWholeLife() throws IOException {
    var storage = new Storage(0);
    storage.life();
    return storage.device;
  }

  /** A truncation of another log causes the flush, before or after this log sees its commit. */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void corruptionOfAnEntryWhoseCopyWasFreedIsNoTornTail(boolean flushComesFirst)
      throws IOException {
    for (int seed = 0; seed < 20; seed++) {
      var storage = Storage.inUse(seed);
      PartitionLog log = storage.logs[0];
      ByteBuffer batch = ControlBatch.encode(ControlType.METADATA.code(), new byte[SMALL]);
      log.write(List.of(new BatchEntry(log.lastIndex() + 1, 1, batch)));
      SharedSync sync = log.startSharedSync();
      Storage.runAll(storage.commits);
      if (flushComesFirst) {
        storage.truncateLastEntry(1);
        sync.finish(() -> {});
      } else {
        sync.finish(() -> {});
        storage.truncateLastEntry(1);
      }

      storage.device.powerLoss();
      storage.device.flip(log.segmentFiles().get(0), log.recoveryPoint().position() - 10, 0);

      assertThatThrownBy(storage::start).isInstanceOf(CorruptLogException.class);
    }
  }

  @Test
  void smallAppendsShareOneFsyncAndLargeOnesBypassIt() throws IOException {
    var storage = Storage.inUse(0);
    List<Path> synced = new ArrayList<>();
    storage.device.beforeSync(synced::add);
    storage.append(SMALL);
    assertThat(synced).containsExactly(FILE);
    synced.clear();
    storage.append(LARGE);
    assertThat(synced).isNotEmpty().doesNotContain(FILE);
  }

  @Test
  void flushFsyncsEachFileOnceAndInItsTurn() throws Exception {
    var storage = Storage.inUse(0, 256);
    storage.beginPacedFlush();
    List<Path> synced = new ArrayList<>();
    storage.append(SMALL);
    storage.device.beforeSync(synced::add);

    storage.drainLane();

    assertThat(synced)
        .containsOnlyOnce(storage.logs[1].segmentFiles().get(0))
        .doesNotContain(storage.logs[0].segmentFiles().get(0))
        .endsWith(FILE);
    storage.losePowerAndVerify();
  }

  @Test
  void ringDoesNotFillWhileTheLaneStandsStill() throws Exception {
    var storage = Storage.inUse(0, 256);
    List<Path> synced = storage.syncsOf(1);

    storage.rounds(200);

    assertThat(synced)
        .filteredOn(SegmentName::isLog)
        .as("one fsync for each flush, not for each append")
        .hasSizeBetween(3, 5);
    assertThat(synced)
        .filteredOn(file -> !SegmentName.isLog(file))
        .as("the index file is fsynced by each flush, and at most once more by the log")
        .hasSizeBetween(3, 10);
    storage.losePowerAndVerify();
  }

  @Test
  void truncationReplacesAPacedFlush() throws Exception {
    var storage = Storage.inUse(0, 256);
    storage.beginPacedFlush();
    storage.append(SMALL);

    storage.truncateLastEntry(1);
    storage.appendDirectly(1);
    storage.drainLane();

    storage.losePowerAndVerify();
  }

  @ParameterizedTest
  @CsvSource({"true, 2", "false, 1"})
  void busyFileIsFsyncedLongBeforeAFlush(boolean laneMoves, int fsyncs) throws Exception {
    var storage = Storage.inUse(0, 16_384);
    List<Path> synced = storage.syncsOf(1);
    storage.logs[1].prefix().segmentLimits(4 << 20, 0);

    for (int bytes = 0; bytes < WriteBack.MAX_BYTES * 5 / 4; bytes += LARGE / 2) {
      storage.append(LARGE / 2);
      storage.time.advance(laneMoves ? 1_000 : 0);
      Storage.runAll(storage.background);
    }

    assertThat(synced).hasSize(fsyncs);
    storage.losePowerAndVerify();
  }

  @Test
  void cleanShutdownLeavesNoJournal() throws IOException {
    SimulatedDisk device = afterWholeLife();
    assertThat(device.list(DATA)).containsExactly(DataLayout.raft(DATA), DataLayout.topics(DATA));
    assertThat(device.list(DataLayout.raft(DATA))).isEmpty();
  }

  @Test
  void powerLossAtEveryOperationLosesNoAck() throws Exception {
    for (long step = afterWholeLife().operations(); step > 0; step--) {
      var storage = new Storage(step);
      storage.device.killAfter(step);
      runUntilFault(storage::life);
      storage.losePowerAndVerify();
    }
  }

  @Test
  void powerLossAtEveryOperationOfAReplayLosesNoAck() throws Exception {
    boolean interrupted = true;
    for (long step = 1; interrupted; step++) {
      var storage = Storage.inUse(step);
      storage.rounds(2);
      storage.device.powerLoss();
      storage.device.killAfter(step);
      runUntilFault(storage::start);
      interrupted = storage.device.isDead();
      storage.losePowerAndVerify();
    }
  }

  /** The page cache hides the loss from a process that is merely restarted. */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void failureOfEveryFsyncLosesNoAck(boolean restartsFirst) throws Exception {
    for (long step = afterWholeLife().syncs(); step > 0; step--) {
      var storage = new Storage(step);
      storage.device.failSync(step);
      runUntilFault(storage::life);
      if (restartsFirst) {
        storage.device.restart();
        storage.start();
        storage.rounds(2);
      }
      storage.losePowerAndVerify();
    }
  }

  @Test
  void logLearnsOfAnFsyncThatFailedInAFlush() throws Exception {
    var storage = Storage.inUse(0);
    storage.device.failSync(1);
    storage.journal.beforeChange(
        storage.logs[1].segmentFiles().get(0), 0); // The flush begins with log 0.
    assertThatThrownBy(() -> storage.append(SMALL)).hasMessageContaining("an earlier fsync failed");
    storage.losePowerAndVerify();
  }

  /**
   * The process dies before its log hears of the failure, so the next one trusts the page cache.
   */
  @Test
  void fsyncThatFailedInAFlushLosesNoBytesWithoutACopy() throws Exception {
    for (int seed = 0; seed < 20; seed++) {
      var storage = Storage.inUse(seed);
      byte[] value = new byte[LARGE];
      storage.random.nextBytes(value);
      ByteBuffer batch = ControlBatch.encode(ControlType.METADATA.code(), value);
      storage.logs[0].write(List.of(new BatchEntry(storage.logs[0].lastIndex() + 1, 1, batch)));
      storage.device.failSync(1);
      storage.journal.beforeChange(storage.logs[1].segmentFiles().get(0), 0);

      storage.device.restart();
      storage.start();
      storage.rounds(2);

      storage.losePowerAndVerify();
    }
  }

  @Test
  void failedJournalFailsNoLogAndIsReplaced() throws Exception {
    var storage = Storage.inUse(0);
    storage.device.failNextWriteTo(FILE::equals);
    storage.rounds(2);
    assertThat(storage.journal.prepare()).isTrue();
    storage.rounds(1);
    storage.losePowerAndVerify();
  }

  @Test
  void logsWorkWithoutRoomForAJournal() throws Exception {
    var storage = new Storage(0);
    storage.device.capacity(BLOCKS * JournalFile.BLOCK_BYTES);
    storage.start();
    storage.rounds(3);
    assertThat(storage.device.exists(FILE)).isFalse();
    storage.losePowerAndVerify();
  }

  @Test
  void flushAndDeletionNeedNoSpace() throws Exception {
    var storage = Storage.inUse(0);
    storage.device.capacity(storage.device.usedBytes());
    storage.journal.beforeChange(storage.logs[0].segmentFiles().get(0), 0);
    storage.journal.close();
    assertThat(storage.device.exists(FILE)).isFalse();
    storage.losePowerAndVerify();
  }

  @Test
  void replaySkipsDeletedFilesAndLeavesReplacedOnesAlone() throws Exception {
    var storage = Storage.inUse(0);
    Path replaced = storage.logs[0].segmentFiles().get(0);
    AtomicFile.write(storage.disk, replaced, ByteBuffer.allocate(5000));
    storage.device.powerLoss();
    storage.recoverJournal();
    assertThat(storage.device.content(replaced)).containsOnly(0);

    storage = Storage.inUse(0);
    storage.disk.deleteTree(Storage.directory(0));
    storage.device.restart();
    storage.recoverJournal();
    assertThat(storage.device.exists(replaced)).isFalse();
    assertThat(storage.device.exists(FILE)).isFalse();
  }

  @Test
  void segmentThatCannotBeReplayedFailsOnlyItsOwnLog() throws Exception {
    var storage = Storage.inUse(0);
    storage.device.powerLoss();
    storage.failSyncsOf(0);
    storage.recoverJournal();
    storage.open(1);
    storage.truncateLastEntry(1);
    storage.appendDirectly(1);
    assertThatThrownBy(() -> storage.open(0))
        .hasMessageContaining("cannot replay the journal into");
    storage.device.beforeSync(path -> {});
    storage.losePowerAndVerify();
  }

  @Test
  void flipInAnyBlockBringsNoTruncatedEntryBack() throws Exception {
    for (int block = 0; block < BLOCKS; block++) {
      var storage = Storage.inUse(0);
      storage.truncateLastEntry(0);
      storage.appendDirectly(0);
      storage.device.flip(FILE, (long) block * JournalFile.BLOCK_BYTES, 0);
      storage.device.restart();
      storage.recoverJournal();

      storage.losePowerAndVerify();
    }
  }

  @Test
  void ignoresAFlipInAFreeBlock() throws Exception {
    var storage = Storage.inUse(0);
    storage.device.flip(FILE, BLOCKS * JournalFile.BLOCK_BYTES - 1, 0);
    storage.losePowerAndVerify();
  }

  /** Two commits of three blocks each are in use, and the next block might have been a third. */
  @Test
  void reportsAFlippedBitOrZerosInEveryBlockInUse() throws IOException {
    for (int block = 0; block <= 6; block++) {
      int start = block * JournalFile.BLOCK_BYTES;
      int flipped = start + 4 * block;
      assertReported(device -> device.flip(FILE, flipped, 3));
      assertReported(
          device -> {
            byte[] content = device.content(FILE);
            Arrays.fill(content, start, start + JournalFile.BLOCK_BYTES, (byte) 0);
            device.put(FILE, content);
          });
    }
  }

  @Test
  void reportsAMissingTruncatedOrUnreadableJournal() throws IOException {
    assertReported(device -> device.lose(FILE));
    assertReported(device -> device.put(FILE, Arrays.copyOf(device.content(FILE), 4096)));
    assertReported(device -> device.loseSector(FILE, 0));
  }

  @Test
  void reportsALostWriteBeforeTheLastCommit() throws IOException {
    var storage = new Storage(0);
    storage.start();
    storage.rounds(1);
    byte[] empty = storage.device.content(FILE);
    assertReported(
        device -> {
          byte[] content = device.content(FILE);
          System.arraycopy(empty, 0, content, 0, JournalFile.BLOCK_BYTES);
          device.put(FILE, content);
        });
  }

  @Test
  void corruptJournalCostsNothingIfThePageCacheHasSurvived() throws Exception {
    var storage = Storage.inUse(0);
    storage.device.restart();
    storage.device.lose(FILE);
    storage.recoverJournal();

    storage.losePowerAndVerify();
  }

  @Test
  void reportsACorruptJournalIfThePageCacheCannotBeSaved() throws Exception {
    var storage = Storage.inUse(0);
    storage.device.restart();
    storage.device.lose(FILE);
    storage.failSyncsOf(0);

    storage.recoverJournal();

    assertThat(storage.corruptions).hasSize(1);
  }

  @Test
  void reportsAnUnreadableListOfUnwritableFilesWithoutAReboot() throws Exception {
    var storage = Storage.inUse(0);
    storage.device.restart();
    storage.failSyncsOf(0);
    storage.recoverJournal();
    storage.device.beforeSync(path -> {});
    storage.device.restart();
    storage.device.flip(DATA.resolve("journal.pending"), 20, 0);

    storage.recoverJournal();

    assertThat(storage.corruptions).hasSize(1);
  }

  @Test
  void failedFlushLosesNoAckWhoseCopyIsCorrupt() throws Exception {
    for (int seed = 0; seed < 10; seed++) {
      var storage = Storage.inUse(seed);
      storage.append(SMALL);
      storage.device.put(FILE, new byte[BLOCKS * JournalFile.BLOCK_BYTES]);
      storage.device.failSync(1);

      storage.journal.close();

      storage.losePowerAndVerify();
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void lostJournalSparesAnIdleLogUnlessTheMarkerIsCorruptToo(boolean corruptMarker)
      throws IOException {
    var storage = Storage.inUse(0);
    storage.device.restart();
    storage.start();
    for (int i = 0; i <= JournaledSegment.IDLE_APPENDS; i++) {
      storage.appendControl(0);
    }
    assertThat(storage.appendControl(0)).isTrue();
    storage.appendControl(1);
    storage.device.powerLoss();
    storage.device.lose(FILE);
    if (corruptMarker) {
      storage.device.flip(DataLayout.journalMarker(DATA), 20, 0);
    }
    storage.recoverJournal();

    assertThat(storage.isAffected(0)).isTrue();
    assertThat(storage.isAffected(1)).isEqualTo(corruptMarker);
  }

  @Test
  void corruptJournalIsQuarantinedAndTellsHowFarEachLogReached() throws IOException {
    boolean interrupted = true;
    for (long step = 1; interrupted; step++) {
      var storage = Storage.inUse(step);
      storage.rounds(2);
      storage.device.powerLoss();
      storage.device.flip(FILE, 100, 0);
      byte[] corrupt = storage.device.content(FILE);
      storage.device.killAfter(step);
      runUntilFault(storage::recoverJournal);
      interrupted = storage.device.isDead();
      storage.device.powerLoss();
      storage.recoverJournal();

      assertThat(storage.device.content(DATA.resolve("journal.corrupt"))).isEqualTo(corrupt);
      if (!interrupted) {
        assertThat(storage.knownEnds.values()).containsExactly(4L, 4L, 4L);
      }
    }
  }

  private static void assertReported(Consumer<SimulatedDisk> damage) throws IOException {
    var storage = Storage.inUse(0);
    storage.rounds(1);
    storage.device.powerLoss();
    damage.accept(storage.device);
    storage.recoverJournal();
    assertThat(storage.corruptions).singleElement().asString().startsWith(FILE + " is corrupt");
    assertThat(List.of(0, 1, 2)).allMatch(storage::isAffected);
  }

  @Test
  void segmentsCannotReplaceTheJournalAfterTheirVolumeWasMountedAgain() throws Exception {
    var disk = new SimulatedDisk(1);
    Path directory = Path.of("/data");
    disk.createDirectory(directory.resolve("raft"));
    var marker = new JournalMarker(disk, directory);
    marker.create();
    disk.restart();
    assertThat(marker.hasPageCacheSurvived()).isTrue();

    disk.remount();
    assertThat(marker.hasPageCacheSurvived()).isFalse();
  }
}
