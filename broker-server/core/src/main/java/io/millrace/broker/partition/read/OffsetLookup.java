package io.millrace.broker.partition.read;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.partition.common.PartitionView;
import io.millrace.common.ErrorCode;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * Finds an offset in a partition by position, term or time. Only the leader does. Thread-safe, and
 * non-blocking unless documented.
 */
public record OffsetLookup(PartitionView partition) {

  /**
   * The result of a lookup.
   *
   * @param offset -1 after an error
   * @param timestampMillis the timestamp of a record found by time, otherwise -1
   */
  public record Result(Status status, long offset, long timestampMillis) {

    private static Result of(Status status, long offset) {
      return new Result(status, status.isOk() ? offset : -1, -1);
    }
  }

  /** Returns the log start offset. */
  public Result earliest() {
    return Result.of(partition.checkLeader(), partition.logStartOffset());
  }

  /**
   * Returns the high watermark, once {@link PartitionView#confirmLeader} has succeeded. It is above
   * every record acknowledged before this call.
   */
  public CompletableFuture<Result> latest() {
    return partition
        .confirmLeader()
        .thenApply(status -> Result.of(status, partition.highWatermark()));
  }

  /** Like {@link #latest}, but returns the last stable offset, where committed readers stop. */
  public CompletableFuture<Result> lastStable() {
    return partition
        .confirmLeader()
        .thenApply(status -> Result.of(status, partition.lastStableOffset()));
  }

  /** Returns the offset after the last committed record of a term or any earlier one. */
  public CompletableFuture<Result> endOfTerm(long term) {
    PartitionLog log = partition.log();
    return latest()
        .thenApply(
            end -> Result.of(end.status(), Math.min(end.offset(), log.endOffsetOfTerm(term))));
  }

  /**
   * Returns the first record with a timestamp at or after the given one, or the latest offset if
   * there is none. Reads files before it returns, so it must not run on an event loop.
   *
   * @param uncommitted whether to search beyond the last stable offset
   */
  public CompletableFuture<Result> atTimestamp(long timestampMillis, boolean uncommitted) {
    long term = partition.leaderTerm();
    // Records that arrive during the confirmation were not searched, so they must not be skipped.
    long end = uncommitted ? partition.highWatermark() : partition.lastStableOffset();
    return search(timestampMillis, Math.min(end, partition.readableEnd()))
        .map(CompletableFuture::completedFuture)
        .orElseGet(() -> partition.confirmLeader(term).thenApply(status -> Result.of(status, end)));
  }

  /** Returns the record or an error, or nothing if all records are older. */
  private Optional<Result> search(long timestampMillis, long end) {
    if (partition.checkLeader() instanceof Failure error) {
      return Optional.of(Result.of(error, -1));
    }
    long start = partition.logStartOffset();
    try {
      return Optional.ofNullable(partition.log().offsetForTimestamp(timestampMillis, start, end))
          .map(found -> new Result(Status.OK, found.offset(), found.timestampMillis()));
    } catch (IOException e) {
      Status error = partition.id().error(ErrorCode.STORAGE_ERROR, "cannot search the log: %s", e);
      return Optional.of(Result.of(error, -1));
    } catch (CorruptLogException e) {
      return Optional.of(Result.of(partition.readFailed(start, e), -1));
    }
  }
}
