package io.millrace.simulation.platform;

import io.millrace.broker.io.BadBlockReader;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.WriteBufferPool;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.WritableByteChannel;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * An in-memory disk that loses unsynced data, for tests and the simulation. Thread-safe, and
 * deterministic for a seed.
 *
 * <p>After power loss, each unsynced page is old, new or torn at a sector boundary. A file's size
 * lies between its synced and current size, and any subset of unsynced directory operations
 * survives. A process kill keeps all completed writes and possibly part of the current one.
 *
 * <p>Modifying operations are numbered from 1, and any of them can be made to fail or kill the
 * process.
 */
@SuppressWarnings("NullAway") // Which fields of an operation are set depends on its kind.
public final class SimulatedDisk implements Disk {

  private static final int PAGE = 4096;
  private static final int SECTOR = 512;

  /** Small, so that one append takes several writes. */
  private static final int WRITE_BUFFER_BYTES = 700;

  /** Thrown by every operation after the simulated process is killed. */
  public static final class KilledException extends IOException {
    private static final long serialVersionUID = 1;

    KilledException() {
      super("the process was killed");
    }
  }

  private static final class Node {
    byte[] data = new byte[0];
    int size;
    int syncedSize;
    boolean sizeForgotten;

    /** Synced content of the pages that were changed since. */
    final Map<Integer, byte[]> oldPages = new TreeMap<>();

    /** Pages that a failed fsync marked clean without writing them. */
    final Set<Integer> forgotten = new HashSet<>();

    /** Unreadable pages. Overwriting one repairs it. */
    final Set<Integer> unreadable = new HashSet<>();

    void sync() {
      oldPages.keySet().retainAll(forgotten);
      if (!sizeForgotten) {
        syncedSize = size;
      }
    }

    Node copy() {
      Node copy = new Node();
      copy.data = data.clone();
      copy.size = size;
      copy.syncedSize = syncedSize;
      copy.sizeForgotten = sizeForgotten;
      oldPages.forEach((page, old) -> copy.oldPages.put(page, old.clone()));
      copy.forgotten.addAll(forgotten);
      copy.unreadable.addAll(unreadable);
      return copy;
    }
  }

  private enum Kind {
    CREATE,
    DELETE,
    RENAME
  }

  private static final class NameOperation {
    final Kind kind;
    final Path path;
    final Path target;
    final Node node;

    NameOperation(Kind kind, Path path, Path target, Node node) {
      this.kind = kind;
      this.path = path;
      this.target = target;
      this.node = node;
    }

    boolean sharesNameWith(NameOperation other) {
      return path.equals(other.path)
          || path.equals(other.target)
          || other.path.equals(target)
          || target != null && target.equals(other.target);
    }

    NameOperation movedFrom(Path from, Path to) {
      return new NameOperation(
          kind, moved(path, from, to), target == null ? null : moved(target, from, to), node);
    }

    void applyTo(Map<Path, Node> names) {
      switch (kind) {
        case CREATE -> names.put(path, node);
        case DELETE -> names.remove(path);
        case RENAME -> {
          Node moved = names.remove(path);
          if (moved != null) {
            names.put(target, moved);
          }
        }
      }
    }
  }

  /** A directory rename, or a deletion if {@code to} is null. */
  private record DirectoryChange(Path from, Path to) {}

  private final Random random;
  private final WriteBufferPool writeBuffers = new WriteBufferPool(4, WRITE_BUFFER_BYTES);
  private final Map<Path, Node> names = new TreeMap<>();
  private final Map<Path, Node> durableNames = new TreeMap<>();
  private final Set<Path> directories = new TreeSet<>();
  private final List<NameOperation> unsyncedNames = new ArrayList<>();
  private final List<DirectoryChange> unsyncedDirectories = new ArrayList<>();
  private long operations;
  private long killAt = -1;
  private long syncs;
  private long failSyncAt = -1;
  private Path failNextSyncOf;
  private long failWriteAt = -1;
  private Predicate<Path> failNextWriteTo;
  private long writes;
  private long reads;
  private long capacity = Long.MAX_VALUE;
  private boolean dead;
  private int generation;
  private int boots = 1;
  private int remounts;
  private volatile Consumer<Path> beforeSync = path -> {};
  private volatile Runnable syncDelay = () -> {};

  public SimulatedDisk(long seed) {
    this.random = new Random(seed);
  }

