package io.millrace.broker.jraft;

import static java.util.Objects.requireNonNull;

import com.alipay.sofa.jraft.core.GatedReplicator;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.util.ThreadId;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.raft.flow.SendBudget;
import io.millrace.broker.raft.flow.SendBudget.Priority;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides when a leader may read the next request for one follower, and charges that request to the
 * {@link SendBudget} of the follower's broker.
 *
 * <p>New entries are in memory, and leave at once if there is room. Committed ones may need a read
 * from the disk, so they always wait for a turn, on a thread that no ack depends on:
 *
 * <pre>
 * JRaft                          this class
 * may I read entry 8?            no; wait for a turn
 *                                the turn comes: resume the replicator
 * may I read entries 8, 9, 10?   yes
 * send entries 8 to 10           charge them
 * may I read entry 11?           no; wait for a turn, behind the other groups
 * the follower responds          release entries 8 to 10
 * </pre>
 *
 * <p>Thread-safe. The lock order is the replicator, this object, the budget.
 */
final class FollowerFlow implements SendBudget.Sender {

  /**
   * What a flow needs to know about its leader.
   *
   * @param lastIndex the end of its log
   * @param transferring whether it rejects writes until a successor has caught up
   * @param readOnFollowers whether its followers serve reads, so that they must stay up to date
   */
  public record Leader(
      LongSupplier lastIndex, BooleanSupplier transferring, boolean readOnFollowers) {}

  public final ThreadId replicatorId;
  private final GatedReplicator replicator;
  private final Leader leader;
  private final SendBudget budget;

  @GuardedBy("this")
  private final CatchUpThrottle throttle;

  private final LongSupplier nowMillis;

  /** The priority of the current turn, until a request has used it. */
  @GuardedBy("this")
  private @Nullable Priority turn;

  /** The priority of the request that is being read. */
  @GuardedBy("this")
  private @Nullable Priority reading;

  @GuardedBy("this")
  private long wantedIndex;

  @GuardedBy("this")
  private long lastSentIndex;

  @GuardedBy("this")
  private long bytesInFlight;

  // See isCommitOverdue.
  @GuardedBy("this")
  private long sampledLastIndex;

  @GuardedBy("this")
  private long nextSampleMillis = Long.MIN_VALUE;

  @GuardedBy("this")
  private long overdueIndex;

  public FollowerFlow(
      ThreadId replicatorId,
      Leader leader,
      SendBudget budget,
      CatchUpThrottle throttle,
      LongSupplier nowMillis) {
    this.replicatorId = replicatorId;
    this.leader = leader;
    this.budget = budget;
    this.throttle = throttle;
    this.nowMillis = nowMillis;
    this.replicator = new GatedReplicator(replicatorId, this::mayRead);
  }

  /** Decides at the first entry of a request. JRaft's own size limit ends the request. */
  private synchronized boolean mayRead(long index) {
    if (reading != null) {
      return true;
    }
    wantedIndex = index;
    Priority priority = priority();
    boolean isUncommitted = index > replicator.commitIndex();
    if (priority == turn
        || isUncommitted && priority != Priority.PAUSED && budget.admits(this, priority)) {
      turn = null;
      reading = priority;
      return true;
    }
    budget.awaitTurn(this, priority);
    return false;
  }

  @Override
  public synchronized Priority priority() {
    // After a rejection, JRaft forgets its requests in flight and would read the same entries
    // again. Wait for their responses first.
    boolean wouldRepeat = bytesInFlight > 0 && wantedIndex <= lastSentIndex;
    if (wouldRepeat || bytesInFlight >= budget.groupLimitBytes()) {
      return Priority.PAUSED;
    }
    if (replicator.nextIndex() > replicator.commitIndex() || leader.readOnFollowers()) {
      return Priority.COMMIT;
    }
    long now = nowMillis.getAsLong();
    if (isCommitOverdue(now) || leader.transferring().getAsBoolean()) {
      return Priority.URGENT_CATCH_UP;
    }
    return throttle.isPaused(now) ? Priority.PAUSED : Priority.CATCH_UP;
  }

  /**
   * Returns whether an entry has stayed uncommitted from one recheck to the next. The other
   * followers are then down or slow, so the commit may be waiting for this one.
   */
  @GuardedBy("this")
  private boolean isCommitOverdue(long now) {
    if (now >= nextSampleMillis) {
      nextSampleMillis = now + SendBudget.RECHECK_MILLIS;
      overdueIndex = sampledLastIndex;
      sampledLastIndex = leader.lastIndex().getAsLong();
    }
    return overdueIndex > replicator.commitIndex();
  }

  @Override
  public void takeTurn(Priority granted) {
    setTurn(granted);
    replicator.resume();
    setTurn(null);
  }

  private synchronized void setTurn(@Nullable Priority granted) {
    turn = granted;
  }

  @Override
  public boolean isStopped() {
    return replicator.isStopped();
  }

  /** Records a probe, with which JRaft finds the follower's position after every interruption. */
  public synchronized void probed() {
    throttle.restart();
  }

  /**
   * Charges the request that has just been read.
   *
   * @return an action to run once, when the request has a response or has failed
   */
  public synchronized Runnable sending(AppendEntriesRequest request) {
    Priority priority = requireNonNull(reading);
    int bytes = request.getSerializedSize();
    reading = null;
    lastSentIndex = request.getPrevLogIndex() + request.getEntriesCount();
    bytesInFlight += bytes;
    budget.charge(this, priority, bytes);
    throttle.sent(request, priority != Priority.CATCH_UP, nowMillis.getAsLong());
    return () -> completed(priority, bytes);
  }

  private synchronized void completed(Priority priority, int bytes) {
    bytesInFlight -= bytes;
    budget.release(this, priority, bytes);
  }
}
