package io.millrace.queue.engine;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.partition.Partition;
import io.millrace.common.Compression;
import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.IndexedBatch;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordCursor;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.queue.index.DedupWindow;
import io.millrace.queue.index.QueueRecord;
import io.millrace.queue.state.QueueDefinitions;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.LongUnaryOperator;

/**
 * Reads individual records of a partition, through a cache of batches. Failures are thrown as
 * {@link UncheckedIOException}. Only the methods that read no record are thread-safe.
 */
final class QueueLog implements DedupWindow.Log {

  private static final int SCAN_BYTES = 512 << 10;

  /** The recently used batches of all logs that one thread reads. */
  static final class Cache {
    private static final long MAX_BYTES = 8 << 20;

    private final Map<IndexedBatch, QueueLog> owners = new LinkedHashMap<>(16, 0.75f, true);
    private long bytes;

    private void touch(IndexedBatch batch, QueueLog owner) {
      if (owners.put(batch, owner) == null) {
        owner.cached.put(batch.header().baseOffset(), batch);
        bytes += batch.heapBytes();
      }
      trim(1);
    }

    private void trim(int minBatches) {
      while (bytes > MAX_BYTES && owners.size() > minBatches) {
        remove(owners.keySet().iterator().next());
      }
    }

    private void remove(IndexedBatch batch) {
      requireNonNull(owners.remove(batch)).cached.remove(batch.header().baseOffset());
      bytes -= batch.heapBytes();
    }
  }

  /** Batches that contain exactly the records at {@code offsets}, in that order. */
  record Selection(List<Long> offsets, List<ByteBuffer> batches, int bytes) {}

  private final Partition partition;
  private final Cache cache;
  private final NavigableMap<Long, IndexedBatch> cached = new TreeMap<>();

  QueueLog(Partition partition, Cache cache) {
    this.partition = partition;
    this.cache = cache;
  }

  /** Drops this log's batches from the cache, through which they keep the partition on the heap. */
  void releaseCache() {
    List.copyOf(cached.values()).forEach(cache::remove);
  }

  @Override
  public long start() {
    return partition.logStartOffset();
  }

  @Override
  public long stableEnd() {
    return Math.min(partition.lastStableOffset(), partition.readableEnd());
  }

  @Override
  public QueueRecord recordAt(long offset) {
    return new QueueRecord(read(offset), exactTimeOf(offset), isAborted(offset));
  }

  @Override
  public long fingerprint(long offset) {
    BatchHeader header = batchAt(offset).header();
    return ((long) header.partitionLeaderEpoch() << Integer.SIZE) + header.crc();
  }

  /**
   * Returns the records for one step of a scan. Every filter pattern reads each record again, so a
   * queue with many patterns takes smaller steps. Otherwise, a request would wait behind one long
   * step of each such queue on this thread. The records keep their batches on the heap, so a step
   * also ends when those would fill the cache.
   *
   * @param nextWanted returns the first offset to read, from the given one on
   */
  List<QueueRecord> scan(
      QueueSettings settings, long from, long end, int maxRecords, LongUnaryOperator nextWanted) {
    int passes = Math.max(1, QueueDefinitions.patternCount(settings));
    List<QueueRecord> records = new ArrayList<>();
    long bytes = 0;
    long heapBytes = 0;
    for (long offset = from; offset < end && heapBytes < Cache.MAX_BYTES; ) {
      IndexedBatch batch = batchAt(offset);
      heapBytes += batch.heapBytes();
      boolean aborted = isAborted(offset);
      long logTime = exactTimeOf(offset);
      while (offset < Math.min(end, batch.header().nextOffset())) {
        records.add(new QueueRecord(record(batch, offset), logTime, aborted));
        bytes += batch.sizeOf(offset);
        if (bytes >= SCAN_BYTES / passes
            || records.size() >= Math.min(maxRecords, QueueEngine.STEP_RECORDS / passes)) {
          return records;
        }
        offset = nextWanted.applyAsLong(offset + 1);
      }
    }
    return records;
  }

  private boolean isAborted(long offset) {
    return partition.transactions().aborted().contains(offset);
  }

