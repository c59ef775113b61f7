package io.millrace.client.internal.view;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.view.TableViewConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The latest record of each key, within a limit of bytes. Records stay serialized, so that their
 * size is known. One thread writes, and any thread may read.
 *
 * <p>A key can move when its topic grows, and partitions are read in no particular order:
 *
 * <pre>
 *   partition 0    tea=3 | barrier
 *   partition 1          | barrier | tea=4      may be read first
 * </pre>
 *
 * <p>So the record with the higher <em>generation</em> wins, which is the partition count of the
 * last barrier before it. For the same reason, a tombstone stays until all older generations have
 * been read.
 */
final class Table {

  /** It is comparable, so that keys with equal hash codes cannot make the map slow. */
  @SuppressWarnings("ArrayRecordComponent") // Nothing modifies the array.
  private record Key(byte[] bytes) implements Comparable<Key> {
    @Override
    public boolean equals(Object other) {
      return other instanceof Key key && Arrays.equals(bytes, key.bytes);
    }

    @Override
    public int hashCode() {
      return Arrays.hashCode(bytes);
    }

    @Override
    public int compareTo(Key other) {
      return Arrays.compare(bytes, other.bytes);
    }
  }

  private final Map<Key, ConsumerRecord<byte[], byte[]>> records = new ConcurrentHashMap<>();

  /** The keys whose record is a tombstone, and when it was applied. */
  private final Map<Key, Long> tombstones = new HashMap<>();

  private final TableViewConfig config;
  private final ToIntFunction<ConsumerRecord<?, ?>> generation;
  private long bytes;

  Table(TableViewConfig config, ToIntFunction<ConsumerRecord<?, ?>> generation) {
    this.config = config;
    this.generation = generation;
  }

  /** Returns the record with the key's value, or null. */
  @Nullable ConsumerRecord<byte[], byte[]> get(byte[] key) {
    var record = records.get(new Key(key));
    return hasValue(record) ? record : null;
  }

  Stream<ConsumerRecord<byte[], byte[]>> values() {
    return records.values().stream().filter(Table::hasValue);
  }

  /** Applies a record that has a key. Returns whether it has set or deleted a value. */
  boolean apply(ConsumerRecord<byte[], byte[]> record) {
    Key key = new Key(requireNonNull(record.key()));
    var old = records.get(key);
    if (old != null
        && old.partition() != record.partition()
        && generation.applyAsInt(old) > generation.applyAsInt(record)) {
      return false;
    }
    boolean keep = hasValue(record) || generation.applyAsInt(record) > 0;
    bytes += (keep ? sizeOf(record) : 0) - (old == null ? 0 : sizeOf(old));
    if (bytes > config.maxBytes()) {
      throw new MillraceException(
          ErrorCode.LIMIT_EXCEEDED,
          ("it needs %d bytes with %d keys, but the limit is %d; raise maxBytes and the heap, or"
                  + " delete keys")
              .formatted(bytes, records.size() + (old == null ? 1 : 0), config.maxBytes()));
    }
    records.compute(key, (same, previous) -> keep ? record : null);
    tombstones.compute(key, (same, previous) -> keep && !hasValue(record) ? Ticks.now() : null);
    return hasValue(record) || hasValue(old);
  }

  /** Drops the tombstones that were applied before a time, in {@link Ticks}. */
  void dropTombstonesBefore(long nanos) {
    for (Key key : List.copyOf(tombstones.keySet())) {
      if (requireNonNull(tombstones.get(key)) < nanos) {
        tombstones.remove(key);
        bytes -= sizeOf(requireNonNull(records.remove(key)));
      }
    }
  }

  private static boolean hasValue(@Nullable ConsumerRecord<?, ?> record) {
    return record != null && record.value() != null;
  }

  private static long sizeOf(ConsumerRecord<byte[], byte[]> record) {
    return TableViewConfig.BYTES_PER_KEY + Fetcher.sizeOf(record);
  }
}
