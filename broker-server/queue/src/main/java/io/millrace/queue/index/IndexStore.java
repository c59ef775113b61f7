package io.millrace.queue.index;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sorted tables for all queue indexes of a broker, in one RocksDB database with bounded native
 * memory. Keys and values are tuples of longs.
 *
 * <p>A scratch table has a positive id, and ends with the process. A persistent table has a
 * negative id, and survives a restart. The database has no write-ahead log, so a crash loses the
 * newest writes. It never keeps a write without all earlier ones.
 *
 * <p>The database opens on first use. After any error it is discarded, and every table that had
 * data throws {@link UncheckedIOException} until its owner rebuilds it from the log. Thread-safe.
 */
public final class IndexStore implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(IndexStore.class);

  /** Reading this much of the logs again after a crash is cheaper than writing many small files. */
  private static final long MAX_UNSAVED_BYTES = 4 << 20;

  /** Indexing a record takes about as long as reading this many bytes more. */
  private static final int RECORD_COST_BYTES = 256;

  @GuardedBy("this")
  private final RowCache cache = new RowCache();

  @GuardedBy("this")
  private final Map<Long, Table> persistent = new TreeMap<>();

  private final Path directory;
  private final long memoryBytes;
  private @Nullable SortedRows database;

  @GuardedBy("this")
  private long lastTableId;

  @GuardedBy("this")
  private long unsavedBytes;

  @GuardedBy("this")
  private boolean failed;

  @GuardedBy("this")
  private boolean closed;

  /** Why RocksDB's library cannot be loaded. Another attempt would only extract it again. */
  @GuardedBy("this")
  private @Nullable String libraryProblem;

  private interface Operation<T> {
    @Nullable T run() throws IOException;
  }

  private interface Action {
    void run() throws IOException;
  }

  /** Creates a store in a directory whose parent exists. */
  public IndexStore(Path directory, long memoryBytes) {
    this.directory = directory;
    this.memoryBytes = memoryBytes;
  }

  /** Returns an empty scratch table. */
  public synchronized Table newTable() {
    return new Table(++lastTableId);
  }

  /** Returns an empty scratch table for rows that are read and changed again and again. */
  synchronized CachedTable newCachedTable() {
    return new CachedTable(newTable());
  }

  /** Returns the persistent table with this name, which is empty if it is new or was lost. */
  public synchronized Table persistentTable(String name) {
    return persistent.computeIfAbsent(persistentId(name), Table::new);
  }

  /** The second bit is 0, so that the id after it, which ends the table's rows, is negative too. */
  private static long persistentId(String name) {
    return Long.MIN_VALUE | (hash(StandardCharsets.UTF_8.encode(name))[0] >>> 2);
  }

  /** Returns a 128-bit hash, which keeps rows small and makes collisions negligible. */
  static long[] hash(ByteBuffer bytes) {
    try {
      MessageDigest sha256 = MessageDigest.getInstance("SHA-256");
      sha256.update(bytes);
      ByteBuffer digest = ByteBuffer.wrap(sha256.digest());
      return new long[] {digest.getLong(), digest.getLong()};
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every JVM has SHA-256", e);
    }
  }

  /**
   * Deletes all persistent tables but the named ones, and starts to write the rest to disk if that
   * is worthwhile. The names are requested under the lock, so that no table is newer than they are.
   */
  public synchronized void dropOthersAndFlush(Supplier<Stream<String>> names) {
    Set<Long> unused = new TreeSet<>(persistent.keySet());
    names.get().map(IndexStore::persistentId).forEach(unused::remove);
    List<Table> dropped = new ArrayList<>();
    unused.forEach(id -> dropped.add(persistent.remove(id)));
    dropped.forEach(Table::close);
    if (database != null && unsavedBytes >= MAX_UNSAVED_BYTES) {
      unsavedBytes = 0;
      try {
        database.startFlush();
      } catch (IOException e) {
        discard(e);
      }
    }
  }

  /** A table for use by one thread. Keys are sorted as unsigned numbers. */
  public final class Table implements AutoCloseable {

    private final long id;

    /** The database that has this table's rows, or null before the first write. */
    private @Nullable SortedRows owner;

    private Table(long id) {
      this.id = id;
    }

    /** Returns the value, or null. */
    public long @Nullable [] get(long... key) {
      byte[] value = owner == null && id > 0 ? null : access(() -> database().get(encode(id, key)));
      return value == null ? null : decode(value);
    }

    public void put(long[] key, long... value) {
      perform(() -> database().put(encode(id, key), encode(id, value)));
    }

    void delete(long... key) {
      perform(() -> database().delete(encode(id, key)));
    }

    /** Deletes the keys whose first number is at least {@code from} and below {@code end}. */
    void deleteRange(long from, long end) {
      perform(() -> database().deleteRange(encode(id, from), encode(id, end)));
    }

    void clear() {
      perform(() -> database().deleteRange(encode(id), encode(id + 1)));
    }

    /** Notes that a crash would now make the owner read a record of this size again. */
    void addUnsavedRecord(int bytes) {
      synchronized (IndexStore.this) {
        unsavedBytes += RECORD_COST_BYTES + bytes;
      }
    }

    /** Returns the keys from {@code from} on, up to and including the first that fails the test. */
    public List<long[]> keys(long[] from, Predicate<long[]> proceed, int maxKeys) {
      List<long[]> keys = new ArrayList<>();
      Predicate<byte[]> visitor =
          row -> {
            long[] key = decode(row);
            keys.add(key);
            return proceed.test(key) && keys.size() < maxKeys;
          };
      perform(() -> database().scan(encode(id, from), encode(id + 1), visitor));
      return keys;
    }

    private void perform(Action action) {
      access(
          () -> {
            action.run();
            return null;
          });
    }

    private <T> @Nullable T access(Operation<T> operation) {
      synchronized (IndexStore.this) {
        boolean deleted = id < 0 && persistent.get(id) != this;
        if (closed || deleted || (owner != null && owner != database)) {
          throw new UncheckedIOException(new IOException("the queue index was discarded"));
        }
        try {
          if (database == null) {
            openOrCreate();
          }
          owner = database;
          return operation.run();
        } catch (IOException e) {
          discard(e);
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
          discard(e);
        }
      }
    }
  }

  /** A table behind the {@link RowCache}. */
  final class CachedTable implements AutoCloseable {
    private final Table table;

    private CachedTable(Table table) {
      this.table = table;
    }

    /** Returns the value, or null. */
    long @Nullable [] get(long... key) {
      return table.owner == null
          ? null
          : table.access(() -> cache().get(database(), table.id, key));
    }

    /** Sets a row, or deletes it if the value is null. */
    void put(long[] key, long @Nullable [] value) {

      table.perform(() -> cache().put(database(), table.id, key, value));
    }

    @Override
    public void close() {
      synchronized (IndexStore.this) {
        if (table.owner != null) {
          cache.forget(id -> id == table.id);
        }
      }
      table.close();
    }
  }

  @GuardedBy("this")
  private void openOrCreate() throws IOException {
    try {
      database = open(/* erase= */ failed);
      recoverTables();
    } catch (IOException e) {
      LOG.warn("Replacing the unreadable queue index in {}: {}", directory, e.toString());
      closeDatabase();
      persistent.values().removeIf(table -> table.owner != null);
      database = open(/* erase= */ true);
    }
  }

  @GuardedBy("this")
  private SortedRows open(boolean erase) throws IOException {
    try {
      Class.forName("org.rocksdb.RocksDB", false, IndexStore.class.getClassLoader());
    } catch (ClassNotFoundException e) {
      LOG.info("RocksDB is not on the class path, so the queue index is kept on the heap");
      return new SortedRows.OnHeap();
    }
    if (libraryProblem == null) {
      libraryProblem = RocksRows.loadLibrary(requireNonNull(directory.getParent()));
    }
    if (libraryProblem != null) {
      // Not an IOException of the database, which would be answered by erasing it.
      throw new UncheckedIOException(new IOException(libraryProblem));
    }
    return new RocksRows(directory, memoryBytes, erase);
  }

  /** Deletes the scratch tables of an earlier process, and finds its persistent ones. */
  @GuardedBy("this")
  private void recoverTables() throws IOException {
    database().deleteRange(encode(0), encode(Long.MIN_VALUE));
    for (long id = nextStoredTable(Long.MIN_VALUE); id < 0; id = nextStoredTable(id + 1)) {
      persistent.computeIfAbsent(id, Table::new).owner = database;
    }
  }

  /** Returns the first persistent table from an id on, or 0. */
  private long nextStoredTable(long from) throws IOException {
    long[] found = {0};
    database()
        .scan(
            encode(from),
            encode(-1),
            key -> {
              found[0] = ByteBuffer.wrap(key).getLong();
              return false;
            });
    return found[0];
  }

  @GuardedBy("this")
  private void discard(IOException cause) {
    LOG.warn("Discarding the queue index in {}: {}", directory, cause.toString());
    failed = true;
    persistent.clear();
    closeDatabase();
  }

  @GuardedBy("this")
  private void closeDatabase() {
    cache.forget(id -> true);
    if (database != null) {
      database.close();
      database = null;
    }
  }

  @Override
  public synchronized void close() {
    closed = true;
    closeDatabase();
  }

  static byte[] encode(long tableId, long... tuple) {
    ByteBuffer bytes = ByteBuffer.allocate(Long.BYTES * (1 + tuple.length));
    bytes.putLong(tableId);
    for (long number : tuple) {
      bytes.putLong(number);
    }
    return bytes.array();
  }

  static long[] decode(byte[] bytes) {
    long[] tuple = new long[bytes.length / Long.BYTES - 1];
    ByteBuffer.wrap(bytes).asLongBuffer().get(1, tuple);
    return tuple;
  }

  /** Call this only in an operation of a table, which holds the lock. */
  private synchronized RowCache cache() {
    return cache;
  }

  /** Call this only while the database is open. */
  private SortedRows database() {
    return requireNonNull(database);
  }
}