  /** Copies the written and synced state into a disk with a new seed and no injected faults. */
  public synchronized SimulatedDisk copy(long seed) {
    SimulatedDisk copy = new SimulatedDisk(seed);
    Map<Node, Node> nodes = new IdentityHashMap<>();
    names.forEach((path, node) -> copy.names.put(path, copied(node, nodes)));
    durableNames.forEach((path, node) -> copy.durableNames.put(path, copied(node, nodes)));
    for (NameOperation each : unsyncedNames) {
      copy.unsyncedNames.add(
          new NameOperation(each.kind, each.path, each.target, copied(each.node, nodes)));
    }
    copy.unsyncedDirectories.addAll(unsyncedDirectories);
    copy.directories.addAll(directories);
    copy.boots = boots;
    copy.remounts = remounts;
    return copy;
  }

  private static Node copied(Node node, Map<Node, Node> nodes) {
    return node == null ? null : nodes.computeIfAbsent(node, Node::copy);
  }

  /** Returns the number of modifying operations so far. */
  public synchronized long operations() {
    return operations;
  }

  /** Read calls so far. */
  public synchronized long reads() {
    return reads;
  }

  /** Write calls so far. */
  public synchronized long writes() {
    return writes;
  }

  /** Fsyncs of files so far. */
  public synchronized long syncs() {
    return syncs;
  }

  /** Kills the process during the n-th modifying operation from now. */
  public synchronized void killAfter(long more) {
    killAt = operations + more;
  }

  /** Fails the n-th file fsync from now, leaving its pages unwritten. */
  public synchronized void failSync(long more) {
    failSyncAt = syncs + more;
  }

  /** Like {@link #failSync}, but another thread's fsync of another file cannot take the failure. */
  public synchronized void failNextSyncOf(Path file) {
    failNextSyncOf = file;
  }

  /** The n-th write from now fails after a part of it. */
  public synchronized void failWrite(long more) {
    failWriteAt = writes + more;
  }

  /** Fails the next write to a matching file without storing anything. */
  public synchronized void failNextWriteTo(Predicate<Path> files) {
    failNextWriteTo = files;
  }

  /** Sets the capacity in bytes. */
  public synchronized void capacity(long bytes) {
    capacity = bytes;
  }

  public synchronized long usedBytes() {
    return names.values().stream().mapToLong(node -> node.size).sum();
  }

  /** Sets a hook that runs before every file fsync, outside the lock. */
  public void beforeSync(Consumer<Path> action) {
    beforeSync = action;
  }

  /** Sets what takes the time of each fsync of a file or a directory. It runs outside the lock. */
  void setSyncDelay(Runnable delay) {
    syncDelay = delay;
  }

  public synchronized boolean isDead() {
    return dead;
  }

  /** The process dies now. */
  public synchronized void kill() {
    dead = true;
  }

  /** Starts a new process. Open files become invalid, and the page cache survives. */
  public synchronized void restart() {
    dead = false;
    killAt = -1;
    failSyncAt = -1;
    failNextSyncOf = null;
    failWriteAt = -1;
    failNextWriteTo = null;
    generation++;
  }

  /** The machine loses power and starts again. */
  public synchronized void powerLoss() {
    loseUnsynced();
    boots++;
  }

  /** Like {@link #powerLoss}, but only the volume has failed, so the boot id stays. */
  public synchronized void remount() {
    loseUnsynced();
    remounts++;
  }

  private void loseUnsynced() {
    // Go in reverse, because a nested directory changed before its parent.
    for (int i = unsyncedDirectories.size() - 1; i >= 0; i--) {
      settle(unsyncedDirectories.get(i), random.nextBoolean());
    }
    unsyncedDirectories.clear();
    settleNames(operation -> random.nextBoolean());
    unsyncedNames.clear();
    names.clear();
    names.putAll(durableNames);
    names.values().forEach(this::forget);
    restart();
  }

  /** Makes the files of a directory durable, as the kernel may do at any time. */
  public synchronized void writeBack(Path directory) {
    settleNames(each -> each.path.startsWith(directory));
    names.forEach(
        (path, node) -> {
          if (path.startsWith(directory)) {
            node.sync();
          }
        });
  }

  /** Durably flips one bit. */
  public synchronized void flip(Path path, long position, int bit) {
    Node node = node(path);
    if (position >= node.size) {
      throw new IllegalArgumentException(path + " has only " + node.size + " bytes");
    }
    node.data[(int) position] ^= (byte) (1 << bit);
    byte[] old = node.oldPages.get((int) position / PAGE);
    if (old != null) {
      old[(int) position % PAGE] ^= (byte) (1 << bit);
    }
  }

  /** Makes the page that contains a position unreadable. */
  public synchronized void loseSector(Path path, long position) {
    node(path).unreadable.add((int) position / PAGE);
  }

