package io.millrace.protocol.batch;

import static java.util.Objects.requireNonNull;

import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.TimestampType;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.nio.ByteBuffer;
import java.util.List;

/**
 * Validates a produced batch before the leader appends it, like Kafka's {@code LogValidator}. An
 * acknowledged batch that consumers cannot decode would block the partition for all of them.
 *
 * <p>Base offset and term are ignored, because every replica overwrites them. Thread-safe.
 */
public final class BatchValidator {

  /** How far a batch may exceed its topic's maximum record size, to allow for framing. */
  public static final int OVERHEAD_BYTES = 128;

  /**
   * How much further a dead letter or a redriven record may exceed the limit. Without this, a
   * record at the limit could not make the round trip, because each copy gets more headers. The
   * allowance also covers the growth of incompressible data under gzip.
   */
  static final int COPY_ALLOWANCE_BYTES = 32 << 10;

  /** Above the largest batch that the producer builds, and below the consumer's default limit. */
  private static final int MAX_ORIGINAL_DECOMPRESSED_BYTES = 20 << 20;

  /** The most that any stored batch decompresses to. */
  static final int MAX_DECOMPRESSED_BYTES = MAX_ORIGINAL_DECOMPRESSED_BYTES + COPY_ALLOWANCE_BYTES;

  static final int MAX_RECORDS = 1_000_000;

  /** A control bit from a client would forge a broker command. */
  private static final int CLIENT_ATTRIBUTES =
      BatchHeader.CODEC_MASK | BatchHeader.TRANSACTIONAL_BIT;

  private BatchValidator() {}

  /**
   * What a topic demands of a batch at one moment. Times are in epoch milliseconds.
   *
   * @param minTimestamp the earliest allowed record timestamp
   * @param maxTimestamp the latest allowed record timestamp
   * @param appendTime the time that replaces the producer's timestamps, or -1 to keep them
   * @param keysRequired whether the topic is compacted
   */
  public record Limits(
      long minTimestamp, long maxTimestamp, long appendTime, boolean keysRequired) {

    public static final long DAY_MILLIS = 24 * 60 * 60 * 1000L;

    /** Returns the limits of a topic with the default settings. */
    public static Limits at(long nowMillis) {
      return new Limits(0, nowMillis + DAY_MILLIS, BatchHeader.NO_TIMESTAMP, false);
    }

    /** Returns the limits of a topic with these effective settings. */
    public static Limits of(TopicSettings topic, long nowMillis) {
      long maxAge = topic.getMaxTimestampAgeMillis();
      return new Limits(
          maxAge == 0 ? 0 : nowMillis - maxAge,
          nowMillis + topic.getMaxTimestampAheadMillis(),
          topic.getTimestampType() == TimestampType.TIMESTAMP_APPEND
              ? nowMillis
              : BatchHeader.NO_TIMESTAMP,
          TopicSetting.isCompacted(topic));
    }

    /** Returns whether a producer may give a record this timestamp. It may always give none. */
    public boolean allows(long timestamp) {
      return timestamp == BatchHeader.NO_TIMESTAMP
          || appendTime != BatchHeader.NO_TIMESTAMP
          || (timestamp >= minTimestamp && timestamp <= maxTimestamp);
    }
  }

  /**
   * Validates the batch between the buffer's position and limit, including every record. It
   * allocates nothing per record. A compressed batch is decompressed first, which is too slow for
   * an event loop.
   *
   * <p>It changes the header in place if the max timestamp is wrong, or if the topic has its
   * records stamped by the leader.
   *
   * @throws InvalidBatchException with the error code for the producer
   */
  public static BatchHeader validate(ByteBuffer batch, int maxBytes, Limits limits)
      throws InvalidBatchException {
    if (batch.remaining() - COPY_ALLOWANCE_BYTES > maxBytes) {
      throw tooLarge(batch, maxBytes);
    }
    BatchHeader header = BatchChecks.header(batch);
    BatchChecks.crc(batch);
    checkAttributes(header);
    checkCounts(header);
    checkProducer(header);
    long maxTimestamp;
    int decompressedBytes;
    try {
      ByteBuffer records =
          Codecs.decompress(header, BatchChecks.records(batch), MAX_DECOMPRESSED_BYTES);
      decompressedBytes = records.remaining();
      maxTimestamp = checkRecords(header, records, limits);
    } catch (InvalidBatchException e) {
      throw invalid(requireNonNull(e.getMessage()));
    } catch (MillraceException e) {
      throw new InvalidBatchException(
          e.code(), "the broker cannot validate the batch: " + e.getMessage());
    }
    if (batch.remaining() > maxBytes && !isSingleCopy(header, batch)) {
      throw tooLarge(batch, maxBytes);
    }
    if (decompressedBytes > MAX_ORIGINAL_DECOMPRESSED_BYTES && !isSingleCopy(header, batch)) {
      throw invalid(
          "the batch decompresses to %d bytes, and the limit is %d; send smaller batches"
              .formatted(decompressedBytes, MAX_ORIGINAL_DECOMPRESSED_BYTES));
    }
    if (limits.appendTime() != BatchHeader.NO_TIMESTAMP) {
      int stamped = header.attributes() | BatchHeader.LOG_APPEND_TIME_BIT;
      return rewrite(batch.slice(), stamped, limits.appendTime());
    }
    // The time index needs the field, but kafkajs, kafka-go and older Sarama can get it wrong.
    return maxTimestamp == header.maxTimestamp()
        ? header
        : rewrite(batch.slice(), header.attributes(), maxTimestamp);
  }

