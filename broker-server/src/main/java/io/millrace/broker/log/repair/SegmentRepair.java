package io.millrace.broker.log.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.inspect.CorruptRange;
import io.millrace.broker.log.inspect.SegmentReader;
import io.millrace.broker.log.inspect.SegmentReading;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.inspect.SegmentVerifier;
import io.millrace.broker.log.inspect.StoredBatch;
import io.millrace.broker.log.inspect.ValidRange;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentMetadata;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Makes a damaged segment what it was: its readable batches stay, and those that cannot be read, or
 * all if the file is gone, come from somewhere else. The result is verified as a whole, by every
 * checksum and by the chain of all headers in the footer, before it takes the place of the old
 * file, which is set aside.
 *
 * <p>Nothing is lost by this and nothing is added: the log is afterwards what it was before the
 * damage, so nobody has to know of it.
 *
 * <p>Threads: one, and nobody has the log open. Durability: a crash at any point leaves the old
 * file, or the new one, or, between two renames, neither under its name; {@link #finishInterrupted}
 * puts that right and comes before anything else. Memory: one batch.
 */
public final class SegmentRepair {

  /** Entries that cannot be read. Ends are exclusive. */
  public record Gap(long firstIndex, long nextIndex, long firstOffset, long nextOffset) {
    @Override
    public String toString() {
      return "entries " + firstIndex + " to " + (nextIndex - 1);
    }
  }

  /**
   * What was found of a segment.
   *
   * @param header as it is or has to be, null if it cannot be told
   * @param gaps ascending; empty if every entry is there that can be missed
   * @param witnessIndex an entry behind all gaps that can be read; 0 = there is none
   * @param witnessTerm its term: a log that has an entry of the same index and term has the same
   *     entries before it (Raft, Log Matching)
   * @param open it is the newest and may have been written to: what stands behind its last readable
   *     batch is left as it is, for the start of the log to judge
   */
  public record Plan(
      SegmentReport report,
      SegmentHeader header,
      List<Gap> gaps,
      long nextIndex,
      long nextOffset,
      long witnessIndex,
      long witnessTerm,
      boolean open) {

    public Plan {
      gaps = List.copyOf(gaps);
    }

    public boolean isIntact() {
      return gaps.isEmpty() && report.corrupt().isEmpty();
    }

    /** Whether writing it anew makes it better. */
    public boolean isRepairable() {
      if (open && report.valid().isEmpty()) {
        return false;
      }
      return !gaps.isEmpty() || report.corrupt().stream().anyMatch(each -> !isBehind(each));
    }

    boolean isBehind(CorruptRange range) {
      return open && range.position() > 0 && range.index() >= nextIndex;
    }
  }

  /** Where missing entries come from. */
  public interface EntrySource {

    /** The batch of an entry as the log stores it, its own checksum verified. */
    ByteBuffer batch(long index) throws IOException, InterruptedException;
  }

  private final Disk disk;
  private final Path directory;
  private final LogIdentity identity;
  private final SegmentVerifier verifier;
  private final SegmentRewriter rewrite;

  /**
   * @param segmentBytes a file that is gone is written in segments of this size
   */
  public SegmentRepair(
      Disk disk,
      Path directory,
      LogIdentity identity,
      LogListener listener,
      Throttler throttler,
      long segmentBytes) {
    this.disk = disk;
    this.directory = directory;
    this.identity = identity;
    this.verifier = new SegmentVerifier(disk, throttler, listener::logTimeOf);
    this.rewrite = new SegmentRewriter(disk, directory, verifier, listener, segmentBytes);
  }

  /** Brings a replacement to its end that a crash interrupted. */
  public void finishInterrupted() throws IOException {
    rewrite.finishInterrupted();
  }

  /** First indexes of all segments, ascending. */
  public List<Long> segments() throws IOException {
    return names().stream().map(SegmentName::firstIndex).toList();
  }

  private List<SegmentName> names() throws IOException {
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
   * Reads the segment that has to hold an entry.
   *
   * @return null if no segment can
   * @throws LogFormatException the file belongs to another log or to a newer version
   */
  public Plan plan(long index) throws IOException {
    List<SegmentName> names = names();
    int at = names.size() - 1;
    while (at >= 0 && names.get(at).firstIndex() > index) {
      at--;
    }
    if (at < 0) {
      return null;
    }
    SegmentName name = names.get(at);
    SegmentName next = at + 1 < names.size() ? names.get(at + 1) : null;
    SegmentMetadata.inspect(disk, directory, name, identity);
    SegmentReport report = verifier.verify(name.log(directory), SegmentVerifier.Patience.NONE);
    SegmentFooter footer = report.footer();
    if (next != null && footer != null && footer.lastIndex() < index) {
      return missing(
          new SegmentName(footer.nextOffset(), footer.lastIndex() + 1), footer.lastLogTime(), next);
    }
    SegmentHeader header =
        report.header() != null
            ? report.header()
            : headOf(name, at == 0 ? null : names.get(at - 1));
    return next == null && report.footer() == null
        ? newest(report, header)
        : closed(report, header, next);
  }

  /**
   * What is gone in front of all segments, if the log began earlier.
   *
   * @param begin of the log, as it was or as it is at another replica
   * @return null if there is no segment, or the first one begins there or before
   */
  public Plan planMissingPrefix(SegmentName begin) throws IOException {
    List<SegmentName> names = names();
    if (names.isEmpty() || names.get(0).firstIndex() <= begin.firstIndex()) {
      return null;
    }
    if (begin.firstIndex() == 1) {
      return missing(begin, -1, names.get(0));
    }
    SegmentHeader next = SegmentMetadata.inspect(disk, directory, names.get(0), identity).header();
    // Later than it was at the begin, perhaps: then no record is taken for older than it is.
    return next == null ? null : missing(begin, next.logTime(), names.get(0));
  }

  /** The file in front of another is gone, or several are. */
  private Plan missing(SegmentName name, long logTime, SegmentName next) throws IOException {
    SegmentReport nothing =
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
            EpochTable.EMPTY,
            new SegmentReport.Sums(0, 0, 0, 0, -1, -1, -1, -1),
            null,
            false,
            null);
    return closed(nothing, new SegmentHeader(identity, name, logTime), next);
  }

  /** The head that a segment was begun with; null if the log time in it is not known. */
  private SegmentHeader headOf(SegmentName name, SegmentName before) throws IOException {
    if (before == null) {
      return name.firstIndex() == 1 ? new SegmentHeader(identity, name, -1) : null;
    }
    SegmentFooter.At end = SegmentMetadata.inspect(disk, directory, before, identity).end();
    return end == null ? null : new SegmentHeader(identity, name, end.footer().lastLogTime());
  }

  private Plan closed(SegmentReport report, SegmentHeader header, SegmentName next)
      throws IOException {
    SegmentFooter footer = report.footer();
    // Where the next file is gone, the footer alone says where this one ends.
    boolean byFoot = next == null || footer != null && footer.lastIndex() + 1 < next.firstIndex();
    long nextIndex = byFoot ? footer.lastIndex() + 1 : next.firstIndex();
    long nextOffset = byFoot ? footer.nextOffset() : next.baseOffset();
    List<Gap> gaps = gaps(report, nextIndex, nextOffset);
    long witness = 0;
    long term = 0;
    if (!gaps.isEmpty()) {
      term = next == null ? 0 : firstTerm(next);
      witness = term == 0 ? 0 : next.firstIndex();
      ValidRange behind = rangeBehind(report, gaps.get(gaps.size() - 1));
      if (witness == 0 && behind != null) {
        witness = behind.firstIndex();
        term = report.epochs().termAt(witness);
      }
    }
    return new Plan(report, header, gaps, nextIndex, nextOffset, witness, term, false);
  }

  /** Behind its last readable batch nobody knows what has to be there. */
  private static Plan newest(SegmentReport report, SegmentHeader header) {
    List<ValidRange> valid = report.valid();
    if (valid.isEmpty()) {
      SegmentName name = report.name();
      return new Plan(report, header, List.of(), name.firstIndex(), name.baseOffset(), 0, 0, true);
    }
    ValidRange last = valid.get(valid.size() - 1);
    List<Gap> gaps = gaps(report, last.nextIndex(), last.nextOffset());
    return new Plan(
        report,
        header,
        gaps,
        last.nextIndex(),
        last.nextOffset(),
        last.firstIndex(),
        report.epochs().termAt(last.firstIndex()),
        true);
  }

  private static ValidRange rangeBehind(SegmentReport report, Gap gap) {
    return report.valid().stream()
        .filter(range -> range.firstIndex() >= gap.nextIndex())
        .findFirst()
        .orElse(null);
  }

  /** Term of the first entry of a segment, 0 if it cannot be read. */
  private long firstTerm(SegmentName name) throws IOException {
    SegmentMetadata.inspect(disk, directory, name, identity);
    try (SegmentReader walk =
        SegmentReader.open(
            disk, name.log(directory), SegmentReading.whole(bytes -> {}, batch -> -1))) {
      StoredBatch batch = walk.next();
      while (batch != null && batch.kind() == StoredBatch.Kind.HEADER) {
        batch = walk.next();
      }
      return batch == null || batch.kind() != StoredBatch.Kind.ENTRY ? 0 : batch.term();
    }
  }

  private static List<Gap> gaps(SegmentReport report, long nextIndex, long nextOffset) {
    List<Gap> gaps = new ArrayList<>();
    long index = report.name().firstIndex();
    long offset = report.name().baseOffset();
    for (ValidRange range : report.valid()) {
      if (range.firstIndex() < index || range.nextIndex() > nextIndex) {
        // What was read contradicts itself or the segment behind: none of it is believed.
        return List.of(
            new Gap(report.name().firstIndex(), nextIndex, report.name().baseOffset(), nextOffset));
      }
      if (range.firstIndex() > index) {
        gaps.add(new Gap(index, range.firstIndex(), offset, range.firstOffset()));
      }
      index = range.nextIndex();
      offset = range.nextOffset();
    }
    if (index < nextIndex) {
      gaps.add(new Gap(index, nextIndex, offset, nextOffset));
    }
    return gaps;
  }

  /** All entries of a segment as one gap: when those that were believed do not fit together. */
  public static Plan refetchAll(Plan plan) {
    SegmentName name = plan.report().name();
    Gap all = new Gap(name.firstIndex(), plan.nextIndex(), name.baseOffset(), plan.nextOffset());
    return new Plan(
        plan.report(),
        plan.header(),
        List.of(all),
        plan.nextIndex(),
        plan.nextOffset(),
        plan.witnessIndex() >= plan.nextIndex() ? plan.witnessIndex() : 0,
        plan.witnessTerm(),
        plan.open());
  }

  /** As if the segment ended before an entry: for somebody who gives up what follows. */
  public static Plan endingBefore(Plan plan, Gap lost) {
    return new Plan(
        plan.report(),
        plan.header(),
        plan.gaps().stream().filter(gap -> gap.nextIndex() <= lost.firstIndex()).toList(),
        lost.firstIndex(),
        lost.firstOffset(),
        plan.witnessIndex(),
        plan.witnessTerm(),
        false);
  }

  /**
   * Writes the segment anew and puts it in the place of the old one. Of files that are gone one is
   * written, as large as a segment gets; the next look finds the rest.
   *
   * @return null, or why the result is not what the segment was; then nothing was changed
   */
  public String rebuild(Plan plan, EntrySource missing) throws IOException, InterruptedException {
    return rewrite.rebuild(plan, missing);
  }
}
