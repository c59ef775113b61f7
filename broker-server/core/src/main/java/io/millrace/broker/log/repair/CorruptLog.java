package io.millrace.broker.log.repair;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.inspect.SegmentReader;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.inspect.StoredBatch;
import io.millrace.broker.log.inspect.ValidRange;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A read-only snapshot of a log that is too corrupt to open. Replicas that are corrupt in different
 * places use it to repair each other. Closed segments are trusted by their footers until an entry
 * is read. Thread-safe.
 */
public final class CorruptLog implements ReadableLog, AutoCloseable {

  private final LogInspector inspector;
  private final List<SegmentName> segments;
  private final List<SegmentRepair.Gap> gaps = new ArrayList<>();
  private EpochTable epochs = EpochTable.EMPTY;
  private SegmentName end;

  @GuardedBy("this")
  private @Nullable SegmentReader reader;

  @GuardedBy("this")
  private boolean closed;

  private CorruptLog(LogInspector inspector, List<SegmentName> segments, long suspectIndex)
      throws IOException {
    this.inspector = inspector;
    this.segments = segments;
    end = segments.get(0);
    int suspect = LogInspector.floor(segments, suspectIndex);
    for (int i = 0; i < segments.size(); i++) {
      addGapUpTo(segments.get(i));
      SegmentFooter.At stored = inspector.metadata(segments.get(i)).end();
      if (stored == null || i == suspect) {
        addValidRanges(inspector.verify(segments.get(i)));
      } else {
        epochs = epochs.withAll(stored.footer().epochs());
        end = stored.footer().nextSegment();
      }
    }
  }

  /**
   * Finds the readable entries of a log. Returns null if it has no segments.
   *
   * @param suspectIndex an entry whose segment is verified even if it has a footer, or 0
   */
  public static @Nullable CorruptLog scan(LogInspector inspector, long suspectIndex)
      throws IOException {
    List<SegmentName> segments = inspector.segments();
    return segments.isEmpty() ? null : new CorruptLog(inspector, segments, suspectIndex);
  }

  private void addValidRanges(SegmentReport report) {
    for (ValidRange range : report.valid()) {
      if (range.firstIndex() >= end.firstIndex()) {
        addGapUpTo(new SegmentName(range.firstOffset(), range.firstIndex()));
        end = new SegmentName(range.nextOffset(), range.nextIndex());
      }
    }
    epochs = epochs.withAll(report.epochs());
    if (report.footer() != null) {
      addGapUpTo(report.footer().nextSegment());
    }
  }

  private void addGapUpTo(SegmentName next) {
    if (next.firstIndex() > end.firstIndex()) {
      gaps.add(SegmentRepair.Gap.between(end, next));
      end = next;
    }
  }

  /** Returns the unreadable ranges, ascending. Entries after {@link #lastIndex} may be lost too. */
  public List<SegmentRepair.Gap> gaps() {
    return List.copyOf(gaps);
  }

  @Override
  public Path directory() {
    return inspector.directory();
  }

  @Override
  public long firstIndex() {
    return segments.get(0).firstIndex();
  }

  @Override
  public long lastIndex() {
    return end.firstIndex() - 1;
  }

  @Override
  public long logStartOffset() {
    return segments.get(0).baseOffset();
  }

  @Override
  public long logEndOffset() {
    return end.baseOffset();
  }

  @Override
  public EpochTable epochs() {
    return epochs;
  }

  private boolean contains(long index) {
    return index >= firstIndex()
        && index <= lastIndex()
        && gaps.stream().noneMatch(gap -> gap.firstIndex() <= index && index < gap.nextIndex());
  }

  @Override
  public long termAt(long index) {
    return contains(index) ? epochs.termAt(index) : 0;
  }

  @Override
  public synchronized @Nullable ByteBuffer read(long index) throws IOException {
    if (closed || !contains(index)) {
      return null;
    }
    SegmentName name = segments.get(LogInspector.floor(segments, index));
    if (reader == null || !reader.name().equals(name) || reader.cursor().index() > index) {
      closeReader();
      reader = inspector.open(name);
      reader.seek(entry -> entry.index() <= index);
    }
    do {
      for (StoredBatch batch = reader.next(); batch != null; batch = reader.next()) {
        if (batch.index() >= index) {
          return batch.index() == index ? reader.read(batch) : null;
        }
      }
    } while (reader.skipCorruption() != null);
    return null;
  }

  @GuardedBy("this")
  private void closeReader() throws IOException {
    if (reader != null) {
      reader.close();
      reader = null;
    }
  }

  @Override
  public synchronized void close() throws IOException {
    closed = true;
    closeReader();
  }
}
