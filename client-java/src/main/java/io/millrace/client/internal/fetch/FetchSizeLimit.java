package io.millrace.client.internal.fetch;

import io.millrace.client.consumer.ReaderConfig;
import java.util.List;

/**
 * How many bytes a fetch asks for: the configured number, but less where it would be wasted. Over a
 * line that is too slow for a large answer the broker gives up in the middle, and nothing of it can
 * be used; so after each answer that did not arrive the next one is half as large.
 *
 * <p>Threads: under the reader's lock.
 */
final class FetchSizeLimit {

  private static final int LEAST_BYTES = 64 << 10;

  /** Of what was dropped during a hold, and may have to be dropped again by the next one. */
  private static final int AFTER_HOLD_BYTES = 256 << 10;

  private final int mostBytes;
  private final int leastBytes;
  private int bytes;

  FetchSizeLimit(ReaderConfig config) {
    mostBytes = config.maxBytes();
    leastBytes = Math.min(mostBytes, Math.max(LEAST_BYTES, config.minBytes()));
    bytes = mostBytes;
  }

  void lost() {
    bytes = Math.max(leastBytes, bytes / 2);
  }

  void arrived() {
    bytes = (int) Math.min(mostBytes, 2L * bytes);
  }

  int bytesFor(List<Cursor> asked) {
    boolean again = asked.stream().anyMatch(Cursor::isFetchedAgain);
    return again ? Math.min(bytes, Math.max(leastBytes, AFTER_HOLD_BYTES)) : bytes;
  }
}
