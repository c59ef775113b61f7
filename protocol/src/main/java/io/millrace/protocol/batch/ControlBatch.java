package io.millrace.protocol.batch;

import com.google.protobuf.ByteString;
import com.google.protobuf.Int64Value;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import io.millrace.common.ErrorCode;
import java.nio.ByteBuffer;

/**
 * Batches that carry a command instead of records and take no offset.
 *
 * <pre>
 *  header   attributes 0x20, recordCount 0, lastOffsetDelta -1, base and max timestamp -1,
 *           producerId, producerEpoch and baseSequence -1
 *  at 61    one record body of the v2 format, never compressed:
 *    varint  bytes after this field
 *    i8      attributes       0
 *    varint  timestampDelta   0
 *    varint  offsetDelta      0
 *    varint  keyLength        4
 *    i16     key version      0
 *    i16     type             {@link ControlType#code()}
 *    varint  valueLength
 *    bytes   value            protobuf message of the type
 *    varint  headers          0
 * </pre>
 *
 * <p>Control batches are never sent to clients. Other readers of the format ignore the record count
 * and would parse the body as a record.
 */
public final class ControlBatch {

  public static final short KEY_VERSION = 0;

  /** The result of {@link #typeOf} for a batch without a control key. */
  public static final int NO_TYPE = -1;

  private static final int KEY_BYTES = 4;

  /** The size of the attributes, both deltas, the key length and the key. */
  private static final int FIXED_BYTES = 1 + 1 + 1 + 1 + KEY_BYTES;

  private ControlBatch() {}

  public static ByteBuffer encode(ControlType type, MessageLite value) {
    return encode(type.code(), value.toByteArray());
  }

  public static ByteBuffer encode(short type, byte[] value) {
    int bodyBytes = FIXED_BYTES + Varints.size(value.length) + value.length + 1;
    int size = BatchHeader.SIZE + Varints.size(bodyBytes) + bodyBytes;
    byte[] bytes = new byte[size];
    ByteBuffer batch = ByteBuffer.wrap(bytes);
    batch.putInt(BatchHeader.BATCH_LENGTH_OFFSET, size - BatchHeader.LOG_OVERHEAD);
    batch.put(BatchHeader.MAGIC_OFFSET, BatchHeader.MAGIC);
    batch.putShort(BatchHeader.ATTRIBUTES_OFFSET, (short) BatchHeader.CONTROL_BIT);
    batch.putInt(BatchHeader.LAST_OFFSET_DELTA_OFFSET, -1);
    batch.putLong(BatchHeader.BASE_TIMESTAMP_OFFSET, BatchHeader.NO_TIMESTAMP);
    batch.putLong(BatchHeader.MAX_TIMESTAMP_OFFSET, BatchHeader.NO_TIMESTAMP);
    int at = Varints.write(bytes, BatchHeader.SIZE, bodyBytes);
    at += 3; // attributes and both deltas are 0
    at = Varints.write(bytes, at, KEY_BYTES);
    batch.putShort(at, KEY_VERSION);
    batch.putShort(at + 2, type);
    at = Varints.write(bytes, at + KEY_BYTES, value.length);
    batch.put(at, value); // The last byte, the header count, stays 0.
    BatchWriter.restamp(
        batch, BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE);
    return batch;
  }

  /** Returns the type code from the first bytes of a batch, without verifying its checksum. */
  public static int typeOf(ByteBuffer batch) {
    if (!BatchHeader.isControl(batch, batch.position())) {
      return NO_TYPE;
    }
    int at = batch.position() + BatchHeader.SIZE;
    while (at < batch.limit() && batch.get(at) < 0) {
      at++; // Skip to the last byte of the length varint.
    }
    int keyEnd = at + 1 + FIXED_BYTES;
    boolean hasKey = keyEnd <= batch.limit() && batch.get(keyEnd - KEY_BYTES - 1) == KEY_BYTES << 1;
    return hasKey ? batch.getShort(keyEnd - Short.BYTES) : NO_TYPE;
  }

  /** Returns the epoch milliseconds of a TIME batch (protobuf field 1), or -1 for other batches. */
  public static long logTimeOf(ByteBuffer batch) {
    if (typeOf(batch) != ControlType.TIME.code()) {
      return -1;
    }
    try {
      return Int64Value.parseFrom(decode(batch).value()).getValue();
    } catch (InvalidBatchException | InvalidProtocolBufferException e) {
      return -1; // The checksum verification or the state machine reports the invalid batch.
    }
  }

  /**
   * Decodes the control batch between the buffer's position and limit.
   *
   * @throws InvalidBatchException if it is corrupt or not a control batch
   */
  public static ControlRecord decode(ByteBuffer batch) throws InvalidBatchException {
    BatchHeader header = BatchChecks.verifiedHeader(batch);
    if (header.attributes() != BatchHeader.CONTROL_BIT
        || header.recordCount() != 0
        || header.lastOffsetDelta() != -1) {
      throw new InvalidBatchException(ErrorCode.INVALID_BATCH, "not a control batch: " + header);
    }
    RecordParser body =
        new RecordParser(BatchChecks.records(batch), header, ErrorCode.INVALID_BATCH);
    body.beginRecord();
    byte attributes = body.readByte();
    long deltas = body.readVarlong() | body.readVarint();
    int keyBytes = body.readVarint();
    if (attributes != 0 || deltas != 0 || keyBytes != KEY_BYTES) {
      throw body.error("record body does not have the fixed fields of a control record");
    }
    short version = body.readShort();
    short type = body.readShort();
    ByteString value = body.readByteString(body.readVarint());
    if (body.readVarint() != 0) {
      throw body.error("control record has headers");
    }
    body.endRecord();
    body.endBatch();
    return new ControlRecord(version, type, value);
  }
}
