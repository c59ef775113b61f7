package io.millrace.broker.raft.flow;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.common.Meters;
import io.millrace.broker.common.Scheduler;
import io.millrace.pools.RaftPools;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** Keeps a {@link SendBudget} for each peer of a broker. Thread-safe. */
public final class SendBudgets {

  /** An entry in flight is on the heap, and in direct memory until the socket has taken it. */
  private static final int HEAP_DIVISOR = 32;

  private static final long MIN_BYTES = 2 << 20;

  /** The commit share then fills a link of 1 Gbit/s with a round trip of 130 ms. */
  private static final long MAX_BYTES = 32 << 20;

  private final long limitBytes;
  private final Scheduler scheduler;
  private final Map<Integer, SendBudget> byBroker = new ConcurrentHashMap<>();

  /** The metrics show the fullest of the budgets. */
  public SendBudgets(long maxHeapBytes, Scheduler scheduler, MeterRegistry meters) {
    this.limitBytes = Math.max(MIN_BYTES, Math.min(MAX_BYTES, maxHeapBytes / HEAP_DIVISOR));
    this.scheduler = scheduler;
    Meters.budget(meters, "replication", this::maxUsedBytes, () -> limitBytes);
  }

  public SendBudget of(int brokerId) {
    return byBroker.computeIfAbsent(
        brokerId, id -> new SendBudget(limitBytes, scheduler, RaftPools.catchUp()));
  }

  private long maxUsedBytes() {
    return byBroker.values().stream().mapToLong(SendBudget::usedBytes).max().orElse(0);
  }
}
