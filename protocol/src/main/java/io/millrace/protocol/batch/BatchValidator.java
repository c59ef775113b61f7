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
import java.util.function.Predicate;
import java.util.stream.Stream;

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

  /** The most headers of a new record, apart from those that dead-lettering and redriving add. */
  public static final int MAX_HEADERS = 10_000;

  private static final List<String> UNCOUNTED_HEADERS =
      Stream.concat(FailureHeaderNames.ALL.stream(), Stream.of(FailureHeaderNames.REDRIVE_RUN))
          .toList();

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
   * Validates the batch between the buffer's position and limit, including every record. It copies
   * no record. A compressed batch is decompressed first, which is too slow for an event loop.
   *
   * <p>It changes the header in place if the max timestamp is wrong, or if the topic has its
   * records stamped by the leader.
   *
   * @throws InvalidBatchException with the error code for the producer
   */
  public static BatchHeader validate(ByteBuffer batch, int maxBytes, Limits limits)
      throws InvalidBatchException {
    checkSize(batch, 0, maxBytes, true);
    BatchHeader header = BatchChecks.verifiedHeader(batch);
    checkAttributes(header);
    checkCounts(header);
    checkProducer(header);
    long maxTimestamp;
    int decompressedBytes;
    boolean copy;
    try (RecordCursor record = RecordCursor.open(batch, MAX_DECOMPRESSED_BYTES)) {
      decompressedBytes = record.unread().remaining();
      maxTimestamp = checkRecords(header, record, limits);
      copy = header.recordCount() == 1 && isCopy(name -> record.header(name) != null);
    } catch (InvalidBatchException e) {
      // A Kafka producer splits a batch that is too large, but gives up an invalid one.
      throw e.code() == ErrorCode.RECORD_TOO_LARGE ? e : invalid(requireNonNull(e.getMessage()));
    } catch (MillraceException e) {
      throw new InvalidBatchException(
          e.code(), "the broker cannot validate the batch: " + e.getMessage());
    }
    checkSize(batch, decompressedBytes, maxBytes, copy);
    if (limits.appendTime() != BatchHeader.NO_TIMESTAMP) {
      int stamped = header.attributes() | BatchHeader.LOG_APPEND_TIME_BIT;
      return rewrite(batch.slice(), stamped, limits.appendTime());
    }
    // The time index needs the field, but kafkajs, kafka-go and older Sarama can get it wrong.
    return maxTimestamp == header.maxTimestamp()
        ? header
        : rewrite(batch.slice(), header.attributes(), maxTimestamp);
  }

  /**
   * Checks the size of a batch that a client or a broker has built.
   *
   * @param maxBytes the topic's limit for the batch as it is stored
   * @param copy whether it is a single dead letter or redriven record, which may be a little larger
   */
  public static void checkSize(ByteBuffer batch, int decompressedBytes, int maxBytes, boolean copy)
      throws InvalidBatchException {
    int allowance = copy ? COPY_ALLOWANCE_BYTES : 0;
    if (batch.remaining() - allowance > maxBytes) {
      throw tooLarge(batch, maxBytes);
    }
    if (decompressedBytes - allowance > MAX_ORIGINAL_DECOMPRESSED_BYTES) {
      throw new InvalidBatchException(
          ErrorCode.RECORD_TOO_LARGE,
          "the batch decompresses to %d bytes, and the limit is %d; send smaller batches"
              .formatted(decompressedBytes, MAX_ORIGINAL_DECOMPRESSED_BYTES));
    }
  }

  /** Returns whether the headers mark a record as a dead letter, or as redriven from one. */
  public static boolean isCopy(List<Header> headers) {
    return isCopy(name -> contains(headers, name));
  }

  private static boolean isCopy(Predicate<String> hasHeader) {
    return hasHeader.test(FailureHeaderNames.ORIGIN_TOPIC)
        || hasHeader.test(QueueHeaders.REDRIVE_GROUP);
  }

  /**
   * Returns whether the last header with this name has a value, like {@link RecordCursor#header}.
   */
  private static boolean contains(List<Header> headers, String name) {
    return headers.stream()
        .filter(header -> header.key().equals(name))
        .reduce((earlier, later) -> later)
        .map(Header::value)
        .isPresent();
  }

  /** Returns whether a record with these headers exceeds {@link #MAX_HEADERS}. */
  public static boolean hasTooManyHeaders(List<Header> headers) {
    return headers.size() > MAX_HEADERS
        && !isExcessAllowed(headers.size(), name -> contains(headers, name));
  }

  /** Returns whether the current record exceeds {@link #MAX_HEADERS}. */
  public static boolean hasTooManyHeaders(RecordCursor record) {
    return record.headerCount() > MAX_HEADERS
        && !isExcessAllowed(record.headerCount(), name -> record.header(name) != null);
  }

  /**
   * Allows one more header of each name that a copy gets, so every valid record has a valid copy.
   */
  private static boolean isExcessAllowed(int count, Predicate<String> hasHeader) {
    int excess = count - MAX_HEADERS;
    return excess <= UNCOUNTED_HEADERS.size()
        && excess <= UNCOUNTED_HEADERS.stream().filter(hasHeader).count();
  }

  /** Returns the error message for a record with too many headers. */
  public static String tooManyHeaders(int count) {
    return "a record has %d headers, and the limit is %d; move data into its value"
        .formatted(count, MAX_HEADERS);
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
  private static long checkRecords(BatchHeader header, RecordCursor record, Limits limits)
      throws InvalidBatchException {
    long maxTimestamp = BatchHeader.NO_TIMESTAMP;
    for (int i = 0; record.next(); i++) {
      long timestamp = record.timestamp();
      if (!limits.allows(timestamp)) {
        throw invalid(
            "the timestamp %s of record %s must be in %s..%s (epoch milliseconds); check the clock"
                .formatted(timestamp, i, limits.minTimestamp(), limits.maxTimestamp()));
      }
      maxTimestamp = Math.max(maxTimestamp, timestamp);
      long offsetDelta = record.offset() - header.baseOffset();
      if (offsetDelta != i) {
        throw invalid("malformed batch: record " + i + " has offset delta " + offsetDelta);
      }
      if (limits.keysRequired() && record.key() == null) {
        throw invalid("record " + i + " of the batch has no key, which a compacted topic requires");
      }
      if (hasTooManyHeaders(record)) {
        throw invalid(tooManyHeaders(record.headerCount()));
      }
    }
    record.checkEnd();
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
      throw new InvalidBatchException(
          count < 1 ? ErrorCode.INVALID_BATCH : ErrorCode.RECORD_TOO_LARGE,
          "record count " + count + " is not in 1.." + MAX_RECORDS);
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
