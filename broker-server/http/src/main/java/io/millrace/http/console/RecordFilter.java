package io.millrace.http.console;

import static java.util.Objects.requireNonNull;

import io.millrace.http.server.HttpException;
import io.millrace.http.server.Request;
import io.millrace.protocol.batch.RecordCursor;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The conditions of a search, all of which a record must meet. Null means any.
 *
 * @param key the exact key
 * @param value a part of the value
 * @param headerName the exact name of the header that contains {@code headerText}
 * @param headerText a part of a header's value, or of its name unless {@code headerName} is set
 */
record RecordFilter(
    @Nullable ByteBuffer key,
    @Nullable ByteBuffer value,
    @Nullable ByteBuffer headerName,
    @Nullable ByteBuffer headerText)
    implements Predicate<RecordCursor> {

  /**
   * Reads the parameters key, hex, value and header. The last is {@code text} or {@code name=text}.
   */
  static RecordFilter of(Request request) {
    String[] header = request.has("header") ? request.text("header").split("=", 2) : null;
    return new RecordFilter(
        request.has("key") ? key(request.text("key"), request.has("hex")) : null,
        request.has("value") ? utf8(request.text("value")) : null,
        header != null && header.length == 2 ? utf8(header[0].strip()) : null,
        header != null ? utf8(header[header.length - 1].strip()) : null);
  }

  static ByteBuffer key(String text, boolean hex) {
    String digits = text.replace(" ", "");
    if (hex && (digits.length() % 2 != 0 || !digits.matches("\\p{XDigit}*"))) {
      throw new HttpException(
          400,
          "The key '%s' is not hex. Use two digits for each byte, as in 00 ff".formatted(text));
    }
    return hex ? limited(HexFormat.of().parseHex(digits)) : utf8(text);
  }

  private static ByteBuffer utf8(String text) {
    return limited(text.getBytes(StandardCharsets.UTF_8));
  }

  private static ByteBuffer limited(byte[] term) {
    if (term.length > RecordApi.MAX_FIELD_BYTES) {
      throw new HttpException(
          400,
          "A search term has %s bytes, but the limit is %s. Search the output of: millrace consume"
              .formatted(term.length, RecordApi.MAX_FIELD_BYTES));
    }
    return ByteBuffer.wrap(term);
  }

  @Override
  public boolean test(RecordCursor record) {
    return (key == null || key.equals(record.key()))
        && (value == null || contains(record.value(), value))
        && (headerText == null || hasHeader(record));
  }

  private boolean hasHeader(RecordCursor record) {
    for (var each = record.headers(); each.next(); ) {
      boolean inValue = contains(each.value(), requireNonNull(headerText));
      if (headerName == null
          ? inValue || contains(each.name(), requireNonNull(headerText))
          : inValue && headerName.equals(each.name())) {
        return true;
      }
    }
    return false;
  }

  private static boolean contains(@Nullable ByteBuffer field, ByteBuffer part) {
    return field != null
        && ByteBufUtil.indexOf(Unpooled.wrappedBuffer(part), Unpooled.wrappedBuffer(field)) >= 0;
  }
}
