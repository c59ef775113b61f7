package io.millrace.broker.partition.growth;

import io.millrace.broker.partition.state.Barriers;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** The {@link BarrierHold}s of one replica. Thread-safe. */
public final class BarrierHolds {

  private final Supplier<Barriers> barriers;
  private final LongSupplier highWatermark;
  private final Runnable wakeFetches;
  private final Map<String, BarrierHold> byConsumerGroup = new ConcurrentHashMap<>();
  private final Set<BarrierHold> toCheck = ConcurrentHashMap.newKeySet();

  public BarrierHolds(
      Supplier<Barriers> barriers, LongSupplier highWatermark, Runnable wakeFetches) {
    this.barriers = barriers;
    this.highWatermark = highWatermark;
    this.wakeFetches = wakeFetches;
  }

  /** Returns the barriers that this replica has applied. */
  public Barriers barriers() {
    return barriers.get();
  }

  long highWatermark() {
    return highWatermark.getAsLong();
  }

  /** Applies {@link BarrierHold#limit} to a fetch. A fetch without a group is never limited. */
  public long fetchLimit(String group, long end) {
    if (group.isEmpty() || barriers().newest() == 0) {
      return end;
    }
    return byConsumerGroup.computeIfAbsent(group, name -> newHold(name, 0, wakeFetches)).limit(end);
  }

  /** Explains why records are withheld from a consumer group, or returns an empty string. */
  public String describe(String group) {
    BarrierHold hold = byConsumerGroup.get(group);
    return hold == null ? "" : hold.describe();
  }

  /** Closes all barriers for a consumer group again, because its offsets may have been reset. */
  public void reset(String group) {
    byConsumerGroup.remove(group);
  }

  /**
   * Creates a hold that the caller keeps.
   *
   * @param queueId 0 for a consumer group
   * @param onChecked wakes the waiting requests, which call {@link BarrierHold#limit} again; must
   *     not block
   */
  public BarrierHold newHold(String group, long queueId, Runnable onChecked) {
    return new BarrierHold(this, group, queueId, onChecked);
  }

  void requestCheck(BarrierHold hold) {
    toCheck.add(hold);
  }

  /** Removes and returns the holds that await a check. */
  public List<BarrierHold> takeUnchecked() {
    List<BarrierHold> taken = new ArrayList<>(toCheck);
    taken.forEach(toCheck::remove);
    return taken;
  }
}
