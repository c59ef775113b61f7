package io.millrace.broker.io;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;

/**
 * Bytes to send, which are in a file or on the heap. Immutable. Reading a range throws {@link
 * java.io.EOFException} if its file is too short.
 */
public sealed interface ByteRange permits FileRange, HeapRange {

  int length();

  /** Returns a view of {@code bytes} bytes. {@code from} counts from the start of this range. */
  ByteRange slice(int from, int bytes);

  /** Fills a buffer that has exactly {@link #length} bytes remaining. */
  void copyTo(ByteBuffer target) throws IOException;

  /** Writes as many bytes as the channel accepts, and returns their number, which may be zero. */
  long transferTo(WritableByteChannel target) throws IOException;
}
