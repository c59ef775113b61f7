package io.millrace.broker.raft.checkpoint;

import java.util.concurrent.TimeUnit;

/**
 * The delay between removing a segment from the log and deleting its files.
 *
 * @param millis time allowed for in-flight reads to finish
 * @param maxWaitingBytes above this backlog, the oldest files are deleted after {@link
 *     #MIN_MILLIS}, so that a busy topic does not greatly exceed its size limit
 */
public record DeleteDelay(long millis, long maxWaitingBytes) {

  /**
   * Covers the gap between JRaft checking the log bounds and reading an entry. If a thread stalls
   * for longer, its read fails and the replica restarts without losing data.
   */
  public static final long MIN_MILLIS = 100;

  public DeleteDelay {
    if (millis < 0 || maxWaitingBytes < 0) {
      throw new IllegalArgumentException(
          "Delete delay must not be negative: " + millis + " ms, " + maxWaitingBytes + " bytes");
    }
  }

  long nanos() {
    return TimeUnit.MILLISECONDS.toNanos(millis);
  }

  public long minNanos() {
    return TimeUnit.MILLISECONDS.toNanos(Math.min(millis, MIN_MILLIS));
  }

  /** Returns whether the topic has a size limit, or the disk is nearly full. */
  boolean limitsBytes() {
    return maxWaitingBytes < Long.MAX_VALUE;
  }
}
