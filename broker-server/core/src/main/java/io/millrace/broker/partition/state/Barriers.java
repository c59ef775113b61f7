package io.millrace.broker.partition.state;

import io.millrace.broker.partition.message.BarrierImage;
import java.util.ArrayList;
import java.util.List;

/**
 * The places in a partition's log at which the topic gained partitions. A barrier is identified by
 * the new partition count. The records after it were routed with that count. Immutable.
 *
 * @param list the barriers, oldest first
 * @param seal the highest seal in the log, or 0. It stops all writes until the metadata lifts it.
 */
public record Barriers(List<BarrierImage> list, long seal) {

  public static final Barriers NONE = new Barriers(List.of(), 0);

  /** Adds a barrier before the record at {@code offset}, unless its count is not new. */
  public Barriers with(int partitionCount, long offset) {
    if (partitionCount <= newest()) {
      return this;
    }
    List<BarrierImage> all = new ArrayList<>(list);
    all.add(BarrierImage.newBuilder().setPartitionCount(partitionCount).setOffset(offset).build());
    return new Barriers(List.copyOf(all), seal);
  }

  Barriers withSeal(long added) {
    return new Barriers(list, Math.max(seal, added));
  }

  /** Returns the count of the newest barrier, or 0 if the topic has never grown. */
  public int newest() {
    return reachedAt(Long.MAX_VALUE);
  }

  /** Returns the offset of the first record after the newest barrier, or 0 if there is none. */
  public long newestOffset() {
    return list.isEmpty() ? 0 : list.get(list.size() - 1).getOffset();
  }

  /** Returns the count of the last barrier before the record at {@code offset}, or 0. */
  public int reachedAt(long offset) {
    int count = 0;
    for (BarrierImage barrier : list) {
      if (barrier.getOffset() <= offset) {
        count = barrier.getPartitionCount();
      }
    }
    return count;
  }

  /** Returns whether the record at {@code offset} is older than the newest barrier. */
  public boolean precedesNewest(long offset) {
    return reachedAt(offset) < newest();
  }

  /** Returns the offset of the first barrier with a larger count, or {@link Long#MAX_VALUE}. */
  public long nextOffset(int partitionCount) {
    for (BarrierImage barrier : list) {
      if (barrier.getPartitionCount() > partitionCount) {
        return barrier.getOffset();
      }
    }
    return Long.MAX_VALUE;
  }
}
