package io.millrace.broker.fetch;

import io.millrace.broker.common.Status;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.partition.read.ReadResult;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The result of a fetch. Its batches hold segment files and heap. The receiver must call {@link
 * #release} exactly once, after sending or discarding them.
 */
public final class FetchedData {

  private final Status status;
  private final List<ReadResult> results;
  private final FetchCoordinator coordinator;
  private final AtomicBoolean released = new AtomicBoolean();

  FetchedData(Status status, List<ReadResult> results, FetchCoordinator coordinator) {
    this.status = status;
    this.results = results;
    this.coordinator = coordinator;
  }

  /** Returns the status of the fetch as a whole. */
  public Status status() {
    return status;
  }

  /** Returns one result per target in request order, or none if the whole fetch failed. */
  public List<ReadResult> results() {
    return results;
  }

  /** Returns the batches of all results, in request order. */
  public List<FetchSlice> slices() {
    return results.stream().map(ReadResult::slice).filter(Objects::nonNull).toList();
  }

  long heapBytes() {
    return results.stream().mapToLong(ReadResult::heapBytes).sum();
  }

  /** Releases the segment files and this response's part of the budgets. */
  public void release() {
    if (!released.compareAndSet(false, true)) {
      throw new IllegalStateException("Fetched data was released twice");
    }
    for (FetchSlice slice : slices()) {
      coordinator.responseBudget().release(slice.bytes());
      coordinator.heapBudget().release(slice.heapBytes());
      slice.release();
    }
  }
}
