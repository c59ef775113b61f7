package io.millrace.broker.replica.compaction;

import io.millrace.broker.log.AbortedOffsets;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.SegmentSummary;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.compacted.CompactedFileWriter;
import io.millrace.broker.log.compacted.CompactedPrefix;
import io.millrace.broker.log.compacted.message.Chunk;
import io.millrace.broker.partition.message.CleanPoint;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordCursor;
import io.millrace.protocol.message.CompactedInfo;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.util.BitSet;

/**
 * One pass of compaction, following Kafka's {@code LogCleaner}. It maps each key of the
 * <em>dirty</em> (not yet compacted) records to its latest offset. It then copies the old file and
 * the dirty records to a new file, omitting the records that the map supersedes. The records of
 * aborted transactions are invisible to it: they neither supersede nor survive.
 *
 * <p>If the map fills up, the new file ends there and a later pass continues. The final records do
 * not depend on the number of passes. A failed pass changes nothing. Not thread-safe.
 */
final class Compactor {

  /** Bounds the index of a file, apart from chunks that end because of their log time. */
  private static final int MAX_CHUNKS = 1024;

  /** Keeps the bit set of a pass well below the size of its offset map. */
  private static final long MAX_RECORDS_PER_KEY = 32;

  /** A file is rewritten once a fifth of it lies below the log start offset. */
  private static final int DELETED_DIVISOR = 5;

  /**
   * The limits of a pass.
   *
   * @param maxKeys the capacity of the offset map
   * @param minFreeBytes the disk space that must stay free
   * @param chunkMillis the maximum span of log time in one chunk
   */
  record Limits(int maxKeys, long minFreeBytes, long chunkMillis) {}

  private interface RecordVisitor {
    void visit(RecordCursor record, long logTime) throws IOException;
  }

  private final PartitionLog log;
  private final AbortedOffsets aborted;
  private final Limits limits;
  private final long currentLogTime;
  private final long startOffset;
  private final long dirtyOffset;
  private final long tombstoneHorizon;
  private final OffsetMap latest;

  /**
   * The dirty records that have a successor, relative to the dirty offset. Saves hashing them
   * twice.
   */
  private final BitSet superseded = new BitSet();

  private long endOffset;

  /**
   * Prepares a pass. The log must hold the committed records from {@code logStartOffset} to the
   * clean point.
   */
  Compactor(
      PartitionLog log,
      AbortedOffsets aborted,
      CleanPoint point,
      long logStartOffset,
      long currentLogTime,
      Limits limits) {
    this.log = log;
    this.aborted = aborted;
    this.limits = limits;
    this.currentLogTime = currentLogTime;
    // The file can be ahead of the state machine while that replays the log.
    CompactedInfo old = log.compacted().info();
    endOffset = Math.max(old.getEndOffset(), point.getEndOffset());
    tombstoneHorizon = Math.max(old.getTombstoneHorizon(), point.getTombstoneHorizon());
    startOffset = Math.max(old.getStartOffset(), Math.min(logStartOffset, endOffset));
    dirtyOffset = Math.max(old.getEndOffset(), startOffset);
    // A backlog takes several passes, so that space is freed early and a restart repeats little.
    long maxRecords = Math.max(limits.maxKeys(), 2 * old.getRecords());
    maxRecords = Math.min(maxRecords, MAX_RECORDS_PER_KEY * limits.maxKeys());
    endOffset = Math.min(endOffset, dirtyOffset + maxRecords);
    latest = new OffsetMap((int) Math.min(limits.maxKeys(), endOffset - dirtyOffset));
  }

  /** Returns whether the file lags behind the clean point or holds many deleted records. */
  static boolean isNeeded(CompactedPrefix prefix, CleanPoint point, long logStartOffset) {
    CompactedInfo file = prefix.info();
    long deletedBytes =
        prefix.chunks().stream()
            .takeWhile(chunk -> chunk.getEndOffset() <= logStartOffset)
            .mapToLong(Chunk::getBytes)
            .sum();
    return file.getEndOffset() < point.getEndOffset()
        || file.getTombstoneHorizon() < point.getTombstoneHorizon()
        || deletedBytes > file.getBytes() / DELETED_DIVISOR;
  }

