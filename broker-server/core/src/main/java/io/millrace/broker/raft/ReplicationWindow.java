package io.millrace.broker.raft;

/**
 * Limits the AppendEntries requests that one Raft group may have in flight to one follower.
 *
 * <p>Each request holds a heap copy of its entries until the response arrives, and JRaft has only a
 * per-group limit. When a follower returns, all groups replicate to it at once, so the limit must
 * shrink as the number of groups grows.
 *
 * @param messages maximum number of in-flight requests
 * @param bodyBytes maximum request size; a single larger batch is still sent
 */
public record ReplicationWindow(int messages, int bodyBytes) {

  static final int MAX_MESSAGES = 16;
  static final int MAX_BODY_BYTES = 1 << 20;

  private static final int MIN_MESSAGES = 2;
  private static final int MIN_BODY_BYTES = 64 << 10;

  /** All windows together may use a quarter of the heap. */
  private static final int HEAP_DIVISOR = 4;

  /** Divides the budget equally among all followers of the Raft groups that this broker leads. */
  public static ReplicationWindow of(long maxHeapBytes, int ledGroups, int followers) {
    long bytesPerFollower = maxHeapBytes / HEAP_DIVISOR / Math.max(1, (long) ledGroups * followers);
    int body =
        (int) Math.max(MIN_BODY_BYTES, Math.min(MAX_BODY_BYTES, bytesPerFollower / MIN_MESSAGES));
    int messages = (int) Math.max(MIN_MESSAGES, Math.min(MAX_MESSAGES, bytesPerFollower / body));
    return new ReplicationWindow(messages, body);
  }
}