  /** Durably creates or replaces a file. */
  public synchronized void put(Path path, byte[] content) {
    Node node = new Node();
    node.data = content.clone();
    node.size = content.length;
    node.syncedSize = content.length;
    names.put(path, node);
    durableNames.put(path, node);
  }

  /** Durably removes a file. */
  public synchronized void lose(Path path) {
    names.remove(path);
    durableNames.remove(path);
  }

  public synchronized byte[] content(Path path) {
    Node node = node(path);
    return Arrays.copyOf(node.data, node.size);
  }

  /** Returns a snapshot of all files. */
  public synchronized Map<Path, ByteBuffer> allContent() {
    Map<Path, ByteBuffer> all = new TreeMap<>();
    names.forEach(
        (path, node) -> all.put(path, ByteBuffer.wrap(Arrays.copyOf(node.data, node.size))));
    return all;
  }

  private Node node(Path path) {
    Node node = names.get(path);
    if (node == null) {
      throw new IllegalArgumentException("no file " + path);
    }
    return node;
  }

  private void forget(Node node) {
    int size = chosenSize(node);
    byte[] data = Arrays.copyOf(node.data, Math.max(node.data.length, size));
    node.oldPages.forEach(
        (page, old) -> {
          int start = page * PAGE;
          byte[] kept = Arrays.copyOf(old, PAGE);
          if (!node.forgotten.contains(page) && start < node.data.length) {
            int newBytes =
                switch (random.nextInt(3)) {
                  case 0 -> 0;
                  case 1 -> PAGE;
                  default -> random.nextInt(PAGE / SECTOR + 1) * SECTOR;
                };
            newBytes = Math.min(newBytes, node.data.length - start);
            System.arraycopy(node.data, start, kept, 0, newBytes);
          }
          if (start < data.length) {
            System.arraycopy(kept, 0, data, start, Math.min(PAGE, data.length - start));
          }
        });
    node.data = Arrays.copyOf(data, size);
    node.size = size;
    node.syncedSize = size;
    node.oldPages.clear();
    node.forgotten.clear();
    node.sizeForgotten = false;
  }

  private int chosenSize(Node node) {
    if (node.sizeForgotten || node.size == node.syncedSize) {
      return node.syncedSize;
    }
    if (node.size < node.syncedSize) {
      return random.nextBoolean() ? node.size : node.syncedSize;
    }
    return switch (random.nextInt(3)) {
      case 0 -> node.syncedSize;
      case 1 -> node.size;
      default -> node.syncedSize + random.nextInt(node.size - node.syncedSize + 1);
    };
  }

  private void checkAlive(int mine) throws IOException {
    if (dead || mine != generation) {
      throw new KilledException();
    }
  }

  /** Counts an operation and kills the process at the kill point. */
  private void operation() throws IOException {
    checkAlive(generation);
    if (++operations == killAt) {
      dead = true;
      throw new KilledException();
    }
  }

  private static void remember(Node node, int from, int to) {
    for (int page = from / PAGE; page * PAGE < to; page++) {
      int start = page * PAGE;
      node.oldPages.computeIfAbsent(
          page,
          p -> {
            byte[] old = new byte[PAGE];
            int length = Math.min(PAGE, Math.min(node.data.length, node.size) - start);
            if (length > 0) {
              System.arraycopy(node.data, start, old, 0, length);
            }
            return old;
          });
      node.forgotten.remove(page);
    }
  }

  private static void store(Node node, ByteBuffer source, int position, int length) {
    remember(node, position, position + length);
    int end = position + length;
    node.unreadable.removeIf(page -> page * PAGE < end && position < (page + 1) * PAGE);
    if (end > node.data.length) {
      node.data = Arrays.copyOf(node.data, Math.max(end, node.data.length * 2));
    }
    source.get(node.data, position, length);
    if (end > node.size) {
      node.size = end;
    }
    if (end > node.syncedSize) {
      node.sizeForgotten = false; // The next fsync needs the size to make these bytes readable.
    }
  }

  @Override
  public synchronized DiskFile open(Path path, boolean create) throws IOException {
    checkAlive(generation);
    Node node = names.get(path);
    if (node == null) {
      if (!create) {
        throw new NoSuchFileException(path.toString());
      }
      if (!directories.contains(path.getParent())) {
        throw new NoSuchFileException(path.getParent().toString());
      }
      operation();
      node = new Node();
      names.put(path, node);
      unsyncedNames.add(new NameOperation(Kind.CREATE, path, null, node));
    }
    return new File(path, node, generation);
  }

