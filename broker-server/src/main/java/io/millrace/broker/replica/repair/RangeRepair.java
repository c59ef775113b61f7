package io.millrace.broker.replica.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.repair.SegmentRepair;
import io.millrace.broker.log.repair.SegmentRepair.Gap;
import io.millrace.broker.log.repair.SegmentRepair.Plan;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.raft.ReplicaSpec;
import io.millrace.protocol.message.ReplicaFetchRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.Supplier;

/**
 * Gets entries that cannot be read any more from another replica and puts them where they were.
 *
 * <p>Any replica will do, leader or not, that has an entry behind the damage with the same index
 * and term: then it has the same entries before it, too (Raft, Log Matching), whoever leads and
 * whatever is committed. So no majority is needed for it, and the log is afterwards what it was:
 * nothing that this replica ever acknowledged or voted for is touched.
 *
 * <p>Threads: one refill's. Durability: see {@link SegmentRepair}.
 */
final class RangeRepair {

  private static final int PART_BYTES = 1 << 20;

  /** With which every log began. */
  private static final SegmentName FIRST = new SegmentName(0, 1);

  /** How an attempt ended. */
  enum Result {
    REPAIRED,
    /** The segment is whole. */
    NOTHING_WRONG,
    /** Nobody that can be reached now has the entries, or there is no room for them. */
    WAIT,
    /** It cannot be shown who has the entries, or nobody has them. */
    IMPOSSIBLE
  }

  private final ReplicaSpec spec;
  private final SegmentRepair repair;
  private final Throttler pacer;
  private final RepairPeers peers;
  private final DiskSpace diskSpace;
  private final Supplier<TreeSet<Integer>> others;
  private String reason = "";
  private int fromBroker;
  private boolean leaderThere;

  RangeRepair(
      Disk disk,
      ReplicaSpec spec,
      LogListener listener,
      Throttler pacer,
      RepairPeers peers,
      DiskSpace diskSpace,
      Supplier<TreeSet<Integer>> others) {
    this.spec = spec;
    this.pacer = pacer;
    this.peers = peers;
    this.diskSpace = diskSpace;
    this.others = others;
    this.repair =
        new SegmentRepair(
            new LogInspector(disk, spec.directory(), spec.identity(), pacer),
            spec.logConfig().segmentBytes());
  }

  void finishInterrupted() throws IOException {
    repair.finishInterrupted();
  }

  /** First indexes of the segments that are there. */
  List<Long> segments() throws IOException {
    return repair.segments();
  }

  /** What was done or is waited for, in words. */
  String reason() {
    return reason;
  }

  /** Broker that gave entries last, 0 = none. */
  int fromBroker() {
    return fromBroker;
  }

  /** Whether a leader answered at the last attempt. */
  boolean isLeaderThere() {
    return leaderThere;
  }

  /** Whether the segment that has to hold an entry is whole. */
  boolean isWhole(long index) throws IOException {
    Plan found = repair.plan(index);
    return found != null && found.isIntact();
  }

  /** Whether it is known how the segment begins that has to hold an entry. */
  boolean hasHead(long index) throws IOException {
    Plan found = repair.plan(index);
    return found != null && found.header() != null;
  }

  /** The segment of an entry, also if it is gone and stood in front of all that are there. */
  private Plan look(long index, List<PeerLog> answers) throws IOException {
    Plan found = repair.plan(index);
    if (found != null) {
      return found;
    }
    SegmentName earliest =
        answers.stream()
            .filter(PeerLog::present)
            .min(Comparator.comparingLong(PeerLog::firstIndex))
            .map(each -> new SegmentName(each.firstOffset(), each.firstIndex()))
            .orElse(FIRST);
    found = repair.planMissingPrefix(earliest);
    // If nobody has more in front, it is not known what stood there: at most all.
    return found != null ? found : repair.planMissingPrefix(FIRST);
  }

  /**
   * Goes as far as it can.
   *
   * @param withoutSilent who does not answer is lost for good
   */
  Result attempt(long index, boolean withoutSilent) throws IOException, InterruptedException {
    List<PeerLog> answers = peers.states(spec.name(), others.get());
    leaderThere = answers.stream().anyMatch(each -> each.present() && each.leader());
    Plan found = look(index, answers);
    if (found == null || found.header() == null) {
      reason = "the segment of entry " + index + " is not there, or not even its begin";
      return Result.IMPOSSIBLE;
    }
    if (found.isIntact()) {
      return Result.NOTHING_WRONG;
    }
    String wrong = "";
    for (Plan each : List.of(found, SegmentRepair.refetchAll(found))) {
      Map<Gap, PeerLog> sources = sourcesOf(each, answers);
      if (sources.size() == each.gaps().size() && each.isRepairable()) {
        if (!hasRoomFor(each)) {
          reason = "the disk is full, " + diskSpace.freeBytes() + " bytes are free";
          return Result.WAIT;
        }
        wrong = repair.rebuild(each, new Fetched(each, sources));
        if (wrong == null) {
          reason = each.gaps() + " repaired from broker " + text(brokersOf(sources));
          return Result.REPAIRED;
        }
      }
    }
    TreeSet<Integer> silent = new TreeSet<>(others.get());
    answers.forEach(each -> silent.remove(each.broker()));
    if (found.gaps().isEmpty()) {
      reason = "what stands behind entry " + (found.nextIndex() - 1) + " cannot be read";
      return Result.IMPOSSIBLE;
    }
    reason =
        found.gaps()
            + " cannot be read, and no replica that answers can be shown to have them"
            + (wrong.isEmpty() ? "" : " (" + wrong + ")")
            + (silent.isEmpty() ? "" : "; no answer from broker " + text(silent));
    return leaderThere || silent.isEmpty() || withoutSilent ? Result.IMPOSSIBLE : Result.WAIT;
  }

