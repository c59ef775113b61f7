package io.millrace.broker.datadir;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * An operating system lock that keeps a second broker out of a data directory. The lock file holds
 * the owner's pid, and the lock is released however the process ends.
 */
public final class DirectoryLock implements AutoCloseable {

  static final String FILE_NAME = "lock";

  private static final int MAX_PID_BYTES = 32;

  /**
   * Closing any descriptor of the file releases the whole process's lock. A second attempt in this
   * JVM must therefore be rejected before it opens the file.
   */
  private static final Set<Path> HELD_BY_THIS_JVM = ConcurrentHashMap.newKeySet();

  private final Path directory;
  private final FileChannel channel;
  private final @Nullable Object fileKey;

  private DirectoryLock(Path directory, FileChannel channel) throws IOException {
    this.directory = directory;
    this.channel = channel;
    this.fileKey = fileKey(directory);
  }

  public static DirectoryLock acquire(Path dataDir) throws IOException {
    return acquire(dataDir, true);
  }

  /** Leaves the lock file's content alone, because the broker may yet reject the directory. */
  public static DirectoryLock acquireWithoutPid(Path dataDir) throws IOException {
    return acquire(dataDir, false);
  }

  private static DirectoryLock acquire(Path dataDir, boolean writePid) throws IOException {
    Path directory = dataDir.toRealPath();
    if (!HELD_BY_THIS_JVM.add(directory)) {
      throw inUse(directory, Long.toString(ProcessHandle.current().pid()));
    }
    FileChannel channel = null;
    try {
      channel =
          FileChannel.open(
              directory.resolve(FILE_NAME),
              StandardOpenOption.CREATE,
              StandardOpenOption.READ,
              StandardOpenOption.WRITE);
      FileLock lock = channel.tryLock();
      if (lock == null) {
        throw inUse(directory, readPid(channel));
      }
      if (writePid) {
        channel.truncate(0);
        byte[] pid = (ProcessHandle.current().pid() + "\n").getBytes(StandardCharsets.US_ASCII);
        channel.write(ByteBuffer.wrap(pid), 0);
      }
      return new DirectoryLock(directory, channel);
    } catch (IOException | RuntimeException failed) {
      HELD_BY_THIS_JVM.remove(directory);
      if (channel != null) {
        try {
          channel.close();
        } catch (IOException alsoFailed) {
          failed.addSuppressed(alsoFailed);
        }
      }
      throw failed;
    }
  }

  /**
   * Returns whether the path still leads to the locked file. It does not after the directory was
   * moved, deleted or replaced with a copy. The file is open, so no other can reuse its inode.
   */
  boolean isAt(Path dataDir) throws IOException {
    try {
      return Objects.equals(fileKey, fileKey(dataDir));
    } catch (NoSuchFileException gone) {
      return false;
    }
  }

  private static @Nullable Object fileKey(Path dataDir) throws IOException {
    return Files.readAttributes(dataDir.resolve(FILE_NAME), BasicFileAttributes.class).fileKey();
  }

  @Override
  public void close() throws IOException {
    try {
      channel.close();
    } finally {
      HELD_BY_THIS_JVM.remove(directory);
    }
  }

  private static String readPid(FileChannel channel) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(MAX_PID_BYTES);
    channel.read(bytes, 0);
    String pid = StandardCharsets.US_ASCII.decode(bytes.flip()).toString().trim();
    return pid.isEmpty() ? "(unknown)" : pid;
  }

  private static DataDirectoryException inUse(Path directory, String pid) {
    return new DataDirectoryException(
        "Data directory %s is in use by process %s. Stop that broker or use another data.dir"
            .formatted(directory, pid));
  }
}
