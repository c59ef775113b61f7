package io.millrace.broker.partition;

import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A fetch from one or more partitions. No size or count may be negative.
 *
 * @param group the consumer group, or empty for a reader without one
 * @param minBytes the size that the fetch waits for
 * @param maxBytes the maximum size of the response; its first batch may exceed this
 * @param records the credit of the whole request, in records
 * @param bytes the credit of the whole request, in bytes
 * @param uncommitted whether to read the records of open and aborted transactions too
 */
public record FetchParams(
    List<Target> targets,
    String group,
    int minBytes,
    int maxBytes,
    long maxWaitMillis,
    Window records,
    Window bytes,
    boolean uncommitted) {

  /**
   * A flow-control window, as reported by the client.
   *
   * @param limit how much the client is willing to hold; {@code Long.MAX_VALUE} for no limit
   * @param inFlight how much it has received but not yet processed
   */
  public record Window(long limit, long inFlight) {

    long credit() {
      return limit - inFlight;
    }
  }

  /**
   * One partition of a fetch.
   *
   * @param partition null if this broker has no replica, which completes the fetch at once
   * @param position the first offset to read
   * @param lastFetchedTerm the term of the batch before the position, or 0 if unknown
   * @param claimEpoch the epoch of the group member's claim, or 0 without a group
   * @param unreadableOffset a batch to verify because the client failed to decode it, or -1
   */
  public record Target(
      @Nullable Partition partition,
      long position,
      long lastFetchedTerm,
      int maxBytes,
      Window records,
      long claimEpoch,
      long unreadableOffset) {}
}
