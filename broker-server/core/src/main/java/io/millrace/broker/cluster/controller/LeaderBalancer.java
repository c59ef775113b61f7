package io.millrace.broker.cluster.controller;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.LeadershipPolicy;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.Status;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Balances partition leaders, one transfer at a time. It is active only on the metadata leader.
 *
 * <p>A transfer ends when a new leader is announced or a timeout expires. After any other leader
 * change the balancer pauses, so that it does not interfere with an election or a rolling restart.
 * The first leaders of a new topic only exclude that topic for as long. Otherwise an application
 * that creates a topic every few seconds would stop all balancing.
 *
 * <p>Thread-safe. Decisions are made on the scheduler thread.
 */
public final class LeaderBalancer implements LeaderDirectory.Listener, AutoCloseable {

  static final long TICK_MILLIS = 500;

  /** Pause after a leader change that the balancer did not cause. */
  static final long CHANGE_PAUSE_MILLIS = 5000;

  static final long MOVE_TIMEOUT_MILLIS = 10_000;

  static final long FAILED_PAUSE_MILLIS = 30_000;

  private static final Logger LOG = LoggerFactory.getLogger(LeaderBalancer.class);

  private final MetadataRaftGroup metadataGroup;
  private final LeaderDirectory leaders;
  private final Supplier<LeadershipPolicy> policy;
  private final BooleanSupplier active;
  private final LeaderMover mover;
  private final Scheduler scheduler;

  @GuardedBy("this")
  private final Map<RaftGroupId, Long> pausedUntil = new HashMap<>();

  /** The topics whose partitions are still getting their first leaders. */
  @GuardedBy("this")
  private final Map<UUID, Long> newUntil = new HashMap<>();

  @GuardedBy("this")
  private LeaderBalancePlanner.@Nullable Move moving;

  @GuardedBy("this")
  private long movingSince;

  @GuardedBy("this")
  private long lastChange;

  @GuardedBy("this")
  private boolean wasActive;

  @GuardedBy("this")
  private boolean closed;

  @GuardedBy("this")
  private Scheduler.@Nullable Scheduled tick;

  /**
   * Creates a balancer.
   *
   * @param active whether this broker is the current metadata leader
   */
  public LeaderBalancer(
      MetadataRaftGroup metadataGroup,
      LeaderDirectory leaders,
      Supplier<LeadershipPolicy> policy,
      BooleanSupplier active,
      LeaderMover mover,
      Scheduler scheduler) {
    this.metadataGroup = metadataGroup;
    this.leaders = leaders;
    this.policy = policy;
    this.active = active;
    this.mover = mover;
    this.scheduler = scheduler;
  }

  public void start() {
    leaders.addListener(this);
    synchronized (this) {
      lastChange = scheduler.nowMillis();
      tick = scheduler.schedule(TICK_MILLIS, this::tick);
    }
  }

  @Override
  public void leadersChanged() {}

  @Override
  public synchronized void elected(RaftGroupId key, LeaderDirectory.Leader leader, boolean first) {
    long now = scheduler.nowMillis();
    if (moving != null && moving.key().equals(key) && leader.broker() != moving.from()) {
      moving = null;
    } else if (first) {
      newUntil.put(key.topicId(), now + CHANGE_PAUSE_MILLIS);
    } else {
      lastChange = now;
    }
  }

  private void tick() {
    LeaderBalancePlanner.Move next;
    synchronized (this) {
      if (closed) {
        return;
      }
      tick = scheduler.schedule(TICK_MILLIS, this::tick);
      next = nextMove(scheduler.nowMillis());
      if (next == null) {
        return;
      }
      moving = next;
      movingSince = scheduler.nowMillis();
    }
    LOG.info(
        "Transferring leadership of {} from broker {} to broker {}",
        metadataGroup.state().nameOf(next.key()),
        next.from(),
        next.to());
    mover.move(next).whenComplete((result, failure) -> handleResult(next, result, failure));
  }

  @GuardedBy("this")
  private LeaderBalancePlanner.@Nullable Move nextMove(long now) {
    newUntil.values().removeIf(until -> until <= now);
    if (!active.getAsBoolean()) {
      wasActive = false;
      moving = null;
      return null;
    }
    if (!wasActive) {
      // Let announcements catch up after a change of metadata leader.
      wasActive = true;
      lastChange = now;
    }
    if (moving != null && now - movingSince >= MOVE_TIMEOUT_MILLIS) {
      abandonTransfer(moving, "no new leader was announced within " + MOVE_TIMEOUT_MILLIS + " ms");
    }
    if (moving != null || now - lastChange < CHANGE_PAUSE_MILLIS) {
      return null;
    }
    pausedUntil.values().removeIf(until -> until <= now);
    return LeaderBalancePlanner.decide(candidates()).orElse(null);
  }

  @GuardedBy("this")
  private List<LeaderBalancePlanner.Candidate> candidates() {
    List<LeaderBalancePlanner.Candidate> candidates = new ArrayList<>();
    LeadershipPolicy brokers = policy.get();
    for (TopicEntry topic : metadataGroup.state().topics()) {
      if (newUntil.containsKey(topic.id())) {
        continue;
      }
      for (int p = 0; p < topic.partitions().size(); p++) {
        PartitionEntry partition = topic.partitions().get(p);
        RaftGroupId key = new RaftGroupId(topic.id(), p);
        int leader = leaders.leader(topic.id(), p).broker();
        if (leader != 0) {
          // A reassignment transfers leadership itself.
          boolean movable =
              brokers.isStable(leader) && !pausedUntil.containsKey(key) && !partition.isChanging();
          List<Integer> targets =
              partition.voters().stream()
                  .filter(
                      voter -> movable && voter.started() && brokers.mayGetLeaders(voter.broker()))
                  .map(ReplicaEntry::broker)
                  .toList();
          int preferred = partition.voterBrokers().get(0);
          candidates.add(new LeaderBalancePlanner.Candidate(key, leader, preferred, targets));
        }
      }
    }
    return candidates;
  }

  private void handleResult(
      LeaderBalancePlanner.Move move, Status result, @Nullable Throwable failure) {
    FatalErrorHandler.reportIfError(failure);
    synchronized (this) {
      if (!move.equals(moving)) {
        return;
      }
      if (failure != null) {
        abandonTransfer(move, String.valueOf(failure));
      } else if (result instanceof Failure error) {
        abandonTransfer(move, error.message());
      }
    }
  }

  @GuardedBy("this")
  private void abandonTransfer(LeaderBalancePlanner.Move move, String reason) {
    LOG.info(
        "Failed to transfer leadership of {}: {}",
        metadataGroup.state().nameOf(move.key()),
        reason);
    pausedUntil.put(move.key(), scheduler.nowMillis() + FAILED_PAUSE_MILLIS);
    moving = null;
  }

  @Override
  public void close() {
    leaders.removeListener(this);
    synchronized (this) {
      closed = true;
      if (tick != null) {
        tick.cancel();
      }
    }
  }
}
