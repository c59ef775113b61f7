package io.millrace.broker.replica.compaction;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;

/**
 * Maps keys to their latest offset in a fixed amount of memory, like Kafka's {@code
 * SkimpyOffsetMap}. It uses linear probing and stores 128 bits of each key's SHA-256 instead of the
 * key, which makes collisions negligible. Not thread-safe.
 */
final class OffsetMap {

  /** A slot holds two longs of hash, then the offset plus one, or 0 if the slot is free. */
  private static final int SLOT_LONGS = 3;

  /** At most three quarters of the slots are used. */
  static final int BYTES_PER_KEY = SLOT_LONGS * Long.BYTES * 4 / 3;

  static final long FULL = -2;

  private final MessageDigest sha256;
  private final long[] slots;
  private int freeKeys;

  OffsetMap(int maxKeys) {
    slots = new long[(maxKeys + maxKeys / 3 + 1) * SLOT_LONGS];
    freeKeys = maxKeys;
    try {
      sha256 = MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("SHA-256 is unavailable", e);
    }
  }

  /** Returns the key's previous offset, -1 if it is new, or {@link #FULL} if it was not added. */
  long put(ByteBuffer key, long offset) {
    int slot = find(key);
    long previous = slots[slot + 2] - 1;
    if (previous < 0) {
      if (freeKeys == 0) {
        return FULL;
      }
      freeKeys--;
    }
    slots[slot + 2] = offset + 1;
    return previous;
  }

  boolean contains(ByteBuffer key) {
    return slots[find(key) + 2] != 0;
  }

  /** Returns the key's slot, or a free slot that is prepared with its hash. */
  private int find(ByteBuffer key) {
    sha256.update(key);
    ByteBuffer hash = ByteBuffer.wrap(sha256.digest());
    long high = hash.getLong();
    long low = hash.getLong();
    int slot = Math.floorMod(high, slots.length / SLOT_LONGS) * SLOT_LONGS;
    while (slots[slot + 2] != 0 && (slots[slot] != high || slots[slot + 1] != low)) {
      slot = (slot + SLOT_LONGS) % slots.length;
    }
    slots[slot] = high;
    slots[slot + 1] = low;
    return slot;
  }
}
