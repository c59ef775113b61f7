package io.millrace.broker.io;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Scheduler;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.Executor;

/**
 * Paces a broker's background fsyncs and deletions. A disk serves them in the same queue as the
 * fsyncs that acks wait for, so a burst of them stalls every producer:
 *
 * <pre>
 * all at once    a a a BBBBBBBBB a a a a a a      a: the fsync of an ack
 * paced          a BBB a a a BBB a a a BBB a a    B: a background job
 * </pre>
 *
 * <p>The lane starts ten jobs per second, in the order of their submission, or a tenth of the
 * backlog if that is more. It never waits for a job to end, so a hung file does not stop the lane.
 *
 * <p>Callers bound the backlog. Each has a fixed number of jobs for a file, and {@linkplain
 * Job#expedite expedites} them once something waits for them.
 *
 * <p>Thread-safe. No method blocks.
 */
public final class DiskLane {

  private static final int MIN_JOBS_PER_SECOND = 10;
  private static final int BACKLOG_DIVISOR = 10;

  private final Scheduler scheduler;
  private final Executor pool;

  @GuardedBy("this")
  private final Set<Job> waiting = new LinkedHashSet<>();

  @GuardedBy("this")
  private boolean idle = true;

  /** The {@code pool} runs the jobs. It needs spare threads for slow and hung ones. */
  public DiskLane(Scheduler scheduler, Executor pool) {
    this.scheduler = scheduler;
    this.pool = pool;
  }

  /** Submitted work. It runs at most once. */
  public final class Job {
    private final Runnable work;

    private Job(Runnable work) {
      this.work = work;
    }

    /** Starts the job now, unless it has already started. */
    public void expedite() {
      if (dequeue()) {
        pool.execute(work);
      }
    }

    /** Takes the job out of the lane. Returns false if it has already left. */
    public boolean dequeue() {
      synchronized (DiskLane.this) {
        return waiting.remove(this);
      }
    }
  }

  /** Queues work that blocks on the disk. The work must handle its own I/O errors. */
  public synchronized Job submit(Runnable work) {
    var job = new Job(work);
    waiting.add(job);
    if (idle) {
      startNext();
    }
    return job;
  }

  private synchronized void startNext() {
    idle = waiting.isEmpty();
    if (!idle) {
      scheduler.schedule(pauseMillis(), this::startNext);
      waiting.iterator().next().expedite();
    }
  }

  /** Varies the pause at random. Otherwise the replicas of a partition would all write at once. */
  @GuardedBy("this")
  private long pauseMillis() {
    int jobsPerSecond = Math.max(MIN_JOBS_PER_SECOND, waiting.size() / BACKLOG_DIVISOR);
    return Math.round(Platform.current().random().nextDouble(500, 1500) / jobsPerSecond);
  }
}
