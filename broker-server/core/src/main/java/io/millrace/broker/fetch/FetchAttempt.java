package io.millrace.broker.fetch;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.ReadLimits;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.read.ReadResult;
import io.millrace.common.ErrorCode;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * One attempt to complete a fetch. It spends the credit on one partition after another. It succeeds
 * if it finds {@code minBytes}, if there is a reason not to wait for them, or if the wait is over.
 */
final class FetchAttempt {

  /** Caps a response at an eighth of each free budget, so stalled clients cannot starve others. */
  private static final int BUDGET_DIVISOR = 8;

  /**
   * A response may have this fraction of the response budget even if none of it is free. Rejecting
   * the fetch would let slow clients stop all others, although batches in files take no memory.
   */
  private static final int MIN_SHARE_DIVISOR = 1024;

  private static final Failure NO_REPLICA =
      new Failure(ErrorCode.UNKNOWN_PARTITION, "no replica on this broker");

  private final FetchCoordinator coordinator;
  private final FetchParams params;
  private final Set<Partition> confirmed;
  private final FetchCredit credit;
  private long bytesFound;
  private long bytesLeft;
  private long heapLeft;
  private boolean respondNow;

  /** The {@code confirmed} partitions have had their leader confirmed since the fetch arrived. */
  FetchAttempt(FetchCoordinator coordinator, FetchParams params, Set<Partition> confirmed) {
    this.coordinator = coordinator;
    this.params = params;
    this.confirmed = confirmed;
    this.credit = new FetchCredit(params);
  }

  /** Returns whether {@link #run} would find anything. It reads no file, so it does not block. */
  boolean mayComplete() {
    for (FetchParams.Target target : params.targets()) {
      ReadResult result = read(target, ReadLimits.ZERO);
      if (!result.status().isOk() || (result.hasMore() && credit.isAvailable())) {
        return true;
      }
    }
    return false;
  }

  /** Reads the partitions. Returns the response, or nothing if the fetch should keep waiting. */
  Optional<FetchedData> run(boolean waitIsOver) {
    // Reserve the heap before reading, so that concurrent attempts stay within the budget too.
    ByteBudget heap = coordinator.heapBudget();
    long share = heap.available() / BUDGET_DIVISOR;
    long reserved = heap.tryAcquire(share) ? share : 0;
    heapLeft = reserved;
    Optional<FetchedData> response = Optional.empty();
    try {
      response = readResponse(waitIsOver);
      return response;
    } finally {
      heap.release(reserved - response.map(FetchedData::heapBytes).orElse(0L));
    }
  }

  private Optional<FetchedData> readResponse(boolean waitIsOver) {
    ByteBudget budget = coordinator.responseBudget();
    long minShare = Math.max(1, budget.limit() / MIN_SHARE_DIVISOR);
    long budgetShare = Math.max(minShare, budget.available() / BUDGET_DIVISOR);
    bytesLeft = Math.min(params.maxBytes(), Math.min(budgetShare, credit.bytes()));
    List<ReadResult> results = readInRotation();
    if (bytesFound < Math.max(1, params.minBytes()) && !respondNow && !waitIsOver) {
      results.forEach(ReadResult::release);
      return Optional.empty();
    }
    budget.charge(bytesFound);
    for (int i = 0; i < results.size(); i++) {
      recordSent(params.targets().get(i), results.get(i));
    }
    return Optional.of(new FetchedData(Status.OK, results, coordinator));
  }

  /** Returns the bytes that {@link #run} found, even if they were too few to respond. */
  long bytesFound() {
    return bytesFound;
  }

  /** Starts at a different partition each time, so that none gets all of the credit. */
  private List<ReadResult> readInRotation() {
    ReadResult[] results = new ReadResult[params.targets().size()];
    int first = coordinator.firstTarget(results.length);
    for (int n = 0; n < results.length; n++) {
      int i = (first + n) % results.length;
      results[i] = spendCredit(params.targets().get(i));
    }
    return Arrays.asList(results);
  }

  private ReadResult spendCredit(FetchParams.Target target) {
    long position = target.request().position();
    int maxBytes = (int) Math.max(0, Math.min(target.maxBytes(), bytesLeft));
    ReadResult result = read(target, new ReadLimits(credit.recordsFor(target), maxBytes, heapLeft));
    if (bytesFound > 0 && result.bytes() > bytesLeft) {
      // Only the first batch of a response may exceed the limit (KIP-74).
      result.release();
      result = ReadResult.empty(position, true);
      bytesLeft = 0;
    }
    bytesFound += result.bytes();
    heapLeft -= result.heapBytes();
    bytesLeft = Math.max(0, bytesLeft - result.bytes());
    credit.consume(result.recordsFrom(position), result.bytes());

    // Waiting is useless if a limit has left records behind, or if the client has to react.
    boolean responseIsFull = bytesFound > 0 && (bytesLeft == 0 || !credit.isAvailable());
    boolean cutShort = result.hasMore() && (result.bytes() > 0 || responseIsFull);
    respondNow |= cutShort || !result.status().isOk() || !result.skipped().isEmpty();
    return result;
  }

  private ReadResult read(FetchParams.Target target, ReadLimits limits) {
    Partition partition = target.partition();
    if (partition == null) {
      return ReadResult.failed(NO_REPLICA);
    }
    boolean isConfirmed = confirmed.contains(partition);
    return partition.reader().read(target.request(), isConfirmed, limits);
  }

  private void recordSent(FetchParams.Target target, ReadResult result) {
    PartitionMetrics metrics = coordinator.metrics;
    long position = target.request().position();
    if (result.status() instanceof Failure error) {
      metrics.fetchErrors(error.code()).increment();
      metrics.countIfFenced(error);
    } else if (result.nextOffset() != position) {
      Partition partition = requireNonNull(target.partition());
      long records = result.recordsFrom(position);
      metrics.topic(partition.id().topicName()).fetched().add(records, result.bytes());
      partition.reader().recordSent(target.request(), result.nextOffset());
    }
  }
}
