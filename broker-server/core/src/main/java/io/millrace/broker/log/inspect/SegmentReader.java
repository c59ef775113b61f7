package io.millrace.broker.log.inspect;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.IndexFile;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.log.segment.SegmentScanner;
import io.millrace.broker.log.segment.SegmentTruncatedException;
import io.millrace.protocol.batch.BatchHeader;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Drives a {@link SegmentScanner} over a whole segment file and resumes after corruption. {@link
 * #next} stops at an invalid batch, and {@link #skipCorruption} finds the next valid one.
 *
 * <p>A broker may write the file concurrently. The reader sees it as of {@link #open}, and throws
 * {@link SegmentTruncatedException} if it shrinks. Not thread-safe.
 */
public final class SegmentReader implements Closeable {

  private final DiskFile file;
  private final Throttler throttler;
  private final @Nullable SegmentHeader header;
  private final SegmentName name;
  private final IndexFile index;
  private final long size;
  private SegmentCursor cursor;
  private SegmentScanner scanner;
  private EpochTable epochs = EpochTable.EMPTY;
  private @Nullable SegmentFooter footer;
  private boolean headerPending;
  private boolean ended;
  private int nextIndexEntry;

  /** The invalid data at the cursor, extending to the end of the file; null if there is none. */
  private @Nullable CorruptRange corruption;

  /**
   * Whether batches were skipped, so that the cursor's totals cannot be compared with the footer.
   */
  private boolean skipped;

  /** Whether a possibly corrupt batch header went into the cursor's CRC chain. */
  private boolean chainBroken;

  private SegmentReader(Disk disk, Path log, DiskFile file, Throttler throttler)
      throws IOException {
    this.file = file;
    this.throttler = throttler;
    SegmentHeader.ReadResult start = SegmentHeader.read(file, log);
    throttler.beforeRead(start.bytes());
    header = start.header();
    SegmentName found = header == null ? SegmentName.parse(log) : header.name();
    if (found == null) {
      throw new LogFormatException(log + " is not a segment file: " + start.problem());
    }
    name = found;
    String baseName = log.getFileName().toString().replaceFirst("\\.log$", "");
    // Read the index first, so that it never refers to data beyond the size.
    index = IndexFile.open(disk, log.resolveSibling(baseName + ".idx"), name);
    size = file.size();
    moveTo(
        SegmentCursor.afterHeader(name, start.bytes(), header == null ? -1 : header.logTime(), 0));
    headerPending = header != null;
    if (header == null) {
      stopAtCorruption(start.incomplete(), start.problem());
    }
  }

  /**
   * Opens a segment file and the index next to it.
   *
   * @throws LogFormatException if the file is not a segment or has a newer format
   */
  public static SegmentReader open(Disk disk, Path log, Throttler throttler) throws IOException {
    DiskFile file = disk.open(log, false);
    try {
      return new SegmentReader(disk, log, file, throttler);
    } catch (IOException | RuntimeException e) {
      file.close();
      throw e;
    }
  }

  /** Skips ahead to the last index entry that matches, if a valid batch starts there. */
  public void seek(Predicate<IndexEntry> atOrBeforeTarget) throws IOException {
    IndexEntry entry =
        index.validEntries().stream().takeWhile(atOrBeforeTarget).reduce(null, (a, b) -> b);
    if (corruption == null && entry != null && entry.position() > cursor.position()) {
      resumeAt(entry);
    }
  }

  /** Returns the next verified batch, or null at the end or at {@link #corruption}. */
  public @Nullable StoredBatch next() throws IOException {
    if (headerPending) {
      headerPending = false;
      return new StoredBatch(
          StoredBatch.Kind.HEADER, -1, 0, BatchHeader.read(read(0, BatchHeader.SIZE), 0));
    }
    if (ended) {
      return null;
    }
    long position = cursor.position();
    SegmentScanner.Result result = scanner.next();
    BatchHeader batch = BatchHeader.read(cursor.header(), 0);
    if (result == SegmentScanner.Result.ENTRY) {
      epochs = epochs.with(cursor.term(), cursor.index() - 1, batch.baseOffset());
      return new StoredBatch(StoredBatch.Kind.ENTRY, cursor.index() - 1, position, batch);
    }
    ended = true;
    if (result == SegmentScanner.Result.FOOTER || scanner.footer() != null && chainBroken) {
      footer = scanner.footer();
      checkFooter();
      return new StoredBatch(StoredBatch.Kind.FOOTER, -1, position, batch);
    }
    if (result != SegmentScanner.Result.END) {
      stopAtCorruption(result == SegmentScanner.Result.INCOMPLETE, scanner.reason());
    }
    return null;
  }

  private void checkFooter() {
    if (cursor.headerTerm() != SegmentHeader.NO_TERM) {
      stopAtCorruption(false, "the footer has term " + cursor.headerTerm());
    } else if (!skipped && !cursor.footer(epochs, name).equals(footer)) {
      stopAtCorruption(false, "the footer's totals do not match the segment: " + footer);
    } else if (size > scanner.footerEnd()) {
      stopAtCorruption(false, (size - scanner.footerEnd()) + " unexpected bytes after the footer");
    }
  }

  private void stopAtCorruption(boolean incomplete, String reason) {
    ended = true;
    corruption =
        new CorruptRange(
            cursor.index(), cursor.offset(), cursor.position(), size, incomplete, reason);
  }

  /**
   * Moves past the invalid data at which {@link #next} stopped. The next valid batch is found by
   * the corrupt batch's length field, or else through the index.
   *
   * @return the skipped range, or null if the reader has reached the end of the file
   */
  public @Nullable CorruptRange skipCorruption() throws IOException {
    CorruptRange range = corruption;
    corruption = null;
    if (range == null || scanner.footer() != null) {
      return range;
    }
    chainBroken = skipByLength();
    if (!chainBroken && !skipByIndex()) {
      return range;
    }
    return new CorruptRange(
        range.index(), range.offset(), range.position(), cursor.position(), false, range.reason());
  }

  private boolean skipByLength() throws IOException {
    long remaining = size - cursor.position();
    if (remaining < BatchHeader.SIZE) {
      return false;
    }
    ByteBuffer corrupt = read(cursor.position(), BatchHeader.SIZE);
    long length = BatchHeader.sizeInBytes(corrupt, 0);
    if (length < BatchHeader.SIZE
        || length > remaining
        || !BatchHeader.isControl(corrupt, 0) && BatchHeader.lastOffsetDelta(corrupt, 0) < 0) {
      return false;
    }
    boolean atSegmentHeader = cursor.position() == 0;
    return resumeAt(
        atSegmentHeader
            ? IndexEntry.endOfEmpty(name, (int) length, -1, 0)
            : cursor.skip(corrupt).endEntry());
  }

  private boolean skipByIndex() throws IOException {
    while (nextIndexEntry < index.count()) {
      IndexEntry entry = index.entry(nextIndexEntry++);
      if (entry != null
          && entry.position() > cursor.position()
          && entry.index() >= cursor.index()
          && entry.offset() >= cursor.offset()
          && resumeAt(entry)) {
        return true;
      }
    }
    return false;
  }

  /** Continues at a position if a valid entry or the footer starts there. */
  private boolean resumeAt(IndexEntry start) throws IOException {
    if (size - start.position() < BatchHeader.SIZE) {
      return false;
    }
    // Check the header alone first, because a large corrupt range has many candidates.
    SegmentCursor probe = new SegmentCursor(start);
    probe.load(read(start.position(), BatchHeader.SIZE), 0);
    if (!probe.checkLoaded().isOk()) {
      return false;
    }
    SegmentScanner.Result result = new SegmentScanner(file, size, probe, true, throttler).next();
    if (result != SegmentScanner.Result.ENTRY && result != SegmentScanner.Result.FOOTER) {
      return false;
    }
    moveTo(new SegmentCursor(start));
    skipped = true;
    return true;
  }

  private void moveTo(SegmentCursor start) {
    cursor = start;
    scanner = new SegmentScanner(file, size, cursor, true, throttler);
    ended = false;
  }

  /** Reads all bytes of a batch. */
  public ByteBuffer read(StoredBatch batch) throws IOException {
    return read(batch.position(), batch.size());
  }

  private ByteBuffer read(long position, int length) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(length);
    if (!file.readFully(bytes, position)) {
      throw new SegmentTruncatedException();
    }
    return bytes.flip();
  }

  /** Returns the name in the header, or the file's name if the header is unreadable. */
  public SegmentName name() {
    return name;
  }

  /** Returns the header, or null if it is unreadable. */
  public @Nullable SegmentHeader header() {
    return header;
  }

  /** Returns the footer once it has been read, otherwise null. */
  public @Nullable SegmentFooter footer() {
    return footer;
  }

  public SegmentCursor cursor() {
    return cursor;
  }

  public long size() {
    return size;
  }

  IndexFile index() {
    return index;
  }

  SegmentScanner scanner() {
    return scanner;
  }

  /** Returns whether the batch right after the last corrupt one continued the log. */
  boolean skippedByLength() {
    return chainBroken;
  }

  /** Returns whether the reader stopped at a plausible batch with a lower term than the last. */
  boolean stoppedAtLowerTerm() {
    return corruption != null
        && !corruption.incomplete()
        && cursor.checkLoaded().isOk()
        && cursor.headerTerm() > 0
        && cursor.headerTerm() < cursor.term();
  }

  @Override
  public void close() throws IOException {
    try (file) {
      index.close();
    }
  }
}
