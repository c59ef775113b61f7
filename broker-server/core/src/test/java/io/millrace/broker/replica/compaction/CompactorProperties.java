package io.millrace.broker.replica.compaction;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.io.KillPoints;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.compacted.CompactedFileWriter;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.common.Compression;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.RecordCursor;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.message.CompactedInfo;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

/** Compares compaction with a map of the latest records, with and without disk faults. */
class CompactorProperties {

  @Property(tries = 60)
  void keepsTheLatestRecordOfEachKey(
      @ForAll long seed,
      @ForAll @IntRange(min = 2, max = 25) int maxKeys,
      @ForAll boolean largeValues)
      throws Exception {
    var model = new CompactedLogModel(seed);
    var random = new Random(seed);
    model.maxKeys = maxKeys;
    model.maxValueBytes = largeValues ? 20_000 : 60;
    model.start();
    for (int round = 0; round < 5; round++) {
      model.append(random.nextInt(10));
      long limit = model.log.logEndOffset() + 1;
      if (random.nextInt(5) == 0) {
        model.log.sync();
        model.logStartOffset = random.nextLong(model.logStartOffset, limit);
      }
      long end = random.nextLong(model.point.getEndOffset(), limit);
      long horizon = random.nextLong(model.point.getTombstoneHorizon(), end + 1);
      model.compact(end, horizon);
      if (random.nextBoolean()) {
        model.disk.powerLoss();
        model.start();
      }
      assertThat(model.log.compacted().info().getEndOffset()).isEqualTo(end);
      assertThat(model.log.compacted().info().getTombstoneHorizon()).isEqualTo(horizon);
      model.check();
    }
  }

  @Property(tries = 60)
  void abortedRecordsNeitherSurviveNorSupersede(
      @ForAll long seed, @ForAll @IntRange(min = 2, max = 25) int maxKeys) throws Exception {
    var model = new CompactedLogModel(seed);
    model.maxKeys = maxKeys;
    model.abortRate = seed % 2 == 0 ? 0.5 : 0.9;
    model.start();
    for (int round = 0; round < 4; round++) {
      model.append(12);
      long end = model.log.logEndOffset();
      model.compact(end, model.point.getEndOffset());

      assertThat(model.log.compacted().info().getEndOffset()).isEqualTo(end);
      model.check();
    }
  }

  @Property(tries = 20)
  void replicasAgreeRegardlessOfTheirPasses(@ForAll long seed) throws Exception {
    var once = withBatches(seed, 20);
    var often = withBatches(seed, 20);
    long end = once.log.logEndOffset();
    once.compact(end, end / 2);
    often.maxKeys = 3;
    often.compact(end / 2, 0);
    often.compact(end, end / 2);

    assertThat(often.log.compacted().info().getDigest())
        .isEqualTo(once.log.compacted().info().getDigest());
  }

  @Property(tries = 2)
  void survivesACrashAtEveryFileOperation(@ForAll long seed) {
    assertThat(KillPoints.everywhere("compaction", seed, CompactedLogModel::new)).isGreaterThan(50);
  }

  @Property(tries = 30)
  void aFailedPassChangesNothing(@ForAll long seed, @ForAll @IntRange(max = 2) int fault)
      throws Exception {
    var model = withBatches(seed, 20);
    long end = model.log.logEndOffset();
    model.compact(end / 2, 0);
    long used = model.disk.usedBytes();
    switch (fault) {
      case 0 -> model.disk.capacity(used + 100);
      case 1 -> model.disk.failWrite(2);
      default -> model.disk.failSync(1);
    }

    assertThatThrownBy(() -> model.compact(end, 0)).isInstanceOf(IOException.class);
    assertThat(model.disk.usedBytes()).isEqualTo(used);
    model.check();

    model.disk.capacity(Long.MAX_VALUE);
    model.compact(end, 0);
    model.disk.powerLoss();
    model.start();
    model.check();
  }

  @Example
  void detectsEveryFlippedBit() throws Exception {
    var model = withBatches(1, 12);
    model.compact(model.log.logEndOffset(), 0);
    int size = model.disk.content(CompactedLogModel.FILE).length;
    for (int bit = 0; bit < size * 8; bit++) {
      model.disk.flip(CompactedLogModel.FILE, bit / 8, bit % 8);
      assertThatThrownBy(
              () -> {
                try (var file = new CompactedFile(model.disk, CompactedLogModel.FILE)) {
                  file.scan(0, (batch, position) -> true);
                }
              },
              "bit %d",
              bit)
          .isInstanceOf(CompactedFile.CorruptException.class);
      model.disk.flip(CompactedLogModel.FILE, bit / 8, bit % 8);
    }
  }

