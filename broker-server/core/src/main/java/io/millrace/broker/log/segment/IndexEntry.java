package io.millrace.broker.log.segment;

import io.millrace.protocol.batch.Crc32c;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * The state of a segment just before one batch. A scan can start here without reading anything
 * earlier.
 *
 * <pre>
 * offset size
 * 0      8    Raft index of the batch
 * 8      8    offset of the first record in or after the batch
 * 16     8    largest record timestamp so far in the segment, -1 = none
 * 24     8    current log time, -1 = none
 * 32     8    first log time of the segment, -1 = none
 * 40     4    file position of the batch
 * 44     4    bytes of record batches so far in the segment
 * 48     4    term of the batch
 * 52     4    CRC chain of the preceding batch headers
 * 56     1    kind: 1 = record batches follow, 2 = control batches follow, 3 = end of the segment
 * 57     3    zero
 * 60     4    CRC-32C of the preceding bytes
 * </pre>
 */
public record IndexEntry(
    long index,
    long offset,
    long maxTimestamp,
    long logTime,
    long firstLogTime,
    int position,
    int recordBytes,
    int term,
    int chain,
    byte kind) {

  public static final int BYTES = 64;

  public static final byte RECORDS = 1;
  public static final byte CONTROL = 2;
  public static final byte END = 3;

  private static final int CRC_FIELD = 60;

  /** Returns the end of a segment that has no entries yet. */
  public static IndexEntry endOfEmpty(SegmentName name, int headerBytes, long logTime, int term) {
    return new IndexEntry(
        name.firstIndex(), name.baseOffset(), -1, logTime, logTime, headerBytes, 0, term, 0, END);
  }

  public boolean isRecords() {
    return kind == RECORDS;
  }

  public void write(ByteBuffer target) {
    int start = target.position();
    target.putLong(index).putLong(offset).putLong(maxTimestamp).putLong(logTime);
    target.putLong(firstLogTime).putInt(position).putInt(recordBytes).putInt(term).putInt(chain);
    target.put(kind).put((byte) 0).put((byte) 0).put((byte) 0);
    target.putInt(Crc32c.of(target, start, CRC_FIELD));
  }

  /** Decodes the entry at an absolute position. Returns null if it is corrupt. */
  public static @Nullable IndexEntry read(ByteBuffer source, int at) {
    byte kind = source.get(at + 56);
    if (source.getInt(at + CRC_FIELD) != Crc32c.of(source, at, CRC_FIELD)
        || kind < RECORDS
        || kind > END) {
      return null;
    }
    return new IndexEntry(
        source.getLong(at),
        source.getLong(at + 8),
        source.getLong(at + 16),
        source.getLong(at + 24),
        source.getLong(at + 32),
        source.getInt(at + 40),
        source.getInt(at + 44),
        source.getInt(at + 48),
        source.getInt(at + 52),
        kind);
  }
}
