package io.millrace.client.internal.util;

import io.millrace.common.Header;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Copies the parts of a record, so that the application and the client share no array. */
public final class Copies {

  private Copies() {}

  public static List<Header> copyOf(List<Header> headers) {
    return headers.isEmpty()
        ? List.of()
        : headers.stream().map(header -> new Header(header.key(), copyOf(header.value()))).toList();
  }

  public static byte @Nullable [] copyOf(byte @Nullable [] bytes) {
    return bytes == null ? null : bytes.clone();
  }
}
