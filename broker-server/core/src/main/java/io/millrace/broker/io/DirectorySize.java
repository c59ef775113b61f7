package io.millrace.broker.io;

import java.io.File;
import java.nio.file.Path;
import java.util.Set;
import java.util.stream.Stream;

/** Adds up the lengths of files. It opens none, which could release the lock of a directory. */
public final class DirectorySize {

  private DirectorySize() {}

  /** Returns the bytes of a file or a tree, or 0 if it does not exist. */
  public static long of(Path path) {
    return without(path, Set.of());
  }

  /**
   * Like {@link #of}, but leaves out some files and trees. Unlike {@code Files.walk}, this passes
   * over a file that has just been deleted, and an unreadable directory such as lost+found.
   */
  public static long without(Path path, Set<Path> excluded) {
    if (excluded.contains(path)) {
      return 0;
    }
    File file = path.toFile();
    String[] children = file.list();
    return children == null
        ? file.length()
        : Stream.of(children).mapToLong(child -> without(path.resolve(child), excluded)).sum();
  }
}
