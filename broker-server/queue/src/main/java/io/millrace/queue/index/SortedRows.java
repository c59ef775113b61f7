package io.millrace.queue.index;

import java.io.IOException;
import java.util.Arrays;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** The storage of an {@link IndexStore}: byte strings, sorted as unsigned. Not thread-safe. */
interface SortedRows {

  /** Returns the value, or null. */
  byte @Nullable [] get(byte[] key) throws IOException;

  void put(byte[] key, byte[] value) throws IOException;

  void delete(byte[] key) throws IOException;

  /** Deletes the keys from {@code from} up to, but not including, {@code end}. */
  void deleteRange(byte[] from, byte[] end) throws IOException;

  /** Passes the keys of such a range to a visitor, in order, until it returns false. */
  void scan(byte[] from, byte[] end, Predicate<byte[]> visitor) throws IOException;

  /** Starts to write the rows to disk, and does not wait for that. */
  default void startFlush() throws IOException {}

  /** Writes the rows to disk if possible, and frees their memory. */
  void close();

  /** For the brokers of {@code millrace-test}, which come without RocksDB. It has no size limit. */
  final class OnHeap implements SortedRows {
    private final NavigableMap<byte[], byte[]> rows = new TreeMap<>(Arrays::compareUnsigned);

    @Override
    public byte @Nullable [] get(byte[] key) {
      return rows.get(key);
    }

    @Override
    public void put(byte[] key, byte[] value) {
      rows.put(key, value);
    }

    @Override
    public void delete(byte[] key) {
      rows.remove(key);
    }

    @Override
    public void deleteRange(byte[] from, byte[] end) {
      rows.subMap(from, end).clear();
    }

    @Override
    public void scan(byte[] from, byte[] end, Predicate<byte[]> visitor) {
      for (byte[] key : rows.subMap(from, end).keySet()) {
        if (!visitor.test(key)) {
          return;
        }
      }
    }

    @Override
    public void close() {
      rows.clear();
    }
  }
}
