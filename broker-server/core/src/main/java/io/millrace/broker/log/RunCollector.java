package io.millrace.broker.log;

import io.millrace.broker.io.ByteRange;
import io.millrace.broker.io.FileCache;
import io.millrace.broker.io.FileRange;
import io.millrace.broker.io.HeapRange;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.LogSegment;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Turns the batches of a {@link FetchSlice} into few regions. Batches that are adjacent in a file
 * form a <em>run</em>. A long run stays in its file, and short runs are copied together:
 *
 * <pre>
 * log        R c R c c R c RRRRRRRRRRRR c R c R c R      R = record batch, c = control batch
 * regions    [heap: RRR]   [file      ]   [heap]  [file]
 * </pre>
 *
 * <p>A quiet partition has a commit after each record. Without the copy, each of its records would
 * cost a system call to send, and each tiny segment a descriptor until then. The last run always
 * stays in its file, so a fetch advances even if it may use no heap. Not thread-safe.
 */
final class RunCollector {

  /** Copying a shorter run is cheaper than a separate sendfile call. */
  private static final int LONG_RUN_BYTES = 16 * 1024;

  /**
   * A segment below this size is copied even if its runs are long. A file region keeps its segment
   * open until it has been sent, so a response from hundreds of small segments would otherwise hold
   * hundreds of file descriptors.
   */
  private static final int LARGE_SEGMENT_BYTES = 256 * 1024;

  /** Ends a heap region, because the JDK copies all of it again for each write to a socket. */
  private static final int HEAP_REGION_BYTES = 64 * 1024;

  final List<ByteRange> regions = new ArrayList<>();
  final List<FileCache.Handle> handles = new ArrayList<>();

  private final ByteArrayOutputStream copied = new ByteArrayOutputStream(0);
  private LogSegment segment;
  private int segmentBytes;
  private int runStart;
  private int runEnd;

  /** The bytes of the segment from {@link #windowStart}. One read serves many short runs. */
  private ByteBuffer window = ByteBuffer.allocate(0);

  private int windowStart;

  RunCollector(LogSegment first) {
    segment = first;
  }

  /** Returns the bytes that {@link #add} would copy to the heap for batches at this position. */
  int bytesToCopy(LogSegment next, int position) {
    int length = runEnd - runStart;
    boolean staysInFile = length >= LONG_RUN_BYTES && segmentBytes >= LARGE_SEGMENT_BYTES;
    return continuesRun(next, position) || staysInFile ? 0 : length;
  }

  private boolean continuesRun(LogSegment next, int position) {
    return next == segment && position == runEnd;
  }

  /** Adds the batches between two file positions, which come after all earlier ones. */
  void add(LogSegment next, int start, int end, int segmentEnd) throws IOException {
    if (!continuesRun(next, start)) {
      if (bytesToCopy(next, start) > 0) {
        boolean nextIsNear = next == segment && end - runStart <= LONG_RUN_BYTES;
        copyRun(nextIsNear ? Math.min(runStart + LONG_RUN_BYTES, segmentEnd) : runEnd);
      } else {
        leaveRunInFile();
      }
      if (next != segment) {
        window.limit(0);
        windowStart = 0;
      }
      segment = next;
      runStart = start;
    }
    runEnd = end;
    segmentBytes = segmentEnd;
  }

  /** Ends the current run as a file region. The caller does this for the last run. */
  void leaveRunInFile() throws IOException {
    endHeapRegion();
    if (runEnd > runStart) {
      regions.add(new FileRange(segment.log().acquire(), runStart, runEnd - runStart));
      handles.add(segment.log());
    }
  }

  private void copyRun(int readAheadEnd) throws IOException {
    if (runEnd > windowStart + window.limit()) {
      int length = readAheadEnd - runStart;
      window = length > window.capacity() ? ByteBuffer.allocate(length) : window;
      windowStart = runStart;
      if (!segment.log().readFully(window.clear().limit(length), runStart)) {
        String reason = "the file ends before position " + readAheadEnd;
        throw new CorruptLogException(segment.log().path(), segment.name().firstIndex(), reason);
      }
    }
    copied.write(window.array(), runStart - windowStart, runEnd - runStart);
    if (copied.size() >= HEAP_REGION_BYTES) {
      endHeapRegion();
    }
  }

  private void endHeapRegion() {
    if (copied.size() > 0) {
      regions.add(new HeapRange(ByteBuffer.wrap(copied.toByteArray())));
      copied.reset();
    }
  }
}
