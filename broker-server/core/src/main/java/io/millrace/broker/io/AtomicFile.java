package io.millrace.broker.io;

import static java.util.Objects.requireNonNull;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;

/** Reads and replaces small files as a whole. Callers must serialize writes to the same file. */
public final class AtomicFile {

  public static final String TEMPORARY_SUFFIX = ".tmp";

  private AtomicFile() {}

  /**
   * Durably replaces a file: writes {@code <name>.tmp}, fsyncs it, renames it over the target and
   * fsyncs the directory. A crash leaves either the old or the new content.
   */
  public static void write(Disk disk, Path path, ByteBuffer content) throws IOException {
    Path temporary = path.resolveSibling(path.getFileName() + TEMPORARY_SUFFIX);
    try (DiskFile file = disk.open(temporary, true)) {
      file.truncate(0);
      file.write(content, 0);
      file.sync();
    }
    disk.rename(temporary, path);
    disk.syncDirectory(requireNonNull(path.toAbsolutePath().getParent()));
  }

  /** Reads a file into a heap buffer, ignoring everything after the first {@code maxBytes}. */
  public static ByteBuffer read(Disk disk, Path path, int maxBytes) throws IOException {
    try (DiskFile file = disk.open(path, false)) {
      ByteBuffer content = ByteBuffer.allocate((int) Math.min(file.size(), maxBytes));
      file.readFully(content, 0);
      return content.flip();
    }
  }
}
