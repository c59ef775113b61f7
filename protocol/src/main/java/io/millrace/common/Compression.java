package io.millrace.common;

import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * The compression codec of a record batch. Ids and formats are the same as in Kafka.
 *
 * <p>{@link #NONE} and {@link #GZIP} are always available. The others need {@code snappy-java},
 * {@code lz4-java} or {@code zstd-jni} on the classpath of both producers and consumers. Without
 * it, operations fail with {@link ErrorCode#UNSUPPORTED_COMPRESSION}.
 */
public enum Compression {
  NONE(0),
  GZIP(1),
  SNAPPY(2),
  LZ4(3),
  ZSTD(4);

  private static final Compression[] BY_ID = values();

  private final int id;

  Compression(int id) {
    this.id = id;
  }

  public int id() {
    return id;
  }

  /** Returns the codec with this id, or null if there is none. */
  public static @Nullable Compression of(int id) {
    return id >= 0 && id < BY_ID.length ? BY_ID[id] : null;
  }

  /**
   * Returns the codec with this name, ignoring case.
   *
   * @throws IllegalArgumentException if there is none
   */
  public static Compression of(String name) {
    for (Compression codec : BY_ID) {
      if (codec.name().equalsIgnoreCase(name)) {
        return codec;
      }
    }
    throw new IllegalArgumentException(
        "Unknown compression '" + name + "'; use one of none, gzip, snappy, lz4, zstd");
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
