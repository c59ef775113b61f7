package io.millrace.client.producer;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.security.SecureRandom;
import java.util.UUID;

/**
 * Generates version 7 UUIDs (RFC 9562). Ids from one process sort in creation order. Thread-safe.
 *
 * <pre>
 *   0                47 48    51 52          63 64 65 66                127
 *   | unix time in ms  | 0111   | counter      | 10  | random             |
 * </pre>
 */
public final class MessageIds {

  private static final int COUNTER_BITS = 12;
  private static final int COUNTER_MAX = (1 << COUNTER_BITS) - 1;
  private static final long VERSION = 0x7000L;
  private static final long VARIANT = 0x8000_0000_0000_0000L;
  private static final long RANDOM_MASK = 0x3fff_ffff_ffff_ffffL;

  private static final SecureRandom RANDOM = new SecureRandom();

  @GuardedBy("MessageIds.class")
  private static long lastMillis;

  @GuardedBy("MessageIds.class")
  private static int counter;

  private MessageIds() {}

  public static UUID next() {
    return next(System.currentTimeMillis(), RANDOM.nextLong());
  }

  public static synchronized UUID next(long nowMillis, long random) {
    if (nowMillis > lastMillis) {
      lastMillis = nowMillis;
      // Start in the lower half, leaving space for more ids in the same millisecond.
      counter = (int) (random >>> 53);
    } else if (++counter > COUNTER_MAX) {
      // The counter overflowed, so borrow the next millisecond.
      lastMillis++;
      counter = 0;
    }
    return new UUID(lastMillis << 16 | VERSION | counter, VARIANT | random & RANDOM_MASK);
  }

  /** Returns an id's creation time in milliseconds since the epoch. */
  public static long millis(UUID id) {
    return id.getMostSignificantBits() >>> 16;
  }
}
