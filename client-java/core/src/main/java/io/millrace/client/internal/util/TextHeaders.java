package io.millrace.client.internal.util;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Reads and writes record headers whose values are UTF-8 text. */
public final class TextHeaders {

  private TextHeaders() {}

  /** Returns the headers without those that have steered a delivery. */
  public static List<Header> forwardable(List<Header> headers) {
    return any(headers, TextHeaders::steers)
        ? headers.stream().filter(header -> !steers(header)).toList()
        : headers;
  }

  private static boolean steers(Header header) {
    return QueueHeaders.STEERING.contains(header.key());
  }

  /** Adds a header, unless the value is null. */
  public static void add(List<Header> headers, String name, @Nullable Object value) {
    if (value != null) {
      headers.add(new Header(name, value.toString().getBytes(UTF_8)));
    }
  }

  /** Returns the value of the last header with this name, or null. */
  public static @Nullable String text(List<Header> headers, String name) {
    for (int i = headers.size() - 1; i >= 0; i--) {
      if (headers.get(i).key().equals(name)) {
        byte[] value = headers.get(i).value();
        return value == null ? null : new String(value, UTF_8);
      }
    }
    return null;
  }

  /** Returns a decimal header value, or null if it is missing or malformed. */
  public static @Nullable Long number(List<Header> headers, String name) {
    String text = text(headers, name);
    try {
      return text == null ? null : Long.valueOf(text);
    } catch (NumberFormatException e) {
      return null;
    }
  }

  /** Returns whether a header matches. It runs for every record, so it avoids a stream. */
  public static boolean any(List<Header> headers, Predicate<Header> test) {
    for (int i = 0; i < headers.size(); i++) {
      if (headers.get(i) != null && test.test(headers.get(i))) {
        return true;
      }
    }
    return false;
  }
}
