package io.millrace.broker.log;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import io.millrace.broker.log.compacted.message.Chunk;
import io.millrace.broker.log.segment.CorruptIndexException;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;
import io.millrace.broker.log.segment.SegmentIndex;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.protocol.message.CompactedInfo;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Measures the start of a log and removes whole segments from it, for retention.
 *
 * <p>Removal has two steps. {@link #drop} takes segments out of the log, and {@link #deleteOldest}
 * deletes their files after a delay. In between, {@link #readDropped} serves replicators that read
 * the log's bounds before the drop.
 *
 * <p>Files are deleted oldest first, with a directory fsync after each. A crash can bring old
 * segments back but never leaves a gap. Thread-safe.
 */
public final class LogPrefix {

  /**
   * The properties of a segment that retention depends on.
   *
   * @param endOffset the offset after the last record
   * @param bytes total size of the record batches
   * @param lastLogTime log time at the end of a closed segment; -1 if none or active
   */
  public record SegmentStats(
      long baseOffset, long endOffset, long bytes, long lastLogTime, boolean active) {}

  /** The index entry at or before a record. */
  private record Position(long offset, LogSegment segment, IndexEntry entry) {}

  private record Dropped(LogSegment segment, long sinceNanos) {}

  private final LogState state;
  private final LogSyncer syncer;
  private final LogAppender appender;
  private final LogReader reader;
  private final IndexRepair indexes;

  /** The partition's first readable record, which may lie inside a segment. */
  private volatile @Nullable Position start;

  /** Segments awaiting deletion, oldest first. */
  @GuardedBy("state.deleteLock")
  private final Deque<Dropped> dropped = new ArrayDeque<>();

  /** A single-segment view of each dropped segment whose deletion has not started. */
  private final Deque<LogView> readable = new ConcurrentLinkedDeque<>();

  private final AtomicLong droppedBytes = new AtomicLong();

  LogPrefix(
      LogState state,
      LogSyncer syncer,
      LogAppender appender,
      LogReader reader,
      IndexRepair indexes) {
    this.state = state;
    this.syncer = syncer;
    this.appender = appender;
    this.reader = reader;
    this.indexes = indexes;
  }

  /**
   * Describes all segments, oldest first, without I/O. The chunks of a compacted file replace the
   * segments that it covers.
   */
  public List<SegmentStats> segments() {
    LogView view = state.view;
    List<SegmentStats> stats = new ArrayList<>();
    long compactedEnd = 0;
    for (Chunk chunk : state.compacted.chunks()) {
      compactedEnd = chunk.getEndOffset();
      stats.add(
          new SegmentStats(
              chunk.getBaseOffset(),
              compactedEnd,
              chunk.getBytes(),
              chunk.getLogTimeMillis(),
              false));
    }
    for (LogSegment segment : uncompacted(view, compactedEnd)) {
      IndexEntry end = view.endOf(segment);
      boolean active = segment == view.active();
      long baseOffset = segment.name().baseOffset();
      long logTime = active ? -1 : end.logTime();
      stats.add(new SegmentStats(baseOffset, end.offset(), end.recordBytes(), logTime, active));
    }
    return stats;
  }

  /** Returns the total size of all record batches, without I/O. */
  public long recordBytes() {
    LogView view = state.view;
    CompactedInfo compacted = state.compacted.info();
    return compacted.getBytes()
        + uncompacted(view, compacted.getEndOffset()).stream()
            .mapToLong(segment -> view.endOf(segment).recordBytes())
            .sum();
  }

  /** Sets the offset from which {@link #readableBytes} counts. */
  public void setStart(long offset) throws IOException {
    start = positionOf(offset);
  }

  /** Like {@link #recordBytes}, without the deleted records that are still in the segments. */
  public long readableBytes() {
    return bytesFrom(start);
  }

  /** Returns the size of the record batches from an offset on, to within one index entry. */
  public long bytesFrom(long offset) throws IOException {
    return offset >= state.view.logEndOffset() ? 0 : bytesFrom(positionOf(offset));
  }

  private long bytesFrom(@Nullable Position first) {
    if (first == null || first.offset < state.compacted.info().getEndOffset()) {
      return recordBytes();
    }
    LogView view = state.view;
    long bytes = 0;
    for (LogSegment segment : view.fromOffset(first.offset)) {
      bytes += view.endOf(segment).recordBytes();
      bytes -= segment == first.segment ? first.entry.recordBytes() : 0;
    }
    return bytes;
  }

  /**
   * Returns the log time at which a record was appended, or -1 if it is unknown or the record has
   * been compacted. Uses only the index, which has an entry wherever record batches follow a TIME
   * batch. Needs no I/O for the {@link #setStart start}.
   */
  public long logTimeAt(long offset) throws IOException {
    Position position = positionOf(offset);
    if (position == null) {
      return -1;
    }
    // A resynced log has no time before its first TIME batch.
    long time = position.entry.logTime();
    return time >= 0 ? time : state.view.endOf(position.segment).firstLogTime();
  }

  /**
   * Returns the offset after the records that follow {@code offset} in its segment and were
   * appended at or before a log time.
   */
  public long skipUntil(long offset, long logTime) throws IOException {
    return lookUpFrom(
        offset,
        (view, first) -> {
          SegmentIndex index = first.segment.index();
          IndexEntry next = index.entry(index.floor(IndexEntry::logTime, logTime) + 1);
          return (next == null ? view.endOf(first.segment) : next).offset();
        });
  }

  /** Returns the offset after at most so many bytes of batches that follow one in its segment. */
  public long skipBytes(long offset, long bytes) throws IOException {
    return lookUpFrom(
        offset,
        (view, first) -> {
          long end = first.entry.recordBytes() + bytes;
          return LogReader.floor(first.segment, IndexEntry::recordBytes, end).offset();
        });
  }

  private interface Lookup {
    long find(LogView view, Position first) throws IOException;
  }

  private long lookUpFrom(long offset, Lookup lookup) throws IOException {
    Position first = positionOf(offset);
    Long found =
        indexes.lookUp(
            view ->
                first != null && view.segments().contains(first.segment)
                    ? lookup.find(view, first)
                    : offset);
    return found == null ? offset : Math.max(offset, found);
  }

  /** Returns null unless the record is in a segment that compaction has not replaced. */
  private @Nullable Position positionOf(long offset) throws IOException {
    Position known = start;
    return indexes.lookUp(
        view -> {
          long first = Math.max(view.logStartOffset(), state.compacted.info().getEndOffset());
          if (offset < first || offset >= view.logEndOffset()) {
            return null;
          }
          LogSegment segment = view.fromOffset(offset).get(0);
          return known != null && known.offset == offset && known.segment == segment
              ? known
              : new Position(offset, segment, LogReader.floor(segment, IndexEntry::offset, offset));
        });
  }

  private static List<LogSegment> uncompacted(LogView view, long compactedEnd) {
    return compactedEnd == 0 ? view.segments() : view.fromOffset(compactedEnd);
  }

  /**
   * Returns the log's first index after dropping all eligible segments. A closed segment is
   * eligible if its records are below {@code offset} and its last index is at most {@code
   * lastIndexDropped}.
   */
  public long firstIndexAbove(long offset, long lastIndexDropped) {
    LogView view = state.view;
    return Math.min(
        view.fromOffset(offset).get(0).name().firstIndex(),
        view.fromIndex(lastIndexDropped + 1).get(0).name().firstIndex());
  }

  /**
   * Returns the last index that can be dropped while keeping {@code newestBytes} of log, or 0 if
   * there is none.
   */
  public long lastIndexBefore(long newestBytes) {
    LogView view = state.view;
    long bytes = 0;
    for (int i = view.segments().size() - 1; i > 0; i--) {
      LogSegment segment = view.segments().get(i);
      bytes += view.endOf(segment).position();
      if (bytes >= newestBytes) {
        return segment.name().firstIndex() - 1;
      }
    }
    return 0;
  }

  /** Returns the size of the segments awaiting deletion. */
  public long droppedBytes() {
    return droppedBytes.get();
  }

  /** Changes the size and age at which segments roll; see {@link LogConfig}. */
  public void segmentLimits(long bytes, long millis) {
    LogConfig config = state.config;
    state.config = new LogConfig(config.fsync(), config.fsyncIntervalMillis(), bytes, millis);
  }

  /**
   * Rolls the active segment if it has records and all are below {@code offset}, so that the last
   * records of an idle partition can be deleted. Returns whether it rolled.
   */
  public boolean closeActiveBelow(long offset) throws IOException {
    if (!isActiveBelow(offset)) {
      return false;
    }
    synchronized (state.appendLock) {
      state.checkNotFailed();
      if (state.closed || !isActiveBelow(offset)) {
        return false;
      }
      try {
        appender.roll();
      } catch (IOException | RuntimeException e) {
        throw state.appendFailed(e);
      }
      return true;
    }
  }

  private boolean isActiveBelow(long offset) {
    IndexEntry end = state.view.end();
    return end.recordBytes() > 0 && end.offset() <= offset;
  }

  /**
   * Removes the segments before an entry from the log. The caller guarantees that neither a restart
   * nor a follower needs them.
   *
   * @throws IllegalArgumentException if no segment starts at that entry
   */
  public void drop(long firstIndexKept) throws IOException {
    syncer.sync(); // Outside the append lock, because it may have much to write with fsync=os.
    synchronized (state.deleteLock) {
      synchronized (state.appendLock) {
        state.checkNotFailed();
        if (!state.closed && firstIndexKept != state.view.firstIndex()) {
          drop(state.view, firstIndexKept);
        }
      }
    }
  }

  @GuardedBy("state.deleteLock")
  private void drop(LogView view, long firstIndexKept) throws IOException {
    List<LogSegment> kept = view.fromIndex(firstIndexKept);
    SegmentName first = kept.get(0).name();
    if (first.firstIndex() != firstIndexKept) {
      throw new IllegalArgumentException(
          "No segment of " + state.directory + " starts at entry " + firstIndexKept);
    }
    if (syncer.recoveryPoint().segmentFirstIndex() < firstIndexKept) {
      syncer.sync(); // The recovery point must lie in a segment that is kept.
    }
    for (LogSegment segment : view.segments().subList(0, view.segments().size() - kept.size())) {
      dropped.add(new Dropped(segment, Platform.current().nanoTime()));
      readable.add(new LogView(List.of(segment), segment.end(), view.epochs()));
      droppedBytes.addAndGet(segment.fileBytes());
    }
    boolean empty = firstIndexKept > view.lastIndex();
    appender.publish(
        kept, empty ? EpochTable.EMPTY : view.epochs().from(firstIndexKept, first.baseOffset()));
  }

  /** Returns the first index that is readable, counting dropped segments. */
  public long firstReadableIndex() {
    LogView current = state.view;
    return Objects.requireNonNullElse(readable.peek(), current).firstIndex();
  }

  /** Returns the term of a dropped entry that is not yet deleted, otherwise 0. */
  public long termOfDropped(long index) {
    LogView view = droppedView(index);
    return view == null ? 0 : view.termAt(index);
  }

  /** Like {@link PartitionLog#read}, for a dropped entry that is not yet deleted. */
  public @Nullable ByteBuffer readDropped(long index) throws IOException {
    try {
      return state.read(
          current -> {
            LogView view = droppedView(index);
            return view == null ? null : reader.read(view, index);
          });
    } catch (CorruptIndexException e) {
      return null; // The segment is about to be deleted, so its index is not worth rebuilding.
    }
  }

  private @Nullable LogView droppedView(long index) {
    return readable.stream().filter(view -> view.contains(index)).findFirst().orElse(null);
  }

  /**
   * Deletes segments that were dropped at least {@code delayNanos} ago. While more than {@code
   * maxBytes} await deletion, the delay is only {@code minDelayNanos}. The next call retries a
   * failed deletion. Fetch responses in flight stay valid because they keep their files open.
   *
   * @return nanoseconds until the next deletion is due, or {@code Long.MAX_VALUE} if there is none
   */
  public long deleteDropped(long delayNanos, long maxBytes, long minDelayNanos) throws IOException {
    synchronized (state.deleteLock) {
      long left;
      while ((left = nanosUntilDeletion(delayNanos, maxBytes, minDelayNanos)) <= 0) {
        deleteOldest();
      }
      return left;
    }
  }

  /** Like {@link #deleteDropped}, but deletes nothing. Returns 0 or less if a deletion is due. */
  public long nanosUntilDeletion(long delayNanos, long maxBytes, long minDelayNanos) {
    synchronized (state.deleteLock) {
      if (dropped.isEmpty() || state.closed) {
        return Long.MAX_VALUE;
      }
      long delay = droppedBytes() > maxBytes ? minDelayNanos : delayNanos;
      return delay - (Platform.current().nanoTime() - dropped.peek().sinceNanos);
    }
  }

  /** Deletes the oldest dropped segment, if there is one. */
  public void deleteOldest() throws IOException {
    synchronized (state.deleteLock) {
      if (!dropped.isEmpty() && !state.closed) {
        state.checkNotFailed();
        delete(dropped.peek().segment);
        droppedBytes.addAndGet(-dropped.remove().segment.fileBytes());
      }
    }
  }

  private void delete(LogSegment segment) throws IOException {
    state.excludingReaders(() -> readable.removeIf(view -> view.active() == segment));
    segment.delete(state.disk);
    state.forceDirectorySync();
  }
}