  /** Returns whether the headers mark a record as a dead letter, or as redriven from one. */
  public static boolean isCopy(List<Header> headers) {
    return headers.stream()
        .map(Header::key)
        .anyMatch(
            name ->
                name.equals(FailureHeaderNames.ORIGIN_TOPIC)
                    || name.equals(QueueHeaders.REDRIVE_GROUP));
  }

  private static boolean isSingleCopy(BatchHeader header, ByteBuffer batch)
      throws InvalidBatchException {
    return header.recordCount() == 1
        && isCopy(BatchReader.records(batch.duplicate(), MAX_DECOMPRESSED_BYTES).get(0).headers());
  }

  private static InvalidBatchException tooLarge(ByteBuffer batch, int maxBytes) {
    return new InvalidBatchException(
        ErrorCode.RECORD_TOO_LARGE,
        "batch of %d bytes exceeds the topic's limit of %d; send smaller batches or raise the topic's max record bytes"
            .formatted(batch.remaining(), maxBytes));
  }

  private static BatchHeader rewrite(ByteBuffer batch, int attributes, long maxTimestamp) {
    int start = BatchHeader.ATTRIBUTES_OFFSET;
    batch.putShort(start, (short) attributes);
    batch.putLong(BatchHeader.MAX_TIMESTAMP_OFFSET, maxTimestamp);
    batch.putInt(BatchHeader.CRC_OFFSET, Crc32c.of(batch, start, batch.limit() - start));
    return BatchHeader.read(batch, 0);
  }

  /** Returns the largest timestamp. */
  private static long checkRecords(BatchHeader header, ByteBuffer records, Limits limits)
      throws InvalidBatchException {
    RecordParser in = new RecordParser(records, header, ErrorCode.INVALID_BATCH);
    long maxTimestamp = BatchHeader.NO_TIMESTAMP;
    for (int i = 0; i < header.recordCount(); i++) {
      in.beginRecord();
      in.readByte();
      long timestamp = in.readTimestamp();
      if (!limits.allows(timestamp)) {
        throw invalid(
            "the timestamp %s of record %s must be in %s..%s (epoch milliseconds); check the clock"
                .formatted(timestamp, i, limits.minTimestamp(), limits.maxTimestamp()));
      }
      maxTimestamp = Math.max(maxTimestamp, timestamp);
      int offsetDelta = in.readVarint();
      if (offsetDelta != i) {
        throw in.error("record " + i + " has offset delta " + offsetDelta);
      }
      int keyBytes = in.skipBytes(true);
      if (keyBytes < 0 && limits.keysRequired()) {
        throw invalid("record " + i + " of the batch has no key, which a compacted topic requires");
      }
      in.skipBytes(true); // value
      in.skipHeaders();
      in.endRecord();
    }
    in.endBatch();
    return maxTimestamp;
  }

  private static void checkAttributes(BatchHeader header) throws InvalidBatchException {
    int attributes = header.attributes() & 0xFFFF;
    if ((attributes & ~CLIENT_ATTRIBUTES) != 0) {
      throw invalid(
          String.format(
              "attributes 0x%04x contain bits that clients must not set; allowed: 0x%04x",
              attributes, CLIENT_ATTRIBUTES));
    }
    if (header.compression() == null) {
      throw invalid(
          "codec "
              + (attributes & BatchHeader.CODEC_MASK)
              + " is unknown; supported: 0 to "
              + Compression.ZSTD.id());
    }
  }

  private static void checkCounts(BatchHeader header) throws InvalidBatchException {
    int count = header.recordCount();
    if (count < 1 || count > MAX_RECORDS) {
      throw invalid("record count " + count + " is not in 1.." + MAX_RECORDS);
    }
    if (header.lastOffsetDelta() != count - 1) {
      throw invalid(
          "last offset delta %s must be record count - 1 = %s"
              .formatted(header.lastOffsetDelta(), count - 1));
    }
  }

  private static void checkProducer(BatchHeader header) throws InvalidBatchException {
    // Epoch and sequence mean nothing without a producer id, and KafkaJS sets them to 0.
    boolean all =
        header.producerId() >= 0 && header.producerEpoch() >= 0 && header.baseSequence() >= 0;
    if ((header.hasProducerId() || header.isTransactional()) && !all) {
      throw invalid(
          String.format(
              "producer id %s, epoch %s and base sequence %s must not be negative",
              header.producerId(), header.producerEpoch(), header.baseSequence()));
    }
  }

  private static InvalidBatchException invalid(String text) {
    return new InvalidBatchException(ErrorCode.INVALID_BATCH, text);
  }
}
