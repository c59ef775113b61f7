package io.millrace.broker.replica.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.repair.LogSalvage;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.raft.ReplicaSpec;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardStateStore;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The refills of one broker: a few at once, and all together within a limit of bytes per second, so
 * that the others keep disk and network.
 *
 * <p>Owns: its threads, and the logs of the replicas that are refilled. Threads: any. A refill that
 * waits for a source holds no thread.
 */
public final class Refills implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(Refills.class);

  private static final int AT_ONCE = 4;

  private final Disk disk;
  private final HardStateStore votes;
  private final PeerNetwork network;
  private final DiskSpace diskSpace;
  private final RateThrottler rate;
  private final boolean bootChanged;
  private final long leaseNanos;
  private final ScheduledThreadPoolExecutor threads;
  private final Map<String, RepairJob> jobs = new ConcurrentHashMap<>();
  private volatile Function<String, Collection<Integer>> brokersOfGroup = group -> List.of();

  /**
   * @param bootChanged the machine was started anew since this broker last ran
   * @param leaseNanos for so long a leader may count on having heard a majority, and some more
   */
  public Refills(
      int brokerId,
      Disk disk,
      HardStateStore votes,
      PeerNetwork network,
      DiskSpace diskSpace,
      long bytesPerSecond,
      boolean bootChanged,
      long leaseNanos) {
    this.disk = disk;
    this.votes = votes;
    this.network = network;
    this.diskSpace = diskSpace;
    this.rate = RateThrottler.ofSystem(bytesPerSecond);
    this.bootChanged = bootChanged;
    this.leaseNanos = leaseNanos;
    AtomicInteger count = new AtomicInteger();
    threads =
        new ScheduledThreadPoolExecutor(
            AT_ONCE,
            task -> {
              Thread thread =
                  new Thread(task, "refill-" + brokerId + "-" + count.incrementAndGet());
              thread.setDaemon(true);
              return thread;
            });
    threads.setKeepAliveTime(10, TimeUnit.SECONDS);
    threads.allowCoreThreadTimeOut(true);
    threads.setRemoveOnCancelPolicy(true);
    threads.setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
  }

  /**
   * @param brokers that have a replica of a group, or shall have one; empty = not known
   */
  public void ask(Function<String, Collection<Integer>> brokers) {
    brokersOfGroup = brokers;
  }

  /**
   * Begins to refill a replica that does not run; its health says that it must not vote.
   *
   * @param failedAbove above this mark nothing may be kept, because an fsync failed; null = none
   *     did
   * @param refilled run on a thread of the refills when its health is OK again
   */
  public void begin(
      ReplicaSpec spec, LogListener listener, RecoveryPoint failedAbove, Runnable refilled) {
    RepairJob job =
        new RepairJob(
            disk,
            votes,
            spec,
            listener,
            failedAbove,
            new NetworkRepairPeers(network),
            diskSpace,
            rate,
            bootChanged,
            leaseNanos,
            () -> brokersOfGroup.apply(spec.name()));
    if (jobs.putIfAbsent(spec.name(), job) != null) {
      throw new IllegalStateException(spec.name() + " is refilled already");
    }
    LOG.info("{}: will be refilled", spec.name());
    schedule(spec.name(), job, refilled, 0);
  }

  /**
   * Makes a replica, which does not run, one that joins. Killed on the way, it is filled from a
   * leader, whatever is left of its files.
   */
  public void joinAnew(ReplicaSpec spec, LogListener listener) throws IOException {
    votes.saveHealth(
        spec.groupId(),
        StoredHealth.STORED_JOINS,
        "it joins " + spec.name() + " and is not filled yet");
    setAsideAll(spec, listener);
  }

  /** Moves everything out of the way that a replica has, which does not run. */
  public void setAsideAll(ReplicaSpec spec, LogListener listener) throws IOException {
    // Before anything is moved: with the old mark in force what is gone would be damage.
    listener.lowerRecoveryPoint(new RecoveryPoint(0, 0, 0));
    CheckpointStore.open(disk, spec.directory()).quarantineAbove(-1);
    new LogSalvage(new LogInspector(disk, spec.directory(), spec.identity(), Throttler.NONE))
        .quarantineFrom(0);
  }

  private void schedule(String name, RepairJob job, Runnable refilled, long delayMillis) {
    if (!threads.isShutdown()) {
      threads.schedule(() -> run(name, job, refilled), delayMillis, TimeUnit.MILLISECONDS);
    }
  }

  private void run(String name, RepairJob job, Runnable refilled) {
    long again = job.attempt();
    if (again == RepairJob.DONE) {
      jobs.remove(name, job);
      refilled.run();
    } else if (again != RepairJob.HOPELESS) {
      schedule(name, job, refilled, again);
    }
  }

  /** Ends the refill of a replica, if there is one; returns when its log is closed. */
  public void stop(String name) {
    RepairJob job = jobs.remove(name);
    if (job != null) {
      job.cancel();
    }
  }

  /**
   * An operator decides for a replica that waits: what nobody can read any more is lost, at most
   * from an offset on. Remembered until the replica is sound.
   *
   * @return false if the replica does not wait for anything
   */
  public boolean permitLoss(String name, long fromOffset) throws IOException {
    RepairJob job = jobs.get(name);
    if (job == null) {
      return false;
    }
    job.permitLoss(fromOffset);
    return true;
  }

  /**
   * An operator says that a replica goes on with what it has, because those that do not answer are
   * lost for good. One that is refilled no more, or joins, is left as it is.
   */
  public void goOnAlone(String name) throws IOException {
    RepairJob job = jobs.get(name);
    if (job != null && !job.joins()) {
      job.goOnAlone();
    }
  }

  /** What could be kept of a replica; null if it does not wait. Asks other brokers. */
  public SalvagePlan salvagePlan(String name) throws IOException {
    RepairJob job = jobs.get(name);
    try {
      return job == null ? null : job.salvagePlan();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted");
    }
  }

  /** Null if the replica is not refilled. */
  public RefillProgress progress(String name) {
    RepairJob job = jobs.get(name);
    return job == null ? null : job.progress();
  }

  /** The log of a replica that is refilled, for other brokers; null if it is not open. */
  public ReplicaSource.Source source(String name) {
    RepairJob job = jobs.get(name);
    return job == null ? null : job.asSource();
  }

  /** Ends all; returns when their logs are closed. */
  @Override
  public void close() {
    threads.shutdown();
    jobs.keySet().forEach(this::stop);
  }
}
