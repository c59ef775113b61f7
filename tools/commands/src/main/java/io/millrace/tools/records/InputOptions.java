package io.millrace.tools.records;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Header;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import java.io.InputStream;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options that tell {@code produce} how to turn its input into records. */
final class InputOptions {
  /** A JSON escape takes up to six characters per byte. */
  private static final int JSON_EXPANSION = 6;

  enum Format {
    text,
    json
  }

  @Option(
      names = "--format",
      paramLabel = "FORMAT",
      description = "text, or json as written by consume --format json. Default: text")
  private Format format = Format.text;

  @Option(
      names = "--delimiter",
      paramLabel = "TEXT",
      description =
          "Delimiter between records; may contain \\t \\n \\r \\0. With it, all other bytes are sent as they are. Default: the lines of UTF-8 text")
  private String delimiter;

  @Option(names = "--whole-file", description = "Send the entire input as one record.")
  private boolean wholeFile;

  @Option(
      names = "--key-separator",
      paramLabel = "TEXT",
      description = "Separator between key and value, such as '\\t'. Default: no keys")
  private String keySeparator;

  @Option(
      names = {"-k", "--key"},
      paramLabel = "KEY",
      description = "Use this key for all records.")
  private String key;

  @Option(
      names = "--null",
      paramLabel = "TEXT",
      description = "Send a key or value that equals this text as null, as in a tombstone.")
  private String nullMarker;

  @Option(names = "--header", paramLabel = "KEY=VALUE", description = "Add a header (repeatable).")
  private List<String> headers = List.of();

  DelimitedReader reader(InputStream in) {
    int maxBytes = ProducerOptions.MAX_RECORD_BYTES * (format == Format.json ? JSON_EXPANSION : 1);
    byte[] bytes = unescaped(Objects.requireNonNullElse(delimiter, "\n"));
    return new DelimitedReader(in, wholeFile ? null : bytes, maxBytes);
  }

  TextLines.Mode mode() {
    if (wholeFile || delimiter != null) {
      return TextLines.Mode.EXACT;
    }
    if (format == Format.json) {
      return TextLines.Mode.JSON;
    }
    return keySeparator == null ? TextLines.Mode.TEXT : TextLines.Mode.KEYED;
  }

  /**
   * Returns a parser for lines, which throws {@link IllegalArgumentException} for a malformed one.
   *
   * @throws UsageException if the options are invalid
   */
  Function<byte[], ProducerRecord<byte[], byte[]>> parser(
      String topic, @Nullable Integer partition) {
    validate();
    List<Header> added = headers.stream().map(InputOptions::parseHeader).toList();
    if (format == Format.json) {
      return line -> {
        var record = JsonRecords.parse(line, topic, partition);
        return new ProducerRecord<>(
            record.topic(),
            record.partition(),
            record.key(),
            record.value(),
            Stream.concat(record.headers().stream(), added.stream()).toList(),
            record.timestampMillis());
      };
    }
    byte[] marker = bytes(nullMarker);
    UnaryOperator<byte[]> orNull = bytes -> Arrays.equals(bytes, marker) ? null : bytes;
    if (keySeparator == null) {
      return line ->
          new ProducerRecord<>(topic, partition, bytes(key), orNull.apply(line), added, null);
    }
    byte[] separator = unescaped(keySeparator);
    return line -> {
      int index = DelimitedReader.indexOf(line, 0, line.length, separator);
      if (index < 0) {
        throw new IllegalArgumentException("no --key-separator '" + keySeparator + "' found");
      }
      byte[] lineKey = orNull.apply(Arrays.copyOf(line, index));
      byte[] value = orNull.apply(Arrays.copyOfRange(line, index + separator.length, line.length));
      return new ProducerRecord<>(topic, partition, lineKey, value, added, null);
    };
  }

  private void validate() {
    if ("".equals(keySeparator) || "".equals(delimiter)) {
      throw new UsageException("--key-separator and --delimiter must not be empty");
    }
    if (wholeFile && delimiter != null) {
      throw new UsageException("--whole-file and --delimiter are mutually exclusive");
    }
    if (key != null && keySeparator != null) {
      throw new UsageException("--key and --key-separator are mutually exclusive");
    }
    if (format == Format.json && (key != null || keySeparator != null || nullMarker != null)) {
      throw new UsageException("--key, --key-separator and --null require --format text");
    }
  }

  private static Header parseHeader(String text) {
    int equals = text.indexOf('=');
    if (equals < 1) {
      throw new UsageException("--header '%s' is not KEY=VALUE", text);
    }
    return new Header(text.substring(0, equals), bytes(text.substring(equals + 1)));
  }

  private static byte[] unescaped(String text) {
    return requireNonNull(bytes(Quantities.unescaped(text)));
  }

  private static byte @Nullable [] bytes(String text) {
    return text == null ? null : text.getBytes(UTF_8);
  }
}
