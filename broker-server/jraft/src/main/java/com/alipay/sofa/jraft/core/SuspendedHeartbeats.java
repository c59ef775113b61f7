package com.alipay.sofa.jraft.core;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.util.ThreadId;
import com.alipay.sofa.jraft.util.Utils;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.util.concurrent.TimeUnit;

/**
 * The stopped heartbeat timer of one follower's replicator. JRaft starts that timer again only
 * after a heartbeat's response, so the holder must call {@link #resume} once. Thread-safe.
 */
public final class SuspendedHeartbeats {

  private static final VarHandle LAST_CONTACT = lastContact();

  private final ThreadId id;
  private final Replicator replicator;
  private final long nextIndex;

  private SuspendedHeartbeats(ThreadId id, Replicator replicator, long nextIndex) {
    this.id = id;
    this.replicator = replicator;
    this.nextIndex = nextIndex;
  }

  /**
   * Stops the heartbeats to a follower. Takes the replicator's lock.
   *
   * @return null if the follower needs more than the entries up to {@code lastIndex}, or if the
   *     timer is not running
   */
  public static SuspendedHeartbeats suspend(
      ReplicatorGroup group, PeerId follower, long lastIndex) {
    ThreadId id = group.getReplicator(follower);
    Replicator replicator = id == null ? null : (Replicator) id.lock();
    if (replicator == null) {
      return null;
    }
    try {
      var suspended = new SuspendedHeartbeats(id, replicator, lastIndex + 1);
      boolean idle = suspended.isIdle() && replicator.getInflights().isEmpty();
      return idle && replicator.getHeartbeatTimer().cancel(false) ? suspended : null;
    } finally {
      id.unlock();
    }
  }

  /** Returns false once the follower has stored another entry, or a request to it has failed. */
  public boolean isIdle() {
    return replicator.getState() == Replicator.State.Replicate
        && Replicator.getNextIndexUnsafe(id) == nextIndex;
  }

  /** Counts the follower as in contact now. That keeps the leader in office, but proves nothing. */
  public void renewContact() {
    LAST_CONTACT.setVolatile(replicator, Utils.monotonicMs());
  }

  /** Sends a heartbeat at the next tick, as the timer would have. Does not block. */
  public void resume() {
    if (replicator.getState() != Replicator.State.Destroyed) {
      Runnable timeout = () -> id.setError(RaftError.ETIMEDOUT.getNumber());
      replicator.getOpts().getTimerManager().schedule(timeout, 0, TimeUnit.MILLISECONDS);
    }
  }

  private static VarHandle lastContact() {
    try {
      return MethodHandles.privateLookupIn(Replicator.class, MethodHandles.lookup())
          .findVarHandle(Replicator.class, "lastRpcSendTimestamp", long.class);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(
          "Replicator.lastRpcSendTimestamp not found; JRaft 1.4.1 is required", e);
    }
  }
}
