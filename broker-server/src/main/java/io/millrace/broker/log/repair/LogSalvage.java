package io.millrace.broker.log.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.inspect.CorruptRange;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.inspect.SegmentVerifier;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.RecoveryPointSlot;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentIndex;
import io.millrace.broker.log.segment.SegmentMetadata;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes a damaged log fit to be opened and completed from somewhere else: reads all of it, and sets
 * aside everything from the first segment on that is not whole. What is kept is verified to the
 * last checksum, as {@link SegmentVerifier} does it for everybody else.
 *
 * <p>To be used only by an owner who has noted durably that entries of this log may be missing: the
 * log opens afterwards as if it had never been longer.
 *
 * <p>Threads: one, and nobody has the log open. Durability: each file is moved durably, the newest
 * first, so that a crash on the way leaves a log that this can be used on again. Memory: one
 * buffer.
 */
public final class LogSalvage {

  private static final String GIVEN_UP = "begin-given-up";

  private static final Logger LOG = LoggerFactory.getLogger(LogSalvage.class);

  private final Disk disk;
  private final Path directory;
  private final LogIdentity identity;
  private final SegmentVerifier verifier;

  /** No fsync of the log is known to have failed. */
  public static final long ALL_SYNCED = Long.MAX_VALUE;

  public LogSalvage(
      Disk disk, Path directory, LogIdentity identity, LogListener listener, Throttler throttler) {
    this.disk = disk;
    this.directory = directory;
    this.identity = identity;
    this.verifier = new SegmentVerifier(disk, throttler, listener::logTimeOf);
  }

  /**
   * What was found.
   *
   * @param reason of the first segment that is not whole, null if all are
   * @param quarantined where the files are now
   */
  public record Result(String reason, List<Path> quarantined) {
    public Result {
      quarantined = List.copyOf(quarantined);
    }
  }

  /**
   * @param lastSynced the last entry before a failed fsync, if the owner knows of one that the
   *     log's own notes may not tell; else {@link #ALL_SYNCED}
   * @throws LogFormatException the files belong to another log or to a newer version; nothing was
   *     modified
   */
  public Result run(long lastSynced) throws IOException {
    if (!disk.exists(directory)) {
      return new Result(null, List.of());
    }
    List<SegmentName> names = segments();
    long doubtful = Math.min(lastSynced, failedAbove());
    int whole = 0;
    String reason = null;
    SegmentFooter previous = null;
    while (whole < names.size() && reason == null) {
      boolean last = whole == names.size() - 1;
      Check check = check(names.get(whole), previous, last, doubtful);
      reason = check.problem();
      previous = check.footer();
      whole += reason == null ? 1 : 0;
    }
    List<Path> quarantined =
        reason == null ? List.of() : quarantined(names.subList(whole, names.size()));
    if (reason != null) {
      LOG.warn("{}: {}; set aside from there on: {}", directory, reason, quarantined);
    }
    forgetMarks();
    return new Result(reason, quarantined);
  }

  /**
   * Sets aside every segment that holds an entry from an index on: entries that were good here and
   * that nobody else has. The log must have been closed.
   */
  public List<Path> quarantineFrom(long index) throws IOException {
    List<SegmentName> names = segments();
    int first = names.size();
    while (first > 0 && (first == names.size() || names.get(first).firstIndex() > index)) {
      first--;
    }
    List<Path> moved = quarantined(names.subList(first, names.size()));
    if (!moved.isEmpty()) {
      LOG.warn("{}: set aside from entry {} on: {}", directory, index, moved);
    }
    forgetMarks();
    return moved;
  }

  /** Notes that the log may begin with an entry, whatever says that records were removed. */
  public void acceptLossBefore(long firstIndex) throws IOException {
    try (DiskFile note = disk.open(directory.resolve(GIVEN_UP), true)) {
      note.write(ByteBuffer.allocate(Long.BYTES).putLong(0, firstIndex), 0);
      note.sync();
    }
    disk.syncDirectory(directory);
  }

  /**
   * Whether somebody decided that a log begins with an entry although no record in front of it was
   * removed.
   */
  public static boolean isLossAcceptedBefore(Disk disk, Path directory, long firstIndex)
      throws IOException {
    Path note = directory.resolve(GIVEN_UP);
    if (!disk.exists(note)) {
      return false;
    }
    try (DiskFile file = disk.open(note, false)) {
      ByteBuffer index = ByteBuffer.allocate(Long.BYTES);
      return file.readFully(index, 0) && index.getLong(0) == firstIndex;
    }
  }

