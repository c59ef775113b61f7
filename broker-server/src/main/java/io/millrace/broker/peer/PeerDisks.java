package io.millrace.broker.peer;

import java.util.Set;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;

/**
 * What is wrong with the disks of brokers, as they say in their pings. One takes no more records: a
 * leader has to know, since it must not fill its log with what no majority will store. Or it hangs:
 * such a broker is not to be given anything to lead.
 *
 * <p>What a broker said last stays until it says something else, also while it is down: then it
 * stores nothing anyway.
 *
 * <p>Threads: any.
 */
public final class PeerDisks {

  private volatile BooleanSupplier ownLow = () -> false;
  private volatile BooleanSupplier ownHanging = () -> false;
  private volatile Set<Integer> low = Set.of();
  private volatile Set<Integer> hanging = Set.of();

  /** What this broker says of its own disk. */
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
    if (low.contains(brokerId) != isLow || hanging.contains(brokerId) != hangs) {
      change(brokerId, isLow, hangs);
    }
  }

  private synchronized void change(int brokerId, boolean isLow, boolean hangs) {
    low = changed(low, brokerId, isLow);
    hanging = changed(hanging, brokerId, hangs);
  }

  private static Set<Integer> changed(Set<Integer> before, int brokerId, boolean isIn) {
    Set<Integer> changed = new TreeSet<>(before);
    if (isIn) {
      changed.add(brokerId);
    } else {
      changed.remove(brokerId);
    }
    return Set.copyOf(changed);
  }

  /** Other brokers whose disk takes no records from producers. */
  public Set<Integer> low() {
    return low;
  }

  /** Other brokers whose disk does not answer. */
  public Set<Integer> hanging() {
    return hanging;
  }
}
