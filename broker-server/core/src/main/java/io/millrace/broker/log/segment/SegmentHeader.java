package io.millrace.broker.log.segment;

import io.millrace.broker.io.DiskFile;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlRecord;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The first batch of a segment file, which identifies the log it belongs to. It is a control batch
 * with term -1 and is not a Raft entry. Its value is:
 *
 * <pre>
 * offset size
 * 0      2    format version, 1
 * 2      2    zero
 * 4      4    partition
 * 8      16   topic UUID
 * 24     8    first Raft index
 * 32     8    base offset
 * 40     8    log time at the start of the segment, -1 = none
 * 48     2    n = length of the cluster id
 * 50     n    cluster id, UTF-8
 * </pre>
 */
public record SegmentHeader(LogIdentity identity, SegmentName name, long logTime) {

  /** The term of header and footer batches. */
  public static final int NO_TERM = -1;

  private static final short FORMAT_VERSION = 1;
  private static final int FIXED_BYTES = 50;
  private static final int MAX_BYTES = 1024;

  /**
   * The result of reading the start of a file.
   *
   * @param header null if there is no valid header
   * @param bytes size of the header batch, or 0
   * @param problem why there is no valid header; empty if there is one
   * @param incomplete whether the file ends inside the header, as after a crash during creation
   */
  public record ReadResult(
      @Nullable SegmentHeader header, int bytes, String problem, boolean incomplete) {}

  public ByteBuffer encode() {
    byte[] cluster = identity.clusterId().getBytes(StandardCharsets.UTF_8);
    ByteBuffer value = ByteBuffer.allocate(FIXED_BYTES + cluster.length);
    value.putShort(FORMAT_VERSION).putShort((short) 0).putInt(identity.partition());
    value.putLong(identity.topicId().getMostSignificantBits());
    value.putLong(identity.topicId().getLeastSignificantBits());
    value.putLong(name.firstIndex()).putLong(name.baseOffset()).putLong(logTime);
    value.putShort((short) cluster.length).put(cluster);
    ByteBuffer batch = ControlBatch.encode(ControlType.SEGMENT_HEADER.code(), value.array());
    if (batch.remaining() > MAX_BYTES) {
      throw new IllegalArgumentException(
          "A cluster id of " + cluster.length + " bytes does not fit in a segment header");
    }
    BatchHeader.patch(batch, name.baseOffset(), NO_TERM);
    return batch;
  }

  /**
   * Reads the header of a segment file.
   *
   * @throws LogFormatException if a newer version wrote the file
   */
  public static ReadResult read(DiskFile file, Path path) throws IOException {
    ByteBuffer batch = ByteBuffer.allocate((int) Math.min(file.size(), MAX_BYTES));
    file.readFully(batch, 0);
    batch.flip();
    long bytes =
        batch.limit() < BatchHeader.SIZE ? BatchHeader.SIZE : BatchHeader.sizeInBytes(batch, 0);
    ReadResult missing = new ReadResult(null, 0, "missing segment header", false);
    if (bytes < BatchHeader.SIZE || bytes > MAX_BYTES) {
      return missing;
    }
    if (bytes > batch.limit()) {
      return new ReadResult(null, 0, "incomplete segment header", true);
    }
    try {
      SegmentHeader header = decode(ControlBatch.decode(batch.limit((int) bytes)), path);
      return header == null ? missing : new ReadResult(header, (int) bytes, "", false);
    } catch (InvalidBatchException e) {
      return new ReadResult(null, 0, "corrupt segment header: " + e.getMessage(), false);
    }
  }

  private static @Nullable SegmentHeader decode(ControlRecord control, Path path) {
    ByteBuffer value = control.value().asReadOnlyByteBuffer();
    if (control.type() != ControlType.SEGMENT_HEADER || value.remaining() < FIXED_BYTES) {
      return null;
    }
    short version = value.getShort();
    if (version > FORMAT_VERSION) {
      throw new LogFormatException(LogFormatException.newerVersion(path, version, FORMAT_VERSION));
    }
    value.getShort();
    int partition = value.getInt();
    UUID topicId = new UUID(value.getLong(), value.getLong());
    long firstIndex = value.getLong();
    SegmentName name = new SegmentName(value.getLong(), firstIndex);
    long logTime = value.getLong();
    int clusterBytes = value.getShort();
    if (clusterBytes < 0 || clusterBytes > value.remaining()) {
      return null;
    }
    String clusterId =
        control.value().substring(FIXED_BYTES, FIXED_BYTES + clusterBytes).toStringUtf8();
    return new SegmentHeader(new LogIdentity(clusterId, topicId, partition), name, logTime);
  }
}
