package io.millrace.broker.log.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.inspect.SegmentReader;
import io.millrace.broker.log.inspect.SegmentReading;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.inspect.SegmentVerifier;
import io.millrace.broker.log.inspect.StoredBatch;
import io.millrace.broker.log.inspect.ValidRange;
import io.millrace.broker.log.repair.SegmentRepair.Gap;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentMetadata;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * What can be read of a log that cannot be opened: everything but some gaps. For other replicas
 * that lack something else, and for whoever has to decide what may be lost.
 *
 * <p>A look at the files as they were; changes nothing. Closed segments with a footer are believed
 * until one of their entries is read, the others are read as a whole.
 *
 * <p>Owns: the file that is being read. Threads: any, one at a time.
 */
public final class CorruptLog implements ReadableLog, AutoCloseable {

  /** Bound of one batch. */
  private static final int MAX_BATCH_BYTES = (int) LogConfig.MAX_SEGMENT_BYTES;

  private final Disk disk;
  private final Path directory;
  private final List<SegmentName> names;
  private final List<Gap> gaps;
  private final EpochTable epochs;
  private final long nextIndex;
  private final long nextOffset;
  private SegmentReader walk; // guarded by this
  private SegmentName walked; // guarded by this
  private boolean closed; // guarded by this

  private CorruptLog(Look look) {
    this.disk = look.disk;
    this.directory = look.directory;
    this.names = List.copyOf(look.names);
    this.gaps = List.copyOf(look.gaps);
    this.epochs = look.epochs;
    this.nextIndex = look.nextIndex;
    this.nextOffset = look.nextOffset;
  }

  /**
   * Looks at all segments.
   *
   * @param suspect an entry whose segment is not believed; 0 = none
   * @return null if there is no segment
   * @throws LogFormatException the files belong to another log or to a newer version
   */
  public static CorruptLog scan(
      Disk disk,
      Path directory,
      LogIdentity identity,
      LogListener listener,
      Throttler throttler,
      long suspect)
      throws IOException {
    if (!disk.exists(directory)) {
      return null;
    }
    Look look = new Look(disk, directory, identity, listener, throttler);
    return look.run(suspect) ? new CorruptLog(look) : null;
  }

  /** One look at the directory. */
  private static final class Look {

    final Disk disk;
    final Path directory;
    final LogIdentity identity;
    final SegmentVerifier verifier;
    final List<SegmentName> names = new ArrayList<>();
    final List<Gap> gaps = new ArrayList<>();
    EpochTable epochs = EpochTable.EMPTY;
    long nextIndex;
    long nextOffset;

    Look(
        Disk disk,
        Path directory,
        LogIdentity identity,
        LogListener listener,
        Throttler throttler) {
      this.disk = disk;
      this.directory = directory;
      this.identity = identity;
      this.verifier = new SegmentVerifier(disk, throttler, listener::logTimeOf);
    }

    boolean run(long suspect) throws IOException {
      for (Path file : disk.list(directory)) {
        SegmentName name = SegmentName.parse(file);
        if (name != null && SegmentName.isLog(file)) {
          names.add(name);
        }
      }
      names.sort(
          Comparator.comparingLong(SegmentName::firstIndex)
              .thenComparingLong(SegmentName::baseOffset));
      if (names.isEmpty()) {
        return false;
      }
      nextIndex = names.get(0).firstIndex();
      nextOffset = names.get(0).baseOffset();
      for (int i = 0; i < names.size(); i++) {
        SegmentName name = names.get(i);
        SegmentName next = i + 1 < names.size() ? names.get(i + 1) : null;
        passTo(name.firstIndex(), name.baseOffset());
        SegmentMetadata found = SegmentMetadata.inspect(disk, directory, name, identity);
        boolean suspected =
            name.firstIndex() <= suspect && (next == null || suspect < next.firstIndex());
        if (found.end() != null && !suspected) {
          SegmentFooter footer = found.end().footer();
          epochs = epochs.withAll(footer.epochs());
          nextIndex = footer.lastIndex() + 1;
          nextOffset = footer.nextOffset();
        } else {
          read(name);
        }
      }
      return true;
    }

    private void read(SegmentName name) throws IOException {
      SegmentReport report = verifier.verify(name.log(directory), SegmentVerifier.Patience.NONE);
      for (ValidRange range : report.valid()) {
        if (range.firstIndex() >= nextIndex) {
          passTo(range.firstIndex(), range.firstOffset());
          nextIndex = range.nextIndex();
          nextOffset = range.nextOffset();
        }
      }
      epochs = epochs.withAll(report.epochs());
      if (report.footer() != null) {
        passTo(report.footer().lastIndex() + 1, report.footer().nextOffset());
      }
    }

    private void passTo(long index, long offset) {
      if (index > nextIndex) {
        gaps.add(new Gap(nextIndex, index, nextOffset, offset));
        nextIndex = index;
        nextOffset = offset;
      }
    }
  }

  /** What cannot be read, ascending. What stood behind {@link #lastIndex} is not known. */
  public List<Gap> gaps() {
    return gaps;
  }

  /** Offset behind the last record that can be read. */
  @Override
  public long logEndOffset() {
    return nextOffset;
  }

  @Override
  public Path directory() {
    return directory;
  }

  @Override
  public long firstIndex() {
    return names.get(0).firstIndex();
  }

  @Override
  public long lastIndex() {
    return nextIndex - 1;
  }

  @Override
  public long logStartOffset() {
    return names.get(0).baseOffset();
  }

  @Override
  public EpochTable epochs() {
    return epochs;
  }

  private boolean has(long index) {
    return index >= firstIndex()
        && index < nextIndex
        && gaps.stream().noneMatch(gap -> gap.firstIndex() <= index && index < gap.nextIndex());
  }

  @Override
  public long termAt(long index) {
    return has(index) ? epochs.termAt(index) : 0;
  }

  @Override
  public synchronized ByteBuffer read(long index) throws IOException {
    if (closed || !has(index)) {
      return null;
    }
    SegmentName name = null;
    for (SegmentName each : names) {
      name = each.firstIndex() <= index ? each : name;
    }
    if (walk == null || !name.equals(walked) || walk.index() > index) {
      begin(name, index);
    }
    while (true) {
      StoredBatch batch = walk.next();
      if (batch == null) {
        if (!walk.skip()) {
          return null;
        }
      } else if (batch.kind() == StoredBatch.Kind.ENTRY && batch.index() == index) {
        return walk.read(batch, MAX_BATCH_BYTES);
      } else if (batch.kind() == StoredBatch.Kind.ENTRY && batch.index() > index) {
        return null;
      }
    }
  }

  private void begin(SegmentName name, long index) throws IOException {
    closeWalk();
    walk =
        SegmentReader.open(
            disk, name.log(directory), new SegmentReading(bytes -> {}, batch -> -1, index, 0));
    walked = name;
  }

  private void closeWalk() throws IOException {
    if (walk != null) {
      walk.close();
      walk = null;
    }
  }

  @Override
  public synchronized void close() throws IOException {
    closed = true;
    closeWalk();
  }
}
