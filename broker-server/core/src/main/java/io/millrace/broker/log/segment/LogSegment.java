package io.millrace.broker.log.segment;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.FileCache;
import io.millrace.broker.io.Throttler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * A segment file and its index. A segment is <em>active</em> while the log appends to it and
 * <em>closed</em> once it has a footer.
 *
 * <p>Its files stay pinned open until the segment is closed and fsynced, because the kernel may
 * report write-back errors only to open descriptors.
 *
 * <p>The log's writer and syncer modify a segment; any thread may read it.
 */
public final class LogSegment {

  /** File positions have 31 bits. This limit leaves space for one oversized batch. */
  public static final int MAX_BYTES = 1 << 30;

  private final SegmentName name;
  private final FileCache.Handle log;
  private volatile SegmentIndex index;

  @SuppressWarnings("NullAway.Init") // Set by markClosed, and read only for a closed segment.
  private volatile IndexEntry end;

  private volatile long fileBytes;
  private volatile boolean closed;
  private volatile boolean synced;

  /** Creates the object without touching its files. */
  public LogSegment(FileCache files, Path directory, SegmentName name) {
    this.name = name;
    this.log = files.of(name.log(directory));
    this.index = new SegmentIndex(this, files.of(name.index(directory)));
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

  /** Returns the state after the last entry when the segment was last closed. */
  public IndexEntry end() {
    return end;
  }

  /** Returns the file size when the segment was last closed. */
  public long fileBytes() {
    return fileBytes;
  }

  /** Returns whether the segment is closed and completely durable. */
  public boolean isSynced() {
    return synced;
  }

  /** Writes the header and an empty index, without fsync. Returns a cursor after the header. */
  public SegmentCursor create(LogIdentity identity, long logTime, int term) throws IOException {
    ByteBuffer header = new SegmentHeader(identity, name, logTime).encode();
    log.pin(true);
    log.truncate(0);
    log.write(header, 0);
    index.reset();
    return SegmentCursor.afterHeader(name, header.limit(), logTime, term);
  }

  /** Writes the footer and completes the index, without fsync. */
  public void close(SegmentCursor cursor, EpochTable epochs) throws IOException {
    ByteBuffer footer = cursor.footer(epochs, name).encode();
    log.write(footer, cursor.position());
    index.add(cursor.endEntry());
    index.flush();
    markClosed(cursor.endEntry(), (long) cursor.position() + footer.limit());
  }

  public void markClosed(IndexEntry newEnd, long newFileBytes) {
    end = newEnd;
    fileBytes = newFileBytes;
    closed = true;
  }

  public synchronized void markSynced() {
    synced = true;
    log.unpin();
    index.release();
  }

  /** Makes the segment active again for a truncation. */
  public synchronized void reopen() throws IOException {
    log.pin(false);
    index.file().pin(false);
    closed = false;
    synced = false;
  }

  /** Closes the files once no fetch response refers to them. */
  public void retire() {
    log.retire();
    index.file().retire();
  }

  /** Deletes both files without syncing the directory. Recovery copes with either one remaining. */
  public void delete(Disk disk) throws IOException {
    retire();
    disk.deleteIfExists(index.file().path());
    disk.deleteIfExists(log.path());
  }

  /**
   * Returns a cursor just before an entry.
   *
   * @param endPosition where the segment's entries end
   * @param previousTerm the term of the last entry before this segment
   */
  public SegmentCursor cursorAt(long raftIndex, int endPosition, int previousTerm)
      throws IOException {
    IndexEntry start = index.entry(index.floor(IndexEntry::index, raftIndex - 1));
    SegmentCursor cursor = start == null ? readHeader(previousTerm) : new SegmentCursor(start);
    log.apply(file -> scan(file, cursor, raftIndex, endPosition));
    return cursor;
  }

  /** Rebuilds the index from the batch headers. The caller excludes readers and the writer. */
  public void rebuildIndex(IndexEntry expectedEnd, int previousTerm) throws IOException {
    SegmentCursor cursor = readHeader(previousTerm);
    List<IndexEntry> entries =
        log.apply(file -> scan(file, cursor, expectedEnd.index(), expectedEnd.position()));
    if (!samePosition(cursor.endEntry(), expectedEnd)) {
      throw new CorruptLogException(log.path(), cursor.index(), "unexpected end of the segment");
    }
    if (closed) {
      entries.add(cursor.endEntry());
    }
    // Overwrite only after a successful scan: repair needs the old index to skip corrupt batches.
    SegmentIndex rebuilt = new SegmentIndex(this, index.file());
    rebuilt.reset();
    for (IndexEntry entry : entries) {
      rebuilt.add(entry);
    }
    rebuilt.flush();
    synchronized (this) {
      index = rebuilt;
      if (synced) {
        rebuilt.release();
      }
    }
  }

  static boolean samePosition(IndexEntry a, IndexEntry b) {
    return a.index() == b.index() && a.offset() == b.offset() && a.position() == b.position();
  }

  private SegmentCursor readHeader(int previousTerm) throws IOException {
    SegmentHeader.ReadResult start = log.apply(file -> SegmentHeader.read(file, log.path()));
    if (start.header() == null) {
      throw new CorruptLogException(log.path(), name.firstIndex(), start.problem());
    }
    return SegmentCursor.afterHeader(name, start.bytes(), start.header().logTime(), previousTerm);
  }

  /** Advances a cursor to a Raft index and returns the index entries on the way. */
  private List<IndexEntry> scan(
      DiskFile file, SegmentCursor cursor, long stopIndex, int endPosition) throws IOException {
    SegmentScanner scanner = new SegmentScanner(file, endPosition, cursor, false, Throttler.NONE);
    List<IndexEntry> entries = new ArrayList<>();
    while (cursor.index() < stopIndex) {
      if (scanner.next() != SegmentScanner.Result.ENTRY) {
        String reason = scanner.reason() + " at position " + cursor.position();
        throw new CorruptLogException(log.path(), cursor.index(), reason);
      }
      if (scanner.indexEntry() != null) {
        entries.add(scanner.indexEntry());
      }
    }
    return entries;
  }
}
