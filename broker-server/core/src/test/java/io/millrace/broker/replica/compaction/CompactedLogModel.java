package io.millrace.broker.replica.compaction;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.KillPoints;
import io.millrace.broker.log.AbortedOffsets;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.OffsetAndTimestamp;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.partition.message.CleanPoint;
import io.millrace.common.Compression;
import io.millrace.common.Header;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;

/**
 * A log on a simulated disk, and a list of all its records from which a map derives the survivors.
 */
final class CompactedLogModel implements KillPoints.Scenario {

  static final Path DIRECTORY = Path.of("/log");
  static final Path FILE = DIRECTORY.resolve(CompactedFile.NAME);
  static final long CHUNK_MILLIS = 10_000;

  private static final LogIdentity IDENTITY = new LogIdentity("cluster", new UUID(1, 2), 0);

  final SimulatedDisk disk;
  PartitionLog log;
  CleanPoint point = CleanPoint.getDefaultInstance();
  long logStartOffset;
  int maxKeys = 1000;
  int maxValueBytes = 60;
  double abortRate;

  final AbortedOffsets aborted =
      new AbortedOffsets() {
        @Override
        public long skip(long offset) {
          return abortedOffsets.nextClearBit((int) offset);
        }

        @Override
        public long trim(long end) {
          return abortedOffsets.previousClearBit((int) end - 1) + 1;
        }
      };

  private final Random random;
  private final List<RecordView> all = new ArrayList<>();
  private final BitSet abortedOffsets = new BitSet();
  private long logTime;

  CompactedLogModel(long seed) {
    disk = new SimulatedDisk(seed);
    random = new Random(seed);
  }

  @Override
  public SimulatedDisk disk() {
    return disk;
  }

  @Override
  public void died() {}

  /** Opens the log with {@code fsync=os}, and forgets the records that it has lost. */
  @Override
  public void start() throws IOException {
    log =
        PartitionLog.open(
            disk,
            DIRECTORY,
            IDENTITY,
            new LogConfig(FsyncPolicy.OS, 0, 1024),
            new RecoveryHint(0, null, true),
            LogFixtures.NO_LISTENER);
    all.subList((int) log.logEndOffset(), all.size()).clear();
    CompactedInfo file = log.compacted().info();
    point =
        CleanPoint.newBuilder()
            .setEndOffset(file.getEndOffset())
            .setTombstoneHorizon(file.getTombstoneHorizon())
            .build();
  }

  @Override
  public void work() throws IOException {
    start();
    for (int round = 0; round < 2; round++) {
      append(6);
      compact(log.logEndOffset(), point.getEndOffset());
    }
  }

  void append(int batches) throws IOException {
    for (int i = 0; i < batches; i++) {
      var writer =
          new BatchWriter(random.nextInt(4) == 0 ? Compression.GZIP : Compression.NONE, 1 << 20);
      boolean isAborted = abortRate > 0 && random.nextDouble() < abortRate;
      for (int count = 1 + random.nextInt(8); count > 0; count--) {
        abortedOffsets.set(all.size(), isAborted);
        RecordView record = randomRecord();
        writer.tryAppend(record.timestamp(), record.key(), record.value(), record.headers());
        all.add(record);
      }
      logTime += 1000;
      long index = log.lastIndex();
      log.append(
          List.of(
              new BatchEntry(index + 1, 1, TestBatches.time(logTime)),
              new BatchEntry(index + 2, 1, writer.build(-1, (short) -1, -1))));
    }
  }

  private RecordView randomRecord() {
    byte[] key = random.nextInt(30) == 0 ? null : new byte[random.nextInt(20)];
    byte[] value = new byte[random.nextInt(maxValueBytes)];
    Arrays.fill(value, (byte) all.size());
    List<Header> headers = random.nextBoolean() ? List.of() : List.of(new Header("h", key));
    return new RecordView(
        all.size(), random.nextInt(1000) - 1, key, random.nextInt(4) == 0 ? null : value, headers);
  }

  /** Compacts up to a new clean point, deleting the covered segments after each pass. */
  void compact(long endOffset, long horizon) throws IOException {
    point = CleanPoint.newBuilder().setEndOffset(endOffset).setTombstoneHorizon(horizon).build();
    while (Compactor.isNeeded(log.compacted(), point, logStartOffset)) {
      new Compactor(
              log,
              aborted,
              point,
              logStartOffset,
              logTime,
              new Compactor.Limits(maxKeys, 0, CHUNK_MILLIS))
          .run();
      long covered = Math.max(logStartOffset, log.compacted().info().getEndOffset());
      log.prefix().drop(log.prefix().firstIndexAbove(covered, log.lastIndex()));
      log.prefix().deleteDropped(0, 0, 0);
    }
  }

  @Override
  public void check() throws IOException, InvalidBatchException {
    assertThat(log.firstStoredOffset()).isLessThanOrEqualTo(logStartOffset);
    assertThat(disk.list(DIRECTORY)).noneMatch(path -> path.toString().endsWith(".tmp"));
    assertThat(read(logStartOffset)).isEqualTo(expected(logStartOffset));

    long from = random.nextLong(logStartOffset, all.size() + 1L);
    assertThat(read(from)).isEqualTo(expected(from));
    long time = random.nextInt(1000);
    assertThat(log.offsetForTimestamp(time, from, all.size()))
        .isEqualTo(
            expected(from).stream()
                .filter(record -> record.timestamp() >= time)
                .map(record -> new OffsetAndTimestamp(record.offset(), record.timestamp()))
                .findFirst()
                .orElse(null));
  }

  private List<RecordView> expected(long from) {
    CompactedInfo file = log.compacted().info();
    int end = (int) file.getEndOffset();
    long last = aborted.trim(end) - 1;
    Map<Object, RecordView> latest = new HashMap<>();
    for (RecordView record : all.subList(0, end)) {
      if (!aborted.contains(record.offset())) {
        latest.put(record.key() == null ? record : ByteBuffer.wrap(record.key()), record);
      }
    }
    latest
        .values()
        .removeIf(
            record ->
                record.key() != null
                    && record.value() == null
                    && record.offset() < file.getTombstoneHorizon());
    return all.stream()
        .skip(from)
        .filter(
            record ->
                record.offset() >= end || record.offset() == last || latest.containsValue(record))
        .toList();
  }

  private List<RecordView> read(long from) throws IOException, InvalidBatchException {
    List<RecordView> records = new ArrayList<>();
    long position = from;
    while (position < log.logEndOffset()) {
      FetchSlice slice =
          log.compactedReader().slice(position, 1 + random.nextInt(30), 1 + random.nextInt(2000));
      if (slice == null) {
        slice = LogFixtures.slice(log, position, Long.MAX_VALUE, 2000);
      }
      assertThat(slice.isEmpty()).as("no batch at offset %d", position).isFalse();
      for (ByteBuffer batch : BatchReader.split(TestBatches.bytesOf(slice))) {
        assertThat(position)
            .isBetween(BatchHeader.baseOffset(batch, 0), BatchHeader.nextOffset(batch, 0) - 1);
        for (RecordView record : BatchReader.records(batch, 1 << 20)) {
          if (record.offset() >= position) {
            records.add(record);
          }
        }
        position = BatchHeader.nextOffset(batch, 0);
      }
      slice.release();
    }
    return records;
  }
}