  /** It is written beside the old file; with less room left the whole broker would suffer. */
  private boolean hasRoomFor(Plan found) {
    long size = found.report().fileBytes();
    long bytes = size == 0 ? spec.logConfig().segmentBytes() : size;
    return diskSpace.freeBytes() - bytes >= diskSpace.limits().criticalBytes();
  }

  private static String text(Collection<Integer> brokers) {
    return brokers.toString().replaceAll("[\\[\\]]", "");
  }

  /**
   * The first entries that nobody who answers can be shown to have, and nothing that stands behind
   * them can be kept.
   *
   * @return null if there are none
   */
  Gap firstLost(long index) throws IOException, InterruptedException {
    List<PeerLog> answers = peers.states(spec.name(), others.get());
    Plan found = look(index, answers);
    if (found == null || found.header() == null) {
      return null;
    }
    Map<Gap, PeerLog> sources = sourcesOf(found, answers);
    for (Gap gap : found.gaps()) {
      if (!sources.containsKey(gap)) {
        return gap;
      }
    }
    return found.gaps().isEmpty() && !found.isIntact()
        ? new Gap(found.nextIndex(), found.nextIndex(), found.nextOffset(), found.nextOffset())
        : null;
  }

  /**
   * Ends the segment of a lost entry before it, with the gaps in front of it filled. What stood
   * there is set aside.
   *
   * @return null, or why it cannot be done
   */
  String endBefore(Gap lost) throws IOException, InterruptedException {
    Plan found =
        repair.plan(
            lost.firstIndex() == lost.nextIndex() ? lost.firstIndex() - 1 : lost.firstIndex());
    if (found == null || found.header() == null) {
      return "the segment of entry " + lost.firstIndex() + " is not there";
    }
    Plan kept = SegmentRepair.endingBefore(found, lost);
    Map<Gap, PeerLog> sources = sourcesOf(kept, peers.states(spec.name(), others.get()));
    return sources.size() < kept.gaps().size()
        ? "no replica that answers has " + kept.gaps()
        : repair.rebuild(kept, new Fetched(kept, sources));
  }

  private static TreeSet<Integer> brokersOf(Map<Gap, PeerLog> sources) {
    TreeSet<Integer> brokers = new TreeSet<>();
    sources.values().forEach(each -> brokers.add(each.broker()));
    return brokers;
  }

  /** For each gap a replica that has the same entries and can read them, if there is one. */
  private static Map<Gap, PeerLog> sourcesOf(Plan found, List<PeerLog> answers) {
    Map<Gap, PeerLog> sources = new LinkedHashMap<>();
    long witness = found.witnessIndex();
    for (Gap gap : found.gaps()) {
      answers.stream()
          .filter(each -> witness != 0 && each.present())
          .filter(each -> each.canRead(witness, witness + 1))
          .filter(each -> each.terms().termAt(witness) == found.witnessTerm())
          .filter(each -> each.canRead(gap.firstIndex(), gap.nextIndex()))
          .findFirst()
          .ifPresent(each -> sources.put(gap, each));
    }
    return sources;
  }

  /** Entries of the gaps, asked for in parts, one gap after the other. */
  private final class Fetched implements SegmentRepair.EntrySource {

    private final Plan found;
    private final Map<Gap, PeerLog> sources;
    private List<BatchEntry> part = List.of();
    private long nextOffset;

    Fetched(Plan found, Map<Gap, PeerLog> sources) {
      this.found = found;
      this.sources = sources;
    }

    @Override
    public ByteBuffer batch(long index) throws IOException, InterruptedException {
      Gap gap =
          found.gaps().stream()
              .filter(each -> each.firstIndex() <= index && index < each.nextIndex())
              .findFirst()
              .orElseThrow();
      PeerLog source = sources.get(gap);
      fromBroker = source.broker();
      if (index == gap.firstIndex()) {
        nextOffset = gap.firstOffset();
        part = List.of();
      }
      if (part.isEmpty() || part.get(part.size() - 1).index() < index) {
        part = fetch(source, index);
      }
      BatchEntry entry = part.get((int) (index - part.get(0).index()));
      if (entry.term() != source.terms().termAt(index)) {
        throw new IOException(
            "entry " + index + " from broker " + source.broker() + " has term " + entry.term());
      }
      nextOffset = EntryCopy.nextOffset(entry.batch(), nextOffset);
      return entry.batch().duplicate();
    }

    private List<BatchEntry> fetch(PeerLog source, long index)
        throws IOException, InterruptedException {
      RepairPeers.Entries entries =
          peers.fetch(
              source.broker(),
              ReplicaFetchRequest.newBuilder()
                  .setGroup(spec.name())
                  .setFromIndex(index)
                  .setPreviousTerm(
                      index == source.firstIndex() ? 0 : source.terms().termAt(index - 1))
                  .setLeaderTerm(source.leader() ? source.term() : 0)
                  .setMaxBytes(PART_BYTES)
                  .build());
      if (entries.changed() || entries.entries() == 0) {
        throw new IOException("broker " + source.broker() + " no longer has entry " + index);
      }
      pacer.beforeRead(entries.batches().remaining());
      return EntryCopy.parse(source, index, entries, nextOffset);
    }
  }
}
