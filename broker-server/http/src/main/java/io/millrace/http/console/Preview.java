package io.millrace.http.console;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.util.HexFormat;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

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
  static @Nullable Preview of(@Nullable ByteBuffer bytes, int maxBytes) {
    if (bytes == null) {
      return null;
    }
    int length = Math.min(bytes.remaining(), maxBytes);
    boolean truncated = length < bytes.remaining();
    byte[] shown = new byte[length];
    bytes.get(bytes.position(), shown);
    CharBuffer chars = CharBuffer.allocate(length);
    // A character that the truncation splits is dropped, and does not count as malformed.
    boolean malformed =
        UTF_8.newDecoder().decode(ByteBuffer.wrap(shown), chars, !truncated).isError();
    String text = chars.flip().toString();
    if (malformed || UNPRINTABLE.matcher(text).find()) {
      return new Preview(
          HexFormat.ofDelimiter(" ").formatHex(shown), true, truncated, bytes.remaining());
    }
    return new Preview(text, false, truncated, bytes.remaining());
  }
}
