package io.millrace.jraft;

import com.alipay.sofa.jraft.core.Scheduler;
import com.alipay.sofa.jraft.util.SPI;
import com.alipay.sofa.jraft.util.timer.RaftTimerFactory;
import com.alipay.sofa.jraft.util.timer.Timeout;
import com.alipay.sofa.jraft.util.timer.Timer;
import com.alipay.sofa.jraft.util.timer.TimerTask;
import io.millrace.pools.RaftPools;
import java.util.Set;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the heartbeat, election, vote and lease timers of all Raft groups on one {@link TickTimer}.
 * JRaft loads this factory through {@code META-INF/services}.
 *
 * <p>The timers are shared, so stopping one has no effect.
 */
@SPI(name = "millrace", priority = 100)
public final class RaftTimers implements RaftTimerFactory {

  private static final Logger LOG = LoggerFactory.getLogger(RaftTimers.class);

  /** Short enough to stagger the candidates of a fast election. */
  private static final long TICK_MILLIS = 5;

  /** Election timeouts are rounded to 20 ms, well below their 300 ms of jitter. */
  private static final int ELECTION_LONG_TICKS = 4;

  /** Timeouts of this length rarely lead to an election. They are rounded to 100 ms. */
  private static final int NORMAL_ELECTION_MILLIS = 2000;

  private static final int NORMAL_ELECTION_TICKS = 20;

  /** Heartbeats and lease checks are aligned to 500 ms, so all groups wake up together. */
  private static final int REPEATED_LONG_TICKS = 100;

  /** The alignment is 250 ms when heartbeats are due more than twice a second. */
  private static final int FREQUENT_LONG_TICKS = 50;

  /**
   * The least time that a candidate waits, before up to 50% of jitter is added. JRaft would wait a
   * full election timeout, which makes split votes expensive. Raft section 5.2 only requires a
   * randomized time well above the broadcast time.
   */
  private static final int VOTE_MILLIS = 1000;

  /** Keeps a candidate in its term while votes may still arrive. The methods must not block. */
  public interface Campaigns {
    /** Called when the node becomes a candidate, before it has stored its own vote. */
    void began();

    /** Returns for how long after that it should wait, as things stand now. */
    long voteTimeoutMillis();
  }

  /** JRaft tells its timer factory only the name of a timer. */
  private static final ThreadLocal<Campaigns> STARTING = new ThreadLocal<>();

  private static final TickTimer TICKS =
      new TickTimer("raft-ticks", TICK_MILLIS, RaftPools.timers());
  private static final Timer ELECTIONS = new SharedTimer();
  private static final Timer LEASES = new LeaseTimer();
  private static final Scheduler SCHEDULER = new SharedScheduler();

  /** Runs a node's {@code init}, in which it creates its timers, and returns the result. */
  public static boolean initNode(Campaigns campaigns, BooleanSupplier init) {
    STARTING.set(campaigns);
    try {
      return init.getAsBoolean();
    } finally {
      STARTING.remove();
    }
  }

  @Override
  public Timer getElectionTimer(boolean shared, String name) {
    return ELECTIONS;
  }

  @Override
  public Timer getVoteTimer(boolean shared, String name) {
    return new VoteTimer(STARTING.get());
  }

  @Override
  public Timer getStepDownTimer(boolean shared, String name) {
    return LEASES;
  }

  @Override
  public Timer getSnapshotTimer(boolean shared, String name) {
    return LEASES;
  }

  @Override
  public Scheduler getRaftScheduler(boolean shared, int workers, String name) {
    return SCHEDULER;
  }

  @Override
  public Timer createTimer(String name) {
    return ELECTIONS;
  }

  @Override
  public Scheduler createScheduler(int workers, String name) {
    return SCHEDULER;
  }

  /** Aligns a self-rescheduling task to the shared ticks without stretching its period. */
  private static TickTimer.Task scheduleRepeated(Runnable action, long delay, TimeUnit unit) {
    long periodMillis = REPEATED_LONG_TICKS * TICK_MILLIS;
    // A task that ran slightly late asks for slightly less than a full period.
    boolean rare = unit.toMillis(delay) >= periodMillis * 9 / 10;
    return TICKS.scheduleAbout(
        action, delay, unit, rare ? REPEATED_LONG_TICKS : FREQUENT_LONG_TICKS);
  }

