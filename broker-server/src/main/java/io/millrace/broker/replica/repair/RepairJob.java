package io.millrace.broker.replica.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.repair.LogSalvage;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.raft.ReplicaSpec;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.transport.PeerIds;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The refill of one replica: opens its log, copies what it lacks, and lets it take part again.
 *
 * <p>It can be killed at any point. The replica's health says until the last step that it must not
 * vote, and what is in its log by then is where the next start goes on. Entries are appended as a
 * log appends them, so a half-done refill is a log like any other.
 *
 * <p>Owns: the log while it runs. Threads: {@link #attempt} on one at a time; all else from any.
 *
 * <p>Durability: the health becomes OK only after log, checkpoint, sync mark and term are on disk.
 */
final class RepairJob {

  private static final Logger LOG = LoggerFactory.getLogger(RepairJob.class);

  /** What {@link #attempt} gives when nothing is left to do. */
  static final long DONE = -1;

  /** What {@link #attempt} gives when no attempt will ever help. */
  static final long HOPELESS = -2;

  private static final long WAIT_MILLIS = 500;
  private static final long PLAN_WAIT_MILLIS = 5000;
  private static final long FAILED_MILLIS = 3000;

  private final Disk disk;
  private final HardStateStore votes;
  private final ReplicaSpec spec;
  private final RepairPeers peers;
  private final RateThrottler rate;
  private final boolean bootChanged;
  private final LogSalvage salvage;
  private final OwnLog ownLog;
  private final RangeRepair rangeRepair;
  private final InPlaceRepair inPlaceRepair;
  private final EntryCopy entryCopy;
  private final ResyncStatus status = new ResyncStatus();
  private final long leaseNanos;
  private final long stoppedNanos = System.nanoTime();
  private final Supplier<Collection<Integer>> holders;
  private final ReentrantLock lock = new ReentrantLock();
  private volatile boolean cancelled;

  /** Why the last attempt failed; guarded by the lock. */
  private String trouble = "";

  /** An operator says that whoever does not answer is lost for good, and this replica goes on. */
  private volatile boolean alone;

  /**
   * @param failedAbove above this mark nothing may be kept, because an fsync failed; null = none
   *     did
   * @param leaseNanos for so long a leader may count on having heard a majority
   * @param holders brokers that have or shall have a replica of the group; empty = not known
   */
  RepairJob(
      Disk disk,
      HardStateStore votes,
      ReplicaSpec spec,
      LogListener listener,
      RecoveryPoint failedAbove,
      RepairPeers peers,
      DiskSpace diskSpace,
      RateThrottler rate,
      boolean bootChanged,
      long leaseNanos,
      Supplier<Collection<Integer>> holders) {
    this.disk = disk;
    this.votes = votes;
    this.spec = spec;
    this.peers = peers;
    this.rate = rate;
    this.bootChanged = bootChanged;
    this.leaseNanos = leaseNanos;
    this.holders = holders;
    this.salvage =
        new LogSalvage(new LogInspector(disk, spec.directory(), spec.identity(), this::pace));
    this.ownLog = new OwnLog(disk, votes, spec, listener, salvage, failedAbove);
    this.rangeRepair =
        new RangeRepair(disk, spec, listener, this::pace, peers, diskSpace, this::others);
    this.inPlaceRepair =
        new InPlaceRepair(disk, votes, spec, listener, salvage, rangeRepair, this::pace, status);
    this.entryCopy = new EntryCopy(disk, spec.name(), peers, diskSpace, this::pace, status);
  }

  /** An operator has decided that what nobody can read any more is lost. */
  private boolean lossPermitted() {
    return votes.state(spec.groupId()).lossPermittedFrom() != HardState.NO_LOSS;
  }

  boolean joins() {
    return votes.state(spec.groupId()).health() == StoredHealth.STORED_JOINS;
  }

  /** Those that are to be asked, members of the group as it is now. */
  private TreeSet<Integer> others() {
    TreeSet<Integer> others = new TreeSet<>(holders.get());
    if (others.isEmpty()) {
      spec.initialVoters().forEach(peer -> others.add(PeerIds.brokerOf(peer)));
    }
    others.remove(PeerIds.brokerOf(spec.self()));
    return others;
  }

  /**
   * Goes as far as it can.
   *
   * @return milliseconds after which it is worth another attempt, {@link #DONE} or {@link
   *     #HOPELESS}
   */
  long attempt() {
    lock.lock();
    try {
      if (cancelled) {
        return HOPELESS;
      }
      if (ownLog.get() == null) {
        rangeRepair.finishInterrupted();
        if (votes.state(spec.groupId()).health() == StoredHealth.STORED_DAMAGED) {
          return repairInPlace();
        }
        status.step("checks its own log");
        ownLog.open();
      }
      return copyWhatIsMissing() ? finish() : WAIT_MILLIS;
    } catch (LogFormatException e) {
      status.step(e.getMessage());
      return HOPELESS;
    } catch (SourceChangedException e) {
      LOG.info("{}: refill begins again: {}", spec.name(), e.getMessage());
      status.step(e.getMessage());
      return WAIT_MILLIS;
    } catch (IOException | RuntimeException | Error e) {
      // But for its numbers, such as how many bytes are free.
      String kind = e.toString().replaceAll("[0-9]+", "");
      if (!cancelled && !kind.equals(trouble)) {
        // Once: a full disk can last, and a log that tells of it takes room.
        LOG.warn("{}: refill stopped and is tried again", spec.name(), e);
        trouble = kind;
      }
      status.step("stopped and is tried again: " + e.getMessage());
      ownLog.closeAfterFailure();
      return FAILED_MILLIS;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return HOPELESS;
    } finally {
      lock.unlock();
    }
  }

  // -------------------------------------------------------------------------------------- opening

  private long repairInPlace() throws IOException, InterruptedException {
    HardState state = votes.state(spec.groupId());
    return switch (inPlaceRepair.attempt(ownLog.inDoubt(), alone)) {
      case REPAIRED -> openRepaired(state);
      case CHANGED -> 0;
      case WAIT -> WAIT_MILLIS;
    };
  }

  /** It is what it was, so it may take part again at once, unless something else is wrong. */
  private long openRepaired(HardState state) throws IOException {
    try {
      ownLog.openRepaired(bootChanged);
    } catch (CorruptLogException e) {
      String why = "damaged log: " + e.getMessage();
      if (e.firstIndex() == state.corruptIndex()) {
        inPlaceRepair.copyInstead(why);
      } else {
        votes.saveCorruption(spec.groupId(), e.firstIndex(), why);
      }
      return 0;
    }
    if (ownLog.get().recovery().truncatedAfterSyncFailure()
        && spec.logConfig().fsync() != FsyncPolicy.ALWAYS) {
      votes.saveHealth(
          spec.groupId(), StoredHealth.STORED_SUSPECT, "an fsync failed, and the log was cut back");
      return 0;
    }
    return finish();
  }

  /**
   * What an operator can choose now. Asks other brokers; null while the refill has something to do.
   */
  SalvagePlan salvagePlan() throws IOException, InterruptedException {
    if (!lock.tryLock(PLAN_WAIT_MILLIS, TimeUnit.MILLISECONDS)) {
      return null;
    }
    try {
      PartitionLog log = ownLog.get();
      if (log != null) {
        long next = log.lastIndex() + 1;
        return new SalvagePlan(
            stepText(), List.of(), next, log.logEndOffset(), 0, next, log.logEndOffset());
      }
      return inPlaceRepair.plan(stepText());
    } finally {
      lock.unlock();
    }
  }

  /**
   * What nobody can read any more may be given up, at most from an offset on: until the replica is
   * sound, whatever happens to this broker meanwhile. Durable on return.
   */
  void permitLoss(long fromOffset) throws IOException {
    LOG.warn("{}: an operator permits loss from offset {} on", spec.name(), fromOffset);
    votes.savePermittedLoss(spec.groupId(), fromOffset);
  }

  /**
   * An operator says that the replicas which do not answer are lost for good: this one goes on with
   * what it has. Forgotten when this broker ends; what it permits is not.
   */
  void goOnAlone() throws IOException {
    if (!lossPermitted()) {
      permitLoss(0);
    }
    alone = true;
  }

  private void pace(long bytes) throws IOException {
    if (cancelled) {
      throw new IOException("the refill is over");
    }
    rate.await(bytes, () -> cancelled);
  }

  // -------------------------------------------------------------------------------------- copying

  /** False while there is nobody to copy from. */
  private boolean copyWhatIsMissing() throws IOException, InterruptedException {
    if (alone) {
      return goOnAsItIs();
    }
    ResyncPlanner.LocalLog own = own();
    TreeSet<Integer> otherVoters = others();
    List<PeerLog> answers = new ArrayList<>(peers.states(spec.name(), otherVoters));
    // They are no members, and what they lack nobody has lost.
    answers.stream().filter(PeerLog::joining).forEach(each -> otherVoters.remove(each.broker()));
    answers.removeIf(PeerLog::joining);
    boolean lossPermitted = lossPermitted();
    ResyncPlanner.Choice choice =
        lossPermitted
            ? ResyncPlanner.chooseAfterLoss(own, otherVoters, answers)
            : ResyncPlanner.choose(own, otherVoters, answers);
    if (lossPermitted && !isLossWithinLimit(choice)) {
      status.fromBroker(0);
      return false;
    }
    if (joins() && (choice.source() == null || !choice.source().leader())) {
      status.step("waits for a leader to join");
      status.fromBroker(0);
      return false;
    }
    if (choice.complete()) {
      return !lossPermitted || goOnAsItIs();
    }
    PeerLog source = choice.source();
    if (source == null) {
      status.step("waits: " + choice.reason());
      status.fromBroker(0);
      return false;
    }
    status.step("copies");
    status.fromBroker(source.broker());
    makeRoom(own, source);
    PartitionLog log = ownLog.get();
    entryCopy.copyTo(log, source, source.lastIndex());
    entryCopy.takeCheckpoint(log, source);
    if (lossPermitted) {
      salvage.acceptLossBefore(log.firstIndex());
    }
    return true;
  }

  /** What was given up may be what checkpoints speak of, and what moved the begin of the log. */
  private boolean goOnAsItIs() throws IOException {
    PartitionLog log = ownLog.get();
    CheckpointStore.open(disk, spec.directory()).quarantineAbove(log.lastIndex());
    salvage.acceptLossBefore(log.firstIndex());
    return true;
  }

  /** Nobody said that more may be lost than what stands behind the offset that was named. */
  private boolean isLossWithinLimit(ResyncPlanner.Choice choice) {
    long end;
    if (choice.complete()) {
      end = ownLog.get().logEndOffset();
    } else if (choice.source() != null && !choice.source().leader()) {
      end = choice.source().logEndOffset();
    } else {
      return true; // A leader has all that counts, or nothing is decided yet.
    }
    long from = votes.state(spec.groupId()).lossPermittedFrom();
    if (end < from) {
      status.step(
          "waits for an operator: only what is in front of offset "
              + end
              + " can be kept, see `partition salvage`");
    }
    return end >= from;
  }

  private ResyncPlanner.LocalLog own() throws IOException {
    PartitionLog log = ownLog.get();
    Checkpoint newest =
        CheckpointStore.open(disk, spec.directory()).checkpoints().stream()
            .filter(each -> ReplicaSource.matches(each, log))
            .findFirst()
            .orElse(null);
    return new ResyncPlanner.LocalLog(
        PeerIds.brokerOf(spec.self()),
        joins() || votes.state(spec.groupId()).health() == StoredHealth.STORED_SUSPECT,
        votes.state(spec.groupId()).term(),
        System.nanoTime() - stoppedNanos > leaseNanos,
        log.firstIndex(),
        log.lastIndex(),
        ReplicaSource.lastTerm(log, newest),
        log.epochs());
  }

  /** Removes what the source does not have, so that the log can be continued. */
  private void makeRoom(ResyncPlanner.LocalLog own, PeerLog source) throws IOException {
    PartitionLog log = ownLog.get();
    long keep = ResyncPlanner.lastCommonIndex(own, source);
    boolean anew = ResyncPlanner.needsReset(own, source, keep);
    CheckpointStore.open(disk, spec.directory()).quarantineAbove(anew ? -1 : keep);
    if (anew && isEmptyAt(source.firstIndex(), source.firstOffset())) {
      LOG.debug("{}: an earlier attempt has made room", spec.name());
    } else if (anew) {
      LOG.info(
          "{}: the log begins anew at entry {}, where that of broker {} begins",
          spec.name(),
          source.firstIndex(),
          source.broker());
      Path old = log.reset(source.firstIndex(), source.firstOffset());
      if (old != null && ResyncPlanner.isOutdated(own, source)) {
        delete(old);
      }
    } else if (keep < log.lastIndex()) {
      LOG.warn(
          "{}: its entries {} to {} are not those of broker {}",
          spec.name(),
          keep + 1,
          log.lastIndex(),
          source.broker());
      if (own.intact()) {
        log.truncateSuffix(keep); // A tail that was never committed, as in any change of leaders.
      } else {
        ownLog.setAsideFrom(keep + 1);
      }
    }
  }

  private boolean isEmptyAt(long index, long offset) {
    PartitionLog log = ownLog.get();
    return log.lastIndex() < log.firstIndex()
        && log.firstIndex() == index
        && log.logEndOffset() == offset;
  }

  private void delete(Path aside) throws IOException {
    for (Path file : disk.list(aside)) {
      disk.delete(file);
    }
    disk.delete(aside);
    disk.syncDirectory(spec.directory());
  }

  // ------------------------------------------------------------------------------------ finishing

  private long finish() throws IOException {
    PartitionLog log = ownLog.get();
    log.sync();
    RecoveryPoint mark = log.recoveryPoint();
    long lastTerm = own().lastTerm();
    long lastIndex = log.lastIndex();
    ownLog.close();
    if (ownLog.inDoubt()) {
      throw new IOException("an fsync failed, so what it covered is copied again");
    }
    HardState state = votes.state(spec.groupId());
    if (state.term() < lastTerm) {
      // It has not voted in a term that it has not seen.
      votes.saveVote(spec.groupId(), lastTerm, "");
    }
    votes.saveRecoveryPoints(Map.of(spec.groupId(), mark));
    votes.saveHealth(spec.groupId(), StoredHealth.STORED_OK, "");
    LOG.info(
        "{}: refilled to entry {} of term {}, {} bytes copied",
        spec.name(),
        lastIndex,
        lastTerm,
        status.copiedBytes());
    return DONE;
  }

  /** Ends the refill where it is; returns when the log is closed. */
  void cancel() {
    cancelled = true;
    peers.cancel();
    lock.lock();
    try {
      inPlaceRepair.close();
      ownLog.close();
    } finally {
      lock.unlock();
    }
  }

  // --------------------------------------------------------------------------------------- status

  RefillProgress progress() {
    PartitionLog open = ownLog.get();
    return new RefillProgress(
        stepText(),
        status.fromBroker(),
        open == null ? 0 : open.lastIndex() + 1,
        status.target(),
        status.copiedBytes());
  }

  private String stepText() {
    long from = votes.state(spec.groupId()).lossPermittedFrom();
    return from == HardState.NO_LOSS
        ? status.step()
        : status.step() + " (loss is permitted from offset " + from + " on)";
  }

  /** What others may copy, null while the log is not open. */
  ReplicaSource.Source asSource() {
    PartitionLog whole = ownLog.get();
    ReadableLog open = whole != null ? whole : inPlaceRepair.shown();
    if (open == null) {
      return null;
    }
    HardState state = votes.state(spec.groupId());
    return new ReplicaSource.Source(
        spec.self().toString(),
        state.health() == StoredHealth.STORED_JOINS,
        0,
        0,
        open,
        false,
        state.health() == StoredHealth.STORED_SUSPECT,
        state.term(),
        0,
        open.lastIndex(),
        failure -> LOG.warn("{}: cannot be read for another broker", spec.name(), failure));
  }
}
