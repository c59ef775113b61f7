package io.millrace.client.producer;

import io.millrace.client.errors.InvalidDelayException;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.TextHeaders;
import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * A record to send. A producer has copied its key, value and headers when {@code send} returns.
 *
 * <p>Java infers the key type {@code Object} for {@code of(topic, value).withMessageId(id)}. So
 * that a {@code Producer<String, String>} accepts that record, it takes any supertype of its key
 * type. If there is a key, it must have the producer's key type.
 *
 * @param partition null to choose by the key's hash, as Kafka's default partitioner does. Without a
 *     key, the message id is hashed. Records with neither go to one partition per batch (KIP-480).
 * @param key may be null
 * @param value may be null
 * @param headers may be those of a consumed record
 * @param timestampMillis milliseconds since the epoch; null for the send time, or -1 for none. It
 *     may be ahead by the topic's {@code max-timestamp-ahead}, which is one day by default.
 */
public record ProducerRecord<K, V>(
    String topic,
    @Nullable Integer partition,
    @Nullable K key,
    @Nullable V value,
    List<Header> headers,
    @Nullable Long timestampMillis) {

  /** Creates a record. Null headers mean none, so {@link #headers} never returns null. */
  public ProducerRecord(
      String topic,
      @Nullable Integer partition,
      @Nullable K key,
      @Nullable V value,
      @Nullable List<Header> headers,
      @Nullable Long timestampMillis) {
    this.topic = Checks.notNull("topic", topic);
    this.partition = partition;
    this.key = key;
    this.value = value;
    this.headers = Objects.requireNonNullElse(headers, List.of());
    this.timestampMillis = timestampMillis;
  }

  public static <K, V> ProducerRecord<K, V> of(String topic, @Nullable K key, @Nullable V value) {
    return new ProducerRecord<>(topic, null, key, value, List.of(), null);
  }

  /** Creates a record without a key. */
  public static <K, V> ProducerRecord<K, V> of(String topic, @Nullable V value) {
    return of(topic, null, value);
  }

  /** Creates a record for a specific partition. */
  public static <K, V> ProducerRecord<K, V> of(
      String topic, int partition, @Nullable K key, @Nullable V value) {
    return new ProducerRecord<>(topic, partition, key, value, List.of(), null);
  }

  public ProducerRecord<K, V> withPartition(int partition) {
    return new ProducerRecord<>(topic, partition, key, value, headers, timestampMillis);
  }

  /**
   * Adds headers, such as those of a consumed record, unless this record already has one of that
   * name. So its own message id applies whether it is set before or after this call.
   */
  public ProducerRecord<K, V> withHeaders(@Nullable List<Header> headers) {
    List<Header> all = new ArrayList<>(Objects.requireNonNullElse(headers, List.of()));
    for (Header own : this.headers) {
      all.removeIf(header -> header.key().equals(own.key()));
    }
    all.addAll(this.headers);
    return new ProducerRecord<>(topic, partition, key, value, all, timestampMillis);
  }

  public ProducerRecord<K, V> withTimestamp(long timestampMillis) {
    return new ProducerRecord<>(topic, partition, key, value, headers, timestampMillis);
  }

  /** Adds a header with a UTF-8 value, replacing any with the same name. */
  public <S extends CharSequence> ProducerRecord<K, V> withHeader(String name, S text) {
    List<Header> all = new ArrayList<>(headers);
    all.removeIf(header -> header.key().equals(name));
    TextHeaders.add(all, name, Checks.notNull(name, text));
    return new ProducerRecord<>(topic, partition, key, value, all, timestampMillis);
  }

  /**
   * Hides the record from queues for a time, counted from this call. Readers and consumer groups
   * receive it at once.
   *
   * @throws InvalidDelayException unless the delay is from 0 to 30 days and shorter than the TTL
   */
  public ProducerRecord<K, V> withDelay(Duration delay) {
    long millis = Checks.delay("delay", delay, Duration.ZERO, QueueHeaders.MAX_DELAY);
    // The due time is more precise. The duration ends the delay if a clock is set back.
    return withDuration(QueueHeaders.DELAY, millis)
        .withHeader(QueueHeaders.DELIVER_AT, Long.toString(System.currentTimeMillis() + millis));
  }

  /**
   * Sets the time after which queues no longer deliver the record. It counts from when the broker
   * stores the record, and can last up to a second longer.
   *
   * @throws InvalidDelayException unless the time is positive and longer than the delay
   */
  public ProducerRecord<K, V> withTtl(Duration ttl) {
    return withDuration(
        QueueHeaders.TTL, Checks.delay("ttl", ttl, Duration.ofMillis(1), Checks.FOREVER));
  }

  private ProducerRecord<K, V> withDuration(String header, long millis) {
    ProducerRecord<K, V> result = withHeader(header, Long.toString(millis));
    Long due = TextHeaders.number(result.headers, QueueHeaders.DELAY);
    Long expiry = TextHeaders.number(result.headers, QueueHeaders.TTL);
    if (due != null && expiry != null && expiry <= due) {
      throw new InvalidDelayException(
          "the record would expire " + (due - expiry) + " ms before it is due; use a longer ttl");
    }
    return result;
  }

  /** Sets the record's priority in queues. Key order takes precedence. Default: normal. */
  public ProducerRecord<K, V> withPriority(Priority priority) {
    return withHeader(
        QueueHeaders.PRIORITY,
        Checks.notNull("priority", priority).name().toLowerCase(Locale.ROOT));
  }

  /** Sets the id by which a queue with a deduplication window recognizes a repeated record. */
  public ProducerRecord<K, V> withMessageId(String id) {
    return withHeader(QueueHeaders.MESSAGE_ID, id);
  }
}
