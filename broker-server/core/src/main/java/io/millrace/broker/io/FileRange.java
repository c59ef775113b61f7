package io.millrace.broker.io;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;

/** A byte range of an open file. It reaches a socket with zero copy. */
public record FileRange(DiskFile file, long position, int length) implements ByteRange {

  @Override
  public ByteRange slice(int from, int bytes) {
    return new FileRange(file, position + from, bytes);
  }

  @Override
  public void copyTo(ByteBuffer target) throws IOException {
    if (!file.readFully(target, position)) {
      throw truncated();
    }
  }

  @Override
  public long transferTo(WritableByteChannel target) throws IOException {
    long written = file.transferTo(position, length, target);
    if (written == 0 && file.size() < position + length) {
      throw truncated(); // Otherwise the caller would retry forever.
    }
    return written;
  }

  private EOFException truncated() throws IOException {
    return new EOFException(
        "File ends at " + file.size() + ", expected at least " + (position + length));
  }
}
