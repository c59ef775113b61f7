package io.millrace.broker.fetch;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Futures;
import io.millrace.broker.common.ReproducibleHashCode;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.common.Callbacks;
import io.millrace.broker.partition.read.FetchWaiter;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One fetch, from its arrival to its response.
 *
 * <p>If the first attempt finds nothing, the fetch registers with its partitions and checks again,
 * because records may have arrived in between. After that, each wakeup causes another attempt.
 *
 * <p>Without that second check, a fetch could sleep through a record:
 *
 * <pre>
 * fetch thread                        apply thread
 * attempt: nothing at offset 40
 *                                     offset 40 commits; no fetch is registered, so none wakes
 * register with the partition
 * wait for the next record, or for
 *   the timeout
 * </pre>
 *
 * <p>Thread-safe. Attempts run one at a time on the reader executor, and wakeups during an attempt
 * are coalesced. The first of completion, cancellation and shutdown wins.
 */
final class PendingFetch extends ReproducibleHashCode implements FetchWaiter {

  private static final Logger LOG = LoggerFactory.getLogger(PendingFetch.class);

  private final FetchCoordinator coordinator;
  private final FetchParams params;
  private final List<Partition> partitions;
  private final Consumer<FetchedData> done;
  private final boolean hasCredit;

  /** Wakeups not yet handled. The thread that raises this from 0 submits the task. */
  private final AtomicInteger wakeups = new AtomicInteger();

  private final AtomicBoolean finished = new AtomicBoolean();

  /** The value of {@link #appliedBytes} at which {@code minBytes} will be available. */
  private volatile long wakeAtBytes;

  private volatile Set<Partition> confirmed = Set.of();
  private volatile boolean parked;
  private volatile boolean expired;
  private volatile Scheduler.@Nullable Scheduled timeout;

  PendingFetch(FetchCoordinator coordinator, FetchParams params, Consumer<FetchedData> done) {
    this.coordinator = coordinator;
    this.params = params;
    this.partitions =
        params.targets().stream()
            .map(FetchParams.Target::partition)
            .filter(Objects::nonNull)
            .toList();
    this.done = done;
    this.hasCredit = new FetchCredit(params).isAvailable();
  }

  /**
   * Makes the first attempt. If a position is above the high watermark, this first confirms the
   * leadership with a majority, because that position may be valid on a newer leader.
   */
  void start() {
    List<Partition> behindClient = new ArrayList<>();
    for (FetchParams.Target target : params.targets()) {
      Partition partition = target.partition();
      if (partition != null && target.request().position() > partition.highWatermark()) {
        behindClient.add(partition);
      }
    }
    if (behindClient.isEmpty()) {
      firstAttempt();
      return;
    }
    confirmed = ConcurrentHashMap.newKeySet();
    Futures.inOrder(behindClient.stream().map(this::confirm).toList())
        .thenRun(this::firstAttempt)
        .whenComplete(FatalErrorHandler::reportIfError);
  }

  private CompletableFuture<Boolean> confirm(Partition partition) {
    return partition.confirmLeader().thenApply(status -> status.isOk() && confirmed.add(partition));
  }

  private void firstAttempt() {
    expired = params.maxWaitMillis() == 0;
    if (expired || new FetchAttempt(coordinator, params, confirmed).mayComplete()) {
      wake();
    } else {
      park();
    }
  }

  @Override
  public void dataArrived() {
    if (hasCredit && (params.minBytes() <= 1 || appliedBytes() >= wakeAtBytes)) {
      wake();
    }
  }

  @Override
  public void stateChanged() {
    wake();
  }

  private long appliedBytes() {
    return partitions.stream().mapToLong(Partition::appliedBytes).sum();
  }

  private void expire() {
    expired = true;
    wake();
  }

  private void wake() {
    if (finished.get() || wakeups.getAndIncrement() != 0) {
      return;
    }
    try {
      coordinator.readers.execute(this::handleWakeups);
    } catch (RejectedExecutionException e) {
      complete(coordinator.rejected(FetchCoordinator.SHUTTING_DOWN));
    }
  }

  private void handleWakeups() {
    try {
      int pending = wakeups.get();
      while (pending != 0 && !finished.get()) {
        attempt();
        pending = wakeups.addAndGet(-pending);
      }
    } catch (RuntimeException e) {
      LOG.error("Failed to serve a fetch", e);
      complete(coordinator.rejected(new Failure(ErrorCode.SERVER_ERROR, "the fetch failed: " + e)));
    }
  }

  private void attempt() {
    boolean waitIsOver = expired;
    // Read before the attempt, so that bytes arriving during it count as new.
    long bytesBefore = appliedBytes();
    FetchAttempt attempt = new FetchAttempt(coordinator, params, confirmed);
    Optional<FetchedData> data = attempt.run(waitIsOver);
    if (data.isPresent()) {
      if (waitIsOver && parked) {
        coordinator.metrics.fetchesExpired.increment();
      }
      complete(data.get());
      return;
    }
    wakeAtBytes = bytesBefore + params.minBytes() - attempt.bytesFound();
    if (!parked) {
      park();
    } else if (params.minBytes() > 1) {
      // Check again: a wakeup during this attempt still used the old threshold.
      dataArrived();
    }
  }

  private void park() {
    parked = true;
    if (coordinator.addWaiting(this) instanceof Failure error) {
      complete(coordinator.rejected(error));
      return;
    }
    coordinator.metrics.fetchesParked.increment();
    partitions.forEach(partition -> partition.addWaiter(this));
    timeout = coordinator.scheduler.schedule(params.maxWaitMillis(), this::expire);
    if (finished.get()) {
      // Another thread finished the fetch and may have missed some of these registrations.
      unregister();
    } else if (new FetchAttempt(coordinator, params, confirmed).mayComplete()) {
      wake();
    }
  }

  void complete(FetchedData data) {
    if (finished.compareAndSet(false, true)) {
      unregister();
      Callbacks.run(done, data);
    } else {
      data.release();
    }
  }

  void cancel() {
    if (finished.compareAndSet(false, true)) {
      coordinator.metrics.fetchesCancelled.increment();
      unregister();
    }
  }

  private void unregister() {
    if (parked) {
      partitions.forEach(partition -> partition.removeWaiter(this));
      coordinator.removeWaiting(this);
      if (timeout != null) {
        timeout.cancel();
      }
    }
  }
}
