package io.millrace.broker.partition;

import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchResult;

/**
 * One partition of a fetch.
 *
 * <p>Threads: {@link #noteSeen} by the thread that looks, all else by any.
 */
final class FetchTarget {

  final FetchPartition request;

  /** Empty = none. */
  private final String group;

  /** Null when it is not here. */
  final Partition partition;

  private final ErrorInfo missing;

  private volatile long seenRecordBytes;

  FetchTarget(String group, FetchPartition request, Partition partition, ErrorInfo missing) {
    this.group = group;
    this.request = request;
    this.partition = partition;
    this.missing = missing;
  }

  /** Bytes that arrive from now on count in {@link #arrivedBytes}. */
  void noteSeen() {
    if (partition != null) {
      seenRecordBytes = partition.recordBytes();
    }
  }

  long arrivedBytes() {
    return partition == null ? 0 : partition.recordBytes() - seenRecordBytes;
  }

  ReadCheck check() {
    if (partition == null) {
      return ReadCheck.failed(missing);
    }
    if (!group.isEmpty() && partition.checkLeader() == null) {
      ErrorInfo rejection = partition.groups().fetchRefusal(group, request.getClaimEpoch());
      if (rejection != null) {
        return ReadCheck.failed(rejection);
      }
      sent(request.getPosition());
    }
    return partition.checkRead(request.getPosition(), request.getLastFetchedTerm());
  }

  /** Whoever reads for the group has everything up to there, or left it out. */
  void sent(long end) {
    if (!group.isEmpty()) {
      partition.groups().sent(group, request.getClaimEpoch(), end);
    }
  }

  /** Of records from the position on that are gone, those that the group had not processed. */
  long notProcessed(long gone) {
    long position = request.getPosition();
    return group.isEmpty() ? gone : partition.groups().missing(group, position, position + gone);
  }

  /** Newest epoch that claimed the partition for the group of the fetch; 0 = none. */
  long fenceEpoch() {
    return group.isEmpty() || partition == null ? 0 : partition.groups().fenceEpoch(group);
  }

  FetchResult.Builder result() {
    FetchResult.Builder result =
        FetchResult.newBuilder()
            .setTopicId(request.getTopicId())
            .setPartition(request.getPartition())
            .setDeliverUpTo(request.getPosition());
    if (partition != null) {
      long readableEnd = partition.readableEnd();
      result
          .setTerm(partition.leaderTerm())
          .setReadableEnd(readableEnd)
          .setLastStableOffset(readableEnd)
          .setCommittedEnd(partition.highWatermark())
          .setLogStart(partition.logStartOffset());
    }
    return result;
  }
}
