package io.millrace.broker.queue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.Predicate;
import org.rocksdb.AbstractNativeReference;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.BloomFilter;
import org.rocksdb.IndexType;
import org.rocksdb.InfoLogLevel;
import org.rocksdb.LRUCache;
import org.rocksdb.NativeLibraryLoader;
import org.rocksdb.Options;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.Slice;
import org.rocksdb.WriteOptions;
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

  private static final int BLOOM_BITS_PER_KEY = 10;
  private static final int MAX_OPEN_FILES = 128;

  private final Path directory;
  private final long bufferBytes;
  private final Deque<AbstractNativeReference> resources = new ArrayDeque<>();
  private RocksDB database;
  private WriteOptions unlogged;
  private long lastTableId;
  private boolean closed;

  private interface Operation<T> {
    T run() throws RocksDBException, IOException;
  }

  /** Creates a store in a directory whose parent exists. */
  IndexStore(Path directory, long memoryBytes) {
    this.directory = directory;
    this.bufferBytes = memoryBytes / 3; // The block cache and two memtables.
  }

  synchronized Table newTable() {
    return new Table(++lastTableId);
  }

  /** A table for use by one thread. Keys are sorted as unsigned numbers. */
  final class Table implements AutoCloseable {

    private final long id;

    /** The database that has this table's rows, or null before the first write. */
    private RocksDB owner;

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
            database.put(unlogged, encode(id, key), encode(id, value));
            return null;
          });
    }

    void delete(long... key) {
      access(
          () -> {
            database.delete(unlogged, encode(id, key));
            return null;
          });
    }

    /** Returns the keys from {@code from} on, up to and including the first that fails the test. */
    List<long[]> keys(long[] from, Predicate<long[]> proceed, int maxKeys) {
      return access(
          () -> {
            List<long[]> keys = new ArrayList<>();
            try (Slice end = new Slice(encode(id + 1));
                ReadOptions options = new ReadOptions().setIterateUpperBound(end);
                RocksIterator rows = database.newIterator(options)) {
              for (rows.seek(encode(id, from));
                  rows.isValid() && keys.size() < maxKeys;
                  rows.next()) {
                long[] key = decode(rows.key());
                keys.add(key);
                if (!proceed.test(key)) {
                  break;
                }
              }
              rows.status(); // Otherwise corruption would look like the end of the table.
            }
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
            open();
          }
          owner = database;
          return operation.run();
        } catch (RocksDBException | IOException e) {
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
            database.deleteRange(unlogged, encode(id), encode(id + 1));
          }
        } catch (RocksDBException e) {
          LOG.warn("Discarding the queue index in {}: {}", directory, e.toString());
          discard();
        }
      }
    }
  }

  private void open() throws RocksDBException, IOException {
    // By default, RocksDB extracts its library to a new temporary file, which a crash would leak.
    NativeLibraryLoader.getInstance()
        .loadLibrary(
            System.getenv()
                .getOrDefault("ROCKSDB_SHAREDLIB_DIR", directory.getParent().toString()));
    RocksDB.loadLibrary();
    // Partitioned indexes and filters are cached in small pieces, so that they fit at any size.
    BlockBasedTableConfig tables =
        new BlockBasedTableConfig()
            .setBlockCache(own(new LRUCache(bufferBytes)))
            .setFilterPolicy(own(new BloomFilter(BLOOM_BITS_PER_KEY)))
            .setIndexType(IndexType.kTwoLevelIndexSearch)
            .setPartitionFilters(true)
            .setCacheIndexAndFilterBlocks(true);
    Options options =
        own(new Options())
            .setCreateIfMissing(true)
            .setErrorIfExists(true)
            .setTableFormatConfig(tables)
            .setWriteBufferSize(bufferBytes)
            .setMaxOpenFiles(MAX_OPEN_FILES)
            .setAvoidFlushDuringShutdown(true)
            .setInfoLogLevel(InfoLogLevel.ERROR_LEVEL);
    unlogged = own(new WriteOptions()).setDisableWAL(true);
    RocksDB.destroyDB(directory.toString(), options);
    database = own(RocksDB.open(options, directory.toString()));
  }

  private <T extends AbstractNativeReference> T own(T resource) {
    resources.push(resource);
    return resource;
  }

  private void discard() {
    database = null;
    resources.forEach(AbstractNativeReference::close);
    resources.clear();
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
