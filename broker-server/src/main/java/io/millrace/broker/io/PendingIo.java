package io.millrace.broker.io;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Who waits until something of one replica is on its disk, and for how long.
 *
 * <p>Threads: any.
 */
public final class PendingIo {

  /** Goes on until it is closed. */
  public final class Operation implements AutoCloseable {
    private final long startNanos = System.nanoTime();

    @Override
    public void close() {
      operations.remove(this);
    }
  }

  private final Set<Operation> operations = ConcurrentHashMap.newKeySet();

  public Operation begin() {
    Operation operation = new Operation();
    operations.add(operation);
    return operation;
  }

  /** What the longest wait has taken until now; 0 = nobody waits. */
  public long longestNanos() {
    long longest = 0;
    for (Operation operation : operations) {
      longest = Math.max(longest, System.nanoTime() - operation.startNanos);
    }
    return longest;
  }
}
