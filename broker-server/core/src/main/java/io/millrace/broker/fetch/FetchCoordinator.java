package io.millrace.broker.fetch;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.common.ErrorCode;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * Serves fetches, either at once or as long polls that wait for records. It plays the role of
 * Kafka's fetch purgatory.
 *
 * <p>Thread-safe. {@link #fetch} never blocks, because files are read on a separate executor.
 */
public final class FetchCoordinator implements AutoCloseable {

  public static final int DEFAULT_MAX_WAITING = 10_000;

  static final Failure SHUTTING_DOWN =
      new Failure(ErrorCode.SHUTTING_DOWN, "the broker is shutting down");

  private static final int GOLDEN_RATIO = 0x9E3779B9;

  /** A quarter of the response budget may be on the heap, rather than in files. */
  private static final int HEAP_DIVISOR = 4;

  final Scheduler scheduler;
  final Executor readers;
  final PartitionMetrics metrics;
  private final ByteBudget responseBudget;
  private final ByteBudget heapBudget;
  private final int maxWaiting;
  private final AtomicInteger rotation = new AtomicInteger();

  @GuardedBy("this")
  private final Set<PendingFetch> waiting = new LinkedHashSet<>();

  @GuardedBy("this")
  private boolean closed;

  /**
   * Creates a coordinator. The caller closes it before stopping the scheduler and the executor.
   *
   * @param scheduler ends the waits, with millisecond precision
   * @param readers reads files; each fetch has at most one task in it
   * @param responseBudget counts the bytes of unsent responses; new ones get shorter as it fills
   * @param maxWaiting limits the number of waiting fetches
   */
  public FetchCoordinator(
      Scheduler scheduler,
      Executor readers,
      ByteBudget responseBudget,
      int maxWaiting,
      PartitionMetrics metrics) {
    this.scheduler = scheduler;
    this.readers = readers;
    this.responseBudget = responseBudget;
    this.heapBudget = new ByteBudget(Math.max(1, responseBudget.limit() / HEAP_DIVISOR));
    this.maxWaiting = maxWaiting;
    this.metrics = metrics;
  }

  /**
   * Starts a fetch from at least one partition.
   *
   * @param done called at most once, on any thread, possibly before this method returns. It must
   *     release the data.
   * @return an action that cancels the fetch, unless its result is already being delivered
   */
  public Runnable fetch(FetchParams params, Consumer<FetchedData> done) {
    PendingFetch fetch = new PendingFetch(this, params, done);
    fetch.start();
    return fetch::cancel;
  }

  /**
   * Picks the partition to serve first. Fibonacci hashing spreads the choice evenly, even when
   * several clients alternate in a fixed pattern.
   */
  int firstTarget(int targets) {
    long fraction = Integer.toUnsignedLong(rotation.getAndIncrement() * GOLDEN_RATIO);
    return (int) ((fraction * targets) >>> Integer.SIZE);
  }

  /** Registers a waiting fetch, unless the broker is shutting down or has too many. */
  synchronized Status addWaiting(PendingFetch fetch) {
    if (closed) {
      return SHUTTING_DOWN;
    }
    if (waiting.size() >= maxWaiting) {
      return new Failure(
          ErrorCode.THROTTLED,
          "the broker holds %s of %s waiting fetches; retry later"
              .formatted(waiting.size(), maxWaiting));
    }
    waiting.add(fetch);
    return Status.OK;
  }

  synchronized void removeWaiting(PendingFetch fetch) {
    waiting.remove(fetch);
  }

  /** Returns the number of fetches that are waiting for records. */
  public synchronized int waiting() {
    return waiting.size();
  }

  public int maxWaiting() {
    return maxWaiting;
  }

  public ByteBudget responseBudget() {
    return responseBudget;
  }

  /**
   * Returns the budget for the copied batches of unsent responses. When it runs low, responses get
   * shorter, but no fetch is rejected.
   */
  public ByteBudget heapBudget() {
    return heapBudget;
  }

  /** Fails all waiting fetches with {@code SHUTTING_DOWN}. */
  @Override
  public void close() {
    List<PendingFetch> remaining;
    synchronized (this) {
      closed = true;
      remaining = List.copyOf(waiting);
    }
    remaining.forEach(fetch -> fetch.complete(rejected(SHUTTING_DOWN)));
  }

  FetchedData rejected(Failure error) {
    metrics.fetchErrors(error.code()).increment();
    return new FetchedData(error, List.of(), this);
  }
}
