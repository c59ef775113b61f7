package io.millrace.broker.log.repair;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.segment.IndexFile;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.RecoveryPointSlot;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Shortens a corrupt log so that it can be opened and resynced. The original files are quarantined.
 *
 * <p>The log then opens as if it had never been longer. The caller must first record durably that
 * the replica may have lost entries. After a crash and {@link SegmentRepair#finishInterrupted},
 * each operation can be repeated.
 *
 * <p>Not thread-safe. The log must be closed.
 */
public final class LogSalvage {

  /** The argument of {@link #run} when no fsync is known to have failed. */
  public static final long ALL_SYNCED = Long.MAX_VALUE;

  private static final Logger LOG = LoggerFactory.getLogger(LogSalvage.class);

  private static final String ACCEPTED_LOSS_FILE = "begin-given-up";

  /**
   * The outcome of {@link #run}.
   *
   * @param status the first problem that was found, if any
   * @param quarantined the new locations of the segments that were removed entirely
   */
  public record Result(Status status, List<Path> quarantined) {}

  private final LogInspector inspector;
  private final SegmentRepair repair;
  private final Disk disk;
  private final Path directory;

  public LogSalvage(LogInspector inspector, SegmentRepair repair) {
    this.repair = repair;
    this.inspector = inspector;
    this.disk = inspector.disk();
    this.directory = inspector.directory();
  }

  /**
   * Verifies the log and ends it before its first problem. It keeps the valid start of that
   * segment, because no other replica may have those entries.
   *
   * @param lastSynced the last entry before a failed fsync, or {@link #ALL_SYNCED}
   * @throws LogFormatException if the files belong to another log or a newer version
   */
  public Result run(long lastSynced) throws IOException {
    if (!disk.exists(directory)) {
      return new Result(Status.OK, List.of());
    }

    List<SegmentName> segments = inspector.segments();
    long lastTrusted = Math.min(lastSynced, storedSyncFailure());
    SegmentReport previous = null;
    for (int i = 0; i < segments.size(); i++) {
      SegmentReport report = inspector.verify(segments.get(i));
      List<String> problems =
          LogInspector.continuityProblems(previous, report, i == segments.size() - 1);
      report.corrupt().stream().findFirst().ifPresent(range -> problems.add(range.toString()));
      boolean synced = report.nextIndex() - 1 <= lastTrusted;
      if (!synced) {
        problems.add("an fsync failed after entry " + lastTrusted);
      }
      if (!problems.isEmpty()) {
        String reason = report.log().getFileName() + ": " + String.join("; ", problems);
        boolean continuesLog = LogInspector.continuityProblems(previous, report, true).isEmpty();
        boolean shortened = synced && continuesLog && repair.keepValidPrefix(report);
        if (shortened) {
          LOG.warn("Shortened a segment in {} and quarantined the original: {}", directory, reason);
        }
        List<SegmentName> removed = segments.subList(shortened ? i + 1 : i, segments.size());
        return new Result(Failure.corrupt(reason), quarantine(removed, reason));
      }
      previous = report;
    }
    deleteIndexes();
    return new Result(Status.OK, List.of());
  }

  /** Quarantines the segment that contains an entry and all later ones. */
  public List<Path> quarantineFrom(long index) throws IOException {
    List<SegmentName> segments = inspector.segments();
    int first = Math.max(0, LogInspector.floor(segments, index));
    return quarantine(segments.subList(first, segments.size()), "discarding entries from " + index);
  }

  /** Accepts the loss of all entries before a segment and quarantines them, oldest first. */
  public void quarantineBefore(SegmentName start) throws IOException {
    acceptLossBefore(start.firstIndex());
    Quarantine quarantine = new Quarantine(disk, directory);
    for (SegmentName name : inspector.segments()) {
      if (name.firstIndex() < start.firstIndex()) {
        Path moved = quarantine.move(name.log(directory));
        LOG.warn("Quarantined {}", moved);
      }
    }
  }

  /** Durably records that the log may start at an entry although retention did not put it there. */
  public void acceptLossBefore(long firstIndex) throws IOException {
    AtomicFile.write(disk, directory.resolve(ACCEPTED_LOSS_FILE), encode(firstIndex));
  }

  /** Returns whether {@link #acceptLossBefore} was last called with this index. */
  public static boolean isLossAcceptedBefore(Disk disk, Path directory, long firstIndex)
      throws IOException {
    Path file = directory.resolve(ACCEPTED_LOSS_FILE);
    return disk.exists(file) && AtomicFile.read(disk, file, Long.BYTES).equals(encode(firstIndex));
  }

  private static ByteBuffer encode(long index) {
    return ByteBuffer.allocate(Long.BYTES).putLong(0, index);
  }

  /** Returns the last entry before a failed fsync according to the indexes, or ALL_SYNCED. */
  private long storedSyncFailure() throws IOException {
    long lowest = ALL_SYNCED;
    for (SegmentName name : SegmentName.listIndexes(disk, directory)) {
      RecoveryPointSlot slot = IndexFile.readRecoveryPoint(disk, directory, name);
      if (slot != null && slot.failed()) {
        lowest = Math.min(lowest, slot.index());
      }
    }
    return lowest;
  }

  private List<Path> quarantine(List<SegmentName> segments, String reason) throws IOException {
    List<Path> files = segments.stream().map(name -> name.log(directory)).toList();
    List<Path> moved = new Quarantine(disk, directory).moveInReverse(files);
    if (!moved.isEmpty()) {
      LOG.warn("Quarantined {}: {}", moved, reason);
    }
    deleteIndexes();
    return moved;
  }

  /** Their recovery points may refer to removed entries. The log rebuilds indexes on demand. */
  private void deleteIndexes() throws IOException {
    for (SegmentName name : SegmentName.listIndexes(disk, directory)) {
      IndexFile.delete(disk, name.index(directory));
    }
    disk.syncDirectory(directory);
  }
}
