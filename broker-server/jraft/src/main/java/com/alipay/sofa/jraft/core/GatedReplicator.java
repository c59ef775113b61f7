package com.alipay.sofa.jraft.core;

import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.error.LogEntryCorruptedException;
import com.alipay.sofa.jraft.storage.LogManager;
import com.alipay.sofa.jraft.util.ThreadId;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.function.LongPredicate;

/**
 * Makes one follower's replicator ask for permission before it reads entries.
 *
 * <p>JRaft limits only the number of requests of each replicator. By the time the transport sees a
 * request, its entries have been read and copied, so the transport cannot bound the memory of many
 * groups. This class gives the replicator a view of the log that seems to end wherever permission
 * is denied. The replicator then stops as if it had sent everything, until {@link #resume}.
 *
 * <p>Thread-safe.
 */
public final class GatedReplicator {

  /** The wait id of a replicator that has not asked the log to announce new entries. */
  private static final long NOT_WAITING = -1;

  private final ThreadId id;
  private final Replicator replicator;

  /**
   * Installs the gate. Call it once, before the replicator handles the response to its first probe.
   *
   * @param mayRead receives the index of each existing entry that the replicator is about to put
   *     into a request. It runs under the replicator's lock.
   */
  public GatedReplicator(ThreadId id, LongPredicate mayRead) {
    this.id = id;
    this.replicator = (Replicator) id.getData();
    var view = new LogView(replicator.getOpts().getLogManager(), mayRead);
    Class<?>[] interfaces = {LogManager.class};
    Object proxy = Proxy.newProxyInstance(LogManager.class.getClassLoader(), interfaces, view);
    replicator.getOpts().setLogManager((LogManager) proxy);
  }

  /**
   * Lets the replicator read and send on the calling thread. Takes the replicator's lock.
   *
   * <p>It does nothing after a failed request. JRaft then probes the follower at intervals, and
   * continues by itself when a probe succeeds.
   */
  public void resume() {
    if (id.lock() == null) {
      return; // It has been stopped.
    }
    if (replicator.getState() == Replicator.State.Replicate) {
      replicator.sendEntries(); // Unlocks.
    } else {
      id.unlock();
    }
  }

  /** Returns the first index that the follower has not acknowledged. */
  public long nextIndex() {
    return replicator.getRealNextIndex();
  }

  /** Returns the leader's commit index. */
  public long commitIndex() {
    return replicator.getOpts().getBallotBox().getLastCommittedIndex();
  }

  /** Returns whether the leader has stepped down, or has removed the follower. */
  public boolean isStopped() {
    return replicator.getState() == Replicator.State.Destroyed;
  }

  private static final class LogView implements InvocationHandler {
    private final LogManager log;
    private final LongPredicate mayRead;

    /** Whether the last read was denied. Guarded by the replicator's lock. */
    private boolean denied;

    LogView(LogManager log, LongPredicate mayRead) {
      this.log = log;
      this.mayRead = mayRead;
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
      if (method.getName().equals("getEntry")) {
        long index = (Long) arguments[0];
        LogEntry entry = log.getEntry(index); // The storage reads its data only on demand.
        denied = entry != null && !(mayRead.test(index) && isReadable(entry));
        return denied ? null : entry;
      }
      if (denied && method.getName().equals("wait")) {
        // The log has more entries, so it would wake the replicator at once, again and again.
        return NOT_WAITING;
      }
      try {
        return method.invoke(log, arguments);
      } catch (InvocationTargetException e) {
        throw e.getCause();
      }
    }

    /** Reads the data. If that fails, the storage has reported why, and the replica is stopping. */
    private static boolean isReadable(LogEntry entry) {
      try {
        entry.getData();
        return true;
      } catch (LogEntryCorruptedException e) {
        return false;
      }
    }
  }
}
