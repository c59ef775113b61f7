package io.millrace.broker.log.segment;

import io.millrace.protocol.batch.Crc32c;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * A recovery point as stored in an index file. Two slots are written alternately, so a torn write
 * leaves the older one intact.
 *
 * <pre>
 * offset size
 * 0      8    sequence; the slot with the higher one is current
 * 8      8    Raft index of the last durable entry
 * 16     8    file position after that entry, 0 = unknown
 * 24     4    CRC chain at that position
 * 28     4    1 if a later fsync failed, otherwise 0
 * 32     4    CRC-32C of the preceding bytes
 * </pre>
 */
public record RecoveryPointSlot(
    long sequence, long index, long position, int chain, boolean failed) {

  static final int BYTES = 36;

  private static final int CRC_FIELD = 32;

  public ByteBuffer encode() {
    ByteBuffer slot = ByteBuffer.allocate(BYTES);
    slot.putLong(sequence).putLong(index).putLong(position).putInt(chain);
    slot.putInt(failed ? 1 : 0);
    return slot.putInt(Crc32c.of(slot, 0, CRC_FIELD)).flip();
  }

  /** Returns null if the slot is empty or torn. */
  public static @Nullable RecoveryPointSlot decode(ByteBuffer source, int at) {
    if (source.getInt(at + CRC_FIELD) != Crc32c.of(source, at, CRC_FIELD)
        || source.getLong(at) == 0) {
      return null;
    }
    return new RecoveryPointSlot(
        source.getLong(at),
        source.getLong(at + 8),
        source.getLong(at + 16),
        source.getInt(at + 24),
        source.getInt(at + 28) != 0);
  }

  static @Nullable RecoveryPointSlot newer(
      @Nullable RecoveryPointSlot a, @Nullable RecoveryPointSlot b) {
    return a == null || b != null && b.sequence > a.sequence ? b : a;
  }

  /** Returns whether this slot has a position for the entry just before the cursor. */
  public boolean refersTo(SegmentCursor cursor) {
    return position != 0 && index == cursor.index() - 1;
  }

  /** Returns whether the cursor has passed exactly the batch headers that were fsynced. */
  public boolean matches(SegmentCursor cursor) {
    return position == cursor.position() && chain == cursor.chain();
  }
}
