package io.millrace.broker.log.segment;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.protocol.batch.Crc32c;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The format of an index file, and a reader that tolerates a missing or corrupt one. Not
 * thread-safe.
 *
 * <pre>
 * offset size
 * 0      4    magic "MRIX"
 * 4      2    format version, 1
 * 6      2    zero
 * 8      8    first Raft index of the segment
 * 16     8    base offset of the segment
 * 24     4    CRC-32C of the preceding bytes
 * 64     36   {@link RecoveryPointSlot} 0
 * 128    36   {@link RecoveryPointSlot} 1
 * 256    n*64 {@link IndexEntry}
 * </pre>
 */
public final class IndexFile implements Closeable {

  public static final int ENTRIES_OFFSET = 256;

  private static final int MAGIC = 0x4D524958;
  private static final short VERSION = 1;
  private static final int HEADER_BYTES = 28;
  private static final int READ_AHEAD_ENTRIES = 256;

  private final @Nullable DiskFile file;
  private final boolean usable;
  private @Nullable RecoveryPointSlot recoveryPoint;
  private long entryBytes;
  private List<@Nullable IndexEntry> chunk = List.of();
  private int chunkStart;

  /** Reads the header of an open file; null stands for a missing file. */
  IndexFile(@Nullable DiskFile file, SegmentName name) throws IOException {
    this.file = file;
    ByteBuffer header = ByteBuffer.allocate(ENTRIES_OFFSET);
    usable =
        file != null
            && file.readFully(header, 0)
            && header.slice(0, HEADER_BYTES).equals(header(name).limit(HEADER_BYTES));
    if (file != null && usable) {
      entryBytes = Math.max(0, file.size() - ENTRIES_OFFSET);
      recoveryPoint =
          RecoveryPointSlot.newer(
              RecoveryPointSlot.decode(header, slotPosition(0)),
              RecoveryPointSlot.decode(header, slotPosition(1)));
    }
  }

  /** Opens an index. An unusable one has no entries. */
  public static IndexFile open(Disk disk, Path path, SegmentName name) throws IOException {
    DiskFile file;
    try {
      file = disk.open(path, false);
    } catch (NoSuchFileException e) {
      return new IndexFile(null, name);
    }
    try {
      return new IndexFile(file, name);
    } catch (IOException e) {
      file.close();
      throw e;
    }
  }

  /** Returns the recovery point stored in a segment's index, or null. */
  public static @Nullable RecoveryPointSlot readRecoveryPoint(
      Disk disk, Path directory, SegmentName name) throws IOException {
    try (IndexFile index = open(disk, name.index(directory), name)) {
      return index.recoveryPoint;
    }
  }

  /**
   * Deletes an index after durably clearing its recovery point. If power loss restored the file
   * with its recovery point, the removed entries would be reported as corruption.
   */
  public static void delete(Disk disk, Path path) throws IOException {
    try (DiskFile file = disk.open(path, false)) {
      file.write(ByteBuffer.allocate(RecoveryPointSlot.BYTES), slotPosition(0));
      file.write(ByteBuffer.allocate(RecoveryPointSlot.BYTES), slotPosition(1));
      file.sync();
    }
    disk.delete(path);
  }

  /** Returns the content of an empty index. */
  static ByteBuffer header(SegmentName name) {
    ByteBuffer header = ByteBuffer.allocate(ENTRIES_OFFSET);
    header.putInt(MAGIC).putShort(VERSION).putShort((short) 0);
    header.putLong(name.firstIndex()).putLong(name.baseOffset());
    return header.putInt(Crc32c.of(header, 0, header.position())).clear();
  }

  static int slotPosition(long sequence) {
    return sequence % 2 == 0 ? 64 : 128;
  }

  static long entryPosition(int ordinal) {
    return ENTRIES_OFFSET + (long) ordinal * IndexEntry.BYTES;
  }

  /** Reads {@code count} entries. Corrupt or missing ones are null. */
  static List<@Nullable IndexEntry> readEntries(DiskFile file, int from, int count)
      throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(count * IndexEntry.BYTES);
    file.readFully(bytes, entryPosition(from)); // Unread bytes stay zero, which is never valid.
    List<@Nullable IndexEntry> entries = new ArrayList<>(count);
    for (int i = 0; i < count; i++) {
      entries.add(IndexEntry.read(bytes, i * IndexEntry.BYTES));
    }
    return entries;
  }

  /** Returns whether the file exists, and its header matches the segment. */
  public boolean isUsable() {
    return usable;
  }

  /** Returns the newer of the two slots, or null if neither is valid. */
  public @Nullable RecoveryPointSlot recoveryPoint() {
    return recoveryPoint;
  }

  /** Returns the number of entries, including corrupt ones and a partial one at the end. */
  public int count() {
    return (int) ((entryBytes + IndexEntry.BYTES - 1) / IndexEntry.BYTES);
  }

  /** Returns an entry, or null if it is corrupt or out of range. */
  public @Nullable IndexEntry entry(int ordinal) throws IOException {
    if (file == null || ordinal < 0 || ordinal >= entryBytes / IndexEntry.BYTES) {
      return null;
    }
    if (ordinal < chunkStart || ordinal >= chunkStart + chunk.size()) {
      chunk = readEntries(file, ordinal, Math.min(READ_AHEAD_ENTRIES, count() - ordinal));
      chunkStart = ordinal;
    }
    return chunk.get(ordinal - chunkStart);
  }

  /** Returns the leading entries that are intact and ascending, without the end entry. */
  public List<IndexEntry> validEntries() throws IOException {
    List<IndexEntry> entries = new ArrayList<>();
    IndexEntry previous = null;
    IndexEntry entry = entry(0);
    while (entry != null
        && entry.kind() != IndexEntry.END
        && (previous == null || follows(previous, entry))) {
      entries.add(entry);
      previous = entry;
      entry = entry(entries.size());
    }
    return entries;
  }

  private static boolean follows(IndexEntry previous, IndexEntry entry) {
    return entry.index() > previous.index()
        && entry.offset() >= previous.offset()
        && entry.position() > previous.position()
        && entry.term() >= previous.term();
  }

  @Override
  public void close() throws IOException {
    if (file != null) {
      file.close();
    }
  }
}
