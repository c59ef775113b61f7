package io.millrace.broker.replica;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/**
 * Passes a leader's proposals to Raft, or pauses them for a moment while a backup notes where the
 * logs end. Their order is kept. The proposers limit how many are in flight, which also bounds the
 * number that wait here. Thread-safe.
 */
final class ProposalGate {

  @GuardedBy("this")
  private final Queue<Runnable> waiting = new ArrayDeque<>();

  @GuardedBy("this")
  private int pauses;

  @GuardedBy("this")
  private boolean draining;

  /** Makes a proposal now, or when the last pause ends. */
  void pass(Runnable proposal) {
    synchronized (this) {
      if (pauses > 0 || draining) {
        waiting.add(proposal);
        return;
      }
    }
    proposal.run();
  }

  synchronized void pause() {
    pauses++;
  }

  /** Ends one pause. The proposals run without the lock, because their callbacks may propose. */
  void release() {
    synchronized (this) {
      pauses--;
      if (draining) {
        return;
      }
      draining = true;
    }
    for (Runnable proposal = next(); proposal != null; proposal = next()) {
      proposal.run();
    }
  }

  private synchronized @Nullable Runnable next() {
    draining = pauses == 0 && !waiting.isEmpty();
    return draining ? waiting.remove() : null;
  }
}
