package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Status;
import io.millrace.broker.raft.RaftMember;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Changes the configuration of each Raft group that this broker leads until it matches the target
 * in the metadata. Every step is derived from those two, so a new leader can continue a change.
 *
 * <p>Before its first step in a term, the driver commits a claim and waits until the local metadata
 * contains it. The claim fences reports from older leaders and proves that the local metadata is
 * recent.
 *
 * <p>{@link #pass} runs on one thread and blocks for a bounded time. Failed steps are retried.
 */
public final class MembershipDriver {

  static final long BUSY_MILLIS = 200;
  static final long IDLE_MILLIS = 10_000;
  static final long FAILED_PAUSE_MILLIS = 1000;
  static final long NO_OP_INTERVAL_MILLIS = 1000;
  static final long COMMAND_MILLIS = 5000;
  static final long QUERY_TIMEOUT_MILLIS = 3000;

  /** Maximum number of Raft groups handled in one pass. */
  static final int BATCH_SIZE = 64;

  private static final Logger LOG = LoggerFactory.getLogger(MembershipDriver.class);

  private final int self;
  private final MetadataService metadata;
  private final LedRaftGroups raftGroups;
  private final Predicate<MetadataState> caughtUp;
  private final LongSupplier nowMillis;
  private final Map<RaftGroupId, Started> inFlight = new HashMap<>();
  private final Map<RaftGroupId, Long> pausedUntil = new HashMap<>();
  private final Map<RaftGroupId, String> progress = new TreeMap<>();
  private RaftGroupId lastOfPass = RaftGroupId.METADATA;

  /**
   * Creates a driver.
   *
   * @param caughtUp whether a state contains everything committed before this process started
   */
  public MembershipDriver(
      int localBrokerId,
      MetadataService metadata,
      LedRaftGroups raftGroups,
      Predicate<MetadataState> caughtUp,
      LongSupplier nowMillis) {
    self = localBrokerId;
    this.metadata = metadata;
    this.raftGroups = raftGroups;
    this.caughtUp = caughtUp;
    this.nowMillis = nowMillis;
  }

  private record Work(RaftGroupId key, LedRaftGroups.LeaderState leader, PartitionEntry target) {}

  /** A step in flight. It is abandoned when the term changes. */
  private record Started(long term, long sinceMillis, CompletableFuture<Status> outcome) {}

  /**
   * Takes the next step for each group, and returns the delay until the next pass in milliseconds.
   */
  public long pass() throws InterruptedException {
    MetadataState state = metadata.state();
    boolean recovering = runUnsafeRecoveries(state);
    List<Work> pending = pendingWork(state);
    Set<RaftGroupId> keys = new TreeSet<>();
    pending.forEach(work -> keys.add(work.key()));
    progress.keySet().retainAll(keys);
    pausedUntil.keySet().retainAll(keys);
    inFlight.keySet().retainAll(keys);
    List<Work> batch = nextBatch(pending);
    List<Work> claimed = claim(batch);
    Map<RaftGroupId, CompletableFuture<List<LedRaftGroups.MemberState>>> queries =
        new LinkedHashMap<>();
    for (Work work : claimed) {
      if (isDue(work)) {
        queries.put(work.key(), raftGroups.queryMembers(work.key(), brokersOf(work)));
      }
    }
    long deadline =
        Platform.current().nanoTime() + TimeUnit.MILLISECONDS.toNanos(QUERY_TIMEOUT_MILLIS);
    for (Work work : claimed) {
      CompletableFuture<List<LedRaftGroups.MemberState>> members = queries.get(work.key());
      if (members != null) {
        step(work, await(members, deadline - Platform.current().nanoTime(), List.of()));
      }
    }
    raftGroups.reportProgress(new TreeMap<>(progress));
    return pending.isEmpty() && !recovering ? IDLE_MILLIS : BUSY_MILLIS;
  }

  /** Performs the unsafe recoveries assigned to this broker, and returns whether any is pending. */
  private boolean runUnsafeRecoveries(MetadataState state) {
    if (!caughtUp.test(state)) {
      return false; // Stale metadata may show a recovery that has already finished.
    }
    boolean any = false;
    for (RaftGroupId key : state.raftGroupIds()) {
      RaftMember survivor = state.existingRaftGroup(key).soleSurvivor();
      if (survivor != null && survivor.broker() == self && raftGroups.leaderState(key) == null) {
        raftGroups.forceSingleVoter(key, survivor);
        any = true;
      }
    }
    return any;
  }

  private List<Work> pendingWork(MetadataState state) {
    List<Work> pending = new ArrayList<>();
    for (RaftGroupId key : state.raftGroupIds()) {
      PartitionEntry target = state.existingRaftGroup(key);
      LedRaftGroups.LeaderState leader = raftGroups.leaderState(key);
      if (leader != null
          && target.changeTerm() <= leader.term()
          && (target.soleSurvivor() != null
              || MembershipPlan.isNeeded(leader.voters(), leader.learners(), target))) {
        pending.add(new Work(key, leader, target));
      }
    }
    return pending;
  }

  /** Selects a batch in round-robin order. */
  private List<Work> nextBatch(List<Work> pending) {
    if (pending.size() <= BATCH_SIZE) {
      return pending;
    }
    pending.sort((a, b) -> a.key().compareTo(b.key()));
    List<Work> rotated = new ArrayList<>();
    pending.stream().filter(w -> w.key().compareTo(lastOfPass) > 0).forEach(rotated::add);
    pending.stream().filter(w -> w.key().compareTo(lastOfPass) <= 0).forEach(rotated::add);
    List<Work> batch = rotated.subList(0, BATCH_SIZE);
    lastOfPass = batch.get(BATCH_SIZE - 1).key();
    return batch;
  }

  /**
   * Returns the groups already claimed in their current term, and submits claims for the others.
   */
  private List<Work> claim(List<Work> batch) throws InterruptedException {
    List<Work> claimed = new ArrayList<>();
    Map<RaftGroupId, Long> terms = new TreeMap<>();
    for (Work work : batch) {
      if (work.target().changeTerm() == work.leader().term()) {
        claimed.add(work);
      } else {
        terms.put(work.key(), work.leader().term());
      }
    }
    if (!terms.isEmpty()) {
      Status status = submit(MetadataCommands.claimChanges(self, terms));
      String text =
          status instanceof Failure error
              ? "waiting for the metadata leader: " + error.message()
              : "starting";
      terms.keySet().forEach(key -> progress.put(key, text));
    }
    return claimed;
  }

  private boolean isDue(Work work) throws InterruptedException {
    RaftGroupId key = work.key();
    Started step = inFlight.get(key);
    if (step != null && step.term() == work.leader().term() && !step.outcome().isDone()) {
      if (nowMillis.getAsLong() - step.sinceMillis() >= NO_OP_INTERVAL_MILLIS) {
        appendNoOp(work);
        inFlight.put(key, started(step.term(), step.outcome()));
      }
      return false;
    }
    inFlight.remove(key);
    if (step != null && step.outcome().isDone()) {
      Status status = await(step.outcome(), 0, Failure.rejected("the change failed"));
      if (status instanceof Failure error) {
        LOG.info(
            "Membership change of {} failed and will be retried: {}",
            metadata.state().nameOf(key),
            error.message());
        progress.put(key, "retrying: " + error.message());
        pausedUntil.put(key, nowMillis.getAsLong() + FAILED_PAUSE_MILLIS);
      }
    }
    Long until = pausedUntil.get(key);
    return until == null || until <= nowMillis.getAsLong();
  }

  private Started started(long term, CompletableFuture<Status> outcome) {
    return new Started(term, nowMillis.getAsLong(), outcome);
  }

  /** Unblocks a change in an idle group. See {@link LedRaftGroups#appendNoOp}. */
  private void appendNoOp(Work work) throws InterruptedException {
    if (work.key().isMetadata()) {
      // Repeating the claim serves as a no-op in the metadata log.
      submit(MetadataCommands.claimChanges(self, Map.of(work.key(), work.leader().term())));
    } else {
      raftGroups.appendNoOp(work.key());
    }
  }

  private static Collection<Integer> brokersOf(Work work) {
    Set<Integer> brokers = new TreeSet<>();
    work.target().replicas().forEach(r -> brokers.add(r.broker()));
    work.leader().voters().forEach(m -> brokers.add(m.broker()));
    brokers.remove(work.leader().self().broker());
    return brokers;
  }

  private void step(Work work, List<LedRaftGroups.MemberState> members)
      throws InterruptedException {
    RaftGroupId key = work.key();
    LedRaftGroups.LeaderState leader = work.leader();
    Set<RaftMember> running = new TreeSet<>(Set.of(leader.self()));
    Set<RaftMember> current = new TreeSet<>(Set.of(leader.self()));
    for (LedRaftGroups.MemberState member : members) {
      if (member.running()) {
        running.add(member.replica());
        if (member.membersIndex() == leader.index() && member.membersTerm() == leader.entryTerm()) {
          current.add(member.replica());
        }
      }
    }
    var view =
        new MembershipPlan.LeaderView(
            leader.self(),
            leader.committed(),
            leader.voters(),
            leader.learners(),
            work.target(),
            running,
            current);
    MembershipPlan.Step next =
        key.isMetadata() ? MembershipPlan.nextForMetadata(view) : MembershipPlan.next(view);
    if (next instanceof MembershipPlan.Wait wait) {
      progress.put(key, "waiting " + wait.reason());
    } else if (next instanceof MembershipPlan.Change change) {
      progress.put(key, "changing the voters to " + change.voters());
      inFlight.put(
          key, started(leader.term(), raftGroups.change(key, change.voters(), change.learners())));
    } else if (next instanceof MembershipPlan.MoveLeader move) {
      transferLeadership(work, move.brokers());
    } else if (next instanceof MembershipPlan.Report report) {
      Status status =
          submit(
              MetadataCommands.replicasLeft(
                  self, key, leader.term(), report.left(), leader.voters()));
      if (status instanceof Failure error) {
        progress.put(key, "failed to report the new members: " + error.message());
        pausedUntil.put(key, nowMillis.getAsLong() + FAILED_PAUSE_MILLIS);
      } else {
        progress.put(key, "reported the new members");
      }
    }
  }

  /** Transfers leadership to the first broker that can take it immediately. */
  private void transferLeadership(Work work, List<Integer> brokers) {
    RaftGroupId key = work.key();
    Optional<Integer> successor =
        brokers.stream().filter(b -> raftGroups.couldLead(key, b)).findFirst();
    if (successor.isEmpty()) {
      progress.put(key, "waiting for one of brokers " + brokers + " to be able to lead");
      return;
    }
    int to = successor.get();
    progress.put(key, "transferring leadership to broker " + to);
    LOG.info(
        "Transferring leadership of {} to broker {} before removing the local replica",
        metadata.state().nameOf(key),
        to);
    inFlight.put(key, started(work.leader().term(), raftGroups.moveLeader(key, to)));
    pausedUntil.put(key, nowMillis.getAsLong() + FAILED_PAUSE_MILLIS);
  }

  private Status submit(MetadataCommand command) throws InterruptedException {
    return metadata.submitAndWait(command, COMMAND_MILLIS);
  }

  private static <T> T await(CompletableFuture<T> future, long nanos, T fallback)
      throws InterruptedException {
    try {
      return Platform.current().get(future, Math.max(0, nanos));
    } catch (ExecutionException e) {
      FatalErrorHandler.reportIfError(e);
      LOG.warn("Membership change failed", e.getCause());
      return fallback;
    } catch (TimeoutException e) {
      LOG.debug("Timed out waiting for replica states", e);
      return fallback;
    }
  }
}