  /**
   * Fails for a deleted record that is still cached. {@link #timeOf} would return the newest log
   * time for it, and its id would then suppress jobs for another window.
   */
  private long exactTimeOf(long offset) {
    long time = timeOf(offset);
    if (offset < start()) {
      throw failure(offset, new IOException("it was deleted"));
    }
    return time;
  }

  RecordCursor read(long offset) {
    return record(batchAt(offset), offset);
  }

  /** Encodes as many of the records as fit into the limit, but at least one. */
  Selection select(List<Long> offsets, long maxBytes) {
    List<ByteBuffer> batches = new ArrayList<>();
    long bytes = 0;
    int count = 0;
    while (count < offsets.size() && (count == 0 || bytes < maxBytes)) {
      int first = count;
      IndexedBatch batch = batchAt(offsets.get(first));
      bytes += BatchHeader.SIZE;
      for (long previous = -1; count < offsets.size(); previous = offsets.get(count++)) {
        long offset = offsets.get(count);
        if (offset < previous || offset >= batch.header().nextOffset()) {
          break;
        }
        bytes += batch.sizeOf(offset);
        if (bytes > maxBytes && count > 0) {
          break;
        }
      }
      if (count > first) {
        batches.add(batch.select(offsets.subList(first, count)));
      }
    }
    return new Selection(
        offsets.subList(0, count), batches, batches.stream().mapToInt(ByteBuffer::remaining).sum());
  }

  /** Returns the log time of a record, or the latest log time if that is unknown. */
  long timeOf(long offset) {
    try {
      long time = partition.log().prefix().logTimeAt(offset);
      return time < 0 ? partition.logTime() : time;
    } catch (IOException e) {
      throw failure(offset, e);
    }
  }

  /**
   * Returns the first offset that a queue may have to read. With deduplication, that is one window
   * before the first unfinished record.
   */
  long indexStart(QueueSettings settings, long startOffset, long firstUnfinished, long now) {
    if (settings.getDedupWindowMillis() == 0) {
      return firstUnfinished;
    }
    long newest = firstUnfinished < partition.highWatermark() ? timeOf(firstUnfinished) : now;
    long since = newest - DedupWindow.logTimeSpan(settings);
    long low = Math.max(startOffset, partition.logStartOffset());
    long high = firstUnfinished;
    while (low < high) {
      long middle = (low + high) >>> 1;
      if (timeOf(middle) < since) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return high;
  }

  private IndexedBatch batchAt(long offset) {
    var floor = cached.floorEntry(offset);
    boolean hit = floor != null && offset < floor.getValue().header().nextOffset();
    IndexedBatch batch = hit ? floor.getValue() : load(offset);
    cache.touch(batch, this);
    return batch;
  }

  private IndexedBatch load(long offset) {
    cache.trim(0); // Drops a large batch before the next one is decompressed.
    try {
      ByteBuffer batch = partition.log().readAtOffset(offset);
      if (batch == null) {
        throw new IOException("it is not in the local log");
      }
      boolean isLost = BatchHeader.recordCount(batch, batch.position()) == 0;
      return new IndexedBatch(isLost ? blankRecordAt(offset) : batch);
    } catch (IOException | InvalidBatchException | MillraceException e) {
      throw failure(offset, e);
    }
  }

  /**
   * Stands in for a record that a partial restore has lost. Its offset counts as aborted, so the
   * queue finishes it without a delivery.
   */
  private static ByteBuffer blankRecordAt(long offset) {
    var writer = new BatchWriter(Compression.NONE, 2 * BatchHeader.SIZE);
    writer.tryAppend(0, null, null, List.of());
    ByteBuffer batch =
        writer.build(
            BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE);
    BatchHeader.patch(batch, offset, 0);
    return batch;
  }

  private RecordCursor record(IndexedBatch batch, long offset) {
    try {
      return batch.record(offset);
    } catch (InvalidBatchException e) {
      throw failure(offset, e);
    }
  }

  private UncheckedIOException failure(long offset, Exception cause) {
    return new UncheckedIOException(
        new IOException(partition.readFailed(offset, cause).message(), cause));
  }
}
