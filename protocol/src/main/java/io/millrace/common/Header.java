package io.millrace.common;

import java.util.Arrays;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * A key-value pair attached to a record. A record may have several headers with the same key.
 *
 * @param key not null; encoded as UTF-8
 * @param value may be null; the array is not copied
 */
public record Header(String key, byte @Nullable [] value) {

  // The compact form would lose the annotation of the value, when compiled by JDK 17.
  public Header(String key, byte @Nullable [] value) {
    this.key = Objects.requireNonNull(key, "header key");
    this.value = value;
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof Header that && key.equals(that.key) && Arrays.equals(value, that.value);
  }

  @Override
  public int hashCode() {
    return 31 * key.hashCode() + Arrays.hashCode(value);
  }

  @Override
  public String toString() {
    return key + "=" + (value == null ? "null" : value.length + " bytes");
  }
}
