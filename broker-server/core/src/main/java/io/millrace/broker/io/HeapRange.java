package io.millrace.broker.io;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;

/** The remaining bytes of a heap buffer, which nobody may change. */
public record HeapRange(ByteBuffer buffer) implements ByteRange {

  @Override
  public int length() {
    return buffer.remaining();
  }

  @Override
  public ByteRange slice(int from, int bytes) {
    return new HeapRange(buffer.slice(buffer.position() + from, bytes));
  }

  @Override
  public void copyTo(ByteBuffer target) {
    target.put(buffer.duplicate());
  }

  @Override
  public long transferTo(WritableByteChannel target) throws IOException {
    return target.write(buffer.duplicate());
  }
}
