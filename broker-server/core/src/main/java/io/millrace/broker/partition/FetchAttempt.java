package io.millrace.broker.partition;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.log.PartitionLog;
import io.millrace.common.ErrorCode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * One attempt to complete a fetch. It succeeds if it finds {@code minBytes}, if a limit prevents
 * reading more, if a partition has an error, or if the wait is over.
 *
 * <p>The constructor only compares offsets and may run on any thread. {@link #read} reads files.
 */
final class FetchAttempt {

  /** Caps a response at an eighth of the free budget, so stalled clients cannot starve others. */
  private static final int BUDGET_DIVISOR = 8;

  private final FetchCoordinator coordinator;
  private final FetchParams params;
  private final FetchCredit credit;
  private final ReadCheck[] checks;
  private final @Nullable CommittedRead[] reads;
  private long bytes;
  private boolean ready;
  private boolean failed;
  private boolean limitReached;
  private boolean skippedAborted;

  /** The {@code confirmed} partitions have had their leader confirmed since the fetch arrived. */
  FetchAttempt(FetchCoordinator coordinator, FetchParams params, Set<Partition> confirmed) {
    this.coordinator = coordinator;
    this.params = params;
    this.credit = new FetchCredit(params);
    this.checks = new ReadCheck[params.targets().size()];
    this.reads = new CommittedRead[checks.length];
    for (int i = 0; i < checks.length; i++) {
      checks[i] = check(params.targets().get(i), confirmed);
      ready |= checks[i] instanceof ReadCheck.Ready;
      failed |= checks[i] instanceof ReadCheck.Failed;
    }
  }

  private ReadCheck check(FetchParams.Target target, Set<Partition> confirmed) {
    Partition partition = target.partition();
    if (partition == null) {
      return new ReadCheck.Failed(
          new PartitionError(ErrorCode.UNKNOWN_PARTITION, "no replica on this broker"));
    }
    if (!params.group().isEmpty() && partition.checkLeader().isOk()) {
      Status claim = partition.groups().checkClaim(params.group(), target.claimEpoch());
      if (claim instanceof PartitionError fenced) {
        return new ReadCheck.Failed(fenced);
      }
      partition.groups().fetched(params.group(), target.claimEpoch(), target.position());
    }
    ReadCheck check =
        partition.checkRead(
            target.position(), target.lastFetchedTerm(), confirmed.contains(partition));
    if (check instanceof ReadCheck.Ready readable) {
      long stable = params.uncommitted() ? Long.MAX_VALUE : partition.lastStableOffset();
      long end =
          partition.holds().fetchLimit(params.group(), Math.min(stable, readable.endOffset()));
      return target.position() < end ? new ReadCheck.Ready(end) : new ReadCheck.Wait();
    }
    return check;
  }

  boolean mayComplete() {
    return failed || (ready && credit.isAvailable());
  }

  /** Returns the result, or nothing if the fetch should keep waiting. */
  Optional<FetchedData> read(boolean waitIsOver) {
    readPartitions();
    boolean enough = skippedAborted || (bytes > 0 && (bytes >= params.minBytes() || limitReached));
    if (!enough && !failed && !waitIsOver) {
      releaseSlices();
      return Optional.empty();
    }
    ByteBudget budget = coordinator.responseBudget();
    if (!budget.tryAcquire(bytes)) {
      releaseSlices();
      var full = FetchCoordinator.throttled(budget.used(), budget.limit(), "response bytes");
      return Optional.of(coordinator.rejected(full));
    }
    return Optional.of(new FetchedData(null, results(), budget));
  }

  /** Returns the bytes that {@link #read} found, even if they were too few to respond. */
  long bytesFound() {
    return bytes;
  }

  private void readPartitions() {
    long budgetShare = Math.max(1, coordinator.responseBudget().available() / BUDGET_DIVISOR);
    long maxBytes = Math.min(params.maxBytes(), Math.min(budgetShare, credit.bytes()));
    int first = coordinator.firstTarget(checks.length);
    for (int n = 0; n < checks.length; n++) {
      int i = (first + n) % checks.length;
      if (!(checks[i] instanceof ReadCheck.Ready readable)) {
        continue;
      }
      if (bytes >= maxBytes || !credit.isAvailable()) {
        limitReached = true;
        return;
      }
      FetchParams.Target target = params.targets().get(i);
      long allowed = credit.recordsFor(target);
      CommittedRead read =
          allowed > 0 ? readCommitted(i, readable.endOffset(), allowed, maxBytes - bytes) : null;
      if (read == null) {
        continue;
      }
      if (bytes > 0 && bytes + read.bytes() > maxBytes) {
        // Only the first batch of a response may exceed the limit (KIP-74).
        read.release();
        limitReached = true;
        return;
      }
      reads[i] = read;
      bytes += read.bytes();
      limitReached |= read.nextOffset() < readable.endOffset();
      skippedAborted |= !read.aborted().isEmpty();
      credit.consume(read.records(target.position()), read.bytes());
    }
  }

  /** Reads one partition. Returns null if that fails or makes no progress. */
  private @Nullable CommittedRead readCommitted(
      int index, long end, long maxRecords, long maxBytes) {
    FetchParams.Target target = params.targets().get(index);
    Partition partition = readablePartition(target);
    CommittedRead read =
        CommittedRead.of(
            (from, to, records, byteLimit) -> slice(index, from, to, records, byteLimit),
            params.uncommitted() ? AbortedOffsets.NONE : partition.transactions().aborted(),
            target.position(),
            end,
            maxRecords,
            Math.min(target.maxBytes(), maxBytes));
    if (target.position() < partition.logStartOffset()) {
      // Retention has just passed the position, and has forgotten which records were aborted.
      checks[index] = partition.checkRead(target.position(), 0, false);
      failed = true;
    }
    if (checks[index] instanceof ReadCheck.Failed || read.nextOffset() == target.position()) {
      read.release();
      return null;
    }
    return read;
  }

  /** Returns at least one batch of a partition, or null if there is none or reading fails. */
  private @Nullable FetchSlice slice(
      int index, long position, long readableEnd, long maxRecords, long maxBytes) {
    FetchParams.Target target = params.targets().get(index);
    Partition partition = readablePartition(target);
    PartitionLog log = partition.log();
    long end = position + Math.min(maxRecords, readableEnd - position);
    int byteLimit = (int) maxBytes;
    try {
      FetchSlice compacted = log.compactedReader().slice(position, maxRecords, byteLimit);
      if (compacted != null) {
        return compacted;
      }
      if (target.unreadableOffset() >= 0) {
        // The client reported this batch as corrupt. Reading it throws if the stored one is.
        log.readAtOffset(target.unreadableOffset());
      }
      FetchSlice slice = log.slice(position, end, byteLimit);
      if (slice.isEmpty() && end < readableEnd) {
        // The next batch exceeds the credit, so send only that batch.
        slice.release();
        slice = log.slice(position, readableEnd, 1);
      }
      if (!slice.isEmpty()) {
        return slice;
      }
      slice.release();
    } catch (IOException | RuntimeException e) {
      checks[index] = new ReadCheck.Failed(partition.readFailed(position, e));
      failed = true;
    }
    return null;
  }

  private List<FetchedData.Result> results() {
    PartitionMetrics metrics = coordinator.metrics;
    List<FetchedData.Result> results = new ArrayList<>(checks.length);
    for (int i = 0; i < checks.length; i++) {
      FetchParams.Target target = params.targets().get(i);
      if (checks[i] instanceof ReadCheck.Failed failure) {
        metrics.fetchErrors(failure.error().code()).increment();
        metrics.countIfFenced(failure.error());
        results.add(new FetchedData.Result(failure, null, List.of()));
        continue;
      }
      CommittedRead read = reads[i];
      if (read == null) {
        results.add(new FetchedData.Result(null, null, List.of()));
      } else {
        recordSent(target, read);
        results.add(new FetchedData.Result(null, read.slice(), read.aborted()));
      }
    }
    return results;
  }

  private void recordSent(FetchParams.Target target, CommittedRead read) {
    Partition partition = readablePartition(target);
    long records = read.records(target.position());
    coordinator.metrics.topic(partition.id().topicName()).fetched().add(records, read.bytes());
    if (!params.group().isEmpty()) {
      partition.groups().fetched(params.group(), target.claimEpoch(), read.nextOffset());
    }
  }

  /** Only for a target that passed its check. The check rejects one that has no local replica. */
  private static Partition readablePartition(FetchParams.Target target) {
    return requireNonNull(target.partition());
  }

  private void releaseSlices() {
    Arrays.stream(reads).filter(Objects::nonNull).forEach(CommittedRead::release);
  }
}
