package io.millrace.broker.raft.storage;

import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.raft.message.GroupRecord;
import io.millrace.protocol.batch.Crc32c;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * One of the two copies of the hard state journal.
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
  static final int FILE_HEADER_BYTES = FileHeader.BYTES;
  static final int RECORD_HEADER_BYTES = 8;
  static final int PREALLOCATED_BYTES = 1024 * 1024;
  private static final int MAX_RECORD_BYTES = 64 * 1024;

  /**
   * What a read found.
   *
   * @param records the valid records from the start on
   * @param end position after the last of them
   * @param clean false: something that is no valid record follows, torn by a crash or damaged
   * @param readable false: the file is missing, or its header is not ours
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
      ByteBuffer header = ByteBuffer.allocate(FILE_HEADER_BYTES);
      FileHeader.put(header, MAGIC, VERSION);
      file.write(header.flip(), 0);
      long end = FILE_HEADER_BYTES + (long) body.remaining();
      file.write(body, FILE_HEADER_BYTES);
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
    if (!disk.exists(path)) {
      return Content.UNREADABLE;
    }
    try (DiskFile file = disk.open(path, false)) {
      ByteBuffer all = ByteBuffer.allocate(Math.toIntExact(file.size()));
      file.readFully(all, 0);
      all.flip();
      return parse(path, all);
    }
  }

  private static Content parse(Path path, ByteBuffer all) throws IOException {
    int version = FileHeader.parse(all, MAGIC);
    if (version == FileHeader.NONE) {
      return Content.UNREADABLE;
    }
    if (version != VERSION) {
      throw FileHeader.unknownVersion(path, version, VERSION);
    }
    List<GroupRecord> records = new ArrayList<>();
    int at = FILE_HEADER_BYTES;
    while (at + RECORD_HEADER_BYTES <= all.limit()) {
      GroupRecord record = recordAt(all, at);
      if (record == null
          || (!records.isEmpty()
              && record.getSequence() != records.get(records.size() - 1).getSequence() + 1)) {
        break;
      }
      records.add(record);
      at += RECORD_HEADER_BYTES + all.getInt(at);
    }
    return new Content(records, at, onlyZeros(all, at), true);
  }

  private static GroupRecord recordAt(ByteBuffer all, int at) {
    int length = all.getInt(at);
    if (length <= 0
        || length > MAX_RECORD_BYTES
        || at + RECORD_HEADER_BYTES + length > all.limit()) {
      return null;
    }
    ByteBuffer payload = all.slice(at + RECORD_HEADER_BYTES, length);
    if (crc(payload) != all.getInt(at + 4)) {
      return null;
    }
    try {
      return GroupRecord.parseFrom(payload);
    } catch (InvalidProtocolBufferException e) {
      return null; // Counts as damage: the caller compares the two copies.
    }
  }

  private static boolean onlyZeros(ByteBuffer all, int from) {
    for (int i = from; i < all.limit(); i++) {
      if (all.get(i) != 0) {
        return false;
      }
    }
    return true;
  }

  static ByteBuffer encode(List<GroupRecord> records) {
    int bytes = 0;
    for (GroupRecord record : records) {
      bytes += RECORD_HEADER_BYTES + record.getSerializedSize();
    }
    ByteBuffer out = ByteBuffer.allocate(bytes);
    for (GroupRecord record : records) {
      byte[] payload = record.toByteArray();
      out.putInt(payload.length).putInt(crc(ByteBuffer.wrap(payload))).put(payload);
    }
    return out.flip();
  }

  private static int crc(ByteBuffer payload) {
    return Crc32c.of(payload, payload.position(), payload.remaining());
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
