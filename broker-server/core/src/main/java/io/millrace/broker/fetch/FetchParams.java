package io.millrace.broker.fetch;

import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.read.PartitionReader;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A fetch from one or more partitions. No size or count may be negative.
 *
 * @param minBytes the size that the fetch waits for
 * @param maxBytes the maximum size of the response; its first batch may exceed this
 * @param records the credit of the whole request, in records
 * @param bytes the credit of the whole request, in bytes
 */
public record FetchParams(
    List<Target> targets,
    int minBytes,
    int maxBytes,
    long maxWaitMillis,
    Window records,
    Window bytes) {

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
   */
  public record Target(
      @Nullable Partition partition,
      PartitionReader.Request request,
      int maxBytes,
      Window records) {}
}
