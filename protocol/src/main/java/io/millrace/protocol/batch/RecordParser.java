package io.millrace.protocol.batch;

import com.google.protobuf.ByteString;
import io.millrace.common.ErrorCode;
import io.millrace.common.Header;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Reads the fields of uncompressed records, checking every length against the remaining bytes.
 *
 * <pre>
 *  varint   length            bytes after this field
 *  i8       attributes        unused
 *  varlong  timestampDelta    to baseTimestamp
 *  varint   offsetDelta       to baseOffset
 *  varint   keyLength         -1 = null
 *  bytes    key
 *  varint   valueLength       -1 = null
 *  bytes    value
 *  varint   headerCount
 *    varint  keyLength, bytes key (UTF-8), varint valueLength (-1 = null), bytes value
 * </pre>
 */
public final class RecordParser {

  /** The size of a record without key, value and headers. */
  static final int MIN_RECORD_BYTES = 7;

  private static final int MIN_HEADER_BYTES = 2;

  private final ByteBuffer in;
  private final ErrorCode code;
  private final BatchHeader header;
  private final int batchEnd;
  private int recordEnd;

  /**
   * Reads from the position of {@code in} to its limit, and advances the position.
   *
   * @param code the error code for malformed records
   */
  public RecordParser(ByteBuffer in, BatchHeader header, ErrorCode code) {
    this.in = in;
    this.code = code;
    this.header = header;
    this.batchEnd = in.limit();
    this.recordEnd = batchEnd;
  }

  void beginRecord() throws InvalidBatchException {
    recordEnd = batchEnd;
    int length = readVarint();
    if (length < 0 || length > batchEnd - in.position()) {
      throw error("record length " + length + " is not in 0.." + (batchEnd - in.position()));
    }
    recordEnd = in.position() + length;
  }

  void endRecord() throws InvalidBatchException {
    if (in.position() != recordEnd) {
      throw error((recordEnd - in.position()) + " bytes left over in a record");
    }
  }

  void endBatch() throws InvalidBatchException {
    if (in.position() != batchEnd) {
      throw error((batchEnd - in.position()) + " bytes left over after the last record");
    }
  }

  public byte readByte() throws InvalidBatchException {
    need(1);
    return in.get();
  }

  public short readShort() throws InvalidBatchException {
    need(2);
    return in.getShort();
  }

  public int readVarint() throws InvalidBatchException {
    long value = readVarint(Varints.MAX_INT_BYTES); // Kafka's clients reject longer encodings.
    if (value != (int) value) {
      throw error("varint " + value + " does not fit into 32 bits");
    }
    return (int) value;
  }

  public long readVarlong() throws InvalidBatchException {
    return readVarint(Varints.MAX_LONG_BYTES);
  }

  /**
   * Reads a record's timestamp delta, and returns its timestamp in epoch milliseconds or -1. The
   * records of a batch that a leader has stamped all have that time (KIP-32). Kafka clients may
   * send times before 1970, which count as none.
   */
  long readTimestamp() throws InvalidBatchException {
    long created = header.baseTimestamp() + readVarlong();
    boolean stamped = (header.attributes() & BatchHeader.LOG_APPEND_TIME_BIT) != 0;
    return Math.max(BatchHeader.NO_TIMESTAMP, stamped ? header.maxTimestamp() : created);
  }

  private long readVarint(int maxBytes) throws InvalidBatchException {
    long raw = 0;
    for (int shift = 0; shift < 7 * maxBytes; shift += 7) {
      byte b = readByte();
      raw |= (long) (b & 0x7F) << shift;
      if (b >= 0) {
        return (raw >>> 1) ^ -(raw & 1);
      }
    }
    throw error("varint of more than " + maxBytes + " bytes");
  }

  /** Returns null for length -1. */
  public byte @Nullable [] readBytes(int length) throws InvalidBatchException {
    if (length == -1) {
      return null;
    }
    need(length);
    byte[] bytes = new byte[length];
    in.get(bytes);
    return bytes;
  }

  ByteString readByteString(int length) throws InvalidBatchException {
    need(length);
    return ByteString.copyFrom(in, length);
  }

  List<Header> readHeaders() throws InvalidBatchException {
    int count = readHeaderCount();
    if (count == 0) {
      return List.of();
    }
    List<Header> headers = new ArrayList<>(count);
    for (int i = 0; i < count; i++) {
      byte[] key = readBytes(readVarint());
      if (key == null) {
        throw error("header " + i + " has no key");
      }
      headers.add(new Header(new String(key, StandardCharsets.UTF_8), readBytes(readVarint())));
    }
    return List.copyOf(headers);
  }

  /** Reads the key, value and headers that end a record. */
  RecordView readContent(long offset, long timestamp) throws InvalidBatchException {
    byte[] key = readBytes(readVarint());
    byte[] value = readBytes(readVarint());
    return new RecordView(offset, timestamp, key, value, readHeaders());
  }

  /** Returns the length of the skipped field, or -1 for null. */
  int skipBytes(boolean nullable) throws InvalidBatchException {
    int length = readVarint();
    if (length != -1 || !nullable) {
      need(length);
      in.position(in.position() + length);
    }
    return length;
  }

  int readHeaderCount() throws InvalidBatchException {
    int count = readVarint();
    if (count < 0 || count > (recordEnd - in.position()) / MIN_HEADER_BYTES) {
      throw error("header count " + count + " does not fit into the record");
    }
    return count;
  }

  InvalidBatchException error(String text) {
    return new InvalidBatchException(code, "malformed batch: " + text);
  }

  private void need(int bytes) throws InvalidBatchException {
    if (bytes < 0 || bytes > recordEnd - in.position()) {
      throw error("field of " + bytes + " bytes, " + (recordEnd - in.position()) + " are left");
    }
  }
}
