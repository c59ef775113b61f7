package io.millrace.broker.raft.storage;

import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.protocol.batch.Crc32c;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * The header of checkpoint and hard state files. Its layout is the same in every format version.
 *
 * <pre>
 * offset size
 * 0      4    magic
 * 4      2    format version
 * 6      2    low 16 bits of the CRC-32C of bytes 0 to 5
 * </pre>
 *
 * <p>The checksum distinguishes a newer format, which must not be modified, from a flipped bit,
 * which is repaired from the second copy.
 */
final class FileHeader {

  static final int BYTES = 8;
  static final int NONE = -1;
  private static final int VERSION_OFFSET = 4;
  private static final int CHECK_OFFSET = 6;

  private FileHeader() {}

  static void put(ByteBuffer target, int magic, short version) {
    int start = target.position();
    target.putInt(magic).putShort(version);
    target.putShort((short) Crc32c.of(target, start, CHECK_OFFSET));
  }

  /** Returns the format version, or {@link #NONE} if the header is invalid. */
  static int parse(ByteBuffer all, int magic) {
    boolean intact =
        all.limit() >= BYTES
            && all.getInt(0) == magic
            && all.getShort(CHECK_OFFSET) == (short) Crc32c.of(all, 0, CHECK_OFFSET);
    return intact ? all.getShort(VERSION_OFFSET) : NONE;
  }

  /** Returns a file's format version, or {@link #NONE} if the file or a valid header is missing. */
  static int read(Disk disk, Path path, int magic) throws IOException {
    return disk.exists(path) ? parse(AtomicFile.read(disk, path, BYTES), magic) : NONE;
  }

  /**
   * Reads a whole file into a buffer that is positioned after the header.
   *
   * @return null if the file is missing or its header is invalid
   * @throws IOException if the read fails or the file has a different format version
   */
  static @Nullable ByteBuffer readBody(Disk disk, Path path, int magic, int version)
      throws IOException {
    if (!disk.exists(path)) {
      return null;
    }
    ByteBuffer all = AtomicFile.read(disk, path, Integer.MAX_VALUE);
    int stored = parse(all, magic);
    if (stored != NONE && stored != version) {
      throw new IOException(
          path + " has format version " + stored + "; use the newer broker that wrote it");
    }
    return stored == NONE ? null : all.position(BYTES);
  }
}
