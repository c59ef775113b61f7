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
record CatchUpMemory(int messages, int bodyBytes) {

  static final int MOST_MESSAGES = 16;
  static final int MOST_BODY_BYTES = 1 << 20;

  private static final int LEAST_MESSAGES = 2;
  private static final int LEAST_BODY_BYTES = 64 << 10;

  /** All windows together may use a quarter of the heap. */
  private static final int SHARE_OF_HEAP = 4;

  /**
   * Divides the budget among the groups this broker leads, each with {@code followers} followers.
   */
  static CatchUpMemory of(long maxHeapBytes, int led, int followers) {
    long each = maxHeapBytes / SHARE_OF_HEAP / Math.max(1, (long) led * followers);
    int body = (int) Math.max(LEAST_BODY_BYTES, Math.min(MOST_BODY_BYTES, each / LEAST_MESSAGES));
    int messages = (int) Math.max(LEAST_MESSAGES, Math.min(MOST_MESSAGES, each / body));
    return new CatchUpMemory(messages, body);
  }
}
