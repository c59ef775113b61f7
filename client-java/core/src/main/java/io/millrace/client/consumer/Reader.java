package io.millrace.client.consumer;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.LogTruncatedException;
import io.millrace.client.errors.OffsetOutOfRangeException;
import io.millrace.client.errors.RecordsLostException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.errors.UnreadableBatchException;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;

/**
 * Reads manually assigned partitions, without a consumer group and without committing offsets. Use
 * it for replay and bounded batch reads. It corresponds to a {@code KafkaConsumer} with {@code
 * assign}.
 *
 * <p>This example prints the records of the last hour and then stops:
 *
 * <pre>{@code
 * try (Reader<String, String> reader = client.reader(Serdes.string(), Serdes.string())) {
 *   List<TopicPartition> partitions = reader.assignAll("orders");
 *   reader.seek(partitions, OffsetSpec.atTime(Instant.now().minusSeconds(3600)));
 *   Map<TopicPartition, Long> ends = reader.endOffsets();
 *   while (partitions.stream().anyMatch(p -> reader.position(p) < ends.get(p))) {
 *     for (ConsumerRecord<String, String> record : reader.poll(Duration.ofSeconds(1))) {
 *       System.out.println(record.key() + " = " + record.value());
 *     }
 *   }
 * }
 * }</pre>
 *
 * <p>The reader fetches ahead in the background, within its {@link Prefetch} limits. It retries
 * network errors and follows leader changes. {@link #health} shows why no records are arriving.
 *
 * <p>A reader is not thread-safe, except for {@link #wakeup}, {@link #health}, {@link #recordsLost}
 * and {@link #close}.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
public interface Reader<K, V> extends AutoCloseable {

  /**
   * Replaces the assignment. Partitions that stay assigned keep their positions. New partitions,
   * and those of a recreated topic, begin at {@link ReaderConfig#start}.
   */
  void assign(Collection<TopicPartition> partitions);

  /**
   * Replaces the assignment with all partitions of a topic and returns them. Waits for metadata. If
   * the topic grows, {@link #poll} adds the new partitions and reads them from the beginning. It
   * does not order records across partitions.
   *
   * @throws UnknownTopicException if the topic does not exist
   */
  List<TopicPartition> assignAll(String topic);

  /** Returns the assigned partitions. */
  List<TopicPartition> assignment();

  /**
   * Sets the next offset to read and clears the partition's error.
   *
   * @throws IllegalArgumentException if the partition is not assigned
   */
  void seek(TopicPartition partition, long offset);

  /**
   * Seeks to the beginning, the end or a timestamp. The offsets are looked up in the background;
   * call {@link #position} to wait for them.
   *
   * @throws IllegalArgumentException if a partition is not assigned
   */
  void seek(Collection<TopicPartition> partitions, OffsetSpec position);

  /**
   * Returns records as soon as any are available, in offset order within each partition. Returns an
   * empty list after the timeout, a {@link #wakeup} or an interrupt. The interrupt flag stays set.
   *
   * <p>An exception from a serde whose dependency is {@linkplain FailureKind#UNAVAILABLE
   * unavailable} is thrown as it is, and the next poll tries that record again.
   *
   * <p>Each exception below stops one partition until it is unassigned or the application seeks.
   * Later polls return the records of the other partitions, and throw again when there are none.
   *
   * @throws RecordsLostException if retention has deleted the next record; see {@link
   *     DataLossPolicy}
   * @throws OffsetOutOfRangeException if the position is above the high watermark
   * @throws LogTruncatedException if records that were already read are no longer in the log
   * @throws UnreadableBatchException if a batch cannot be decoded or a record cannot be
   *     deserialized. Seek to its {@code nextOffset()} to skip it.
   * @throws UnknownTopicException if the topic or partition does not exist
   */
  List<ConsumerRecord<K, V>> poll(Duration timeout);

  /** Makes the current or next waiting {@link #poll} return at once. */
  void wakeup();

  /** Returns the next offset to read. Waits up to the request timeout for a pending lookup. */
  long position(TopicPartition partition);

  /**
   * Requests the {@linkplain OffsetSpec.Latest latest offsets} of the assigned partitions and waits
   * for them. Aborted records have offsets too, so compare these with {@link #position} rather than
   * with the offset of the last record.
   */
  Map<TopicPartition, Long> endOffsets();

  /** Returns how many deleted records were skipped under {@link DataLossPolicy#SKIP}. */
  long recordsLost();

  /** Returns one line per partition with its position, current activity and last error. */
  String health();

  /** Stops fetching. A waiting {@link #poll} throws {@link ClientClosedException}. */
  @Override
  void close();
}
