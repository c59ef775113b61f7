package io.millrace.broker.log.inspect;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.IndexFile;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.RecoveryPointSlot;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.log.segment.SegmentTruncatedException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Divides a segment file into valid and corrupt ranges, and compares it with its index. Repair
 * keeps the valid ranges, so they must never contain a changed byte.
 *
 * <p>A batch's checksum does not cover its term. A changed term shows up only later, in the CRC
 * chain of an index entry, the recovery point or the footer. The verifier then invalidates
 * everything since the last index entry that matched.
 */
public final class SegmentVerifier {

  private final SegmentReader reader;
  private final IndexFile index;
  private final Deque<ValidRange> valid = new ArrayDeque<>();
  private final List<CorruptRange> corrupt = new ArrayList<>();
  private @Nullable StoredBatch termStart;

  /**
   * The terms of the valid entries. An invalidated entry's term is removed, because one that a
   * flipped bit has raised would count for all later entries, and no peer would match them.
   */
  private EpochTable epochs = EpochTable.EMPTY;

  private boolean comparingIndex;
  private int indexOrdinal;

  /** The batch of the last index entry that matched the log. */
  private @Nullable StoredBatch lastConfirmed;

  /** Describes an intact index entry that differs from the log. Either of them may be wrong. */
  private @Nullable String indexConflict;

  private SegmentVerifier(SegmentReader reader) {
    this.reader = reader;
    this.index = reader.index();
    this.comparingIndex = index.isUsable();
  }

  /**
   * Reads a whole segment. Corruption is reported, not thrown.
   *
   * @throws LogFormatException if the file is not a segment or has a newer format
   * @throws SegmentTruncatedException if the file shrinks meanwhile
   */
  public static SegmentReport verify(Disk disk, Path log, Throttler throttler) throws IOException {
    try (SegmentReader reader = SegmentReader.open(disk, log, throttler)) {
      return new SegmentVerifier(reader).run(log);
    }
  }

  private SegmentReport run(Path log) throws IOException {
    do {
      for (StoredBatch batch = reader.next(); batch != null; batch = reader.next()) {
        switch (batch.kind()) {
          case HEADER -> checkHeader(batch);
          case ENTRY -> addEntry(batch);
          case FOOTER -> {} // The reader has checked it.
        }
      }
    } while (skipCorruption());
    resolveChainMismatch();
    return new SegmentReport(
        log,
        reader.size(),
        reader.name(),
        reader.header(),
        reader.footer(),
        reader.cursor().index(),
        reader.cursor().offset(),
        List.copyOf(valid),
        List.copyOf(corrupt),
        epochs);
  }

  /** Checks the fields that the header's checksum does not cover. */
  private void checkHeader(StoredBatch batch) {
    SegmentName name = reader.name();
    if (batch.header().baseOffset() != name.baseOffset() || batch.term() != SegmentHeader.NO_TERM) {
      String reason = "the segment header has a wrong base offset or term";
      corrupt.add(
          new CorruptRange(name.firstIndex(), name.baseOffset(), 0, batch.size(), false, reason));
    }
  }

  private void addEntry(StoredBatch batch) throws IOException {
    if (termStart == null || batch.term() != termStart.term()) {
      termStart = batch;
    }
    epochs = epochs.with(batch.term(), batch.index(), batch.header().baseOffset());
    SegmentCursor cursor = reader.cursor();
    boolean extendsLast = !valid.isEmpty() && valid.getLast().endPosition() == batch.position();
    ValidRange range = extendsLast ? valid.removeLast() : ValidRange.emptyAt(batch);
    valid.add(range.endingAt(cursor.index(), cursor.offset(), cursor.position()));

    if (comparingIndex && reader.scanner().indexEntry() != null) {
      checkIndexEntry(reader.scanner().indexEntry(), batch);
    }
    RecoveryPointSlot slot = index.recoveryPoint();
    if (slot != null && slot.refersTo(cursor)) {
      // After earlier corruption the CRC chain is unreliable, but the position still counts.
      if (corrupt.isEmpty() ? !slot.matches(cursor) : slot.position() != cursor.position()) {
        invalidateSince(lastConfirmed, "the batch headers do not match the recovery point");
      }
    }
  }

  private void checkIndexEntry(IndexEntry expected, StoredBatch batch) throws IOException {
    int ordinal = indexOrdinal++;
    IndexEntry stored = index.entry(ordinal);
    if (expected.equals(stored)) {
      lastConfirmed = batch;
    } else if (stored != null) {
      comparingIndex = false;
      indexConflict = "entry " + ordinal + " is " + stored + ", expected " + expected;
    } else if (ordinal < index.count()) { // An active segment's index may lag behind the log.
      comparingIndex = false;
    }
  }

  private boolean skipCorruption() throws IOException {
    boolean termDecreased = reader.stoppedAtLowerTerm();
    CorruptRange range = reader.skipCorruption();
    if (range == null) {
      return false;
    }
    comparingIndex = false;
    if (termDecreased && !reader.skippedByLength()) {
      // The terms stay low, so the preceding higher term may be the corrupt one.
      boolean confirmed =
          lastConfirmed != null && lastConfirmed.position() > requireNonNull(termStart).position();
      invalidateSince(
          confirmed ? lastConfirmed : termStart,
          range.reason() + " at position " + range.position());
    }
    corrupt.add(range);
    return true;
  }

  /** Uses the footer's CRC chain to decide whether the log or its index is wrong. */
  private void resolveChainMismatch() {
    boolean footerChainDiffers = reader.footer() == null && reader.scanner().footer() != null;
    if (footerChainDiffers && corrupt.size() == 1) {
      invalidateSince(lastConfirmed, corrupt.remove(0).reason());
    } else if (indexConflict != null && corrupt.isEmpty() && reader.footer() == null) {
      invalidateSince(lastConfirmed, "the log and its index disagree: " + indexConflict);
    }
  }

  /** Marks the last valid range as corrupt from a batch on, or entirely if the batch is null. */
  private void invalidateSince(@Nullable StoredBatch batch, String reason) {
    ValidRange last = valid.pollLast();
    if (last == null) {
      return;
    }
    ValidRange from = last;
    if (batch != null && batch.position() > last.position()) {
      from = ValidRange.emptyAt(batch);
      valid.add(last.endingAt(from.firstIndex(), from.firstOffset(), from.position()));
    }
    epochs = epochs.upTo(from.firstIndex() - 1);
    corrupt.add(
        new CorruptRange(
            from.firstIndex(),
            from.firstOffset(),
            from.position(),
            last.endPosition(),
            false,
            reason));
  }
}
