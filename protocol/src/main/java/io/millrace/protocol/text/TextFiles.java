package io.millrace.protocol.text;

import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Properties;

/**
 * Reads the text that users write: settings, secrets, certificates and lines of records. It is
 * UTF-8, with or without a byte order mark. Thread-safe.
 */
public final class TextFiles {

  private static final byte[] BYTE_ORDER_MARK = {(byte) 0xEF, (byte) 0xBB, (byte) 0xBF};

  /** Says what is wrong with bytes that fail {@link #isText}. */
  public static final String NOT_TEXT =
      "is not UTF-8 text; if its encoding is UTF-16 or Latin-1, save it as UTF-8";

  private TextFiles() {}

  /** Returns the text of a file. The exception names a file that has another encoding. */
  public static String read(Path file) throws IOException {
    return decode(Files.readAllBytes(file), file);
  }

  /** Like {@link #read}, for the bytes of another source, which the exception names. */
  public static String decode(byte[] bytes, Object source) throws IOException {
    if (!isText(bytes)) {
      throw new IOException(source + " " + NOT_TEXT);
    }
    return new String(withoutByteOrderMark(bytes), StandardCharsets.UTF_8);
  }

  /** Reads a file in the format of {@link Properties}. */
  public static Properties readProperties(Path file) throws IOException {
    var properties = new Properties();
    properties.load(new StringReader(read(file)));
    return properties;
  }

  /**
   * Returns whether bytes are UTF-8. UTF-16 can pass for that, but then begins with a zero byte.
   */
  public static boolean isText(byte[] bytes) {
    return UnsafeByteOperations.unsafeWrap(bytes).isValidUtf8()
        && (bytes.length < 2 || (bytes[0] != 0 && bytes[1] != 0));
  }

  /** Returns the same array unless it starts with a byte order mark. */
  public static byte[] withoutByteOrderMark(byte[] bytes) {
    int length = BYTE_ORDER_MARK.length;
    return bytes.length >= length && Arrays.equals(bytes, 0, length, BYTE_ORDER_MARK, 0, length)
        ? Arrays.copyOfRange(bytes, length, bytes.length)
        : bytes;
  }
}