  /**
   * Sets aside every segment in front of one, so that the log begins with it: as if the rest had
   * left it by retention. A crash on the way leaves a log that begins somewhere between. A note
   * says from then on that it may begin there, see {@link #isLossAcceptedBefore}.
   */
  public void quarantineBefore(SegmentName begin) throws IOException {
    acceptLossBefore(begin.firstIndex());
    Quarantine aside = new Quarantine(disk, directory);
    for (SegmentName name : segments()) {
      if (name.firstIndex() < begin.firstIndex()) {
        LOG.warn("{}: set aside: {}", directory, aside.move(name.log(directory)));
      }
    }
  }

  /**
   * The last entry before a failed fsync. What is above it can be read from the page cache and be
   * missing on the device, and a later fsync says nothing about it.
   */
  private long failedAbove() throws IOException {
    long lowest = Long.MAX_VALUE;
    for (Path file : disk.list(directory)) {
      SegmentName name = SegmentName.parse(file);
      if (name != null && !SegmentName.isLog(file)) {
        try (DiskFile index = disk.open(file, false)) {
          RecoveryPointSlot mark = SegmentIndex.loadMark(index, name);
          lowest = mark != null && mark.failed() ? Math.min(lowest, mark.index()) : lowest;
        }
      }
    }
    return lowest;
  }

  /** In the order of the log. */
  public List<SegmentName> segments() throws IOException {
    List<SegmentName> names = new ArrayList<>();
    for (Path file : disk.list(directory)) {
      SegmentName name = SegmentName.parse(file);
      if (name != null && SegmentName.isLog(file)) {
        names.add(name);
      }
    }
    names.sort(
        Comparator.comparingLong(SegmentName::firstIndex)
            .thenComparingLong(SegmentName::baseOffset));
    return names;
  }

  /**
   * @param footer of a segment that is whole, null for one that is open for writing
   */
  private record Check(String problem, SegmentFooter footer) {}

  private Check check(SegmentName name, SegmentFooter previous, boolean last, long doubtful)
      throws IOException {
    if (previous != null
        && (previous.lastIndex() + 1 != name.firstIndex()
            || previous.nextOffset() != name.baseOffset())) {
      return new Check(name + ".log does not go on where the segment before it ends", null);
    }
    SegmentMetadata found = SegmentMetadata.inspect(disk, directory, name, identity);
    if (found.isHeadless()) {
      return new Check(name + ".log: " + found.headProblem(), null);
    }
    SegmentReport report = verifier.verify(found.log(), SegmentVerifier.Patience.NONE);
    String problem = problemOf(report, previous, last, doubtful);
    return new Check(problem == null ? null : name + ".log" + problem, report.footer());
  }

  private static String problemOf(
      SegmentReport report, SegmentFooter previous, boolean last, long doubtful) {
    long lastIndex = report.nextIndex() - 1;
    if (lastIndex > doubtful) {
      return " holds entry " + lastIndex + ", whose fsync failed";
    }
    if (!report.corrupt().isEmpty()) {
      CorruptRange bad = report.corrupt().get(0);
      return ", entry " + bad.index() + " at position " + bad.position() + ": " + bad.reason();
    }
    if (report.footer() == null && !last) {
      return " has no footer";
    }
    EpochTable terms = report.epochs();
    return previous != null && terms.size() > 0 && terms.term(0) < previous.epochs().lastTerm()
        ? " begins with term " + terms.term(0) + ", which is below that of the segment before it"
        : null;
  }

  private List<Path> quarantined(List<SegmentName> names) throws IOException {
    Quarantine aside = new Quarantine(disk, directory);
    List<Path> moved = new ArrayList<>();
    for (int i = names.size() - 1; i >= 0; i--) {
      moved.add(aside.move(names.get(i).log(directory)));
    }
    return moved;
  }

  /**
   * Indexes can be made again, and the sync marks in them speak of a log that was longer. A mark
   * that came back after a power cut would make what is missing damage again.
   */
  private void forgetMarks() throws IOException {
    for (Path file : disk.list(directory)) {
      if (SegmentName.parse(file) != null && !SegmentName.isLog(file)) {
        try (DiskFile index = disk.open(file, false)) {
          SegmentIndex.clearMarks(index);
        }
        disk.delete(file);
      }
    }
    disk.syncDirectory(directory);
  }
}
