package io.millrace.protocol.batch;

import com.github.luben.zstd.Zstd;
import com.github.luben.zstd.ZstdException;
import com.github.luben.zstd.ZstdOutputStreamNoFinalizer;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** Zstandard (RFC 8878). */
final class ZstdCodec implements Codec {

  @Override
  public void compress(byte[] source, int from, int length, BoundedOutput out) throws IOException {
    if (length > BatchPermit.SMALL_BYTES) {
      // A stream is slower to set up, but needs no further array of the batch's size.
      try (var zstd = new ZstdOutputStreamNoFinalizer(out)) {
        zstd.write(source, from, length);
      }
      return;
    }
    byte[] target = new byte[(int) Zstd.compressBound(length)];
    int level = Zstd.defaultCompressionLevel();
    out.write(
        target,
        0,
        (int) Zstd.compressByteArray(target, 0, target.length, source, from, length, level));
  }

  @Override
  public @Nullable ByteBuffer decompress(byte[] source, int from, int length, int maxBytes)
      throws IOException {
    long stated = Zstd.getFrameContentSize(source, from, length);
    if (stated > maxBytes) {
      return null;
    }
    BoundedBytes out =
        stated > 0
            ? new BoundedBytes((int) stated, maxBytes)
            : BoundedBytes.forOutputOf(length, maxBytes);
    // One-shot decompression uses the output as its window, so a frame cannot demand more memory.
    do {
      try {
        out.advance(
            (int) Zstd.decompressByteArray(out.array(), 0, out.remaining(), source, from, length));
        return out.toBuffer();
      } catch (ZstdException e) {
        if (e.getErrorCode() != Zstd.errDstSizeTooSmall()) {
          throw new IOException(e.getMessage(), e);
        }
      }
    } while (out.ensureRemaining(out.remaining() + 1));
    return null;
  }
}
