package io.millrace.journal;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.io.DiskLane;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The fsyncs of one flush, while they take their turns in the {@link DiskLane}.
 *
 * <p>A flush begins when half of the ring is in use. If the lane is too slow for the commits, the
 * fsyncs are expedited in step with them, so that the last one starts when three quarters are in
 * use. PostgreSQL spreads a checkpoint over the growth of its log in the same way ({@code
 * checkpoint_completion_target}).
 *
 * <p>Thread-safe.
 */
final class PacedSyncs {

  static final double FIRST_AT_USAGE = 0.5;
  private static final double LAST_AT_USAGE = 0.75;

  private final List<DiskLane.Job> jobs = new ArrayList<>();
  private final AtomicInteger unfinished;

  @GuardedBy("this")
  private int expedited;

  /** Submits the fsyncs. The last one to finish calls {@code onDone}. */
  PacedSyncs(DiskLane lane, List<Runnable> syncs, Runnable onDone) {
    unfinished = new AtomicInteger(syncs.size());
    for (Runnable sync : syncs) {
      jobs.add(
          lane.submit(
              () -> {
                sync.run();
                if (unfinished.decrementAndGet() == 0) {
                  onDone.run();
                }
              }));
    }
  }

  boolean isDone() {
    return unfinished.get() == 0;
  }

  /** Starts the fsyncs that are overdue when this fraction of the ring is in use. */
  synchronized void keepUpWith(double usage) {
    double share = Math.min(1, (usage - FIRST_AT_USAGE) / (LAST_AT_USAGE - FIRST_AT_USAGE));
    while (expedited < (int) (share * jobs.size())) {
      jobs.get(expedited++).expedite();
    }
  }

  void cancel() {
    jobs.forEach(DiskLane.Job::dequeue);
  }
}
