package io.millrace.protocol.batch;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * The one way in which a broker opens records. It iterates over a batch without copying it, and
 * allocates nothing per record or header. An empty header has two bytes, but thirty times as many
 * as an object, so decoding a batch could exhaust the heap.
 *
 * <p>Opening a compressed batch may block for a {@link BatchPermit}, which the cursor holds until
 * it is closed. Not thread-safe.
 */
public final class RecordCursor implements AutoCloseable {

  /** Compaction can lengthen the offset delta of a record that was already at the limit. */
  private static final int MAX_BYTES = BatchValidator.MAX_DECOMPRESSED_BYTES + 16;

  private final BatchHeader header;
  private final ByteBuffer records;
  private final RecordParser parser;
  private final BatchPermit permit;
  private int remaining;
  private long offset;
  private long timestamp;
  private int headerCount;

  // The lengths of the current record's fields, or -1 for null.
  private int keyBytes;
  private int valueBytes;

  // Their positions in the records.
  private int contentStart;
  private int keyEnd;
  private int valueEnd;
  private int headersStart;

  /** Starts at the position of uncompressed records. */
  RecordCursor(BatchHeader header, ByteBuffer records, BatchPermit permit) {
    this.header = header;
    this.records = records;
    this.permit = permit;
    parser = new RecordParser(records, header, ErrorCode.UNREADABLE_BATCH);
    remaining = header.recordCount();
  }

  /** Starts before the first record of a batch whose checksum the caller has verified. */
  public static RecordCursor open(ByteBuffer batch) throws InvalidBatchException {
    return open(batch, MAX_BYTES);
  }

  static RecordCursor open(ByteBuffer batch, int maxBytes) throws InvalidBatchException {
    BatchHeader header = BatchChecks.header(batch);
    ByteBuffer stored = BatchChecks.records(batch);
    // Most codecs do not state the size in advance, so only an attempt reveals a large batch.
    ByteBuffer small = Codecs.tryDecompress(header, stored, BatchPermit.SMALL_BYTES);
    if (small != null) {
      return new RecordCursor(header, small, BatchPermit.NONE);
    }
    BatchPermit permit = BatchPermit.acquire(maxBytes);
    try {
      ByteBuffer records = Codecs.tryDecompress(header, stored, maxBytes);
      if (records == null) {
        throw new InvalidBatchException(
            ErrorCode.RECORD_TOO_LARGE,
            "the records exceed the limit of %d bytes after decompression; send smaller batches"
                .formatted(maxBytes));
      }
      return new RecordCursor(header, records, permit);
    } catch (InvalidBatchException | RuntimeException e) {
      permit.close();
      throw e;
    }
  }

  /** Moves to the next record and checks its lengths. Returns false at the end of the batch. */
  public boolean next() throws InvalidBatchException {
    if (remaining == 0) {
      return false;
    }
    remaining--;
    parser.beginRecord();
    parser.readByte();
    timestamp = parser.readTimestamp();
    offset = header.baseOffset() + parser.readVarint();
    contentStart = records.position();
    keyBytes = parser.skipBytes(true);
    keyEnd = records.position();
    valueBytes = parser.skipBytes(true);
    valueEnd = records.position();
    headerCount = parser.readHeaderCount();
    headersStart = records.position();
    for (int i = 0; i < headerCount; i++) {
      parser.skipBytes(false);
      parser.skipBytes(true);
    }
    parser.endRecord();
    return true;
  }

  /** Checks that no bytes follow the last record. */
  void checkEnd() throws InvalidBatchException {
    parser.endBatch();
  }

  /** Returns a new view of the uncompressed records after the current one. */
  ByteBuffer unread() {
    return records.duplicate();
  }

  public long offset() {
    return offset;
  }

  /** Returns epoch milliseconds, or -1 for none. */
  public long timestamp() {
    return timestamp;
  }

  /** Returns a new view of the key, or null. */
  public @Nullable ByteBuffer key() {
    return field(keyEnd, keyBytes);
  }

  /** Returns a new view of the value, or null. */
  public @Nullable ByteBuffer value() {
    return field(valueEnd, valueBytes);
  }

  private @Nullable ByteBuffer field(int end, int length) {
    return length < 0 ? null : records.slice(end - length, length);
  }

  public int headerCount() {
    return headerCount;
  }

  /** Starts before the first header of the current record. */
  public Headers headers() {
    return new Headers();
  }

  /** Returns a view of the last header with this name, or null if it is absent or has no value. */
  public @Nullable ByteBuffer header(String name) {
    if (headerCount == 0) {
      return null;
    }
    byte[] wanted = name.getBytes(UTF_8);
    int end = 0;
    int length = -1;
    for (Headers each = headers(); each.next(); ) {
      if (each.isNamed(wanted)) {
        end = each.in.position();
        length = each.valueLength;
      }
    }
    return field(end, length);
  }

  /** Returns a new view of the encoded key and value. */
  ByteBuffer keyAndValue() {
    return records.slice(contentStart, valueEnd - contentStart);
  }

  /** Returns whether the record has a key and a null value. */
  public boolean isTombstone() {
    return keyBytes >= 0 && valueBytes < 0;
  }

  /** Returns a new view of the encoded key, value and headers. */
  public ByteBuffer content() {
    return records.slice(contentStart, records.position() - contentStart);
  }

  /** Copies the current record to the heap. A broker must first check its size and header count. */
  public RecordView decode() {
    try {
      return new RecordParser(content(), header, ErrorCode.UNREADABLE_BATCH)
          .readContent(offset, timestamp);
    } catch (InvalidBatchException e) {
      throw new IllegalStateException("the record has changed since it was checked", e);
    }
  }

  public Compression compression() {
    return requireNonNull(header.compression()); // Opening rejects an unknown codec.
  }

  @Override
  public void close() {
    permit.close();
  }

  /** Iterates over the headers of one record. */
  public final class Headers {
    private final ByteBuffer in = records.duplicate().flip().position(headersStart);
    private final RecordParser fields = new RecordParser(in, header, ErrorCode.UNREADABLE_BATCH);
    private int start;
    private int nameEnd;
    private int nameLength;
    private int valueLength;

    /** Moves to the next header. Returns false after the last one. */
    public boolean next() {
      if (!in.hasRemaining()) {
        return false;
      }
      try {
        start = in.position();
        nameLength = fields.skipBytes(false);
        nameEnd = in.position();
        valueLength = fields.skipBytes(true);
        return true;
      } catch (InvalidBatchException e) {
        throw new IllegalStateException("the record has changed since it was checked", e);
      }
    }

    /** Returns a new view of the name, in UTF-8. */
    public ByteBuffer name() {
      return records.slice(nameEnd - nameLength, nameLength);
    }

    /** Returns a new view of the value, or null. */
    public @Nullable ByteBuffer value() {
      return field(in.position(), valueLength);
    }

    /** Like {@link #next}, but skips the headers that have one of these names. */
    boolean nextExcept(byte[][] names) {
      boolean skip = true;
      while (skip && next()) {
        skip = false;
        for (byte[] name : names) {
          skip |= isNamed(name);
        }
      }
      return !skip;
    }

    /** Returns whether the header has this name, given in UTF-8. */
    public boolean isNamed(byte[] name) {
      boolean equal = name.length == nameLength;
      for (int i = 0; equal && i < nameLength; i++) {
        equal = name[i] == in.get(nameEnd - nameLength + i);
      }
      return equal;
    }

    int encodedBytes() {
      return in.position() - start;
    }

    void copyTo(byte[] target, int at) {
      in.get(start, target, at, encodedBytes());
    }
  }
}
