package io.millrace.common;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Set;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * The record headers that queue groups interpret. Values are UTF-8 text, so any producer can set
 * them. Readers and consumer groups ignore them. A queue dead-letters a record with an invalid
 * value.
 */
public final class QueueHeaders {

  /** The earliest delivery time, in milliseconds since the epoch. */
  public static final String DELIVER_AT = "queue-deliver-at";

  /** The time from which the record is no longer delivered, in milliseconds since the epoch. */
  public static final String EXPIRES_AT = "queue-expires-at";

  /**
   * The delay in milliseconds, counted from when the broker stored the record. Setting a clock does
   * not affect it, but it can last up to a second longer. If {@link #DELIVER_AT} is set too, the
   * earlier one applies.
   */
  public static final String DELAY = "queue-delay";

  /**
   * The time to live in milliseconds, counted like {@link #DELAY}. If {@link #EXPIRES_AT} is set
   * too, the earlier one applies.
   */
  public static final String TTL = "queue-ttl";

  /** {@code high}, {@code normal} or {@code low}. Default: normal. */
  public static final String PRIORITY = "queue-priority";

  /** Identifies duplicates within a queue's deduplication window. */
  public static final String MESSAGE_ID = "message-id";

  /** The only group that receives this redriven dead letter. It bypasses deduplication. */
  public static final String REDRIVE_GROUP = "redrive-group";

  /**
   * Ties {@link #REDRIVE_GROUP} to one topic, key and value; see {@link #redriveScope}. If a Kafka
   * client copies both headers to another record, every group receives that record. Without this
   * header, the group applies to any record.
   */
  public static final String REDRIVE_SCOPE = "redrive-scope";

  /** The headers that steer one delivery, and that the Java client does not forward. */
  public static final Set<String> STEERING =
      Set.of(
          DELIVER_AT,
          EXPIRES_AT,
          DELAY,
          TTL,
          PRIORITY,
          REDRIVE_GROUP,
          REDRIVE_SCOPE,
          FailureHeaderNames.REDRIVE_RUN);

  /** The maximum delay of a delivery or a retry. A delayed record holds back retention. */
  public static final Duration MAX_DELAY = Duration.ofDays(30);

  private QueueHeaders() {}

  /** Returns {@code topic/K/V}, where K and V are the decimal CRC-32C of the key and the value. */
  public static String redriveScope(
      String topic, @Nullable ByteBuffer key, @Nullable ByteBuffer value) {
    return topic + "/" + checksum(key) + "/" + checksum(value);
  }

  /** Like {@link #redriveScope(String, ByteBuffer, ByteBuffer)}, for arrays. */
  public static String redriveScope(String topic, byte @Nullable [] key, byte @Nullable [] value) {
    return redriveScope(
        topic,
        key == null ? null : ByteBuffer.wrap(key),
        value == null ? null : ByteBuffer.wrap(value));
  }

  private static long checksum(@Nullable ByteBuffer bytes) {
    var crc = new CRC32C();
    if (bytes != null) {
      crc.update(bytes.duplicate());
    }
    return crc.getValue();
  }
}
