package io.millrace.broker.log.compacted;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.FileCache;
import io.millrace.broker.log.compacted.message.Chunk;
import io.millrace.broker.log.compacted.message.CompactedFooter;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchPermit;
import io.millrace.protocol.batch.Crc32c;
import io.millrace.protocol.message.CompactedInfo;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;

/**
 * Reads an immutable file with the records that survived compaction. Thread-safe.
 *
 * <pre>
 * size
 * .     record batches, without term and producer id
 * n     {@link CompactedFooter}
 * 4     n
 * 4     CRC-32C of the footer
 * </pre>
 *
 * <p>Each batch starts at the offset where the previous one ends, and all gaps lie inside batches.
 * Every offset thus belongs to one batch, and readers can check the base offsets, which the batch
 * checksum does not cover.
 */
public final class CompactedFile implements AutoCloseable {

  public static final String NAME = "compacted";

  static final int FORMAT_VERSION = 1;

  private static final int TRAILER_BYTES = 8;

  /** Exceeds any batch or footer. It limits the allocation that a corrupt length can cause. */
  private static final int MAX_READ_BYTES = 24 << 20;

  /** The file contains invalid data. */
  public static final class CorruptException extends IOException {
    private static final long serialVersionUID = 1;

    CorruptException(String problem, long position) {
      super(problem + " at position " + position);
    }
  }

  /** Receives verified batches in offset order. */
  public interface BatchVisitor {
    /** Returns false to end the scan. */
    boolean visit(ByteBuffer batch, long position) throws IOException;
  }

  private final FileCache.Handle handle;
  private final long size;
  private final CompactedFooter footer;

  /**
   * Opens a file and reads its footer.
   *
   * @throws CorruptException if the footer is invalid
   * @throws LogFormatException if a newer version wrote the file
   */
  public CompactedFile(Disk disk, Path path) throws IOException {
    handle = new FileCache(disk, 0).of(path);
    handle.pin(false);
    try {
      size = handle.apply(DiskFile::size);
      footer = readFooter();
    } catch (IOException | RuntimeException e) {
      handle.retire();
      throw e;
    }
  }

  private CompactedFooter readFooter() throws IOException {
    ByteBuffer trailer = read(size - TRAILER_BYTES, TRAILER_BYTES);
    int length = trailer.getInt();
    long position = size - TRAILER_BYTES - length;
    ByteBuffer bytes = read(position, length);
    if (Crc32c.of(bytes, 0, length) != trailer.getInt()) {
      throw new CorruptException("invalid footer", position);
    }
    CompactedFooter parsed = CompactedFooter.parseFrom(bytes);
    if (parsed.getVersion() > FORMAT_VERSION) {
      throw new LogFormatException(
          LogFormatException.newerVersion(handle.path(), parsed.getVersion(), FORMAT_VERSION));
    }
    return parsed;
  }

  /** Returns the bytes that follow the batches of a file with this footer. */
  public static ByteBuffer encode(CompactedFooter footer) {
    byte[] bytes = footer.toByteArray();
    ByteBuffer encoded = ByteBuffer.allocate(bytes.length + TRAILER_BYTES).put(bytes);
    return encoded.putInt(bytes.length).putInt(Crc32c.of(encoded, 0, bytes.length)).flip();
  }

  /**
   * Visits the batches from the one that contains an offset, or from the first if the offset is
   * lower.
   *
   * @throws CorruptException if a batch is invalid
   */
  public void scan(long offset, BatchVisitor visitor) throws IOException {
    Chunk chunk =
        chunks().stream().filter(each -> each.getEndOffset() > offset).findFirst().orElse(null);
    if (chunk == null) {
      return;
    }
    long position = chunk.getPosition();
    long baseOffset = chunk.getBaseOffset();
    while (baseOffset < info().getEndOffset()) {
      BatchHeader header = BatchHeader.read(read(position, BatchHeader.SIZE), 0);
      if (header.baseOffset() != baseOffset
          || header.magic() != BatchHeader.MAGIC
          || header.partitionLeaderEpoch() != SegmentHeader.NO_TERM
          || header.lastOffsetDelta() < 0) {
        throw new CorruptException("no valid batch header for offset " + baseOffset, position);
      }
      if (header.nextOffset() > offset) {
        BatchPermit permit = BatchPermit.acquire(header.sizeInBytes());
        try (permit) {
          if (!visitor.visit(readBatch(header, position), position)) {
            return;
          }
        }
      }
      position += header.sizeInBytes();
      baseOffset = header.nextOffset();
    }
  }

  private ByteBuffer readBatch(BatchHeader header, long position) throws IOException {
    ByteBuffer batch = read(position, header.sizeInBytes());
    if (!BatchHeader.isIntact(batch, 0)) {
      throw new CorruptException("the checksum does not match", position);
    }
    return batch;
  }

  private ByteBuffer read(long position, long length) throws IOException {
    if (position < 0 || length <= 0 || length > Math.min(MAX_READ_BYTES, size - position)) {
      throw new CorruptException("invalid length " + length, position);
    }
    ByteBuffer bytes = ByteBuffer.allocate((int) length);
    if (!handle.readFully(bytes, position)) {
      throw new CorruptException("the file is truncated", position);
    }
    return bytes.flip();
  }

  /** Returns whether the file was written for the given partition. */
  public boolean belongsTo(LogIdentity identity) {
    return footer.getTopicId().equals(identity.topicId().toString())
        && footer.getPartition() == identity.partition();
  }

  public CompactedFooter footer() {
    return footer;
  }

  public CompactedInfo info() {
    return footer.getInfo();
  }

  public List<Chunk> chunks() {
    return footer.getChunksList();
  }

  /** Returns the bytes that follow the batches. */
  public ByteBuffer encodedFooter() {
    return encode(footer);
  }

  /** Returns the file size in bytes. */
  public long size() {
    return size;
  }

  /** Returns the handle that a fetch response acquires to keep the file open. */
  public FileCache.Handle handle() {
    return handle;
  }

  @Override
  public void close() {
    handle.retire();
  }
}
