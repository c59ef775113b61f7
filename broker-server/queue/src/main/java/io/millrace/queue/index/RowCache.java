package io.millrace.queue.index;

import static java.util.Objects.requireNonNull;

import java.io.IOException;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * A write-back cache of {@link SortedRows}, with a fixed amount of heap. A row is written only when
 * it is evicted. So one that changes often is written once, and one that is soon deleted is never
 * written. Not thread-safe.
 */
final class RowCache {
  private static final long MAX_BYTES = 4 << 20;

  /** The heap usage of a row, without its value. */
  private static final int ROW_BYTES = 192;

  private record Key(long table, long[] numbers) {
    @Override
    public boolean equals(Object other) {
      return other instanceof Key key && table == key.table && Arrays.equals(numbers, key.numbers);
    }

    @Override
    public int hashCode() {
      return Long.hashCode(table * 0x9E3779B97F4A7C15L) + Arrays.hashCode(numbers);
    }

    byte[] encoded() {
      return IndexStore.encode(table, numbers);
    }
  }

  private static final class Row {
    /** Null if the row does not exist. */
    long @Nullable [] value;

    /** Whether the storage has some version of the row. */
    boolean stored;

    boolean dirty;

    long bytes() {
      return ROW_BYTES + (value == null ? 0 : (long) Long.BYTES * value.length);
    }
  }

  /** The least recently used row is first. */
  private final Map<Key, Row> rows = new LinkedHashMap<>(16, 0.75f, true);

  private long bytes;

  /** Returns the value, or null. The caller may change it only to {@link #put} it back. */
  long @Nullable [] get(SortedRows storage, long table, long[] key) throws IOException {
    return load(storage, new Key(table, key)).value;
  }

  /** Sets a row, or deletes it if the value is null. */
  void put(SortedRows storage, long table, long[] key, long @Nullable [] value) throws IOException {
    Row row = load(storage, new Key(table, key));
    bytes -= row.bytes();
    row.value = value;
    row.dirty = true;
    bytes += row.bytes();
  }

  /** Drops the rows of some tables without writing them. */
  void forget(LongPredicate tables) {
    rows.keySet().removeIf(key -> tables.test(key.table));
    bytes = rows.values().stream().mapToLong(Row::bytes).sum();
  }

  private Row load(SortedRows storage, Key key) throws IOException {
    Row row = rows.get(key);
    if (row == null) {
      while (bytes > MAX_BYTES) {
        evictOldest(storage);
      }
      row = new Row();
      byte[] stored = storage.get(key.encoded());
      row.stored = stored != null;
      row.value = stored == null ? null : IndexStore.decode(stored);
      rows.put(key, row);
      bytes += row.bytes();
    }
    return row;
  }

  private void evictOldest(SortedRows storage) throws IOException {
    Key key = rows.keySet().iterator().next();
    Row row = requireNonNull(rows.remove(key));
    bytes -= row.bytes();
    if (row.dirty && row.value != null) {
      storage.put(key.encoded(), IndexStore.encode(key.table, row.value));
    } else if (row.dirty && row.stored) {
      storage.delete(key.encoded());
    }
  }
}
