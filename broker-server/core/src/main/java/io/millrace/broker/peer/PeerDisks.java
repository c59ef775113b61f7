package io.millrace.broker.peer;

import java.util.Collections;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;

/**
 * The disk health that brokers report in their pings. A leader rejects writes that a majority has
 * no space for, and leadership is not transferred to a broker whose disk hangs.
 *
 * <p>The last report is kept while a broker is down. Thread-safe.
 */
public final class PeerDisks {

  private volatile BooleanSupplier ownLow = () -> false;
  private volatile BooleanSupplier ownHanging = () -> false;
  private final Set<Integer> low = ConcurrentHashMap.newKeySet();
  private final Set<Integer> hanging = ConcurrentHashMap.newKeySet();

  /** Sets the sources of this broker's own report. */
  public void setLocal(BooleanSupplier isLow, BooleanSupplier hangs) {
    ownLow = isLow;
    ownHanging = hangs;
  }

  boolean ownIsLow() {
    return ownLow.getAsBoolean();
  }

  public boolean ownHangs() {
    return ownHanging.getAsBoolean();
  }

  void update(int brokerId, boolean isLow, boolean hangs) {
    update(low, brokerId, isLow);
    update(hanging, brokerId, hangs);
  }

  private static void update(Set<Integer> brokers, int brokerId, boolean member) {
    if (member) {
      brokers.add(brokerId);
    } else {
      brokers.remove(brokerId);
    }
  }

  /** Returns a live view of the peers that are low on disk space. */
  public Set<Integer> low() {
    return Collections.unmodifiableSet(low);
  }

  /** Returns a live view of the peers whose disk is unresponsive. */
  public Set<Integer> hanging() {
    return Collections.unmodifiableSet(hanging);
  }
}
