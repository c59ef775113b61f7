package io.millrace.broker.log.repair;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.io.WriteBack;
import io.millrace.broker.log.inspect.CorruptRange;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.inspect.SegmentReader;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.inspect.SegmentVerifier;
import io.millrace.broker.log.inspect.StoredBatch;
import io.millrace.broker.log.inspect.ValidRange;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.log.segment.SegmentTruncatedException;
import io.millrace.protocol.batch.ControlBatch;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Restores a corrupt or missing segment. Valid batches are kept and the rest is fetched from
 * another replica. The result is the original sequence of entries, so the replica keeps its vote.
 *
 * <p>The new file is written as {@code .unverified}, verified, renamed to {@code .repair}, and then
 * takes the place of the old one, which is quarantined. Call {@link #finishInterrupted} first to
 * clean up after a crash between these steps.
 *
 * <p>Not thread-safe. The log must be closed.
 */
public final class SegmentRepair {

  private static final String UNVERIFIED = ".unverified";
  private static final String VERIFIED = ".repair";
  private static final int COPY_BYTES = 256 * 1024;

  /** A range of unreadable entries. Ends are exclusive. */
  public record Gap(long firstIndex, long nextIndex, long firstOffset, long nextOffset) {

    static Gap between(SegmentName from, SegmentName to) {
      return new Gap(from.firstIndex(), to.firstIndex(), from.baseOffset(), to.baseOffset());
    }

    @Override
    public String toString() {
      return "entries " + firstIndex + " to " + (nextIndex - 1);
    }
  }

  /**
   * Describes how to restore one segment.
   *
   * @param header the stored or reconstructed header, or null if it is unknown
   * @param gaps the entries to fetch, ascending
   * @param end the index and offset after the segment's last entry
   * @param witnessIndex a readable entry after all gaps, or 0. A log with the same term at this
   *     index has the same earlier entries (Log Matching, Raft section 5.3).
   * @param open whether this is the active segment, whose tail is left for log recovery to judge
   */
  public record Plan(
      SegmentReport report,
      @Nullable SegmentHeader header,
      List<Gap> gaps,
      SegmentName end,
      long witnessIndex,
      long witnessTerm,
      boolean open) {

    public long nextIndex() {
      return end.firstIndex();
    }

    public long nextOffset() {
      return end.baseOffset();
    }

    public boolean isIntact() {
      return gaps.isEmpty() && report.corrupt().isEmpty();
    }

    /** Returns whether rewriting the segment would fix anything. */
    public boolean isRepairable() {
      if (open && report.valid().isEmpty()) {
        return false;
      }
      return !gaps.isEmpty() || !report.corrupt().stream().allMatch(this::isInTail);
    }

    private boolean isInTail(CorruptRange range) {
      return open && range.position() > 0 && range.index() >= nextIndex();
    }
  }

  /** Supplies the entries of the gaps. */
  public interface EntrySource {

    /** Returns the stored form of an entry, with its checksum verified. */
    ByteBuffer batch(long index) throws IOException, InterruptedException;
  }

  private final LogInspector inspector;
  private final Disk disk;
  private final Path directory;
  private final long segmentBytes;

  /** Missing files are restored as segments of up to {@code segmentBytes}. */
  public SegmentRepair(LogInspector inspector, long segmentBytes) {
    this.inspector = inspector;
    this.disk = inspector.disk();
    this.directory = inspector.directory();
    this.segmentBytes = segmentBytes;
  }

  /** Completes or rolls back a replacement that a crash interrupted. */
  public void finishInterrupted() throws IOException {
    if (!disk.exists(directory)) {
      return;
    }
    for (Path file : disk.list(directory)) {
      String name = file.getFileName().toString();
      if (name.endsWith(UNVERIFIED) || name.endsWith(VERIFIED)) {
        Path target = file.resolveSibling(name.substring(0, name.lastIndexOf('.')));
        if (name.endsWith(VERIFIED) && !disk.exists(target)) {
          disk.rename(file, target);
        } else {
          disk.delete(file);
        }
        disk.syncDirectory(directory);
      }
    }
  }

  /** Returns the first index of each segment, ascending. */
  public List<Long> segments() throws IOException {
    return inspector.segments().stream().map(SegmentName::firstIndex).toList();
  }

  /**
   * Verifies the segment that should contain an entry and plans its repair.
   *
   * @return null if the entry precedes all segments
   * @throws LogFormatException if a file belongs to another log or a newer version
   */
  public @Nullable Plan plan(long index) throws IOException {
    List<SegmentName> names = inspector.segments();
    int at = LogInspector.floor(names, index);
    if (at < 0) {
      return null;
    }
    SegmentName next = at + 1 < names.size() ? names.get(at + 1) : null;
    SegmentReport report = inspector.verify(names.get(at));
    SegmentFooter footer = report.footer();
    if (next != null && footer != null && footer.lastIndex() < index) {
      return planMissing(footer.nextSegment(), footer.lastLogTime(), next);
    }
    SegmentHeader header = report.header() != null ? report.header() : reconstructHeader(names, at);
    return next == null && footer == null
        ? planActive(report, header)
        : planClosed(report, header, next);
  }

  /**
   * Plans to restore the entries from {@code start} to the first segment. Null if there are none.
   */
  public @Nullable Plan planMissingPrefix(SegmentName start) throws IOException {
    List<SegmentName> names = inspector.segments();
    if (names.isEmpty() || names.get(0).firstIndex() <= start.firstIndex()) {
      return null;
    }
    if (start.firstIndex() == 1) {
      return planMissing(start, -1, names.get(0));
    }
    // The next segment's log time may be too late, which only delays retention.
    SegmentHeader next = inspector.metadata(names.get(0)).start().header();
    return next == null ? null : planMissing(start, next.logTime(), names.get(0));
  }

  private Plan planMissing(SegmentName name, long logTime, SegmentName next) throws IOException {
    SegmentReport empty =
        new SegmentReport(
            name.log(directory),
            0,
            name,
            null,
            null,
            name.firstIndex(),
            name.baseOffset(),
            List.of(),
            List.of(),
            EpochTable.EMPTY);
    return planClosed(empty, new SegmentHeader(inspector.identity(), name, logTime), next);
  }

  /** Returns null if the log time at the start of the segment is unknown. */
  private @Nullable SegmentHeader reconstructHeader(List<SegmentName> names, int at)
      throws IOException {
    SegmentName name = names.get(at);
    if (at == 0) {
      return name.firstIndex() == 1 ? new SegmentHeader(inspector.identity(), name, -1) : null;
    }
    SegmentFooter.At previous = inspector.metadata(names.get(at - 1)).end();
    return previous == null
        ? null
        : new SegmentHeader(inspector.identity(), name, previous.footer().lastLogTime());
  }

  private Plan planClosed(
      SegmentReport report, @Nullable SegmentHeader header, @Nullable SegmentName next)
      throws IOException {
    SegmentFooter footer = report.footer();
    boolean nextIsMissing =
        next == null || footer != null && footer.lastIndex() + 1 < next.firstIndex();
    SegmentName end = nextIsMissing ? requireNonNull(footer).nextSegment() : requireNonNull(next);
    List<Gap> gaps = gaps(report, end);
    if (!gaps.isEmpty()) {
      long nextTerm = next == null ? 0 : firstTerm(next);
      if (next != null && nextTerm != 0) {
        return new Plan(report, header, gaps, end, next.firstIndex(), nextTerm, false);
      }
      for (ValidRange range : report.valid()) {
        long witness = range.firstIndex();
        if (witness >= gaps.get(gaps.size() - 1).nextIndex()) {
          return new Plan(
              report, header, gaps, end, witness, report.epochs().termAt(witness), false);
        }
      }
    }
    return new Plan(report, header, gaps, end, 0, 0, false);
  }

  /** The true end of the active segment is unknown, so the plan stops at its last valid entry. */
  private static Plan planActive(SegmentReport report, @Nullable SegmentHeader header) {
    if (report.valid().isEmpty()) {
      return new Plan(report, header, List.of(), report.name(), 0, 0, true);
    }
    ValidRange last = report.valid().get(report.valid().size() - 1);
    SegmentName end = new SegmentName(last.nextOffset(), last.nextIndex());
    long term = report.epochs().termAt(last.firstIndex());
    return new Plan(report, header, gaps(report, end), end, last.firstIndex(), term, true);
  }

  /** Returns the term of a segment's first entry, or 0 if it is unreadable. */
  private long firstTerm(SegmentName name) throws IOException {
    inspector.metadata(name); // Checks the identity.
    try (SegmentReader reader = inspector.open(name)) {
      reader.next(); // Skips the header.
      StoredBatch batch = reader.next();
      return batch != null && batch.kind() == StoredBatch.Kind.ENTRY ? batch.term() : 0;
    }
  }

  private static List<Gap> gaps(SegmentReport report, SegmentName end) {
    List<Gap> gaps = new ArrayList<>();
    SegmentName from = report.name();
    for (ValidRange range : report.valid()) {
      if (range.firstIndex() < from.firstIndex() || range.nextIndex() > end.firstIndex()) {
        // The ranges overlap each other or the next segment, so none can be trusted.
        return List.of(Gap.between(report.name(), end));
      }
      if (range.firstIndex() > from.firstIndex()) {
        gaps.add(Gap.between(from, new SegmentName(range.firstOffset(), range.firstIndex())));
      }
      from = new SegmentName(range.nextOffset(), range.nextIndex());
    }
    if (from.firstIndex() < end.firstIndex()) {
      gaps.add(Gap.between(from, end));
    }
    return gaps;
  }

  /** Returns a plan that fetches every entry, for when the original plan fails verification. */
  public static Plan refetchAll(Plan plan) {
    List<Gap> all = List.of(Gap.between(plan.report.name(), plan.end));
    long witness = plan.witnessIndex >= plan.nextIndex() ? plan.witnessIndex : 0;
    return new Plan(plan.report, plan.header, all, plan.end, witness, plan.witnessTerm, plan.open);
  }

  /** Returns a plan that ends the segment before a gap whose loss an operator has accepted. */
  public static Plan endingBefore(Plan plan, Gap lost) {
    List<Gap> gaps = plan.gaps.stream().filter(gap -> gap.nextIndex <= lost.firstIndex).toList();
    SegmentName end = new SegmentName(lost.firstOffset, lost.firstIndex);
    return new Plan(
        plan.report, plan.header, gaps, end, plan.witnessIndex, plan.witnessTerm, false);
  }

  /**
   * Replaces a segment with its first valid range. Returns false, and changes nothing, if the
   * segment does not start with a valid header and entry.
   */
  boolean keepValidPrefix(SegmentReport report) throws IOException {
    ValidRange prefix = report.valid().isEmpty() ? null : report.valid().get(0);
    if (report.header() == null
        || prefix == null
        || prefix.firstIndex() != report.name().firstIndex()) {
      return false;
    }
    var end = new SegmentName(prefix.nextOffset(), prefix.nextIndex());
    var plan = new Plan(report, report.header(), List.of(), end, 0, 0, false);
    EntrySource none =
        index -> {
          throw new AssertionError("a prefix has no gap");
        };
    try {
      return rebuild(plan, none).isOk();
    } catch (InterruptedException e) {
      throw new AssertionError("only a fetch waits", e);
    }
  }

  /**
   * Writes, verifies and installs the segment. If several files are missing, each call restores
   * one.
   *
   * @param plan a plan with a known header
   * @return the result of the verification. After a failure, the log is unchanged.
   */
  public Status rebuild(Plan plan, EntrySource source) throws IOException, InterruptedException {
    Path log = plan.report.log();
    Path unverified = log.resolveSibling(log.getFileName() + UNVERIFIED);
    try {
      SegmentFooter footer;
      try (DiskFile target = disk.open(unverified, true)) {
        target.truncate(0);
        append(target, requireNonNull(plan.header).encode());
        footer = disk.exists(log) ? merge(plan, source, target) : recreate(plan, source, target);
        if (footer != null) {
          append(target, footer.encode());
        }
        target.sync();
      }
      Status status =
          checkRebuilt(
              SegmentVerifier.verify(disk, unverified, inspector.throttler()), plan, footer);
      if (status.isOk()) {
        install(plan.report.name(), unverified);
      }
      return status;
    } finally {
      disk.deleteIfExists(unverified); // Frees the space, in case the disk filled up.
    }
  }

  /**
   * Writes the old file's valid ranges and the fetched gaps. Returns the footer to keep, or null.
   */
  private @Nullable SegmentFooter merge(Plan plan, EntrySource source, DiskFile target)
      throws IOException, InterruptedException {
    SegmentReport report = plan.report;
    boolean refetchAll = plan.gaps.contains(Gap.between(report.name(), plan.end));
    try (DiskFile old = disk.open(report.log(), false)) {
      long index = report.name().firstIndex();
      for (ValidRange range : report.valid()) {
        if (!refetchAll && range.firstIndex() < plan.nextIndex()) {
          fetch(source, index, range.firstIndex(), target);
          copy(old, range.position(), range.endPosition(), target);
          index = range.nextIndex();
        }
      }
      fetch(source, index, plan.nextIndex(), target);
      if (plan.open) {
        copy(old, report.valid().get(report.valid().size() - 1).endPosition(), old.size(), target);
      }
    }
    SegmentFooter footer = report.footer();
    return footer != null && footer.lastIndex() < plan.nextIndex() ? footer : null;
  }

  /** Writes fetched entries until the gap is closed or the segment is full. Returns its footer. */
  private SegmentFooter recreate(Plan plan, EntrySource source, DiskFile target)
      throws IOException, InterruptedException {
    SegmentName name = plan.report.name();
    SegmentCursor cursor =
        SegmentCursor.afterHeader(
            name, (int) target.size(), requireNonNull(plan.header).logTime(), 0);
    EpochTable epochs = EpochTable.EMPTY;
    while (cursor.index() < plan.nextIndex()) {
      ByteBuffer batch = source.batch(cursor.index());
      if (cursor.index() > name.firstIndex() && target.size() + batch.remaining() > segmentBytes) {
        break;
      }
      cursor.load(batch, batch.position());
      epochs = epochs.with(cursor.headerTerm(), cursor.index(), cursor.offset());
      cursor.advance(ControlBatch.logTimeOf(batch));
      append(target, batch);
    }
    return cursor.footer(epochs, name);
  }

  private static void fetch(EntrySource source, long from, long to, DiskFile target)
      throws IOException, InterruptedException {
    for (long index = from; index < to; index++) {
      append(target, source.batch(index));
    }
  }

  private static void copy(DiskFile source, long from, long to, DiskFile target)
      throws IOException {
    ByteBuffer chunk = ByteBuffer.allocate((int) Math.min(COPY_BYTES, to - from));
    for (long position = from; position < to; position += chunk.limit()) {
      chunk.clear().limit((int) Math.min(chunk.capacity(), to - position));
      if (!source.readFully(chunk, position)) {
        throw new SegmentTruncatedException();
      }
      append(target, chunk.flip());
    }
  }

  private static void append(DiskFile file, ByteBuffer bytes) throws IOException {
    WriteBack.write(file, bytes, file.size());
  }

  private static Status checkRebuilt(
      SegmentReport result, Plan plan, @Nullable SegmentFooter footer) {
    for (CorruptRange range : result.corrupt()) {
      if (!plan.isInTail(range)) {
        return Failure.corrupt(range.toString());
      }
    }
    if (footer != null && !footer.equals(result.footer())) {
      return Failure.corrupt(
          "the rebuilt segment has footer " + result.footer() + ", expected " + footer);
    }
    boolean moreFilesMissing = footer != null && footer.lastIndex() + 1 < plan.nextIndex();
    SegmentName end = new SegmentName(result.nextOffset(), result.nextIndex());
    return moreFilesMissing || end.equals(plan.end)
        ? Status.OK
        : Failure.corrupt("the rebuilt segment ends at " + end + ", expected " + plan.end);
  }

  private void install(SegmentName name, Path file) throws IOException {
    Path log = name.log(directory);
    Path verified = log.resolveSibling(log.getFileName() + VERIFIED);
    disk.rename(file, verified);
    disk.syncDirectory(directory);
    if (disk.exists(log)) {
      new Quarantine(disk, directory).move(log);
    } else {
      disk.deleteIfExists(name.index(directory)); // The lost file may have ended at another entry.
    }
    disk.rename(verified, log);
    disk.syncDirectory(directory);
  }
}
