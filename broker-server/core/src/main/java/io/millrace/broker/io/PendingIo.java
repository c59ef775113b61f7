package io.millrace.broker.io;

import io.millrace.broker.common.Platform;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Tracks a replica's disk operations in progress, to detect a hung disk. Thread-safe. */
public final class PendingIo {

  /** An operation that is in progress until it is closed. */
  public final class Operation implements AutoCloseable {
    private final long startNanos = Platform.current().nanoTime();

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

  /** Returns the age of the oldest operation in progress, or 0 if there is none. */
  public long longestNanos() {
    if (operations.isEmpty()) {
      return 0;
    }
    long longest = 0;
    for (Operation operation : operations) {
      longest = Math.max(longest, Platform.current().nanoTime() - operation.startNanos);
    }
    return longest;
  }
}
