package io.millrace.tools.records;

import io.millrace.protocol.text.TextFiles;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.BitSet;
import org.jspecify.annotations.Nullable;

/**
 * The records of {@code produce} as lines of a text file, whichever program has saved it. A byte
 * order mark, carriage returns before the line feeds and blank lines at the end are not part of the
 * records. Not thread-safe.
 */
final class TextLines {

  /** How lines become records. */
  enum Mode {
    /** The user has chosen the delimiter, and every other byte is kept. */
    EXACT,
    /** A blank line before another line is an empty record. */
    TEXT,
    /** An empty line has no key separator, and is skipped. */
    KEYED,
    /** A line that has only spaces is skipped too. */
    JSON
  }

  private static final byte[] CARRIAGE_RETURN = {'\r'};

  private final DelimitedReader reader;
  private final Mode mode;
  private final BitSet skipped = new BitSet();
  private long lineNumber;

  /** The line after the blank ones that are being returned, or null. */
  private byte @Nullable [] ahead;

  TextLines(DelimitedReader reader, Mode mode) {
    this.reader = reader;
    this.mode = mode;
  }

  /**
   * Returns the next record, or null at the end.
   *
   * @throws IllegalArgumentException if its line is not UTF-8, or has a carriage return inside
   */
  byte @Nullable [] next() {
    if (mode == Mode.EXACT) {
      lineNumber++;
      return reader.next();
    }
    byte[] line = ahead == null ? nextNotBlank() : ahead;
    if (line == null) {
      return null;
    }
    while (++lineNumber < reader.lineNumber()) {
      if (mode == Mode.TEXT) {
        ahead = line;
        return new byte[0];
      }
      skipped.set(Math.toIntExact(lineNumber));
    }
    ahead = null;
    if (!TextFiles.isText(line)) {
      throw new IllegalArgumentException(
          "it " + TextFiles.NOT_TEXT + ", and to send bytes as they are, add --delimiter '\\n'");
    }
    if (DelimitedReader.indexOf(line, 0, line.length, CARRIAGE_RETURN) >= 0) {
      throw new IllegalArgumentException(
          "it has a carriage return inside; add --delimiter '\\r' if that ends the records, or --delimiter '\\n' if it is part of them");
    }
    return line;
  }

  private static boolean isSpaces(byte[] line, int length) {
    return line[0] <= ' ' && new String(line, 0, length, StandardCharsets.ISO_8859_1).isBlank();
  }

  private byte @Nullable [] nextNotBlank() {
    for (byte[] read = reader.next(); read != null; read = reader.next()) {
      byte[] line = reader.lineNumber() == 1 ? TextFiles.withoutByteOrderMark(read) : read;
      int length = line.length > 0 && line[line.length - 1] == '\r' ? line.length - 1 : line.length;
      if (length > 0 && !(mode == Mode.JSON && isSpaces(line, length))) {
        return length == line.length ? line : Arrays.copyOf(line, length);
      }
    }
    return null;
  }

  /** Returns the line of the last record, starting at 1. */
  long lineNumber() {
    return lineNumber;
  }

  /** Returns the line of a record. Both start at 1. */
  long lineOf(long record) {
    long line = record;
    for (int blank = skipped.nextSetBit(0);
        blank >= 0 && blank <= line;
        blank = skipped.nextSetBit(blank + 1)) {
      line++;
    }
    return line;
  }
}
