package io.millrace.broker.log.segment;

import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.FileCache;
import io.millrace.protocol.batch.BatchHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;

/**
 * One segment file with its index.
 *
 * <p>Owns: the handles of both files; they are held open ("pinned") while the segment is written
 * and until it is on the device, because an error of a write-back is only told to open files.
 *
 * <p>Threads: changed by the writer and the thread that synchronises; read by any.
 */
public final class LogSegment {

  private final SegmentName name;
  private final FileCache.Handle log;
  private volatile SegmentIndex index;
  private volatile SegmentFooter footer;
  private volatile int contentEnd;
  private volatile long fileBytes;
  private volatile boolean synced;
  private volatile int headBytes;
  private boolean logPinned;
  private boolean indexPinned;

  private LogSegment(SegmentName name, FileCache.Handle log) {
    this.name = name;
    this.log = log;
  }

  /** A closed one that is on the device. */
  public static LogSegment closed(
      FileCache handles, Path directory, SegmentName name, SegmentFooter.At end, long fileBytes) {
    LogSegment segment = new LogSegment(name, handles.of(name.log(directory)));
    segment.index = SegmentIndex.closed(segment, handles.of(name.index(directory)));
    segment.footer = end.footer();
    segment.contentEnd = end.position();
    segment.fileBytes = fileBytes;
    segment.synced = true;
    return segment;
  }

  /** One that is written to, with a file that may not exist yet; {@link #replaceIndex} follows. */
  public static LogSegment active(FileCache handles, Path directory, SegmentName name)
      throws IOException {
    LogSegment segment = new LogSegment(name, handles.of(name.log(directory)));
    segment.log.acquireOrCreate();
    segment.logPinned = true;
    return segment;
  }

  public SegmentName name() {
    return name;
  }

  public FileCache.Handle log() {
    return log;
  }

  public SegmentIndex index() {
    return index;
  }

  public void headBytes(int bytes) {
    headBytes = bytes;
  }

  /** Known for a segment that is written to. */
  public int headBytes() {
    return headBytes;
  }

  public int headBytes(DiskFile file) throws IOException {
    if (headBytes == 0) {
      ByteBuffer start = ByteBuffer.allocate(BatchHeader.LOG_OVERHEAD);
      if (!file.readFully(start, 0)) {
        throw new IOException(this + " is empty");
      }
      long bytes = BatchHeader.sizeInBytes(start, 0);
      if (bytes < BatchHeader.SIZE || bytes > SegmentHeader.MAX_BYTES) {
        throw new CorruptLogException(
            log.path(), name.firstIndex(), name.firstIndex(), false, "it has no head");
      }
      headBytes = (int) bytes;
    }
    return headBytes;
  }

  public boolean isClosed() {
    return footer != null;
  }

  /** Null while it is written to. */
  public SegmentFooter footer() {
    return footer;
  }

  /** Where the footer of a closed segment begins. */
  public int contentEnd() {
    return contentEnd;
  }

  /** Bytes of a closed segment's file. */
  public long fileBytes() {
    return fileBytes;
  }

  public void close(SegmentFooter newFoot, int newContentEnd, long newFileBytes) {
    contentEnd = newContentEnd;
    fileBytes = newFileBytes;
    synced = false;
    footer = newFoot;
  }

  boolean endsWith(IndexEntry end) {
    return end.index() == footer.lastIndex() + 1
        && end.offset() == footer.nextOffset()
        && end.position() == contentEnd;
  }

  /** Whether a closed segment is on the device as a whole. */
  public boolean isSynced() {
    return synced;
  }

  /** Everything of a closed segment is on the device now; its files may be closed when idle. */
  public synchronized void markSynced() {
    synced = true;
    unpin();
  }

  /** A closed segment whose bytes may still be in the page cache only. */
  public synchronized void markUnsynced() throws IOException {
    synced = false;
    pinLog();
  }

  /** Opens a closed segment for writing again, without its footer; its index is intact. */
  public synchronized void reopen() throws IOException {
    pinLog();
    if (!indexPinned) {
      index.handle().acquire();
      indexPinned = true;
    }
    footer = null;
    synced = false;
  }

  /** Takes a new index that holds its file open, in the place of the old one. */
  public synchronized void replaceIndex(SegmentIndex fresh) {
    if (indexPinned) {
      index.release();
    }
    index = fresh;
    indexPinned = true;
    if (synced) {
      unpin();
    }
  }

  private void pinLog() throws IOException {
    if (!logPinned) {
      log.acquire();
      logPinned = true;
    }
  }

  private void unpin() {
    if (logPinned) {
      logPinned = false;
      log.release();
    }
    if (indexPinned) {
      indexPinned = false;
      index.release();
    }
  }

  /** Lets go of the files for good. */
  public synchronized void retire() {
    unpin();
    log.retire();
    if (index != null) {
      index.handle().retire();
    }
  }

  @Override
  public String toString() {
    return log.path().toString();
  }
}
