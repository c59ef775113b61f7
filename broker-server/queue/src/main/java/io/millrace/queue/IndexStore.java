package io.millrace.queue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sorted scratch tables for all queue indexes of a broker, in one RocksDB database with bounded
 * native memory. Keys and values are tuples of longs.
 *
 * <p>Nothing here is durable. The database has no write-ahead log, and is created empty on the
 * first write. After any error it is discarded, and every table that had data throws {@link
 * UncheckedIOException} until its owner rebuilds it from the log. Thread-safe.
 */
final class IndexStore implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(IndexStore.class);

  private final Path directory;
  private final long memoryBytes;
  private SortedRows database;
  private long lastTableId;
  private boolean closed;

  private interface Operation<T> {
    T run() throws IOException;
  }

  /** Creates a store in a directory whose parent exists. */
  IndexStore(Path directory, long memoryBytes) {
    this.directory = directory;
    this.memoryBytes = memoryBytes;
  }

  synchronized Table newTable() {
    return new Table(++lastTableId);
  }

  /** A table for use by one thread. Keys are sorted as unsigned numbers. */
  final class Table implements AutoCloseable {

    private final long id;

    /** The database that has this table's rows, or null before the first write. */
    private SortedRows owner;

    private Table(long id) {
      this.id = id;
    }

    /** Returns the value, or null. */
    long[] get(long... key) {
      byte[] value = owner == null ? null : access(() -> database.get(encode(id, key)));
      return value == null ? null : decode(value);
    }

    void put(long[] key, long... value) {
      access(
          () -> {
            database.put(encode(id, key), encode(id, value));
            return null;
          });
    }

    void delete(long... key) {
      access(
          () -> {
            database.delete(encode(id, key));
            return null;
          });
    }

    /** Returns the keys from {@code from} on, up to and including the first that fails the test. */
    List<long[]> keys(long[] from, Predicate<long[]> proceed, int maxKeys) {
      return access(
          () -> {
            List<long[]> keys = new ArrayList<>();
            database.scan(
                encode(id, from),
                encode(id + 1),
                row -> {
                  long[] key = decode(row);
                  keys.add(key);
                  return proceed.test(key) && keys.size() < maxKeys;
                });
            return keys;
          });
    }

    private <T> T access(Operation<T> operation) {
      synchronized (IndexStore.this) {
        if (closed || (owner != null && owner != database)) {
          throw new UncheckedIOException(new IOException("the queue index was discarded"));
        }
        try {
          if (database == null) {
            database = open();
          }
          owner = database;
          return operation.run();
        } catch (IOException e) {
          discard();
          throw new UncheckedIOException(new IOException("the queue index failed: " + e, e));
        }
      }
    }

    /** Deletes all rows. */
    @Override
    public void close() {
      synchronized (IndexStore.this) {
        try {
          if (owner != null && owner == database) {
            database.deleteRange(encode(id), encode(id + 1));
          }
        } catch (IOException e) {
          LOG.warn("Discarding the queue index in {}: {}", directory, e.toString());
          discard();
        }
      }
    }
  }

  private SortedRows open() throws IOException {
    try {
      Class.forName("org.rocksdb.RocksDB", false, IndexStore.class.getClassLoader());
    } catch (ClassNotFoundException e) {
      LOG.info("RocksDB is not on the class path, so the queue index is kept on the heap");
      return new SortedRows.OnHeap();
    }
    return new RocksRows(directory, memoryBytes);
  }

  private void discard() {
    if (database != null) {
      database.close();
      database = null;
    }
  }

  @Override
  public synchronized void close() {
    closed = true;
    discard();
  }

  private static byte[] encode(long tableId, long... tuple) {
    ByteBuffer bytes = ByteBuffer.allocate(Long.BYTES * (1 + tuple.length));
    bytes.asLongBuffer().put(tableId).put(tuple);
    return bytes.array();
  }

  private static long[] decode(byte[] bytes) {
    long[] tuple = new long[bytes.length / Long.BYTES - 1];
    ByteBuffer.wrap(bytes).asLongBuffer().get(1, tuple);
    return tuple;
  }
}
