package io.millrace.tools.records;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.common.Header;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import java.io.IOException;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;
import java.util.function.Function;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Prints records in the format selected by {@code consume --format}. */
final class RecordFormat {
  private static final Pattern TOKEN = Pattern.compile("%.?|[^%]+", Pattern.DOTALL);

  /** A literal, or a field of the record. Returns null for a null key or value. */
  private interface Part extends Function<ConsumerRecord<byte[], byte[]>, byte[]> {}

  private final List<Part> parts = new ArrayList<>();
  private final String nullMarker;
  private final boolean json;
  private boolean escapes;

  /**
   * Parses a format. All arguments but {@code nullMarker} may contain escapes such as {@code \t}.
   *
   * @throws UsageException if the format is invalid
   */
  RecordFormat(String format, String keySeparator, String delimiter, String nullMarker) {
    this.nullMarker = nullMarker;
    json = format.equals("json");
    switch (format) {
      case "value" -> parts.add(ConsumerRecord::value);
      case "key-value" -> parts.addAll(List.of(field("%k"), literal(keySeparator), field("%v")));
      case "json" -> {}
      default -> parseTemplate(format);
    }
    parts.add(literal(delimiter));
  }

  /** Prints a record. The delivery count is null unless the record comes from a queue. */
  void write(
      ConsumerRecord<byte[], byte[]> record, @Nullable Integer deliveryCount, OutputStream out)
      throws IOException {
    if (json) {
      out.write(JsonRecords.format(record, deliveryCount));
    }
    for (Part part : parts) {
      byte[] bytes = part.apply(record);
      byte[] text = bytes == null ? bytes(nullMarker) : bytes;
      out.write(escapes ? bytes(Output.printable(new String(text, UTF_8))) : text);
    }
  }

  /** Keeps records from controlling a terminal. A file or a pipe gets their exact bytes. */
  void escapeControlCharacters() {
    escapes = true;
  }

  private void parseTemplate(String template) {
    if (!template.contains("%")) {
      throw new UsageException(
          "--format '%s' is not value, key-value, json or a template", template);
    }
    for (String token : TOKEN.matcher(template).results().map(MatchResult::group).toList()) {
      parts.add(token.startsWith("%") ? field(token) : literal(token));
    }
  }

  private Part field(String placeholder) {
    return switch (placeholder) {
      case "%k" -> ConsumerRecord::key;
      case "%v" -> ConsumerRecord::value;
      case "%o" -> record -> bytes(record.offset());
      case "%p" -> record -> bytes(record.partition());
      case "%t" -> record -> bytes(record.timestampMillis());
      case "%T" -> record -> bytes(record.topic());
      case "%h" -> record -> bytes(format(record.storedHeaders()));
      case "%%" -> literal("%");
      default ->
          throw new UsageException(
              "unknown placeholder '" + placeholder + "'; use %k %v %o %p %t %T %h or %%");
    };
  }

  private String format(List<Header> headers) {
    var text = new StringJoiner(",");
    for (Header header : headers) {
      String value = header.value() == null ? nullMarker : new String(header.value(), UTF_8);
      text.add(header.key() + "=" + value);
    }
    return text.toString();
  }

  private static Part literal(String text) {
    byte[] bytes = bytes(Quantities.unescaped(text));
    return record -> bytes;
  }

  private static byte[] bytes(Object value) {
    return value.toString().getBytes(UTF_8);
  }
}
