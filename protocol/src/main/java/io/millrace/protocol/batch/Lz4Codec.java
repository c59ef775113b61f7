package io.millrace.protocol.batch;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import net.jpountz.lz4.LZ4FrameInputStream;
import net.jpountz.lz4.LZ4FrameOutputStream;
import org.jspecify.annotations.Nullable;

/** The LZ4 frame format with independent blocks. */
final class Lz4Codec implements Codec {

  @Override
  public void compress(byte[] source, int from, int length, BoundedOutput out) throws IOException {
    try (OutputStream lz4 =
        new LZ4FrameOutputStream(out, LZ4FrameOutputStream.BLOCKSIZE.SIZE_64KB)) {
      lz4.write(source, from, length);
    }
  }

  @Override
  public @Nullable ByteBuffer decompress(byte[] source, int from, int length, int maxBytes)
      throws IOException {
    // Read a single frame, as Kafka does. Each further frame could allocate new block buffers.
    try (InputStream lz4 =
        new LZ4FrameInputStream(new ByteArrayInputStream(source, from, length), true)) {
      BoundedBytes out = BoundedBytes.forOutputOf(length, maxBytes);
      while (out.ensureRemaining(1)) {
        int read = lz4.read(out.array(), out.size(), out.remaining());
        if (read < 0) {
          return out.toBuffer();
        }
        out.advance(read);
      }
      return lz4.read() < 0 ? out.toBuffer() : null;
    }
  }
}
