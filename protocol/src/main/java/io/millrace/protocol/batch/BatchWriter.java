package io.millrace.protocol.batch;

import io.millrace.common.Compression;
import io.millrace.common.Header;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Builds one record batch. Records are encoded directly into a growing array, which becomes the
 * batch without a copy unless it is compressed.
 *
 * <p>Not thread-safe. Using a writer after {@link #build} throws {@link IllegalStateException}.
 */
public final class BatchWriter {

  /** The maximum number of records that a broker accepts in one batch. */
  public static final int MAX_RECORDS = BatchValidator.MAX_RECORDS;

  private static final int FIRST_CAPACITY = 4 << 10;

  /** Slightly below the JVM's array size limit. */
  private static final int LARGEST_ARRAY = Integer.MAX_VALUE - 64;

  private final Compression compression;
  private final int maxBytes;
  private byte[] buf;
  private int end = BatchHeader.SIZE;
  private int recordCount;
  private int lastOffsetDelta;
  private long baseTimestamp = BatchHeader.NO_TIMESTAMP;
  private long maxTimestamp = BatchHeader.NO_TIMESTAMP;
  private int attributes;
  private boolean built;

  /**
   * Creates a writer.
   *
   * @param maxBytes the maximum uncompressed size, including the header; the first record may
   *     exceed it
   */
  public BatchWriter(Compression compression, int maxBytes) {

    this.compression = Objects.requireNonNull(compression, "compression");
    if (maxBytes < BatchHeader.SIZE) {
      throw new IllegalArgumentException(
          "batch limit of %s bytes is less than the header size of %s"
              .formatted(maxBytes, BatchHeader.SIZE));
    }
    this.maxBytes = maxBytes;
    this.buf = new byte[Math.min(maxBytes, FIRST_CAPACITY)];
  }

  /** Returns an upper bound on the size of a batch that contains only this record. */
  public static long singleRecordBatchBytes(
      byte @Nullable [] key, byte @Nullable [] value, List<Header> headers) {
    long body = 1L + Varints.MAX_LONG_BYTES + Varints.size(0) + contentBytes(key, value, headers);
    return BatchHeader.SIZE + Varints.size(body) + body;
  }

  /**
   * Copies a record into the batch. Returns false if the batch is full; the first record always
   * fits.
   *
   * @param timestamp epoch milliseconds, or -1 for none
   * @throws IllegalArgumentException if the timestamp is less than -1 or the record exceeds 2 GiB
   */
  public boolean tryAppend(
      long timestamp, byte @Nullable [] key, byte @Nullable [] value, List<Header> headers) {
    int at = beginRecord(timestamp, recordCount, contentBytes(key, value, headers));
    if (at < 0) {
      return false;
    }
    at = writeBytes(at, key);
    at = writeBytes(at, value);
    endRecord(Varints.write(buf, at, headers.size()), headers);
    return true;
  }

  /**
   * Copies the current record of another batch with other headers, for a dead letter. Returns false
   * if the batch is full.
   *
   * @param dropped the names of the record's headers that are left out
   * @param added the headers that follow the remaining ones
   */
  public boolean tryAppendCopy(RecordCursor record, Set<String> dropped, List<Header> added) {
    byte[][] names =
        dropped.stream().map(name -> name.getBytes(StandardCharsets.UTF_8)).toArray(byte[][]::new);
    ByteBuffer fields = record.keyAndValue();
    long bytes = fields.remaining() + headerBytes(added);
    int count = added.size();
    for (var kept = record.headers(); kept.nextExcept(names); count++) {
      bytes += kept.encodedBytes();
    }
    int at = beginRecord(record.timestamp(), recordCount, bytes + Varints.size(count));
    if (at < 0) {
      return false;
    }
    fields.get(0, buf, at, fields.remaining());
    at = Varints.write(buf, at + fields.remaining(), count);
    for (var kept = record.headers(); kept.nextExcept(names); at += kept.encodedBytes()) {
      kept.copyTo(buf, at);
    }
    endRecord(at, added);
    return true;
  }

  /** Writes the last headers of a record. */
  private void endRecord(int position, List<Header> headers) {
    int at = position;
    for (int i = 0; i < headers.size(); i++) {
      Header header = headers.get(i);
      at = writeString(at, header.key());
      at = writeBytes(at, header.value());
    }
    if (at != end) {
      throw new IllegalStateException("the record ends at " + at + ", not " + end);
    }
  }

  /**
   * Copies the current record of another batch, for compaction. Returns false if the batch is full.
   *
   * @param offsetDelta must ascend, but may leave gaps
   */
  public boolean tryAppend(RecordCursor record, int offsetDelta) {
    ByteBuffer content = record.content();
    int at = beginRecord(record.timestamp(), offsetDelta, content.remaining());
    if (at >= 0) {
      content.get(buf, at, content.remaining());
    }
    return at >= 0;
  }

  /** Returns a batch without records that covers a number of offsets, for compaction. */
  public static ByteBuffer emptyBatch(int offsets) {
    BatchWriter writer = new BatchWriter(Compression.NONE, BatchHeader.SIZE);
    writer.lastOffsetDelta = offsets - 1;
    return writer.finish(
        writer.buf,
        BatchHeader.SIZE,
        Compression.NONE,
        BatchHeader.NO_PRODUCER_ID,
        BatchHeader.NO_PRODUCER_EPOCH,
        BatchHeader.NO_SEQUENCE);
  }

  /**
   * Adds a record and returns the position for its key, value and headers, or -1 if it does not
   * fit.
   */
  private int beginRecord(long timestamp, int offsetDelta, long contentBytes) {
    checkOpen();
    if (timestamp < BatchHeader.NO_TIMESTAMP) {
      throw new IllegalArgumentException(
          "record timestamp " + timestamp + " must be -1 (none) or non-negative");
    }
    long timestampDelta = recordCount == 0 ? 0 : timestamp - baseTimestamp;
    long body = 1L + Varints.size(timestampDelta) + Varints.size(offsetDelta) + contentBytes;
    long newEnd = end + Varints.size(body) + body;
    if (recordCount > 0 && (newEnd > maxBytes || recordCount == MAX_RECORDS)) {
      return -1;
    }
    if (newEnd > LARGEST_ARRAY) {
      throw new IllegalArgumentException(
          "record of " + body + " bytes does not fit into a batch of 2 GiB");
    }
    ensureCapacity((int) newEnd);
    int at = Varints.write(buf, end, (int) body);
    buf[at++] = 0;
    at = Varints.write(buf, at, timestampDelta);
    at = Varints.write(buf, at, offsetDelta);
    if (recordCount == 0) {
      baseTimestamp = timestamp;
    }
    maxTimestamp = Math.max(maxTimestamp, timestamp);
    lastOffsetDelta = offsetDelta;
    end = (int) newEnd;
    recordCount++;
    return at;
  }

  /** Returns the uncompressed size, which is an upper bound on the final size. */
  public int estimatedBytes() {
    return end;
  }

  /**
   * Completes the batch. It stays uncompressed if compression does not shrink it.
   *
   * @return a heap buffer with position 0 and array offset 0
   */
  public ByteBuffer build(long producerId, short producerEpoch, int baseSequence) {
    checkOpen();
    if (recordCount == 0) {
      throw new IllegalStateException("a batch needs at least one record");
    }
    built = true;
    if (compression != Compression.NONE) {
      byte[] target = new byte[end];
      int rawBytes = end - BatchHeader.SIZE;
      int bytes =
          Codecs.compress(compression, buf, BatchHeader.SIZE, rawBytes, target, BatchHeader.SIZE);
      if (bytes >= 0) {
        int size = BatchHeader.SIZE + bytes;
        // Trim the array, because it is retained until the batch is acknowledged.
        byte[] batch = size < end - end / 8 ? Arrays.copyOf(target, size) : target;
        return finish(batch, size, compression, producerId, producerEpoch, baseSequence);
      }
    }
    return finish(buf, end, Compression.NONE, producerId, producerEpoch, baseSequence);
  }

  /** Like {@link #build}, for a batch that belongs to the producer's open transaction. */
  public ByteBuffer buildTransactional(long producerId, short producerEpoch, int baseSequence) {
    attributes = BatchHeader.TRANSACTIONAL_BIT;
    return build(producerId, producerEpoch, baseSequence);
  }

  /**
   * Rewrites the producer fields and checksum of a built batch in place. The batch must not be in
   * flight.
   */
  public static void restamp(
      ByteBuffer batch, long producerId, short producerEpoch, int baseSequence) {
    int pos = batch.position();
    batch.putLong(pos + BatchHeader.PRODUCER_ID_OFFSET, producerId);
    batch.putShort(pos + BatchHeader.PRODUCER_EPOCH_OFFSET, producerEpoch);
    batch.putInt(pos + BatchHeader.BASE_SEQUENCE_OFFSET, baseSequence);
    int covered = batch.remaining() - BatchHeader.ATTRIBUTES_OFFSET;
    batch.putInt(
        pos + BatchHeader.CRC_OFFSET,
        Crc32c.of(batch, pos + BatchHeader.ATTRIBUTES_OFFSET, covered));
  }

  private ByteBuffer finish(
      byte[] bytes, int size, Compression codec, long producerId, short epoch, int baseSequence) {
    ByteBuffer batch = ByteBuffer.wrap(bytes, 0, size).slice();
    batch.putLong(BatchHeader.BASE_OFFSET_OFFSET, 0);
    batch.putInt(BatchHeader.BATCH_LENGTH_OFFSET, size - BatchHeader.LOG_OVERHEAD);
    batch.putInt(BatchHeader.PARTITION_LEADER_EPOCH_OFFSET, -1);
    batch.put(BatchHeader.MAGIC_OFFSET, BatchHeader.MAGIC);
    batch.putShort(BatchHeader.ATTRIBUTES_OFFSET, (short) (attributes | codec.id()));
    batch.putInt(BatchHeader.LAST_OFFSET_DELTA_OFFSET, lastOffsetDelta);
    batch.putLong(BatchHeader.BASE_TIMESTAMP_OFFSET, baseTimestamp);
    batch.putLong(BatchHeader.MAX_TIMESTAMP_OFFSET, maxTimestamp);
    batch.putInt(BatchHeader.RECORD_COUNT_OFFSET, recordCount);
    restamp(batch, producerId, epoch, baseSequence);
    return batch;
  }

  private void checkOpen() {
    if (built) {
      throw new IllegalStateException("the batch is already built");
    }
  }

  private void ensureCapacity(int needed) {
    if (needed > buf.length) {
      long doubled = Math.min(maxBytes, buf.length * 2L);
      buf = Arrays.copyOf(buf, (int) Math.max(needed, doubled));
    }
  }

  private static long contentBytes(
      byte @Nullable [] key, byte @Nullable [] value, List<Header> headers) {
    return fieldBytes(key)
        + fieldBytes(value)
        + Varints.size(headers.size())
        + headerBytes(headers);
  }

  private static long headerBytes(List<Header> headers) {
    long bytes = 0;
    for (int i = 0; i < headers.size(); i++) {
      Header header = headers.get(i);
      int keyBytes = utf8Bytes(header.key());
      bytes += Varints.size(keyBytes) + (long) keyBytes + fieldBytes(header.value());
    }
    return bytes;
  }

  private static long fieldBytes(byte @Nullable [] bytes) {
    return bytes == null ? Varints.size(-1) : Varints.size(bytes.length) + (long) bytes.length;
  }

  private int writeBytes(int position, byte @Nullable [] bytes) {
    if (bytes == null) {
      return Varints.write(buf, position, -1);
    }
    int at = Varints.write(buf, position, bytes.length);
    System.arraycopy(bytes, 0, buf, at, bytes.length);
    return at + bytes.length;
  }

  private int writeString(int position, String text) {
    if (!isAscii(text)) {
      return writeBytes(position, text.getBytes(StandardCharsets.UTF_8));
    }
    int at = Varints.write(buf, position, text.length());
    for (int i = 0; i < text.length(); i++) {
      buf[at++] = (byte) text.charAt(i);
    }
    return at;
  }

  private static int utf8Bytes(String text) {
    return isAscii(text) ? text.length() : text.getBytes(StandardCharsets.UTF_8).length;
  }

  /** Most header keys are ASCII and can be written without a temporary array. */
  private static boolean isAscii(String text) {
    for (int i = 0; i < text.length(); i++) {
      if (text.charAt(i) >= 0x80) {
        return false;
      }
    }
    return true;
  }
}
