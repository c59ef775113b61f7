package io.millrace.protocol.batch;

import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** A compression format. Each has its own class, so that its library loads only when needed. */
interface Codec {

  void compress(byte[] source, int from, int length, BoundedOutput out) throws IOException;

  /** Returns the decompressed bytes, or null if they exceed {@code maxBytes}. */
  @Nullable ByteBuffer decompress(byte[] source, int from, int length, int maxBytes)
      throws IOException;
}
