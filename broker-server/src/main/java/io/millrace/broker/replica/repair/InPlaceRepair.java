package io.millrace.broker.replica.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.repair.CorruptLog;
import io.millrace.broker.log.repair.LogSalvage;
import io.millrace.broker.log.repair.SegmentRepair;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.raft.ReplicaSpec;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A replica inside whose log entries cannot be read, and nothing else is wrong with it: with the
 * same entries from any other one it is what it was. What nobody has any more is given up when an
 * operator says so, and only then.
 *
 * <p>Owns: the files of the damaged log while others read them. Threads: one refill's; {@link
 * #shown} from any.
 *
 * <p>Durability: the health in the votes files says how far it is. Killed at any point, the next
 * process comes to the same end.
 */
final class InPlaceRepair {

  private static final Logger LOG = LoggerFactory.getLogger(InPlaceRepair.class);

  /** How an attempt ended. */
  enum Outcome {
    /** Every segment is whole: the log can be opened. */
    REPAIRED,
    /** The health is another one now, or another place is damaged. */
    CHANGED,
    /** It can be tried again later; the status says what for. */
    WAIT
  }

  private final Disk disk;
  private final HardStateStore votes;
  private final ReplicaSpec spec;
  private final LogListener listener;
  private final LogSalvage salvage;
  private final RangeRepair rangeRepair;
  private final Throttler pacer;
  private final ResyncStatus status;

  /** What others may read while the log cannot be opened; written by the refill's thread. */
  private volatile CorruptLog damagedLog;

  private long damagedLogSuspect;

  InPlaceRepair(
      Disk disk,
      HardStateStore votes,
      ReplicaSpec spec,
      LogListener listener,
      LogSalvage salvage,
      RangeRepair rangeRepair,
      Throttler pacer,
      ResyncStatus status) {
    this.disk = disk;
    this.votes = votes;
    this.spec = spec;
    this.listener = listener;
    this.salvage = salvage;
    this.rangeRepair = rangeRepair;
    this.pacer = pacer;
    this.status = status;
  }

  private boolean lossPermitted() {
    return votes.state(spec.groupId()).lossPermittedFrom() != HardState.NO_LOSS;
  }

  /**
   * Goes as far as it can.
   *
   * @param fsyncFailed an fsync of the log failed as well
   * @param withoutSilent who does not answer is lost for good
   */
  Outcome attempt(boolean fsyncFailed, boolean withoutSilent)
      throws IOException, InterruptedException {
    status.step("checks its own log");
    if (fsyncFailed) {
      return copyInstead("an fsync failed as well");
    }
    HardState state = votes.state(spec.groupId());
    long index = state.corruptIndex();
    showToOthers(index);
    switch (rangeRepair.attempt(index, withoutSilent)) {
      case REPAIRED -> {
        status.fromBroker(rangeRepair.fromBroker());
        LOG.info("{}: {}", spec.name(), rangeRepair.reason());
      }
      case NOTHING_WRONG -> {
        long other = firstDamaged();
        if (other != 0) {
          votes.saveCorruption(spec.groupId(), other, state.reason());
          return Outcome.CHANGED;
        }
      }
      case WAIT -> {
        status.step("waits: " + rangeRepair.reason());
        return Outcome.WAIT; // Whatever may be lost: they could have it.
      }
      case IMPOSSIBLE -> {
        if (rangeRepair.isLeaderThere()) {
          return copyInstead(rangeRepair.reason());
        }
        if (lossPermitted()) {
          return giveUp(index);
        }
        status.step("waits for a leader or for an operator: " + rangeRepair.reason());
        return Outcome.WAIT;
      }
    }
    close();
    return Outcome.REPAIRED;
  }

  /** From here on it is not the log that it was, and needs all that a leader has. */
  Outcome copyInstead(String why) throws IOException {
    close();
    LOG.warn("{}: not repaired in place: {}", spec.name(), why);
    votes.saveHealth(spec.groupId(), StoredHealth.STORED_NO_VOTE, why);
    return Outcome.CHANGED;
  }

  /** First entry of a segment that is not whole, 0 = every segment is. */
  private long firstDamaged() throws IOException {
    for (long first : rangeRepair.segments()) {
      if (!rangeRepair.isWhole(first)) {
        return first;
      }
    }
    return 0;
  }

  // -------------------------------------------------------------------------------------- giving
  // up

  /**
   * Ends the log before the first entry that nobody has any more. Killed on the way, it is damaged
   * as before, and goes on: what an operator permits is stored.
   */
  private Outcome giveUp(long index) throws IOException, InterruptedException {
    SegmentRepair.Gap lost = rangeRepair.firstLost(index);
    List<Long> segments = rangeRepair.segments();
    if (!isBeginOfUse(lost, index)) {
      return giveUpBegin(index, lost);
    }
    if (lost == null) {
      status.step("waits: another replica has the entries by now");
      return Outcome.WAIT;
    }
    if (lost.firstOffset() < votes.state(spec.groupId()).lossPermittedFrom()) {
      status.step(
          "waits for an operator: only what is in front of offset "
              + lost.firstOffset()
              + " can be kept, see `partition salvage`");
      return Outcome.WAIT;
    }
    close();
    LOG.warn(
        "{}: an operator gives up what stands from entry {} on", spec.name(), lost.firstIndex());
    for (long first : segments) {
      if (first >= lost.firstIndex()) {
        salvage.quarantineFrom(first);
        break;
      }
    }
    if (!segments.contains(lost.firstIndex())) {
      String wrong = rangeRepair.endBefore(lost);
      if (wrong != null) {
        status.step("cannot be salvaged: " + wrong);
        return Outcome.WAIT;
      }
    }
    CheckpointStore.open(disk, spec.directory()).quarantineAbove(lost.firstIndex() - 1);
    votes.saveHealth(
        spec.groupId(),
        StoredHealth.STORED_NO_VOTE,
        "an operator gave up what stood from entry "
            + lost.firstIndex()
            + ", offset "
            + lost.firstOffset()
            + ", on");
    return Outcome.CHANGED;
  }

