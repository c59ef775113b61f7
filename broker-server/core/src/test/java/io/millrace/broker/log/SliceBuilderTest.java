package io.millrace.broker.log;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.ByteRange;
import io.millrace.broker.io.FileRange;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Only a limit ends a slice, whatever lies between its records. */
class SliceBuilderTest {

  private record Aborted(BitSet offsets) implements AbortedOffsets {
    @Override
    public long next(long offset) {
      int next = offsets.nextSetBit((int) offset);
      return next < 0 ? Long.MAX_VALUE : next;
    }

    @Override
    public long skip(long offset) {
      return offsets.nextClearBit((int) offset);
    }
  }

  private final SimulatedDisk disk = new SimulatedDisk(1);
  private final Aborted aborted = new Aborted(new BitSet());
  private final List<ByteBuffer> visible = new ArrayList<>();
  private PartitionLog log;

  private void open(long segmentBytes) throws IOException {
    var config = new LogConfig(FsyncPolicy.OS, 0, segmentBytes);
    log =
        PartitionLog.open(
            disk,
            LogScript.DIRECTORY,
            LogScript.IDENTITY,
            config,
            RecoveryHint.NONE,
            LogFixtures.NO_LISTENER);
  }

  private void produce(int records, int bytes, boolean abort) throws IOException {
    int offset = (int) log.logEndOffset();
    ByteBuffer batch = TestBatches.records(records, bytes, 1, offset);
    if (abort) {
      aborted.offsets.set(offset, offset + records);
    } else {
      visible.add(TestBatches.stored(batch, offset, 1));
    }
    log.append(List.of(new BatchEntry(log.lastIndex() + 1, 1, batch)));
  }

  private void commit() throws IOException {
    log.append(List.of(new BatchEntry(log.lastIndex() + 1, 1, TestBatches.control(30, 1))));
  }

  private FetchSlice readAll(long heapBytes) throws IOException {
    return log.slice(
        0, Long.MAX_VALUE, aborted, new ReadLimits(Long.MAX_VALUE, 1 << 24, heapBytes));
  }

  @ParameterizedTest
  @ValueSource(ints = {2_000, 100_000, 1 << 28})
  void returnsEveryVisibleBatchThatFits(int segmentBytes) throws IOException {
    Random random = new Random(segmentBytes);
    open(segmentBytes);
    for (int i = 0; i < 1500; i++) {
      int bytes = 70 + random.nextInt(random.nextInt(40) == 0 ? 30_000 : 200);
      produce(1 + random.nextInt(3), bytes, random.nextInt(4) == 0 || i / 200 == 3);
      if (random.nextBoolean()) {
        commit();
      }
    }
    for (int i = 0; i < 200; i++) {
      long from = aborted.skip(random.nextLong(log.logEndOffset()));
      int maxBytes = 1 + random.nextInt(1 << random.nextInt(22));
      check(
          from,
          from + random.nextInt(3000),
          new ReadLimits(1 + random.nextInt(2000), maxBytes, 1 << 24));
    }
  }

  private void check(long from, long end, ReadLimits limits) throws IOException {
    ByteBuffer expected = ByteBuffer.allocate(limits.bytes() + 40_000);
    long records = 0;
    for (ByteBuffer batch : visible) {
      long next = BatchHeader.nextOffset(batch, 0);
      long count = next - Math.max(from, BatchHeader.baseOffset(batch, 0));
      boolean fits =
          records + count <= limits.records()
              && expected.position() + batch.limit() <= limits.bytes();
      if (next > end || (records > 0 && !fits)) {
        break;
      } else if (count > 0) {
        expected.put(batch.duplicate());
        records += count;
      }
    }
    FetchSlice slice = log.slice(from, end, aborted, limits);
    assertThat(TestBatches.bytesOf(slice))
        .as("%d to %d, %s", from, end, limits)
        .isEqualTo(expected.flip());
    assertThat(slice.records()).isEqualTo(records);
    BitSet skipped = new BitSet();
    slice
        .skipped()
        .forEach(
            range -> skipped.set((int) (range.getFirst() - from), (int) (range.getEnd() - from)));
    assertThat(skipped).isEqualTo(aborted.offsets.get((int) from, (int) slice.nextOffset()));
    assertThat(slice.nextOffset()).isEqualTo(from + records + skipped.cardinality());
    slice.release();
  }

  @Test
  void manyShortRunsShareOneRead() throws IOException {
    open(1 << 28);
    for (int i = 0; i < 2000; i++) {
      produce(1, 100, i % 2 == 1);
      commit();
    }
    long before = disk.reads();
    assertThat(readAll(1 << 20).records()).isEqualTo(1000);
    assertThat(disk.reads() - before).isLessThan(150);
  }

  @ParameterizedTest
  @CsvSource({"1500, 1", "35000, 16"})
  void tinySegmentsDoNotStayOpen(int bytes, int heapMebibytes) throws IOException {
    open(bytes + 500);
    for (int i = 0; i < 200; i++) {
      produce(1, bytes, false);
    }
    FetchSlice slice = readAll(heapMebibytes << 20);
    assertThat(slice.records()).isEqualTo(200);
    assertThat(slice.regions()).filteredOn(FileRange.class::isInstance).hasSize(1);
  }

  @Test
  void longRunsNeedNoHeap() throws IOException {
    open(1 << 28);
    for (int i = 1; i <= 1000; i++) {
      produce(1, 2_000, false);
      if (i % 10 == 0) {
        commit();
      }
    }
    List<ByteRange> regions = readAll(0).regions();
    assertThat(regions).hasSize(100).hasOnlyElementsOfType(FileRange.class);
  }

  @Test
  void skippedRangesCountAsHeap() throws IOException {
    open(1 << 28);
    for (int i = 0; i < 20; i++) {
      produce(1, 20_000, i % 2 == 1);
    }
    assertThat(readAll(0).nextOffset()).isEqualTo(1);
    assertThat(readAll(200).skipped()).hasSize(2);
  }
}
