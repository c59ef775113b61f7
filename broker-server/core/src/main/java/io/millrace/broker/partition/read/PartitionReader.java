package io.millrace.broker.partition.read;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.AbortedOffsets;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.ReadLimits;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionView;
import io.millrace.broker.partition.offsets.GroupOffsetManager;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.OffsetRange;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Reads the records that a consumer may see. In a plain topic, those are all records from its
 * position up to the high watermark. Three features narrow that, and a caller need not know them:
 *
 * <ul>
 *   <li>A transaction holds readers back while it is open, and is skipped if it aborts.
 *   <li>A topic that has grown holds a group at a barrier, to keep each key in order.
 *   <li>A compacted topic has its older records in another file, with gaps between their offsets.
 * </ul>
 *
 * <p>Thread-safe.
 */
public record PartitionReader(PartitionView partition, GroupOffsetManager groups) {

  /**
   * Who reads, and from where.
   *
   * @param position the first offset to read
   * @param lastFetchedTerm the term of the batch before the position, or 0 if unknown
   * @param group the consumer group, or empty for a reader without one
   * @param claimEpoch the epoch of the group member's claim, or 0 without a group
   * @param uncommitted whether to read the records of open and aborted transactions too
   * @param unreadableOffset a batch to verify because the client failed to decode it, or -1
   */
  public record Request(
      long position,
      long lastFetchedTerm,
      String group,
      long claimEpoch,
      boolean uncommitted,
      long unreadableOffset) {}

  /**
   * Reads whole batches, of which only the first may exceed the limits. That blocks on the disk. If
   * the limit on records or bytes is not positive, this only compares offsets, and may run on any
   * thread.
   *
   * @param confirmed whether {@link PartitionView#confirmLeader} has succeeded since the request
   *     arrived. If not, a position above the high watermark may be valid on a newer leader. The
   *     error is then retriable, because {@code OFFSET_OUT_OF_RANGE} would make a consumer reset
   *     its position.
   */
  public ReadResult read(Request request, boolean confirmed, ReadLimits limits) {
    if (partition.checkLeader().andThen(() -> checkClaim(request)) instanceof Failure error) {
      return ReadResult.failed(error);
    }
    long position = request.position;
    recordSent(request, position);
    ReadResult checked = checkPosition(position, request.lastFetchedTerm, confirmed);
    if (!checked.hasMore()) {
      return checked;
    }
    long end = endOffset(request);
    if (position >= end || limits.records() <= 0 || limits.bytes() <= 0) {
      return ReadResult.empty(position, position < end);
    }
    ReadResult result = readVisible(request, end, limits);
    if (position < partition.logStartOffset()) {
      // Retention has just passed the position, and has forgotten which records were aborted.
      result.release();
      return belowLogStart(position);
    }
    return result;
  }

  /** Returns the offset at which a consumer with a valid claim, or without a group, must stop. */
  public long endOffset(Request request) {
    long end = partition.readableEnd();
    if (!request.uncommitted) {
      end = Math.min(end, partition.lastStableOffset());
    }
    return partition.barrierGates().fetchLimit(request.group, end);
  }

  /** Notes for a group's diagnostics that its member was sent all records below an offset. */
  public void recordSent(Request request, long offset) {
    if (!request.group.isEmpty()) {
      groups.fetched(request.group, request.claimEpoch, offset);
    }
  }

  private Status checkClaim(Request request) {
    return request.group.isEmpty()
        ? Status.OK
        : groups.checkClaim(request.group, request.claimEpoch);
  }

  /**
   * Returns an error, or else an empty result. The term of the client's last batch reveals
   * truncation, as the leader epoch does in KIP-320. That needs no quorum, because a leader has
   * every entry committed in earlier terms (Raft section 5.4).
   */
  private ReadResult checkPosition(long position, long lastFetchedTerm, boolean confirmed) {
    PartitionId id = partition.id();
    long term = partition.leaderTerm();
    long start = partition.logStartOffset();
    long end = partition.highWatermark();
    if (position < start) {
      return belowLogStart(position);
    }
    if (lastFetchedTerm > term) {
      String message = "the client has seen term %s, but this leader is in term %s";
      return ReadResult.failed(id.error(ErrorCode.NOT_LEADER, message, lastFetchedTerm, term));
    }
    if (lastFetchedTerm > 0 && lastFetchedTerm < term) {
      long endOfTerm = Math.min(end, partition.log().endOffsetOfTerm(lastFetchedTerm));
      if (endOfTerm < position) {
        long first = Math.max(endOfTerm, start);
        String message = "records %s to %s were truncated after the client read them; seek to %s";
        return ReadResult.failed(
            id.error(ErrorCode.LOG_TRUNCATED, message, first, position - 1, first), first);
      }
    }
    if (position > end) {
      return ReadResult.failed(
          confirmed ? partition.id().aboveHighWatermark(position, end) : partition.unconfirmed());
    }
    return ReadResult.empty(position, position < end);
  }

  private ReadResult belowLogStart(long position) {
    long start = partition.logStartOffset();
    String message = "offset %s is below the log start offset %s";
    var error = partition.id().error(ErrorCode.OFFSET_OUT_OF_RANGE, message, position, start);
    return ReadResult.failed(error, position < 0 ? -1 : start);
  }

  /**
   * Reads batches, and lists the aborted records that it leaves out.
   *
   * <pre>
   * offset    40 41 42 43 44 45 46 47
   * aborted          x  x        x  x
   * result    batches 40 to 41 and 44 to 45; skipped 42 to 43 and 46 to 47; next offset 48
   * </pre>
   *
   * <p>Aborted records do not count against the limits. Otherwise a long aborted run would fill
   * every response with nothing, and hide the records after it.
   */
  private ReadResult readVisible(Request request, long end, ReadLimits limits) {
    var aborted = request.uncommitted ? AbortedOffsets.NONE : partition.transactions().aborted();
    List<OffsetRange> skipped = new ArrayList<>(0);
    long from = Math.min(end, aborted.skip(request.position));
    if (from > request.position) {
      skipped.add(OffsetRange.newBuilder().setFirst(request.position).setEnd(from).build());
    }
    if (from == end) {
      return new ReadResult(Status.OK, null, skipped, end, false);
    }
    FetchSlice slice;
    try {
      slice = slice(request, from, end, aborted, limits);
    } catch (IOException | RuntimeException e) {
      return ReadResult.failed(partition.readFailed(from, e));
    }
    if (slice.isEmpty()) {
      slice.release();
      return new ReadResult(Status.OK, null, skipped, from, true);
    }
    skipped.addAll(slice.skipped());
    return new ReadResult(Status.OK, slice, skipped, slice.nextOffset(), slice.nextOffset() < end);
  }

  /** Reads from the compacted file, which has no aborted records, or else from the segments. */
  private FetchSlice slice(
      Request request, long from, long end, AbortedOffsets aborted, ReadLimits limits)
      throws IOException {
    PartitionLog log = partition.log();
    FetchSlice compacted = log.compactedReader().slice(from, limits.records(), limits.bytes());
    if (compacted != null) {
      return compacted;
    }
    if (request.unreadableOffset >= 0) {
      // The client reported this batch as corrupt. Reading it throws if the stored one is.
      log.readAtOffset(request.unreadableOffset);
    }
    return log.slice(from, end, aborted, limits);
  }
}