  /**
   * Whether a log that ends before the damage can be gone on with. Without what left it at its
   * begin, an image of the state has to be there.
   */
  private boolean isBeginOfUse(SegmentRepair.Gap lost, long index) throws IOException {
    if (lost == null) {
      return rangeRepair.hasHead(index); // Without one not even the begin can be read.
    }
    long first = rangeRepair.segments().get(0);
    return lost.firstIndex() > first
        && (first == 1 || checkpoints().stream().anyMatch(c -> c.getIndex() < lost.firstIndex()));
  }

  private List<Checkpoint> checkpoints() throws IOException {
    return CheckpointStore.open(disk, spec.directory()).checkpoints();
  }

  /**
   * The first segment behind a damaged entry with which the log can begin, because a checkpoint
   * holds all that it needs of what stood before; null if there is none.
   */
  private SegmentName beginBehind(long index) throws IOException {
    long known = checkpoints().stream().mapToLong(Checkpoint::getIndex).max().orElse(0);
    return salvage.segments().stream()
        .filter(each -> each.firstIndex() > index && each.firstIndex() <= known + 1)
        .findFirst()
        .orElse(null);
  }

  /**
   * Lets the log begin behind the damage. Its end is what it was, so nothing that the replica
   * acknowledged there is touched, and it may vote as soon as all the rest is whole.
   */
  private Outcome giveUpBegin(long index, SegmentRepair.Gap lost) throws IOException {
    SegmentName begin = beginBehind(index);
    if (begin == null) {
      status.step(
          "cannot be salvaged: no checkpoint says what was there before the damage, nor behind it;"
              + " `topic delete` is what remains");
      return Outcome.WAIT;
    }
    HardState state = votes.state(spec.groupId());
    long firstOffset = begin(lost).baseOffset();
    if (state.lossPermittedFrom() > firstOffset) {
      status.step(
          "waits for an operator: only what stands behind the damage can be kept, from offset "
              + begin.baseOffset()
              + " on, with `partition salvage --accept-loss-from "
              + firstOffset
              + "`");
      return Outcome.WAIT;
    }
    close();
    LOG.warn("{}: an operator gives up what stands before {}", spec.name(), begin);
    // First, so that the damaged entry that is spoken of is there whenever this ends.
    votes.saveCorruption(spec.groupId(), begin.firstIndex(), state.reason());
    salvage.quarantineBefore(begin);
    return Outcome.CHANGED;
  }

  /** Where the log began: in front of all segments if what stood there is gone. */
  private SegmentName begin(SegmentRepair.Gap lost) throws IOException {
    SegmentName first = salvage.segments().get(0);
    return lost != null && lost.firstIndex() < first.firstIndex()
        ? new SegmentName(lost.firstOffset(), lost.firstIndex())
        : first;
  }

  /** What could be kept now; null while nothing is known. Asks other brokers. */
  SalvagePlan plan(String step) throws IOException, InterruptedException {
    CorruptLog damaged = damagedLog;
    if (damaged == null) {
      return null;
    }
    long next = damaged.lastIndex() + 1;
    SegmentRepair.Gap lost = rangeRepair.firstLost(damagedLogSuspect);
    if (!isBeginOfUse(lost, damagedLogSuspect)) {
      SegmentName first = begin(lost);
      SegmentName begin = beginBehind(damagedLogSuspect);
      List<SegmentRepair.Gap> gaps = new ArrayList<>(damaged.gaps());
      if (first.firstIndex() < damaged.firstIndex()) {
        gaps.add(0, lost);
      }
      return new SalvagePlan(
          step,
          gaps,
          first.firstIndex(),
          first.baseOffset(),
          begin == null ? 0 : begin.baseOffset(),
          next,
          damaged.logEndOffset());
    }
    return new SalvagePlan(
        step,
        damaged.gaps(),
        lost == null ? next : lost.firstIndex(),
        lost == null ? damaged.logEndOffset() : lost.firstOffset(),
        0,
        next,
        damaged.logEndOffset());
  }

  // ---------------------------------------------------------------------------------- for others

  /** Another replica may lack something else: each can have what the other needs. */
  private void showToOthers(long index) throws IOException {
    if (damagedLog == null || damagedLogSuspect != index) {
      close();
      damagedLog =
          CorruptLog.scan(new LogInspector(disk, spec.directory(), spec.identity(), pacer), index);
      damagedLogSuspect = index;
    }
  }

  /** The log as far as it can be read; null while it is not damaged. */
  ReadableLog shown() {
    return damagedLog;
  }

  /** Others read it no more. */
  void close() {
    CorruptLog open = damagedLog;
    damagedLog = null;
    if (open != null) {
      try {
        open.close();
      } catch (IOException e) {
        LOG.warn("{}: a file was not closed properly", spec.name(), e);
      }
    }
  }
}
