package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.millrace.broker.raft.flow.CatchUpRate;
import io.millrace.broker.raft.flow.SendBudget;
import java.util.concurrent.TimeUnit;

/**
 * Applies the {@link CatchUpRate} to one follower, so that a backlog on a fast link does not take
 * the CPU and the disk from the producers.
 *
 * <p>Only entries that reduce the lag count towards the limit. The follower therefore catches up
 * even if producers write faster than the limit. Not thread-safe.
 */
final class CatchUpThrottle {

  /** A follower may run this far ahead of the limit, because a pause ends only at a recheck. */
  static final long BURST_MILLIS = 2 * SendBudget.RECHECK_MILLIS;

  private final CatchUpRate rate;

  /** The smallest lag since the last interruption, in entries. */
  private long minLag = Long.MAX_VALUE;

  private long pausedUntilMillis = Long.MIN_VALUE;

  /** All followers of a broker's leaders share the {@code rate}. */
  public CatchUpThrottle(CatchUpRate rate) {
    this.rate = rate;
  }

  /** Makes whatever the follower lacks now its backlog. */
  void restart() {
    minLag = Long.MAX_VALUE;
  }

  /** Records a request with entries. An {@code exempt} one does not count towards the limit. */
  void sent(AppendEntriesRequest request, boolean exempt, long nowMillis) {
    int entries = request.getEntriesCount();
    long lagBefore = Math.max(0, request.getCommittedIndex() - request.getPrevLogIndex());
    long lagAfter = Math.max(0, lagBefore - entries);
    long gained = Math.min(minLag, lagBefore) - lagAfter;
    minLag = Math.min(minLag, lagAfter);
    if (gained > 0 && !exempt) {
      long waitNanos = rate.reserve(request.getData().size() * gained / entries);
      pausedUntilMillis = nowMillis + TimeUnit.NANOSECONDS.toMillis(waitNanos) - BURST_MILLIS;
    }
  }

  boolean isPaused(long nowMillis) {
    return nowMillis < pausedUntilMillis;
  }
}
