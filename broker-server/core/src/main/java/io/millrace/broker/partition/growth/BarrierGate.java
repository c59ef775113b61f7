package io.millrace.broker.partition.growth;

import io.millrace.broker.common.ReproducibleHashCode;
import java.util.Set;

/**
 * Withholds the records after a barrier from one group, until the group has processed the older
 * records of their keys in other partitions. See {@code docs/guides/adding-partitions.md}.
 *
 * <p>A gate is not replicated. It starts with all barriers closed, so its owner replaces it
 * whenever the group may have moved backwards. Thread-safe.
 */
public final class BarrierGate extends ReproducibleHashCode {

  /**
   * The result of checking a group's progress in the other partitions.
   *
   * @param openCount barriers up to this partition count may be passed
   * @param awaited the partitions that keep the next barrier closed
   */
  public record Check(int openCount, Set<Integer> awaited) {}

  private final BarrierGates gates;
  private final String group;
  private final long queueId;
  private final Runnable onChecked;
  private volatile Check lastCheck = new Check(0, Set.of());

  BarrierGate(BarrierGates gates, String group, long queueId, Runnable onChecked) {
    this.gates = gates;
    this.group = group;
    this.queueId = queueId;
    this.onChecked = onChecked;
  }

  /**
   * Lowers an exclusive end offset to the first closed barrier, and requests a check if there is
   * one.
   *
   * @param end at most the high watermark, so that all barriers below it are known
   */
  public long limit(long end) {
    long barrier = gates.barriers().nextOffset(lastCheck.openCount());
    if (barrier != Long.MAX_VALUE) {
      gates.requestCheck(this);
    }
    return Math.min(end, barrier);
  }

  /** Records the result of a check. An open barrier stays open. Called by one thread at a time. */
  public void checked(Check result) {
    if (result.openCount() >= lastCheck.openCount()) {
      lastCheck = result;
    }
    onChecked.run();
  }

  /** Explains why records are withheld, or returns an empty string if none are. */
  public String describe() {
    Set<Integer> awaited = lastCheck.awaited();
    long end = gates.highWatermark();
    long barrier = limit(end);
    if (awaited.isEmpty() || barrier == end) {
      return "";
    }
    return "the topic has grown: records from offset %s wait for older records in partitions %s"
        .formatted(barrier, awaited);
  }

  public String group() {
    return group;
  }

  public long queueId() {
    return queueId;
  }
}