  void run() throws IOException {
    log.sync(); // After power loss, the log must still reach the end of the file.
    scanDirty((record, logTime) -> addToMap(record));
    CompactedInfo bounds =
        CompactedInfo.newBuilder()
            .setStartOffset(startOffset)
            .setEndOffset(endOffset)
            .setTombstoneHorizon(tombstoneHorizon)
            .build();
    long chunkBytes = log.prefix().recordBytes() / MAX_CHUNKS;
    try (CompactedPrefix.Replacement output = log.compacted().replace(limits.minFreeBytes())) {
      var writer = new CompactedFileWriter(output, bounds, chunkBytes, limits.chunkMillis());
      // The last record always stays, because some Kafka clients cannot advance over a trailing
      // gap. An aborted one must not stay, and committed readers are told to skip its offset.
      long last = aborted.trim(endOffset) - 1;
      RecordVisitor copy =
          (record, logTime) -> {
            if (record.offset() == last || isRetained(record)) {
              writer.append(record, logTime);
            }
          };
      scanCompacted(copy);
      scanDirty(copy);
      writer.commit();
    }
  }

  private void addToMap(RecordCursor record) {
    ByteBuffer key = record.key();
    long previous = key == null ? -1 : latest.put(key, record.offset());
    if (previous == OffsetMap.FULL) {
      endOffset = record.offset();
    } else if (previous >= 0) {
      superseded.set((int) (previous - dirtyOffset));
    }
  }

  private boolean isRetained(RecordCursor record) {
    // Records without a key predate the cleanup policy.
    if (record.key() == null) {
      return true;
    }
    if (record.isTombstone() && record.offset() < tombstoneHorizon) {
      return false;
    }
    return record.offset() < dirtyOffset
        ? !latest.contains(record.key())
        : !superseded.get((int) (record.offset() - dirtyOffset));
  }

  private void scanCompacted(RecordVisitor visitor) throws IOException {
    log.compacted()
        .read(
            file -> {
              for (Chunk chunk : file.chunks()) {
                if (chunk.getEndOffset() > startOffset) {
                  scanChunk(file, chunk, visitor);
                }
              }
              return null;
            });
  }

  private void scanChunk(CompactedFile file, Chunk chunk, RecordVisitor visitor)
      throws IOException {
    file.scan(
        chunk.getBaseOffset(),
        (batch, position) -> {
          scanBatch(batch, startOffset, chunk.getLogTimeMillis(), visitor);
          return BatchHeader.nextOffset(batch, 0) < chunk.getEndOffset();
        });
  }

  private void scanDirty(RecordVisitor visitor) throws IOException {
    long next = dirtyOffset;
    for (SegmentSummary segment : log.segments()) {
      // A resynced segment has no log time before its first TIME entry.
      long logTime = segment.lastLogTime() < 0 ? currentLogTime : segment.lastLogTime();
      for (long index = segment.firstIndex();
          next < Math.min(endOffset, segment.nextOffset());
          index++) {
        ByteBuffer batch = log.read(index);
        if (batch == null || BatchHeader.baseOffset(batch, 0) > next) {
          throw new IOException("offset " + next + " was deleted during the compaction");
        }
        if (BatchHeader.nextOffset(batch, 0) > next) {
          if (!aborted.contains(next)) {
            scanBatch(batch, next, logTime, visitor);
          }
          next = BatchHeader.nextOffset(batch, 0);
        }
      }
    }
  }

  private void scanBatch(ByteBuffer batch, long fromOffset, long logTime, RecordVisitor visitor)
      throws IOException {
    if (log.isClosed()) {
      throw new ClosedChannelException();
    }
    try (RecordCursor record = RecordCursor.open(batch)) {
      while (record.next() && record.offset() < endOffset) {
        if (record.offset() >= fromOffset) {
          visitor.visit(record, logTime);
        }
      }
    } catch (InvalidBatchException e) {
      // An old log may hold unvalidated records.
      throw new IOException(
          "cannot decode a batch; remove it with `topic delete-records --before "
              + BatchHeader.nextOffset(batch, 0)
              + "`",
          e);
    }
  }
}
