package io.millrace.broker.log;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Platform;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.IndexFile;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogSegment;
import io.millrace.broker.log.segment.RecoveryPointSlot;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentMetadata;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.log.segment.SegmentScanner;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Opens the files of a log and truncates a torn tail left by a crash.
 *
 * <p>An invalid batch is either a <em>torn write</em>, which was never fsynced and can be removed,
 * or <em>corruption</em> of data that may have been acknowledged. Truncating corruption could lose
 * committed entries (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST
 * 2018). {@link #isTornWrite} tells the two apart, and {@link #truncateTornTail} removes the tail.
 *
 * <p>For example, with entries 1 to 7 known to be fsynced:
 *
 * <pre>
 * the scan finds                      verdict       action
 * 1 to 9 valid                        intact        keep 1 to 9
 * 1 to 8 valid, then half of 9        torn write    truncate to 8; entry 9 was never fsynced
 * 1 to 4 valid, 5 has a bad checksum  corruption    throw; truncating would drop 5 to 7
 * 1 to 6 valid, then the file ends    corruption    throw; entry 7 is missing
 * </pre>
 *
 * <p>Recovery plans first and writes afterwards, so {@link CorruptLogException} and {@link
 * LogFormatException} leave all files unchanged. If it crashes, the next run reaches the same
 * result.
 *
 * <p>Startup does not read the whole log. It scans the active segment from the checkpoint on, and
 * after power loss also the closed segments beyond the recovery point. Other segments are trusted
 * by their footers.
 */
final class LogRecovery {

  /** The log must be fsynced under every policy if {@code needsSync} is set. */
  record Result(RecoveryPoint recoveryPoint, boolean needsSync, RecoveryReport report) {}

  private enum Repair {
    NONE,
    TRUNCATE,
    REWRITE_FOOTER
  }

  /** A segment that stays in the log. */
  private static final class Kept {
    final SegmentMetadata metadata;
    Repair repair = Repair.NONE;
    boolean closed;

    /** Positioned after the last valid entry. */
    final SegmentCursor cursor;

    /** The correct index of a scanned segment, and how much of it the index file already has. */
    final List<IndexEntry> indexEntries;

    int storedIndexEntries;

    Kept(SegmentMetadata metadata, SegmentCursor cursor, List<IndexEntry> indexEntries) {
      this.metadata = metadata;
      this.cursor = cursor;
      this.indexEntries = indexEntries;
    }
  }

  private final LogState state;
  private final RecoveryHint hint;
  private final Disk disk;
  private final Path directory;

  private final List<SegmentMetadata> found = new ArrayList<>();
  private final List<SegmentName> orphanIndexes = new ArrayList<>();
  private final List<Kept> kept = new ArrayList<>();
  private final List<String> notes = new ArrayList<>();

  /** The highest index that the checkpoint or any recovery point proves to have been fsynced. */
  private long durableIndex;

  /** After a failed fsync, entries beyond the durable index may exist only in the page cache. */
  private boolean syncFailed;

  /** Where the log continues after the segments kept so far. */
  private SegmentName next = new SegmentName(0, 1);

  private EpochTable epochs = EpochTable.EMPTY;
  private long truncatedBytes;
  private long firstTruncatedIndex;
  private long batchesChecked;
  private boolean modified;

  LogRecovery(LogState state, RecoveryHint hint) {
    this.state = state;
    this.hint = hint;
    this.disk = state.disk;
    this.directory = state.directory;
  }

  /** Recovers the log and positions the appender at its end. */
  Result run(LogAppender appender) throws IOException {
    long start = Platform.current().nanoTime();
    if (!disk.exists(directory)) {
      disk.createDirectory(directory);
    }
    readMetadata();
    plan();

    // Truncate before discarding segments: the newest index may hold the fsync failure flag.
    for (Kept segment : kept) {
      if (segment.repair != Repair.NONE) {
        truncateTornTail(segment);
      }
    }
    List<Path> quarantined = discard(found.subList(kept.size(), found.size()));
    for (SegmentName orphan : orphanIndexes) {
      IndexFile.delete(disk, orphan.index(directory));
    }
    openSegments(appender);

    RecoveryPoint point = recoveryPoint(state.view);
    long millis = TimeUnit.NANOSECONDS.toMillis(Platform.current().nanoTime() - start);
    return new Result(
        point,
        modified || point.position() == 0 || hint.bootChanged(),
        new RecoveryReport(
            truncatedBytes,
            firstTruncatedIndex,
            batchesChecked,
            quarantined,
            notes,
            syncFailed,
            millis));
  }

  /**
   * Decides whether an invalid batch is a torn write rather than corruption.
   *
   * @param incompleteAtEnd whether the newest segment simply ends inside the batch
   */
  private boolean isTornWrite(long index, boolean incompleteAtEnd, boolean hasBadBlocks) {
    // A crash neither changes fsynced data nor causes read errors.
    if (index <= durableIndex || hasBadBlocks) {
      return false;
    }
    // Power loss can lose any unsynced page. A process crash can only interrupt the last write.
    return hint.bootChanged() || incompleteAtEnd;
  }

  /** Durably removes everything after the last valid entry, and restores the footer if planned. */
  private void truncateTornTail(Kept segment) throws IOException {
    SegmentName name = segment.metadata.name();
    int end = segment.cursor.position();
    try (DiskFile file = disk.open(name.log(directory), false)) {
      if (file.size() == end) {
        // An earlier truncation's fsync may have failed. Change the size so it is written again.
        file.write(ByteBuffer.allocate(1), end);
      }
      file.truncate(end);
      if (segment.repair == Repair.REWRITE_FOOTER) {
        file.write(segment.cursor.footer(epochs, name).encode(), end);
      }
      file.sync();
    }
    modified = true;
  }

  private void readMetadata() throws IOException {
    durableIndex = hint.durableIndex();
    orphanIndexes.addAll(SegmentName.listIndexes(disk, directory));
    for (SegmentName name : SegmentName.listSegments(disk, directory)) {
      SegmentMetadata segment = SegmentMetadata.read(disk, directory, name, state.identity);
      found.add(segment);
      orphanIndexes.remove(name);
      if (segment.recoveryPoint() != null) {
        durableIndex = Math.max(durableIndex, segment.recoveryPoint().index());
        syncFailed |= segment.recoveryPoint().failed();
      }
    }
    for (SegmentName orphan : orphanIndexes) {
      RecoveryPointSlot slot = IndexFile.readRecoveryPoint(disk, directory, orphan);
      durableIndex = Math.max(durableIndex, slot == null ? 0 : slot.index());
    }
  }

  /** Decides which segments stay and how to repair them. Writes nothing. */
  private void plan() throws IOException {
    if (!found.isEmpty()) {
      next = found.get(0).name();
    }
    long checkpoint = hint.checkpointIndex();
    if (checkpoint > 0 && next.firstIndex() > checkpoint + 1) {
      throw new CorruptLogException(
          directory, checkpoint + 1, "entries between the checkpoint and the log are missing");
    }
    for (int i = 0; i < found.size(); i++) {
      SegmentName following = i + 1 < found.size() ? found.get(i + 1).name() : null;
      if (!continuesLog(found.get(i), following == null)) {
        break;
      }
      Kept segment = planSegment(found.get(i), following);
      kept.add(segment);
      next = segment.cursor.nextSegment();
      if (segment.repair == Repair.TRUNCATE) {
        break;
      }
    }
    if (next.firstIndex() <= durableIndex) {
      throw new CorruptLogException(
          directory,
          next.firstIndex(),
          "it is missing, but the log was synced up to entry " + durableIndex);
    }
    if (syncFailed) {
      notes.add("discarded entries after " + durableIndex + " because an fsync had failed");
    }
  }

  private boolean continuesLog(SegmentMetadata segment, boolean newest) {
    if (!segment.name().equals(next)) {
      notes.add(segment.name() + " does not continue the log");
      return false;
    }
    SegmentHeader.ReadResult start = segment.start();
    if (start.header() != null) {
      return true;
    }
    if (!isTornWrite(next.firstIndex(), newest && start.incomplete(), segment.hasBadBlocks())) {
      throw new CorruptLogException(next.log(directory), next.firstIndex(), start.problem());
    }
    notes.add("discarded " + segment.name() + ": " + start.problem());
    countTruncated(next.firstIndex(), segment.size());
    return false;
  }

  private Kept planSegment(SegmentMetadata metadata, @Nullable SegmentName following)
      throws IOException {
    SegmentName name = metadata.name();
    SegmentFooter.At end = metadata.end();
    if (end != null && isTrusted(end.footer(), name)) {
      Kept trusted = new Kept(metadata, new SegmentCursor(end.endEntry()), List.of());
      trusted.closed = true;
      epochs = epochs.withAll(end.footer().epochs());
      return trusted;
    }

    Kept segment;
    try (DiskFile file = disk.open(name.log(directory), false);
        IndexFile index = IndexFile.open(disk, name.index(directory), name)) {
      List<IndexEntry> stored = index.validEntries();
      List<IndexEntry> known = checkpointedEntries(metadata, file, stored);
      segment = new Kept(metadata, scanStart(metadata, known), new ArrayList<>(known));
      scan(segment, file, following);
      int mismatch = Arrays.mismatch(stored.toArray(), segment.indexEntries.toArray());
      segment.storedIndexEntries = mismatch < 0 ? stored.size() : mismatch;
    }
    for (IndexEntry entry : segment.indexEntries) {
      epochs = epochs.with(entry.term(), entry.index(), entry.offset());
    }
    return segment;
  }

  private boolean isTrusted(SegmentFooter footer, SegmentName name) {
    boolean unsyncedDataIntact = !hint.bootChanged() && !syncFailed;
    return footer.lastIndex() >= name.firstIndex() - 1
        && (footer.lastIndex() <= durableIndex || unsyncedDataIntact);
  }

  /**
   * Returns the index entries up to the checkpoint, so that the scan can start at the last of them.
   * Returns none if that entry does not match the segment, because the index may be wrong.
   */
  private List<IndexEntry> checkpointedEntries(
      SegmentMetadata segment, DiskFile file, List<IndexEntry> stored) throws IOException {
    List<IndexEntry> entries =
        stored.stream()
            .takeWhile(
                entry ->
                    entry.index() <= hint.checkpointIndex() && entry.position() < segment.size())
            .toList();
    if (entries.isEmpty() || entries.get(0).index() != segment.name().firstIndex()) {
      return List.of();
    }
    SegmentCursor cursor = new SegmentCursor(entries.get(entries.size() - 1));
    SegmentScanner probe = new SegmentScanner(file, segment.size(), cursor, true, Throttler.NONE);
    boolean matches = probe.next() == SegmentScanner.Result.ENTRY && probe.indexEntry() == null;
    return matches ? entries : List.of();
  }

  /** Returns a cursor at the last known index entry, or else after the segment's header. */
  private SegmentCursor scanStart(SegmentMetadata segment, List<IndexEntry> known) {
    if (!known.isEmpty()) {
      return new SegmentCursor(known.get(known.size() - 1));
    }
    SegmentHeader header = requireNonNull(segment.start().header()); // Checked by continuesLog.
    return SegmentCursor.afterHeader(
        segment.name(), segment.start().bytes(), header.logTime(), (int) epochs.lastTerm());
  }

  /**
   * Verifies the batches after the segment's known index entries and plans its repair.
   *
   * @param following the next segment in the directory, or null
   */
  private void scan(Kept segment, DiskFile file, @Nullable SegmentName following)
      throws IOException {
    SegmentMetadata metadata = segment.metadata;
    SegmentCursor cursor = segment.cursor;
    SegmentScanner scanner =
        new SegmentScanner(file, metadata.size(), cursor, true, Throttler.NONE);
    while (!syncFailed || cursor.index() <= durableIndex) {
      SegmentScanner.Result result = scanner.next();
      if (result != SegmentScanner.Result.ENTRY) {
        planEnd(segment, scanner, result, file.hasBadBlocks(), following);
        return;
      }
      batchesChecked++;
      if (scanner.indexEntry() != null) {
        segment.indexEntries.add(scanner.indexEntry());
      }
      if (contradictsRecoveryPoint(metadata, cursor)) {
        throw corruption(
            segment, cursor.index() - 1, "the batch headers do not match the recovery point");
      }
    }
    // The scan has reached the data that the failed fsync covered.
    if (cursor.position() == metadata.size() && cursor.nextSegment().equals(following)) {
      planFooter(segment);
    } else {
      planTruncation(segment);
    }
  }

  /** Classifies the bytes after a segment's last valid entry. */
  private void planEnd(
      Kept segment,
      SegmentScanner scanner,
      SegmentScanner.Result result,
      boolean hasBadBlocks,
      @Nullable SegmentName following) {
    long index = segment.cursor.index();
    if (result == SegmentScanner.Result.FOOTER) {
      segment.closed = true;
      long trailingBytes = segment.metadata.size() - scanner.footerEnd();
      if (trailingBytes > 0) {
        if (!hint.bootChanged() || hasBadBlocks) {
          throw corruption(segment, index, "unexpected bytes after the footer");
        }
        planFooter(segment);
        countTruncated(index, trailingBytes);
      }
    } else if (segment.cursor.nextSegment().equals(following)) {
      planFooter(segment); // All entries are present, so only the footer is affected.
    } else if (result != SegmentScanner.Result.END) {
      boolean incompleteAtEnd = result == SegmentScanner.Result.INCOMPLETE && following == null;
      if (!isTornWrite(index, incompleteAtEnd, hasBadBlocks)) {
        throw corruption(segment, index, scanner.reason());
      }
      planTruncation(segment);
    }
  }

  private boolean contradictsRecoveryPoint(SegmentMetadata segment, SegmentCursor cursor) {
    RecoveryPointSlot slot = segment.recoveryPoint();
    if (slot != null && slot.refersTo(cursor) && !slot.matches(cursor)) {
      return true;
    }
    RecoveryPoint stored = hint.recoveryPoint();
    return stored != null
        && stored.index() == cursor.index() - 1
        && stored.segmentFirstIndex() == segment.name().firstIndex()
        && stored.position() != 0
        && stored.position() != cursor.position();
  }

  private void planFooter(Kept segment) {
    segment.repair = Repair.REWRITE_FOOTER;
    segment.closed = true;
    notes.add("rewrote the footer of " + segment.metadata.name());
  }

  private void planTruncation(Kept segment) {
    segment.repair = Repair.TRUNCATE;
    countTruncated(segment.cursor.index(), segment.metadata.size() - segment.cursor.position());
  }

  private void countTruncated(long index, long bytes) {
    if (bytes > 0) {
      truncatedBytes += bytes;
      firstTruncatedIndex = index;
    }
  }

  private CorruptLogException corruption(Kept segment, long index, String reason) {
    Path file = segment.metadata.name().log(directory);
    return new CorruptLogException(
        file, index, reason + " at position " + segment.cursor.position());
  }

  /** Removes segments, newest first, and quarantines those that hold more than a partial header. */
  private List<Path> discard(List<SegmentMetadata> segments) throws IOException {
    if (segments.isEmpty()) {
      return List.of();
    }
    modified = true;
    for (int i = segments.size() - 1; i >= 0; i--) {
      SegmentName name = segments.get(i).name();
      if (disk.exists(name.index(directory))) {
        IndexFile.delete(disk, name.index(directory));
      }
      if (segments.get(i).start().incomplete()) {
        disk.delete(name.log(directory));
      }
    }
    disk.syncDirectory(directory);
    List<Path> files = segments.stream().map(segment -> segment.name().log(directory)).toList();
    return new Quarantine(disk, directory).moveInReverse(files);
  }

  private void openSegments(LogAppender appender) throws IOException {
    List<LogSegment> segments = new ArrayList<>();
    for (Kept plan : kept) {
      LogSegment segment = plan.closed ? openClosed(plan) : openActive(plan);
      segments.add(segment);
      RecoveryPointSlot slot = plan.metadata.recoveryPoint();
      if (slot != null && (slot.failed() || slot.position() == 0)) {
        // Clear the fsync failure flag durably. If it reappeared after power loss, recovery would
        // truncate newly synced data. A slot without a position may be an interrupted attempt.
        segment.index().lowerRecoveryPoint(slot.index());
        modified = true;
      }
    }
    Kept last = kept.isEmpty() ? null : kept.get(kept.size() - 1);
    if (last != null && !last.closed) {
      appender.resume(segments, last.cursor, epochs);
      return;
    }
    LogSegment active = state.newSegment(next);
    segments.add(active);
    long logTime = last == null ? -1 : last.cursor.endEntry().logTime();
    appender.resume(
        segments, active.create(state.identity, logTime, (int) epochs.lastTerm()), epochs);
    state.directoryDirty = true;
    modified = true;
  }

  private LogSegment openClosed(Kept plan) throws IOException {
    LogSegment segment = state.newSegment(plan.metadata.name());
    long size =
        plan.repair == Repair.NONE ? plan.metadata.size() : segment.log().apply(DiskFile::size);
    segment.markClosed(plan.cursor.endEntry(), size);
    if (plan.cursor.index() - 1 <= durableIndex) {
      segment.markSynced();
    } else {
      segment.log().pin(false);
    }
    return segment;
  }

  private LogSegment openActive(Kept plan) throws IOException {
    LogSegment segment = state.newSegment(plan.metadata.name());
    segment.log().pin(false);
    if (plan.storedIndexEntries > 0 || plan.metadata.recoveryPoint() != null) {
      segment.index().resume(plan.storedIndexEntries, plan.metadata.recoveryPoint());
    } else {
      segment.index().reset();
    }
    for (int i = plan.storedIndexEntries; i < plan.indexEntries.size(); i++) {
      segment.index().add(plan.indexEntries.get(i));
    }
    return segment;
  }

  /** Returns the highest stored recovery point. */
  private RecoveryPoint recoveryPoint(LogView view) {
    RecoveryPoint highest = Objects.requireNonNullElse(hint.recoveryPoint(), RecoveryPoint.NONE);
    for (SegmentMetadata segment : found) {
      RecoveryPointSlot slot = segment.recoveryPoint();
      if (slot != null && slot.index() >= highest.index()) {
        highest = new RecoveryPoint(slot.index(), segment.name().firstIndex(), slot.position());
      }
    }
    // Clearing the position forces an fsync. That overwrites the failure flag, or completes a reset
    // that crashed after quarantining the recovery point's segment.
    long first = highest.segmentFirstIndex();
    boolean present = view.fromIndex(first).get(0).name().firstIndex() == first;
    return syncFailed || !present ? highest.withoutPosition() : highest;
  }
}