  private static class SharedTimer implements Timer {

    @Override
    public final Timeout newTimeout(TimerTask task, long delay, TimeUnit unit) {
      PendingTimeout timeout = new PendingTimeout(this, task);
      timeout.scheduled = schedule(timeout, delay, unit);
      return timeout;
    }

    TickTimer.Task schedule(PendingTimeout timeout, long delay, TimeUnit unit) {
      boolean normal = unit.toMillis(delay) >= NORMAL_ELECTION_MILLIS;
      return TICKS.schedule(
          timeout, delay, unit, normal ? NORMAL_ELECTION_TICKS : ELECTION_LONG_TICKS);
    }

    @Override
    public Set<Timeout> stop() {
      return Set.of();
    }
  }

  private static final class VoteTimer extends SharedTimer {
    private final Campaigns campaigns;

    VoteTimer(Campaigns campaigns) {
      this.campaigns = campaigns;
    }

    @Override
    TickTimer.Task schedule(PendingTimeout timeout, long delay, TimeUnit unit) {
      campaigns.began();
      long jittered = VOTE_MILLIS + ThreadLocalRandom.current().nextInt(VOTE_MILLIS / 2);
      return checkEvery(Math.min(unit.toMillis(delay), jittered), timeout, System.nanoTime());
    }

    private TickTimer.Task checkEvery(long millis, PendingTimeout timeout, long startNanos) {
      Runnable check =
          () -> {
            if (timeout.cancelled) {
              return;
            }
            long elapsedMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNanos);
            if (elapsedMillis < campaigns.voteTimeoutMillis()) {
              timeout.scheduled = checkEvery(millis, timeout, startNanos);
            } else {
              timeout.run();
            }
          };
      return TICKS.schedule(check, millis, TimeUnit.MILLISECONDS, ELECTION_LONG_TICKS);
    }
  }

  private static final class LeaseTimer extends SharedTimer {

    @Override
    TickTimer.Task schedule(PendingTimeout timeout, long delay, TimeUnit unit) {
      return scheduleRepeated(timeout, delay, unit);
    }
  }

  private static final class PendingTimeout implements Timeout, Runnable {
    private final Timer timer;
    private final TimerTask task;
    private volatile TickTimer.@Nullable Task scheduled;
    private volatile boolean cancelled;

    PendingTimeout(Timer timer, TimerTask task) {
      this.timer = timer;
      this.task = task;
    }

    @Override
    public void run() {
      try {
        task.run(this);
      } catch (Exception e) {
        LOG.error("JRaft timer task failed", e);
      }
    }

    @Override
    public Timer timer() {
      return timer;
    }

    @Override
    public TimerTask task() {
      return task;
    }

    @Override
    public boolean isExpired() {
      TickTimer.Task own = scheduled;
      return own != null && own.isStarted();
    }

    @Override
    public boolean isCancelled() {
      return cancelled;
    }

    @Override
    public boolean cancel() {
      cancelled = true;
      TickTimer.Task own = scheduled;
      return own != null && own.cancel(false);
    }
  }

  private static final class SharedScheduler implements Scheduler {

    @Override
    public ScheduledFuture<?> schedule(Runnable command, long delay, TimeUnit unit) {
      return scheduleRepeated(command, delay, unit);
    }

    @Override
    public ScheduledFuture<?> scheduleAtFixedRate(
        Runnable command, long initialDelay, long period, TimeUnit unit) {
      throw repeats();
    }

    @Override
    public ScheduledFuture<?> scheduleWithFixedDelay(
        Runnable command, long initialDelay, long delay, TimeUnit unit) {
      throw repeats();
    }

    private static UnsupportedOperationException repeats() {
      return new UnsupportedOperationException("JRaft 1.4.1 schedules no periodic tasks");
    }

    @Override
    public void shutdown() {
      // Shared by all groups.
    }
  }
}
