package io.millrace.http.console;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.util.HexFormat;
import java.util.regex.Pattern;

/**
 * The displayable beginning of a key, value or header.
 *
 * @param binary whether {@code text} is a hex dump, because the bytes are not printable UTF-8
 * @param size the full size in bytes
 */
record Preview(String text, boolean binary, boolean truncated, int size) {

  /** Control characters, and the directional overrides that make text look like other text. */
  private static final Pattern UNPRINTABLE =
      Pattern.compile("[\\p{Cc}\\u202a-\\u202e\\u2066-\\u2069&&[^\\t\\r\\n]]");

  /** Returns null for null. */
  static Preview of(byte[] bytes, int maxBytes) {
    if (bytes == null) {
      return null;
    }
    int length = Math.min(bytes.length, maxBytes);
    boolean truncated = length < bytes.length;
    CharBuffer chars = CharBuffer.allocate(length);
    // A character that the truncation splits is dropped, and does not count as malformed.
    boolean malformed =
        UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes, 0, length), chars, !truncated).isError();
    String text = chars.flip().toString();
    if (malformed || UNPRINTABLE.matcher(text).find()) {
      return new Preview(
          HexFormat.ofDelimiter(" ").formatHex(bytes, 0, length), true, truncated, bytes.length);
    }
    return new Preview(text, false, truncated, bytes.length);
  }

  static Preview ofText(String text, int maxBytes) {
    return text == null ? null : of(text.getBytes(UTF_8), maxBytes);
  }
}
