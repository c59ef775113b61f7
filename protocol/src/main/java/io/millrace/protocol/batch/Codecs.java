package io.millrace.protocol.batch;

import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Compresses and decompresses records. Decompression uses memory proportional to the caller's
 * limit, whatever the input claims. Thread-safe.
 *
 * <p>The snappy, lz4 and zstd libraries are optional and load on first use. If one is unavailable,
 * every method throws a {@link MillraceException} with {@link ErrorCode#UNSUPPORTED_COMPRESSION}.
 */
public final class Codecs {

  /** Keeps a load failure, because the JVM reports its real cause only the first time. */
  private record Loaded(@Nullable Codec codec, @Nullable LinkageError failure) {}

  private static final Map<Compression, Loaded> LOADED = new ConcurrentHashMap<>();

  private Codecs() {}

  /** Loads a codec's library now, so that a missing one is reported before it is needed. */
  public static void requireAvailable(Compression compression) {
    if (compression != Compression.NONE) {
      codec(compression);
    }
  }

  private static Codec codec(Compression compression) {
    Loaded loaded = LOADED.computeIfAbsent(compression, Codecs::load);
    if (loaded.failure != null) {
      Throwable cause = Objects.requireNonNullElse(loaded.failure.getCause(), loaded.failure);
      String remedy =
          cause instanceof ClassNotFoundException
              ? "Add the dependency " + artifact(compression)
              : "Its native library is unpacked to java.io.tmpdir; set -Djava.io.tmpdir to a writable"
                  + " directory that is not mounted noexec";
      throw new MillraceException(
          ErrorCode.UNSUPPORTED_COMPRESSION,
          String.format(
              "Cannot load the %s codec (%s). %s",
              compression, cause.toString().replace('\n', ' '), remedy),
          loaded.failure);
    }
    return Objects.requireNonNull(loaded.codec);
  }

  private static Loaded load(Compression compression) {
    // The client's module cannot require these libraries, which are optional and may be unnamed.
    Module self = Codecs.class.getModule();
    self.addReads(ClassLoader.getSystemClassLoader().getUnnamedModule());
    ModuleLayer.boot().modules().forEach(self::addReads);
    try {
      Codec codec =
          switch (compression) {
            case GZIP -> new GzipCodec();
            case SNAPPY -> new SnappyCodec();
            case LZ4 -> new Lz4Codec();
            case ZSTD -> new ZstdCodec();
            case NONE -> throw new IllegalArgumentException("NONE has no codec");
          };
      compress(codec, new byte[1], 0, 1, new byte[1], 0); // Forces the library to load.
      return new Loaded(codec, null);
    } catch (LinkageError e) {
      return new Loaded(null, e);
    }
  }

  private static String artifact(Compression compression) {
    return switch (compression) {
      case SNAPPY -> "org.xerial.snappy:snappy-java";
      case LZ4 -> "at.yawk.lz4:lz4-java";
      case ZSTD -> "com.github.luben:zstd-jni";
      case NONE, GZIP -> "java.base";
    };
  }

  /**
   * Compresses into {@code target}, which has at least {@code length} bytes after {@code offset}.
   *
   * @return the compressed size, or -1 if it is not smaller than the input
   */
  static int compress(
      Compression compression, byte[] source, int from, int length, byte[] target, int offset) {
    return compress(codec(compression), source, from, length, target, offset);
  }

  private static int compress(
      Codec codec, byte[] source, int from, int length, byte[] target, int offset) {
    BoundedOutput out = new BoundedOutput(target, offset, offset + length - 1);
    try {
      codec.compress(source, from, length, out);
    } catch (IOException e) {
      throw new UncheckedIOException("Compression failed", e);
    }
    return out.overflowed() ? -1 : out.position() - offset;
  }

  /**
   * Returns the uncompressed records of a batch, which is {@code records} itself if it has no
   * codec.
   *
   * @throws InvalidBatchException if the data is invalid or expands to more than {@code maxBytes}
   */
  public static ByteBuffer decompress(BatchHeader header, ByteBuffer records, int maxBytes)
      throws InvalidBatchException {
    ByteBuffer result = tryDecompress(header, records, maxBytes);
    if (result == null) {
      throw unreadable(
          "the records exceed the limit of " + maxBytes + " bytes after decompression", null);
    }
    return result;
  }

  /** Like {@link #decompress}, but returns null if the records exceed the limit. */
  static @Nullable ByteBuffer tryDecompress(BatchHeader header, ByteBuffer records, int maxBytes)
      throws InvalidBatchException {
    Compression compression = header.compression();
    if (compression == Compression.NONE) {
      return records;
    }
    if (compression == null) {
      throw unreadable("unknown codec " + (header.attributes() & BatchHeader.CODEC_MASK), null);
    }
    Codec codec = codec(compression);
    int length = records.remaining();
    ByteBuffer heap =
        records.hasArray() ? records : ByteBuffer.allocate(length).put(records.duplicate()).flip();
    try {
      return codec.decompress(heap.array(), heap.arrayOffset() + heap.position(), length, maxBytes);
    } catch (IOException | RuntimeException e) {
      throw unreadable("invalid " + compression + " data: " + e.getMessage(), e);
    }
  }

  private static InvalidBatchException unreadable(String text, @Nullable Exception cause) {
    return new InvalidBatchException(ErrorCode.UNREADABLE_BATCH, text, cause);
  }
}
