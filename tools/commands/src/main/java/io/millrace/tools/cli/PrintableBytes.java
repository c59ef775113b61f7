package io.millrace.tools.cli;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import org.jspecify.annotations.Nullable;

/** Formats arbitrary bytes so that they cannot break a line or control a terminal. */
public final class PrintableBytes {
  private PrintableBytes() {}

  /** Returns the first {@code maxBytes} as quoted text if they are UTF-8, otherwise in hex. */
  public static String format(byte @Nullable [] bytes, int maxBytes) {
    if (bytes == null) {
      return "null";
    }
    int shown = Math.min(bytes.length, maxBytes);
    boolean complete = shown == bytes.length;
    String suffix = complete ? "" : ".. (" + bytes.length + " bytes)";
    CharBuffer chars = CharBuffer.allocate(shown);
    ByteBuffer input = ByteBuffer.wrap(bytes, 0, shown);
    if (StandardCharsets.UTF_8.newDecoder().decode(input, chars, complete).isError()) {
      return "0x" + HexFormat.of().formatHex(bytes, 0, shown) + suffix;
    }
    var text = new StringBuilder("'");
    chars.flip().chars().forEach(c -> text.append(escape((char) c)));
    return text + "'" + suffix;
  }

  /** Returns the bytes as text, or null if they are not valid UTF-8. */
  public static @Nullable String utf8OrNull(byte[] bytes) {
    try {
      return StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
    } catch (CharacterCodingException notText) {
      return null;
    }
  }

  private static String escape(char c) {
    boolean invisible = Character.isISOControl(c) || Character.getType(c) == Character.FORMAT;
    return switch (c) {
      case '\n' -> "\\n";
      case '\r' -> "\\r";
      case '\t' -> "\\t";
      case '\\', '\'' -> "\\" + c;
      default -> invisible ? String.format("\\u%04x", (int) c) : String.valueOf(c);
    };
  }
}