  @Example
  void corruptRecordsAreNeitherCopiedNorReportedAsDeleted() throws Exception {
    var model = withBatches(1, 20);
    model.compact(60, 0);
    model.disk.flip(CompactedLogModel.FILE, 70, 0);

    assertThatThrownBy(() -> model.compact(61, 0)).isInstanceOf(CorruptLogException.class);
    assertThatThrownBy(() -> model.log.compactedReader().slice(59, 1, 1))
        .isInstanceOf(CorruptLogException.class);
    assertThat(model.log.firstStoredOffset()).isZero();
    assertThat(model.disk.exists(CompactedLogModel.FILE)).isFalse();
  }

  /** Segments that await deletion are part of the log again when the repair opens it. */
  @Example
  void corruptionIsReportedBeforeEverySegmentThatWasDropped() throws Exception {
    var model = withBatches(1, 20);
    model.compact(60, 0);
    assertThat(model.log.firstIndex()).isGreaterThan(2);
    model.disk.flip(CompactedLogModel.FILE, 70, 0);

    assertThatThrownBy(() -> model.compact(61, 0))
        .isInstanceOfSatisfying(CorruptLogException.class, e -> assertThat(e.firstIndex()).isOne());
  }

  @Example
  void aSliceOutlivesItsFile() throws Exception {
    var model = withBatches(1, 20);
    model.compact(30, 0);
    FetchSlice slice = model.log.compactedReader().slice(0, 100, 1 << 20);
    ByteBuffer before = TestBatches.bytesOf(slice);
    model.compact(60, 0);
    model.log.close();

    assertThat(TestBatches.bytesOf(slice)).isEqualTo(before);
  }

  @Example
  void truncationBelowTheFileDiscardsIt() throws Exception {
    var model = withBatches(1, 2);
    model.compact(model.log.logEndOffset(), 0);
    model.log.truncateSuffix(2);

    assertThat(model.log.compactedReader().slice(0, 1, 1)).isNull();
    assertThat(model.disk.exists(CompactedLogModel.FILE)).isFalse();
  }

  @Example
  void repeatedCompactionDoesNotPostponeExpiry() throws Exception {
    var model = withBatches(1, 0);
    TreeMap<Long, Long> intervals = new TreeMap<>();
    for (int round = 0; round < 40; round++) {
      model.append(1);
      model.compact(model.log.logEndOffset(), 0);
      intervals.put(model.log.logEndOffset(), (round + 1) * 1000L / CompactedLogModel.CHUNK_MILLIS);
    }

    assertThat(model.log.compacted().chunks())
        .hasSizeGreaterThan(2)
        .allSatisfy(
            chunk ->
                assertThat(chunk.getLogTimeMillis() / CompactedLogModel.CHUNK_MILLIS)
                    .isEqualTo(intervals.ceilingEntry(chunk.getEndOffset()).getValue()));
  }

  @Example
  void bridgesGapsBeyond32Bits() throws Exception {
    long offset = 5_000_000_000L;
    var source = new BatchWriter(Compression.NONE, 1000);
    source.tryAppend(1, new byte[1], new byte[1], List.of());
    ByteBuffer batch = source.build(-1, (short) -1, -1);
    BatchHeader.patch(batch, offset, 1);
    var record = RecordCursor.open(batch);
    record.next();
    PartitionLog log = withBatches(1, 0).log;
    try (var output = log.compacted().replace(0)) {
      var writer =
          new CompactedFileWriter(
              output, CompactedInfo.newBuilder().setEndOffset(offset + 1).build(), 1, 1);
      writer.append(record, 0);
      writer.commit();
    }

    List<RecordView> read = new ArrayList<>();
    for (ByteBuffer each :
        BatchReader.split(TestBatches.bytesOf(log.compactedReader().slice(0, 1, 1)))) {
      read.addAll(BatchReader.records(each, 1000));
    }
    assertThat(read).extracting(RecordView::offset).containsExactly(offset);
  }

  private static CompactedLogModel withBatches(long seed, int batches) throws IOException {
    var model = new CompactedLogModel(seed);
    model.start();
    model.append(batches);
    return model;
  }
}
