package io.millrace.broker.io;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/**
 * The file system as the broker sees it. All storage goes through this interface, so that tests can
 * inject faults. Implementations are thread-safe.
 *
 * <p>Creating, deleting or renaming a file is durable only after {@link #syncDirectory}.
 */
public interface Disk {

  /** Opens a file for reading and writing. It must exist unless {@code create} is set. */
  DiskFile open(Path path, boolean create) throws IOException;

  /** Lists the direct children of a directory, sorted by name. */
  List<Path> list(Path directory) throws IOException;

  boolean exists(Path path);

  boolean isDirectory(Path path);

  /** Durably creates a directory if it does not exist. */
  void createDirectory(Path directory) throws IOException;

  /** Deletes a file or an empty directory. */
  void delete(Path path) throws IOException;

  /** Deletes a file, or a directory with everything in it. */
  default void deleteTree(Path path) throws IOException {
    if (isDirectory(path)) {
      for (Path child : list(path)) {
        deleteTree(child);
      }
    }
    delete(path);
  }

  default void deleteIfExists(Path path) throws IOException {
    if (exists(path)) {
      delete(path);
    }
  }

  /** Renames atomically, replacing an existing target. */
  void rename(Path from, Path to) throws IOException;

  void syncDirectory(Path directory) throws IOException;

  long usableBytes(Path path) throws IOException;

  /** Returns the size of the file system that contains a path. */
  long totalBytes(Path path) throws IOException;

  /** Returns an id that changes with every reboot. */
  String bootId();

  /**
   * Returns an id that begins with the {@link #bootId}, and stays the same only while the unsynced
   * bytes below a directory are known to survive. A reboot loses them, but so does a volume that
   * fails and is mounted again.
   */
  String pageCacheId(Path directory) throws IOException;

  /**
   * Returns an id that is equal for the directories that share their free space, in any process.
   */
  default String fileSystemId(Path directory) throws IOException {
    return directory.toString();
  }

  /** Returns false if the files exist only in this process, so that nobody else could use them. */
  default boolean isShared() {
    return true;
  }

  /** Returns the write buffers shared by all logs on this disk. */
  WriteBufferPool writeBuffers();
}