  @Override
  public synchronized List<Path> list(Path directory) throws IOException {
    checkAlive(generation);
    if (!directories.contains(directory)) {
      throw new NoSuchFileException(directory.toString());
    }
    Set<Path> inside = new TreeSet<>();
    names.keySet().stream().filter(p -> directory.equals(p.getParent())).forEach(inside::add);
    directories.stream().filter(p -> directory.equals(p.getParent())).forEach(inside::add);
    return List.copyOf(inside);
  }

  @Override
  public synchronized boolean exists(Path path) {
    return names.containsKey(path) || directories.contains(path);
  }

  @Override
  public synchronized boolean isDirectory(Path path) {
    return directories.contains(path);
  }

  @Override
  public boolean isShared() {
    return false;
  }

  @Override
  public synchronized void createDirectory(Path directory) throws IOException {
    operation();
    for (Path each = directory; each != null; each = each.getParent()) {
      directories.add(each);
    }
  }

  @Override
  public synchronized void delete(Path path) throws IOException {
    operation();
    if (directories.contains(path) && list(path).isEmpty()) {
      directories.remove(path);
      unsyncedDirectories.add(new DirectoryChange(path, null));
      return;
    }
    if (names.remove(path) == null) {
      throw new NoSuchFileException(path.toString());
    }
    unsyncedNames.add(new NameOperation(Kind.DELETE, path, null, null));
  }

  @Override
  public synchronized void rename(Path from, Path to) throws IOException {
    operation();
    if (directories.contains(from)) {
      renameDirectory(from, to);
      return;
    }
    Node node = names.remove(from);
    if (node == null) {
      throw new NoSuchFileException(from.toString());
    }
    names.put(to, node);
    unsyncedNames.add(new NameOperation(Kind.RENAME, from, to, node));
  }

  private void renameDirectory(Path from, Path to) {
    move(names, from, to);
    moveDirectories(from, to);
    unsyncedNames.replaceAll(each -> each.path.startsWith(from) ? each.movedFrom(from, to) : each);
    unsyncedDirectories.add(new DirectoryChange(from, to));
  }

  private void moveDirectories(Path from, Path to) {
    for (Path each : List.copyOf(directories)) {
      if (each.startsWith(from)) {
        directories.remove(each);
        directories.add(moved(each, from, to));
      }
    }
  }

  private static Path moved(Path path, Path from, Path to) {
    return path.equals(from) ? to : to.resolve(from.relativize(path));
  }

  private static void move(Map<Path, Node> all, Path from, Path to) {
    for (Path each : List.copyOf(all.keySet())) {
      if (each.startsWith(from)) {
        all.put(moved(each, from, to), all.remove(each));
      }
    }
  }

  /** Makes a change of a directory durable, or undoes it. */
  private void settle(DirectoryChange change, boolean chosen) {
    Path from = change.from();
    Path to = change.to();
    // Deleting a directory durably also deletes its content.
    boolean durable = chosen || to == null && !directories.contains(from.getParent());
    if (to == null && durable) {
      // The file system's journal keeps the order, so the directory was durably empty.
      for (NameOperation each : unsyncedNames) {
        if (from.equals(each.path.getParent())) {
          each.applyTo(durableNames);
        }
      }
      unsyncedNames.removeIf(each -> from.equals(each.path.getParent()));
    } else if (to == null) {
      directories.add(from);
    } else if (durable) {
      move(durableNames, from, to);
    } else {
      unsyncedNames.removeIf(each -> each.path.startsWith(to));
      moveDirectories(to, from);
    }
  }

  @Override
  public void syncDirectory(Path directory) throws IOException {
    syncDelay.run();
    settleDirectory(directory);
  }

  private synchronized void settleDirectory(Path directory) throws IOException {
    operation();
    // A rename is one journal entry, so both names become durable together.
    settleNames(each -> directory.equals(each.path.getParent()));
    for (DirectoryChange each : List.copyOf(unsyncedDirectories)) {
      if (directory.equals(each.from().getParent())) {
        settle(each, true);
        unsyncedDirectories.remove(each);
      }
    }
  }

  /** Makes operations durable, together with earlier ones on the same names. */
  private void settleNames(Predicate<NameOperation> chosen) {
    Set<NameOperation> durable = new LinkedHashSet<>();
    for (int i = unsyncedNames.size() - 1; i >= 0; i--) {
      NameOperation each = unsyncedNames.get(i);
      if (chosen.test(each) || durable.stream().anyMatch(each::sharesNameWith)) {
        durable.add(each);
      }
    }
    for (NameOperation each : unsyncedNames) {
      if (durable.contains(each)) {
        each.applyTo(durableNames);
      }
    }
    unsyncedNames.removeAll(durable);
  }

