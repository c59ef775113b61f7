package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.common.ControlLoop;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.replica.RaftContext;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.broker.replica.repair.GroupMetadata;
import io.millrace.broker.replica.repair.NetworkRepairPeers;
import io.millrace.broker.replica.repair.RepairContext;
import io.millrace.broker.replica.repair.RepairJob;
import io.millrace.broker.replica.repair.Scrubber;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs the repairs of a broker's replicas, and the scrubber that finds the need for them. */
final class Repairs implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(Repairs.class);

  private static final int THREADS = 4;
  private static final long WAIT_MILLIS = 500;
  private static final long RETRY_MILLIS = 3000;
  private static final long SCRUB_CHECK_MILLIS = 10_000;

  final Scrubber scrubber;

  private final RaftContext context;
  private final Supplier<List<Replica>> running;
  private final RepairContext shared;
  private final ScheduledExecutorService executor;
  private final ControlLoop scrubLoop;

  Repairs(RaftContext context, Supplier<List<Replica>> running) {
    this.context = context;
    this.running = running;
    RaftSettings settings = context.settings();
    shared =
        new RepairContext(
            context.disk(),
            context.hardState(),
            context.diskSpace(),
            RateThrottler.ofSystem(settings.resyncBytesPerSecond()),
            context.cacheLost());
    executor = context.executors().newBackgroundScheduler("repair", THREADS);
    scrubber =
        new Scrubber(
            context.disk(),
            context.hardState(),
            RateThrottler.ofSystem(Math.max(1, settings.scrubBytesPerSecond())),
            settings.scrubIntervalMillis(),
            context.network().clock()::clusterMillis);
    scrubLoop = new ControlLoop(context.executors(), "scrub", this::scrub);
    if (settings.scrubBytesPerSecond() > 0) {
      scrubLoop.start();
    }
  }

  RepairJob newJob(ReplicaSpec spec, LogListener listener, GroupMetadata metadata) {
    // A long copy is normal for a new replica, and does not show that this broker is slow.
    boolean joining = context.hardState().state(spec.groupId()).isJoining();
    Runnable onFetch = joining ? () -> {} : context.network().lag().newRepair();
    var peers = new NetworkRepairPeers(context.network(), onFetch);
    return new RepairJob(shared, spec, listener, peers, metadata);
  }

  /** Repeats a job's attempts in the background, until it is done or cancelled. */
  void start(String name, RepairJob job, Runnable onDone) {
    schedule(name, job, onDone, 0);
  }

  private void schedule(String name, RepairJob job, Runnable onDone, long delayMillis) {
    executor.schedule(() -> attempt(name, job, onDone), delayMillis, TimeUnit.MILLISECONDS);
  }

  private void attempt(String name, RepairJob job, Runnable onDone) {
    switch (job.attempt()) {
      case DONE -> onDone.run();
      case CONTINUE -> schedule(name, job, onDone, 0);
      case WAIT -> schedule(name, job, onDone, WAIT_MILLIS);
      case FAILED -> schedule(name, job, onDone, RETRY_MILLIS);
      case ABORTED -> LOG.info("{}: repair aborted", name);
    }
  }

  private long scrub() {
    scrubber.scrubDueLogs(
        running.get().stream()
            .map(each -> new Scrubber.Target(each.spec(), each.log(), each::storageFailed))
            .toList());
    return Math.min(SCRUB_CHECK_MILLIS, context.settings().scrubIntervalMillis());
  }

  /** Starts no further attempt or scan. */
  void stop() {
    executor.shutdown();
    scrubber.stop();
  }

  /** Waits for the scrubber, after {@link #stop}. */
  @Override
  public void close() {
    scrubLoop.close();
  }
}
