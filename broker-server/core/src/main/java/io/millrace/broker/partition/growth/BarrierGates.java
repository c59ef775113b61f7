package io.millrace.broker.partition.growth;

import io.millrace.broker.partition.state.Barriers;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** The {@link BarrierGate}s of one replica. Thread-safe. */
public final class BarrierGates {

  private final Supplier<Barriers> barriers;
  private final LongSupplier highWatermark;
  private final Runnable wakeFetches;
  private final Map<String, BarrierGate> byConsumerGroup = new ConcurrentHashMap<>();
  private final Set<BarrierGate> toCheck = ConcurrentHashMap.newKeySet();

  public BarrierGates(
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

  /** Applies {@link BarrierGate#limit} to a fetch. A fetch without a group is never limited. */
  public long fetchLimit(String group, long end) {
    if (group.isEmpty() || barriers().newest() == 0) {
      return end;
    }
    return byConsumerGroup.computeIfAbsent(group, name -> newGate(name, 0, wakeFetches)).limit(end);
  }

  /** Explains why records are withheld from a consumer group, or returns an empty string. */
  public String describe(String group) {
    BarrierGate gate = byConsumerGroup.get(group);
    return gate == null ? "" : gate.describe();
  }

  /** Closes all barriers for a consumer group again, because its offsets may have been reset. */
  public void reset(String group) {
    byConsumerGroup.remove(group);
  }

  /**
   * Creates a gate that the caller keeps.
   *
   * @param queueId 0 for a consumer group
   * @param onChecked wakes the waiting requests, which call {@link BarrierGate#limit} again; must
   *     not block
   */
  public BarrierGate newGate(String group, long queueId, Runnable onChecked) {
    return new BarrierGate(this, group, queueId, onChecked);
  }

  void requestCheck(BarrierGate gate) {
    toCheck.add(gate);
  }

  /** Removes and returns the gates that await a check. */
  public List<BarrierGate> takeUnchecked() {
    List<BarrierGate> taken = new ArrayList<>(toCheck);
    taken.forEach(toCheck::remove);
    return taken;
  }
}
