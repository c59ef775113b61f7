package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.PartitionEntry;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.cluster.metadata.RaftMember;
import io.millrace.broker.common.FatalErrorHandler;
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
  static final long NUDGE_MILLIS = 1000;
  static final long COMMAND_MILLIS = 5000;
  static final long ASK_MILLIS = 3000;

  /** Maximum number of Raft groups handled in one pass. */
  static final int AT_ONCE = 64;

  private static final Logger LOG = LoggerFactory.getLogger(MembershipDriver.class);

  private final int self;
  private final MetadataService metadata;
  private final LedRaftGroups groups;
  private final Predicate<MetadataState> caughtUp;
  private final LongSupplier nowMillis;
  private final Map<RaftGroupId, Started> underWay = new HashMap<>();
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
      LedRaftGroups groups,
      Predicate<MetadataState> caughtUp,
      LongSupplier nowMillis) {
    self = localBrokerId;
    this.metadata = metadata;
    this.groups = groups;
    this.caughtUp = caughtUp;
    this.nowMillis = nowMillis;
  }

  private record Work(RaftGroupId key, LedRaftGroups.LeaderState led, PartitionEntry target) {}

  /** A step in flight. It is abandoned when the term changes. */
  private record Started(long term, long sinceMillis, CompletableFuture<String> outcome) {}

  /**
   * Takes the next step for each group, and returns the delay until the next pass in milliseconds.
   */
  public long pass() throws InterruptedException {
    MetadataState state = metadata.state();
    boolean lonely = goOnAlone(state);
    List<Work> needy = needy(state);
    Set<RaftGroupId> keys = new TreeSet<>();
    needy.forEach(work -> keys.add(work.key()));
    progress.keySet().retainAll(keys);
    pausedUntil.keySet().retainAll(keys);
    underWay.keySet().retainAll(keys);
    List<Work> some = turn(needy);
    List<Work> claimed = claim(some);
    Map<RaftGroupId, CompletableFuture<List<LedRaftGroups.MemberState>>> asked =
        new LinkedHashMap<>();
    for (Work work : claimed) {
      if (isDue(work)) {
        asked.put(work.key(), groups.queryMembers(work.key(), brokersOf(work)));
      }
    }
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ASK_MILLIS);
    for (Work work : claimed) {
      CompletableFuture<List<LedRaftGroups.MemberState>> answers = asked.get(work.key());
      if (answers != null) {
        step(work, await(answers, deadline - System.nanoTime(), List.of()));
      }
    }
    groups.reportProgress(new TreeMap<>(progress));
    return needy.isEmpty() && !lonely ? IDLE_MILLIS : BUSY_MILLIS;
  }

  /** Performs the unsafe recoveries assigned to this broker, and returns whether any is pending. */
  private boolean goOnAlone(MetadataState state) {
    if (!caughtUp.test(state)) {
      return false; // Stale metadata may show a recovery that has already finished.
    }
    boolean any = false;
    for (RaftGroupId key : state.groupKeys()) {
      RaftMember alone = state.group(key).soleSurvivor();
      if (alone != null && alone.broker() == self && groups.leaderState(key) == null) {
        groups.forceSingleVoter(key, alone);
        any = true;
      }
    }
    return any;
  }

  private List<Work> needy(MetadataState state) {
    List<Work> needy = new ArrayList<>();
    for (RaftGroupId key : state.groupKeys()) {
      PartitionEntry target = state.group(key);
      LedRaftGroups.LeaderState led = groups.leaderState(key);
      if (led != null
          && target.changeTerm() <= led.term()
          && (target.soleSurvivor() != null
              || MembershipPlan.isNeeded(led.voters(), led.learners(), target))) {
        needy.add(new Work(key, led, target));
      }
    }
    return needy;
  }

  /** Selects a batch in round-robin order. */
  private List<Work> turn(List<Work> needy) {
    if (needy.size() <= AT_ONCE) {
      return needy;
    }
    needy.sort((a, b) -> a.key().compareTo(b.key()));
    List<Work> turned = new ArrayList<>();
    needy.stream().filter(w -> w.key().compareTo(lastOfPass) > 0).forEach(turned::add);
    needy.stream().filter(w -> w.key().compareTo(lastOfPass) <= 0).forEach(turned::add);
    List<Work> some = turned.subList(0, AT_ONCE);
    lastOfPass = some.get(AT_ONCE - 1).key();
    return some;
  }

  /**
   * Returns the groups already claimed in their current term, and submits claims for the others.
   */
  private List<Work> claim(List<Work> works) throws InterruptedException {
    List<Work> claimed = new ArrayList<>();
    Map<RaftGroupId, Long> terms = new TreeMap<>();
    for (Work work : works) {
      if (work.target().changeTerm() == work.led().term()) {
        claimed.add(work);
      } else {
        terms.put(work.key(), work.led().term());
      }
    }
    if (!terms.isEmpty()) {
      String failure = submit(MetadataCommands.claimChanges(self, terms));
      String text = failure.isEmpty() ? "starting" : "waiting for the metadata leader: " + failure;
      terms.keySet().forEach(key -> progress.put(key, text));
    }
    return claimed;
  }

  private boolean isDue(Work work) throws InterruptedException {
    RaftGroupId key = work.key();
    Started step = underWay.get(key);
    if (step != null && step.term() == work.led().term() && !step.outcome().isDone()) {
      if (nowMillis.getAsLong() - step.sinceMillis() >= NUDGE_MILLIS) {
        nudge(work);
        underWay.put(key, started(step.term(), step.outcome()));
      }
      return false;
    }
    if (underWay.remove(key) != null && step.outcome().isDone()) {
      String failure = await(step.outcome(), 0, "the change failed");
      if (!failure.isEmpty()) {
        LOG.info(
            "Membership change of {} failed and will be retried: {}",
            metadata.state().nameOf(key),
            failure);
        progress.put(key, "retrying: " + failure);
        pausedUntil.put(key, nowMillis.getAsLong() + FAILED_PAUSE_MILLIS);
      }
    }
    Long until = pausedUntil.get(key);
    return until == null || until <= nowMillis.getAsLong();
  }

  private Started started(long term, CompletableFuture<String> outcome) {
    return new Started(term, nowMillis.getAsLong(), outcome);
  }

  /** Unblocks a change in an idle group. See {@link LedRaftGroups#appendNoOp}. */
  private void nudge(Work work) throws InterruptedException {
    if (work.key().isMetadata()) {
      // Repeating the claim serves as a no-op in the metadata log.
      submit(MetadataCommands.claimChanges(self, Map.of(work.key(), work.led().term())));
    } else {
      groups.appendNoOp(work.key());
    }
  }

  private static Collection<Integer> brokersOf(Work work) {
    Set<Integer> brokers = new TreeSet<>();
    work.target().replicas().forEach(r -> brokers.add(r.broker()));
    work.led().voters().forEach(m -> brokers.add(m.broker()));
    brokers.remove(work.led().self().broker());
    return brokers;
  }

  private void step(Work work, List<LedRaftGroups.MemberState> answers)
      throws InterruptedException {
    RaftGroupId key = work.key();
    LedRaftGroups.LeaderState led = work.led();
    Set<RaftMember> running = new TreeSet<>(Set.of(led.self()));
    Set<RaftMember> current = new TreeSet<>(Set.of(led.self()));
    for (LedRaftGroups.MemberState answer : answers) {
      if (answer.running()) {
        running.add(answer.replica());
        if (answer.membersIndex() == led.index() && answer.membersTerm() == led.entryTerm()) {
          current.add(answer.replica());
        }
      }
    }
    MembershipPlan.Step next =
        MembershipPlan.next(
            new MembershipPlan.Situation(
                led.self(),
                led.committed(),
                led.voters(),
                led.learners(),
                work.target(),
                running,
                current));
    if (next instanceof MembershipPlan.Wait wait) {
      progress.put(key, "waiting " + wait.reason());
    } else if (next instanceof MembershipPlan.Change change) {
      progress.put(key, "changing the voters to " + change.voters());
      underWay.put(
          key, started(led.term(), groups.change(key, change.voters(), change.learners())));
    } else if (next instanceof MembershipPlan.MoveLeader move) {
      handOver(work, move.brokers());
    } else if (next instanceof MembershipPlan.Report report) {
      String failure = submit(MetadataCommands.replicasLeft(self, key, led.term(), report.left()));
      progress.put(
          key,
          failure.isEmpty()
              ? "reported the removed replicas"
              : "failed to report the removed replicas: " + failure);
      if (!failure.isEmpty()) {
        pausedUntil.put(key, nowMillis.getAsLong() + FAILED_PAUSE_MILLIS);
      }
    }
  }

  /** Transfers leadership to the first broker that can take it immediately. */
  private void handOver(Work work, List<Integer> brokers) {
    RaftGroupId key = work.key();
    Optional<Integer> able = brokers.stream().filter(b -> groups.couldLead(key, b)).findFirst();
    if (able.isEmpty()) {
      progress.put(key, "waiting for one of brokers " + brokers + " to be able to lead");
      return;
    }
    int to = able.get();
    progress.put(key, "transferring leadership to broker " + to);
    LOG.info(
        "Transferring leadership of {} to broker {} before removing the local replica",
        metadata.state().nameOf(key),
        to);
    underWay.put(key, started(work.led().term(), groups.moveLeader(key, to)));
    pausedUntil.put(key, nowMillis.getAsLong() + FAILED_PAUSE_MILLIS);
  }

  private String submit(MetadataCommand command) throws InterruptedException {
    return metadata.submitAndWait(command, COMMAND_MILLIS);
  }

  private static <T> T await(CompletableFuture<T> future, long nanos, T otherwise)
      throws InterruptedException {
    try {
      return future.get(Math.max(0, nanos), TimeUnit.NANOSECONDS);
    } catch (ExecutionException e) {
      FatalErrorHandler.reportIfError(e);
      LOG.warn("Membership change failed", e.getCause());
      return otherwise;
    } catch (TimeoutException e) {
      LOG.debug("Timed out waiting for replica states", e);
      return otherwise;
    }
  }
}
