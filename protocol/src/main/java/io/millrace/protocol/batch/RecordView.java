package io.millrace.protocol.batch;

import io.millrace.common.Header;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A decoded record. Key and value may be null, and the caller owns the arrays.
 *
 * @param timestamp epoch milliseconds, or -1 for none
 */
public record RecordView(
    long offset,
    long timestamp,
    byte @Nullable [] key,
    byte @Nullable [] value,
    List<Header> headers) {

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof RecordView that
        && offset == that.offset
        && timestamp == that.timestamp
        && Arrays.equals(key, that.key)
        && Arrays.equals(value, that.value)
        && headers.equals(that.headers);
  }

  @Override
  public int hashCode() {
    return Long.hashCode(offset) * 31 + Arrays.hashCode(value);
  }

  @Override
  public String toString() {
    return "offset=%s timestamp=%s key=%s value=%s headers=%s"
        .formatted(offset, timestamp, describe(key), describe(value), headers);
  }

  private static String describe(byte @Nullable [] bytes) {
    return bytes == null ? "null" : bytes.length + " bytes";
  }
}
