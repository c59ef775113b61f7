package io.millrace.broker.log;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Writes entries to the active segment, rolls segments, and publishes the result to readers. It
 * never fsyncs; see {@link LogSyncer}. Callers hold the append lock.
 */
final class LogAppender {

  private final LogState state;

  @SuppressWarnings("NullAway.Init") // Set by recovery, which calls resume.
  private SegmentCursor cursor;

  private EpochTable epochs = EpochTable.EMPTY;

  /** File position of the first byte in the write buffer. */
  private int flushedPosition;

  LogAppender(LogState state) {
    this.state = state;
  }

  /** Publishes a new list of segments and continues at a cursor in the last one. */
  void resume(List<LogSegment> segments, SegmentCursor newCursor, EpochTable newEpochs) {
    cursor = newCursor;
    flushedPosition = newCursor.position();
    publish(segments, newEpochs);
  }

  void publish(List<LogSegment> segments, EpochTable newEpochs) {
    epochs = newEpochs;
    state.view = new LogView(List.copyOf(segments), cursor.endEntry(), epochs);
  }

  /** Rejects entries that would break the log's invariants, before anything is written. */
  void validate(List<BatchEntry> entries) {
    long index = cursor.index();
    long minTerm = Math.max(1, Math.max(epochs.lastTerm(), cursor.term()));
    for (BatchEntry entry : entries) {
      if (entry.index() != index) {
        throw new IllegalStateException(rejection(entry, "expected index " + index));
      }
      if (entry.term() < minTerm || entry.term() > Integer.MAX_VALUE) {
        String range = minTerm + ".." + Integer.MAX_VALUE;
        throw new IllegalStateException(
            rejection(entry, "term " + entry.term() + " is outside " + range));
      }
      if (checkBatch(entry.batch()) instanceof Failure problem) {
        throw new IllegalArgumentException(rejection(entry, problem.message()));
      }
      minTerm = entry.term();
      index++;
    }
  }

  private String rejection(BatchEntry entry, String reason) {
    return "Cannot append entry " + entry.index() + " to " + state.directory + ": " + reason;
  }

  private static Status checkBatch(ByteBuffer batch) {
    int size = batch.remaining();
    if (size < BatchHeader.SIZE || BatchHeader.sizeInBytes(batch, batch.position()) != size) {
      return Failure.corrupt("its " + size + " bytes are not exactly one batch");
    }
    if (BatchHeader.isControl(batch, batch.position())) {
      int type = ControlBatch.typeOf(batch);
      if (type == ControlBatch.NO_TYPE
          || type == ControlType.SEGMENT_HEADER.code()
          || type == ControlType.SEGMENT_FOOTER.code()) {
        return Failure.corrupt("control type " + type + " is not a log entry");
      }
    }
    return SegmentCursor.checkHeader(batch, batch.position());
  }

  /** Writes validated entries and makes them visible to readers. */
  void append(List<BatchEntry> entries) throws IOException {
    ByteBuffer buffer = state.disk.writeBuffers().acquire();
    try {
      for (BatchEntry entry : entries) {
        long logTime = ControlBatch.logTimeOf(entry.batch());
        if (exceedsSegmentSize(entry.batch()) || exceedsSegmentAge(logTime)) {
          flush(buffer);
          roll();
        }
        write(entry, logTime, buffer);
      }
      flush(buffer);
    } finally {
      state.disk.writeBuffers().release(buffer);
    }
    assert flushedPosition == cursor.position() : "readers see only bytes that are in the file";
    publish(state.view.segments(), epochs);
  }

  private boolean exceedsSegmentSize(ByteBuffer batch) {
    return cursor.index() > state.view.active().name().firstIndex()
        && (long) cursor.position() + batch.remaining() > state.config.segmentBytes();
  }

  /**
   * Checks the segment's age before a TIME batch is written. Writing that batch to the old segment
   * would extend the retention of its records. Log time is replicated, so all replicas roll at the
   * same entry.
   */
  private boolean exceedsSegmentAge(long logTime) {
    long maxAge = state.config.segmentMillis();
    if (logTime < 0 || maxAge == 0) {
      return false;
    }
    IndexEntry end = cursor.endEntry();
    return end.recordBytes() > 0
        && end.firstLogTime() >= 0
        && logTime - end.firstLogTime() >= maxAge;
  }

  private void write(BatchEntry entry, long logTime, ByteBuffer buffer) throws IOException {
    ByteBuffer batch = entry.batch();
    // Assign offset and term in a copy of the header, because replicators may be reading the batch.
    cursor.load(batch, batch.position());
    BatchHeader.patch(cursor.header(), cursor.offset(), (int) entry.term());
    copy(cursor.header(), 0, buffer);
    copy(batch, batch.position() + BatchHeader.SIZE, buffer);
    epochs = epochs.with(entry.term(), cursor.index(), cursor.offset());
    IndexEntry indexEntry = cursor.advance(logTime);
    if (indexEntry != null) {
      state.view.active().index().add(indexEntry);
    }
  }

  private void copy(ByteBuffer source, int start, ByteBuffer buffer) throws IOException {
    int from = start;
    while (from < source.limit()) {
      if (!buffer.hasRemaining()) {
        flush(buffer);
      }
      int length = Math.min(buffer.remaining(), source.limit() - from);
      buffer.put(buffer.position(), source, from, length);
      buffer.position(buffer.position() + length);
      from += length;
    }
  }

  private void flush(ByteBuffer buffer) throws IOException {
    if (buffer.flip().hasRemaining()) {
      state.view.active().log().write(buffer, flushedPosition);
      flushedPosition += buffer.limit();
    }
    buffer.clear();
  }

  /** Closes the active segment and starts a new one. */
  void roll() throws IOException {
    state.view.active().close(cursor, epochs);
    assert cursor.index() > state.view.active().name().firstIndex()
        : "a closed segment has an entry, so that the next one gets another name";
    LogSegment next = state.newSegment(cursor.nextSegment());
    SegmentCursor start = next.create(state.identity, cursor.endEntry().logTime(), cursor.term());
    Probe.mark(Mark.NEW_SEGMENT);
    state.directoryDirty = true;
    List<LogSegment> segments = new ArrayList<>(state.view.segments());
    segments.add(next);
    resume(segments, start, epochs);
    state.listener.rolled();
  }
}