  @Override
  public synchronized long usableBytes(Path path) {
    return capacity == Long.MAX_VALUE ? capacity : Math.max(0, capacity - usedBytes());
  }

  @Override
  public synchronized long totalBytes(Path path) {
    return capacity;
  }

  @Override
  public synchronized String bootId() {
    return "boot-" + boots;
  }

  @Override
  public synchronized String pageCacheId(Path directory) {
    return remounts == 0 ? bootId() : bootId() + "/" + remounts;
  }

  @Override
  public WriteBufferPool writeBuffers() {
    return writeBuffers;
  }

  private final class File implements DiskFile {

    private final Path path;
    private final Node node;
    private final int mine;
    private final BadBlockReader blocks;
    private boolean closed;

    File(Path path, Node node, int mine) {
      this.path = path;
      this.node = node;
      this.mine = mine;
      this.blocks = new BadBlockReader(path, this, this::readDevice);
    }

    private void check() throws IOException {
      checkAlive(mine);
      if (closed) {
        throw new IOException(path + " is closed");
      }
    }

    @Override
    public long size() throws IOException {
      synchronized (SimulatedDisk.this) {
        check();
        return node.size;
      }
    }

    @Override
    public boolean hasBadBlocks() {
      return blocks.foundBadBlock();
    }

    @Override
    public void write(ByteBuffer source, long position) throws IOException {
      synchronized (SimulatedDisk.this) {
        check();
        int length = source.remaining();
        try {
          operation();
        } catch (KilledException e) {
          storePart(source, position);
          throw e;
        }
        if (++writes == failWriteAt) {
          storePart(source, position);
          throw new IOException("simulated write failure of " + path);
        }
        if (failNextWriteTo != null && failNextWriteTo.test(path)) {
          failNextWriteTo = null;
          throw new IOException("simulated write failure of " + path);
        }
        long free = usableBytes(path);
        long growth = Math.max(0, position + length - node.size);
        if (growth > free) {
          store(node, source, (int) position, (int) (length - growth + free));
          throw new IOException("No space left on device: " + path);
        }
        store(node, source, (int) position, length);
      }
    }

    /** A write of whole sectors is interrupted only between two of them. */
    private void storePart(ByteBuffer source, long position) {
      int unit = position % SECTOR == 0 && source.remaining() % SECTOR == 0 ? SECTOR : 1;
      store(node, source, (int) position, random.nextInt(source.remaining() / unit + 1) * unit);
    }

    @Override
    public int read(ByteBuffer target, long position) throws IOException {
      synchronized (SimulatedDisk.this) {
        check();
        reads++;
        return blocks.read(target, position);
      }
    }

    private int readDevice(ByteBuffer target, long position) throws IOException {
      if (position >= node.size) {
        return target.hasRemaining() ? -1 : 0;
      }
      int length = (int) Math.min(target.remaining(), node.size - position);
      for (int page : node.unreadable) {
        if (page * PAGE < position + length && position < (page + 1) * PAGE) {
          throw new IOException("Input/output error");
        }
      }
      target.put(node.data, (int) position, length);
      return length;
    }

    @Override
    public void sync() throws IOException {
      beforeSync.accept(path);
      syncDelay.run();
      synchronized (SimulatedDisk.this) {
        check();
        operation();
        if (++syncs == failSyncAt || path.equals(failNextSyncOf)) {
          failNextSyncOf = null;
          node.forgotten.addAll(node.oldPages.keySet());
          node.sizeForgotten = true;
          throw new IOException("simulated fsync failure of " + path);
        }
        node.sync();
      }
    }

    @Override
    public void truncate(long size) throws IOException {
      synchronized (SimulatedDisk.this) {
        check();
        operation();
        if (size < node.size) {
          remember(node, (int) size, node.size);
          Arrays.fill(node.data, (int) size, node.data.length, (byte) 0);
          node.size = (int) size;
          node.sizeForgotten = false;
        }
      }
    }

    @Override
    public long transferTo(long position, long count, WritableByteChannel target)
        throws IOException {
      ByteBuffer part = ByteBuffer.allocate((int) count);
      int length = read(part, position);
      return length <= 0 ? 0 : target.write(part.flip());
    }

    @Override
    public FileChannel channelOrNull() {
      return null;
    }

    @Override
    public void close() {
      synchronized (SimulatedDisk.this) {
        closed = true;
      }
    }
  }
}
