package io.millrace.jraft;

import com.alipay.sofa.jraft.core.Scheduler;
import com.alipay.sofa.jraft.util.SPI;
import com.alipay.sofa.jraft.util.timer.RaftTimerFactory;
import com.alipay.sofa.jraft.util.timer.Timeout;
import com.alipay.sofa.jraft.util.timer.Timer;
import com.alipay.sofa.jraft.util.timer.TimerTask;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Set;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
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
   * The time a candidate waits for votes, before up to 50% of jitter is added. JRaft would wait a
   * full election timeout, which makes split votes expensive. Raft section 5.2 only requires a
   * randomized time well above the broadcast time. To allow for slow disks, the time doubles after
   * each consecutive timeout.
   */
  static final int VOTE_MILLIS = 1000;

  private static final int MAX_VOTE_DOUBLINGS = 3;

  private static final TickTimer TICKS =
      new TickTimer("raft-ticks", TICK_MILLIS, RaftPools.timers());
  private static final Timer ELECTIONS = new SharedTimer();
  private static final Timer LEASES = new LeaseTimer();
  private static final Scheduler SCHEDULER = new SharedScheduler();

  @Override
  public Timer getElectionTimer(boolean shared, String name) {
    return ELECTIONS;
  }

  @Override
  public Timer getVoteTimer(boolean shared, String name) {
    return new VoteTimer(); // Not shared: it tracks one group's backoff.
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

    TickTimer.Task schedule(Runnable timeout, long delay, TimeUnit unit) {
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
    @GuardedBy("this")
    private TickTimer.@Nullable Task last;

    @GuardedBy("this")
    private int doublings;

    @Override
    synchronized TickTimer.Task schedule(Runnable timeout, long delay, TimeUnit unit) {
      // Back off only if the previous timer has just fired. A decided election cancels it.
      boolean tooShort =
          last != null && last.isStarted() && -last.getDelay(TimeUnit.MILLISECONDS) < VOTE_MILLIS;
      doublings = tooShort ? Math.min(MAX_VOTE_DOUBLINGS, doublings + 1) : 0;
      last =
          super.schedule(
              timeout, voteMillis(unit.toMillis(delay), doublings), TimeUnit.MILLISECONDS);
      return last;
    }
  }

  static long voteMillis(long electionTimeoutMillis, int doublings) {
    int min = VOTE_MILLIS << doublings;
    long jittered = min + ThreadLocalRandom.current().nextInt(min / 2);
    return doublings == 0 ? Math.min(electionTimeoutMillis, jittered) : jittered;
  }

  private static final class LeaseTimer extends SharedTimer {

    @Override
    TickTimer.Task schedule(Runnable timeout, long delay, TimeUnit unit) {
      return scheduleRepeated(timeout, delay, unit);
    }
  }

  private static final class PendingTimeout implements Timeout, Runnable {
    private final Timer timer;
    private final TimerTask task;
    private volatile TickTimer.@Nullable Task scheduled;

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
      TickTimer.Task own = scheduled;
      return own != null && own.isCancelled();
    }

    @Override
    public boolean cancel() {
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
