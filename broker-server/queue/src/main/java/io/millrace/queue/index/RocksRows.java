package io.millrace.queue.index;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.rocksdb.AbstractNativeReference;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.BloomFilter;
import org.rocksdb.FlushOptions;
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

/** Rows in a RocksDB database with bounded native memory and no write-ahead log. */
final class RocksRows implements SortedRows {

  private static final int BLOOM_BITS_PER_KEY = 10;
  private static final double MEMTABLE_BLOOM_RATIO = 0.05;
  private static final int MAX_OPEN_FILES = 128;
  private static final long BASE_LEVEL_BYTES = 32 << 20;

  private final Deque<AbstractNativeReference> resources = new ArrayDeque<>();

  @SuppressWarnings("NullAway.Init") // Set by open.
  private RocksDB database;

  @SuppressWarnings("NullAway.Init") // Set by open.
  private WriteOptions unlogged;

  /** Opens or creates a database in a directory whose parent exists. */
  RocksRows(Path directory, long memoryBytes, boolean erase) throws IOException {
    try {
      open(directory, memoryBytes / 3, erase); // The block cache and two memtables.
    } catch (RocksDBException e) {
      close();
      throw new IOException(e);
    }
  }

  private void open(Path directory, long bufferBytes, boolean erase) throws RocksDBException {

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
            .setTableFormatConfig(tables)
            .setWriteBufferSize(bufferBytes)
            // Most message ids and new keys are looked up in vain, which these filters make cheap.
            .setMemtableWholeKeyFiltering(true)
            .setMemtablePrefixBloomSizeRatio(MEMTABLE_BLOOM_RATIO)
            .setMaxOpenFiles(MAX_OPEN_FILES)
            // Every few flushes rewrite this level, and a flush can be small.
            .setMaxBytesForLevelBase(BASE_LEVEL_BYTES)
            .setKeepLogFileNum(1)
            .setInfoLogLevel(InfoLogLevel.ERROR_LEVEL);
    unlogged = own(new WriteOptions()).setDisableWAL(true);
    if (erase) {
      RocksDB.destroyDB(directory.toString(), options);
    }
    database = own(RocksDB.open(options, directory.toString()));
  }

  /** Loads the native library, and returns why that has failed, or null. */
  static @Nullable String loadLibrary(Path dataDirectory) throws IOException {
    // By default, RocksDB extracts its library to a new temporary file, which a crash would leak.
    String directory =
        System.getenv().getOrDefault("ROCKSDB_SHAREDLIB_DIR", dataDirectory.toString());
    try {
      NativeLibraryLoader.getInstance().loadLibrary(directory);
      RocksDB.loadLibrary();
      return null;
    } catch (LinkageError | RuntimeException e) {
      return ("delays, TTLs, key order and deduplication need the native library of RocksDB, which cannot be loaded from %s (%s);"
              + " if that is mounted noexec, set ROCKSDB_SHAREDLIB_DIR to another directory and restart the broker")
          .formatted(directory, e);
    }
  }

  private <T extends AbstractNativeReference> T own(T resource) {
    resources.push(resource);
    return resource;
  }

  @Override
  public byte[] get(byte[] key) throws IOException {
    try {
      return database.get(key);
    } catch (RocksDBException e) {
      throw new IOException(e);
    }
  }

  @Override
  public void put(byte[] key, byte[] value) throws IOException {
    try {
      database.put(unlogged, key, value);
    } catch (RocksDBException e) {
      throw new IOException(e);
    }
  }

  @Override
  public void delete(byte[] key) throws IOException {
    try {
      database.delete(unlogged, key);
    } catch (RocksDBException e) {
      throw new IOException(e);
    }
  }

  @Override
  public void deleteRange(byte[] from, byte[] end) throws IOException {
    try {
      database.deleteRange(unlogged, from, end);
    } catch (RocksDBException e) {
      throw new IOException(e);
    }
  }

  @Override
  public void scan(byte[] from, byte[] end, Predicate<byte[]> visitor) throws IOException {
    try (Slice bound = new Slice(end);
        ReadOptions options = new ReadOptions().setIterateUpperBound(bound);
        RocksIterator rows = database.newIterator(options)) {
      rows.seek(from);
      while (rows.isValid() && visitor.test(rows.key())) {
        rows.next();
      }
      rows.status(); // Otherwise corruption would look like the end of the table.
    } catch (RocksDBException e) {
      throw new IOException(e);
    }
  }

  @Override
  public void startFlush() throws IOException {
    try (FlushOptions options = new FlushOptions()) {
      database.flush(options.setWaitForFlush(false).setAllowWriteStall(true));
    } catch (RocksDBException e) {
      throw new IOException(e);
    }
  }

  @Override
  public void close() {
    resources.forEach(AbstractNativeReference::close);
    resources.clear();
  }
}
