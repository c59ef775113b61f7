package io.millrace.broker.replica;

import java.util.ArrayDeque;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/**
 * Passes a leader's proposals to Raft, or holds them back for a moment while a backup notes where
 * the logs end. Their order is kept. The proposers limit how many are in flight, which also bounds
 * the number that wait here. Thread-safe.
 */
final class ProposalGate {

  private final Queue<Runnable> waiting = new ArrayDeque<>();
  private int holds;
  private boolean draining;

  /** Makes a proposal now, or when the last hold ends. */
  void pass(Runnable proposal) {
    synchronized (this) {
      if (holds > 0 || draining) {
        waiting.add(proposal);
        return;
      }
    }
    proposal.run();
  }

  synchronized void hold() {
    holds++;
  }

  /** Ends one hold. The proposals run without the lock, because their callbacks may propose. */
  void release() {
    synchronized (this) {
      holds--;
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
    draining = holds == 0 && !waiting.isEmpty();
    return draining ? waiting.remove() : null;
  }
}
