package io.millrace.broker.raft.storage;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.raft.message.GroupRecord;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * One of the two copies of the hard state file.
 *
 * <pre>
 * offset size
 * 0      8    {@link FileHeader} with magic "MRVJ" and version 1
 * 8      ...  one {@link ChecksummedRecord} per GroupRecord, then zeros to the end of the file
 * </pre>
 *
 * <p>The file is preallocated with zeros, so that elections work on a full disk.
 */
public final class HardStateFile implements AutoCloseable {

  static final int MAGIC = 0x4D52564A;
  static final short VERSION = 1;
  static final int PREALLOCATED_BYTES = 1024 * 1024;

  /**
   * The result of reading one copy.
   *
   * @param records the leading valid records
   * @param end the position after the last valid record
   * @param clean whether only zeros follow that position
   * @param readable whether the file exists and has a valid header
   */
  public record Content(List<GroupRecord> records, long end, boolean clean, boolean readable) {
    static final Content UNREADABLE = new Content(List.of(), 0, false, false);

    long lastSequence() {
      return records.isEmpty() ? 0 : records.get(records.size() - 1).getSequence();
    }
  }

  private final DiskFile file;
  private long end;
  private long size;

  private HardStateFile(DiskFile file, long end, long size) {
    this.file = file;
    this.end = end;
    this.size = size;
  }

  /** Creates and fsyncs a file of at least {@code minBytes}. The caller fsyncs the directory. */
  static HardStateFile create(Disk disk, Path path, List<GroupRecord> records, int minBytes)
      throws IOException {
    ByteBuffer body = encode(records);
    long size = Math.max(minBytes, 4L * body.remaining());
    DiskFile file = disk.open(path, true);
    try {
      file.truncate(0);
      ByteBuffer zeros = ByteBuffer.allocate(64 * 1024);
      for (long at = 0; at < size; at += zeros.capacity()) {
        zeros.clear().limit((int) Math.min(zeros.capacity(), size - at));
        file.write(zeros, at);
      }
      ByteBuffer header = ByteBuffer.allocate(FileHeader.BYTES);
      FileHeader.put(header, MAGIC, VERSION);
      file.write(header.flip(), 0);
      long end = FileHeader.BYTES + (long) body.remaining();
      file.write(body, FileHeader.BYTES);
      file.sync();
      return new HardStateFile(file, end, size);
    } catch (IOException | RuntimeException e) {
      try (file) {
        throw e;
      }
    }
  }

  /** Opens a clean file for appending after its last record. */
  static HardStateFile open(Disk disk, Path path, Content content) throws IOException {
    DiskFile file = disk.open(path, false);
    return new HardStateFile(file, content.end(), file.size());
  }

  /** Overwrites one copy with the other in place, which normally needs no free space. */
  static void copy(Disk disk, Path from, Path to) throws IOException {
    try (DiskFile source = disk.open(from, false);
        DiskFile target = disk.open(to, true)) {
      ByteBuffer all = ByteBuffer.allocate(Math.toIntExact(Math.max(source.size(), target.size())));
      ByteBuffer content = all.duplicate().limit(Math.toIntExact(source.size()));
      if (!source.readFully(content, 0)) {
        throw new IOException(from + " was truncated while being read");
      }
      target.write(all, 0); // Pads with zeros if the source is shorter.
      target.sync();
    }
  }

  /**
   * Reads a file without modifying it.
   *
   * @throws IOException if the read fails or the file has a newer format
   */
  public static Content read(Disk disk, Path path) throws IOException {
    ByteBuffer body = FileHeader.readBody(disk, path, MAGIC, VERSION);
    if (body == null) {
      return Content.UNREADABLE;
    }
    List<GroupRecord> records = new ArrayList<>();
    while (true) {
      int end = body.position();
      GroupRecord record = ChecksummedRecord.read(body, GroupRecord.parser());
      if (record == null
          || (!records.isEmpty()
              && record.getSequence() != records.get(0).getSequence() + records.size())) {
        return new Content(records, end, onlyZeros(body, end), true);
      }
      records.add(record);
    }
  }

  private static boolean onlyZeros(ByteBuffer all, int from) {
    int length = all.limit() - from;
    return all.slice(from, length).equals(ByteBuffer.allocate(length));
  }

  static ByteBuffer encode(List<GroupRecord> records) {
    ByteBuffer out =
        ByteBuffer.allocate(records.stream().mapToInt(ChecksummedRecord::sizeOf).sum());
    records.forEach(record -> ChecksummedRecord.put(out, record));
    return out.flip();
  }

  boolean hasSpaceFor(int bytes) {
    return end + bytes <= size;
  }

  /** Appends encoded records and fsyncs them. */
  void append(ByteBuffer encoded) throws IOException {
    int bytes = encoded.remaining();
    file.write(encoded.duplicate(), end);
    file.sync();
    end += bytes;
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
