package io.millrace.broker.io;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Keeps files that the broker can no longer use but must not delete. Each instance creates a new
 * subdirectory, {@code aside-<n>}, on first use. Not thread-safe.
 */
public final class Quarantine {

  private static final String PREFIX = "aside-";

  private final Disk disk;
  private final Path parent;
  private @Nullable Path directory;

  public Quarantine(Disk disk, Path parent) {
    this.disk = disk;
    this.parent = parent;
  }

  /**
   * Returns the first of {@code <prefix>1}, {@code <prefix>2} and so on that does not exist in a
   * directory, so that files quarantined earlier are preserved.
   */
  public static Path unusedPath(Disk disk, Path parent, String prefix) {
    int number = 1;
    while (disk.exists(parent.resolve(prefix + number))) {
      number++;
    }
    return parent.resolve(prefix + number);
  }

  /** Durably moves a file into quarantine. Returns its new path, or null if it does not exist. */
  public @Nullable Path move(Path file) throws IOException {
    if (!disk.exists(file)) {
      return null;
    }
    if (directory == null) {
      directory = unusedPath(disk, parent, PREFIX);
      disk.createDirectory(directory);
    }
    Path target = directory.resolve(file.getFileName());
    disk.rename(file, target);
    // Sync the new name first, so that a crash cannot leave the file without any name.
    disk.syncDirectory(directory);
    disk.syncDirectory(parent);
    return target;
  }

  /** Moves the files that exist, last first, so that a crash leaves a prefix of them in place. */
  public List<Path> moveInReverse(List<Path> files) throws IOException {
    List<Path> moved = new ArrayList<>();
    for (int i = files.size() - 1; i >= 0; i--) {
      if (disk.exists(files.get(i))) {
        moved.add(move(files.get(i)));
      }
    }
    return moved;
  }

  /** Returns the quarantine directory, or null if nothing was moved. */
  public @Nullable Path directory() {
    return directory;
  }
}
