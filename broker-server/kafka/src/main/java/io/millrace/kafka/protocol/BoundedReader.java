package io.millrace.kafka.protocol;

import java.nio.ByteBuffer;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.protocol.ByteBufferAccessor;

/**
 * Limits the memory that decoding one request allocates. Kafka's generated classes trust any array
 * length up to the remaining bytes, and build an object from as little as one byte, so a frame
 * could otherwise expand fifty-fold. Record batches are not copied and do not count.
 */
final class BoundedReader extends ByteBufferAccessor {

  static final int MAX_ARRAY_LENGTH = 10_000;
  static final int MAX_HEAP_BYTES = 8 << 20;

  /** Estimates a field's share of the request and response objects. */
  private static final int BYTES_PER_FIELD = 128;

  private long heapBytes;

  BoundedReader(ByteBuffer request) {
    super(request);
  }

  /** Returns the estimated memory of everything read so far. */
  long heapBytes() {
    return heapBytes;
  }

  /** The generated classes call this only to check the length of an array. */
  @Override
  public int remaining() {
    return Math.min(super.remaining(), MAX_ARRAY_LENGTH);
  }

  @Override
  public short readShort() {
    charge(BYTES_PER_FIELD);
    return super.readShort();
  }

  @Override
  public int readInt() {
    charge(BYTES_PER_FIELD);
    return super.readInt();
  }

  @Override
  public long readLong() {
    charge(BYTES_PER_FIELD);
    return super.readLong();
  }

  @Override
  public int readUnsignedVarint() {
    charge(BYTES_PER_FIELD);
    return super.readUnsignedVarint();
  }

  @Override
  public byte[] readArray(int length) {
    charge(length);
    return super.readArray(length);
  }

  private void charge(int bytes) {
    heapBytes += bytes;
    if (heapBytes > MAX_HEAP_BYTES) {
      throw new InvalidRequestException(
          "Decoding needs more than " + MAX_HEAP_BYTES + " bytes. Split the request");
    }
  }
}
