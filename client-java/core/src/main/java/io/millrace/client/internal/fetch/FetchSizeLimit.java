package io.millrace.client.internal.fetch;

import io.millrace.client.consumer.ReaderConfig;
import java.util.List;

/**
 * Adapts the maximum response size to the connection. On a slow link a large response times out and
 * is lost entirely, so the limit halves after each lost response and doubles after each received
 * one.
 *
 * <p>Guarded by the fetcher's lock.
 */
final class FetchSizeLimit {

  private static final int MIN_BYTES = 64 << 10;

  /**
   * The limit when refetching records evicted from a paused partition. It is small because another
   * pause may evict them again.
   */
  private static final int REFETCH_BYTES = 256 << 10;

  private final int maxBytes;
  private final int minBytes;
  private int bytes;

  FetchSizeLimit(ReaderConfig config) {
    maxBytes = config.maxBytes();
    minBytes = Math.min(maxBytes, Math.max(MIN_BYTES, config.minBytes()));
    bytes = maxBytes;
  }

  void responseLost() {
    bytes = Math.max(minBytes, bytes / 2);
  }

  void responseReceived() {
    bytes = (int) Math.min(maxBytes, 2L * bytes);
  }

  int bytesFor(List<Cursor> cursors) {
    boolean refetch = cursors.stream().anyMatch(Cursor::isRefetching);
    return refetch ? Math.min(bytes, Math.max(minBytes, REFETCH_BYTES)) : bytes;
  }
}
