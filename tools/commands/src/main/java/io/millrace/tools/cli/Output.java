package io.millrace.tools.cli;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import io.millrace.inspect.Formats;
import java.io.PrintStream;
import java.lang.reflect.RecordComponent;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Prints a command's results as aligned tables, JSON or tab-separated values.
 *
 * <p>Field names are camelCase. They are used as JSON keys and converted to table headings: {@code
 * highWatermark} becomes "HIGH WATERMARK". A record is printed by the names of its components, so
 * the command line shows the same views that the web console serves.
 *
 * <p>The name also gives the unit. A number whose name ends in "Millis" is a duration, and one
 * whose name is "bytes" or ends in "Bytes" is a size. A table shows them as "5 min 12 s" and "1.5
 * MiB", whereas the formats for scripts keep the number. Print a point in time as an ISO 8601
 * string.
 */
public final class Output {
  /** The values of {@code --output}. */
  public enum Format {
    table,
    json,
    plain
  }

  /** A table. Cells are numbers, booleans, strings, lists of these, byte arrays, or null. */
  public record Rows(List<String> columns, List<List<Object>> lines) {
    public Rows(List<String> columns) {
      this(columns, new ArrayList<>());
    }

    public static Rows of(String... columns) {
      return new Rows(List.of(columns));
    }

    /** Builds a table from maps that have the same keys in the same order. */
    public static Rows from(List<Map<String, Object>> objects) {
      var rows = new Rows(objects.isEmpty() ? List.of() : List.copyOf(objects.get(0).keySet()));
      objects.forEach(object -> rows.add(object.values().toArray()));
      return rows;
    }

    /** Builds a table with a column for each component of the record type. */
    public static <R extends Record> Rows of(Class<R> type, List<R> records) {
      var rows = new Rows(Stream.of(type.getRecordComponents()).map(Output::nameOf).toList());
      records.forEach(record -> rows.add(fieldsOf(record).values().toArray()));
      return rows;
    }

    /** Returns a copy without the given column. */
    public Rows without(String column) {
      int index = columns.indexOf(column);
      return new Rows(
          without(columns, index), lines.stream().map(line -> without(line, index)).toList());
    }

    private static <T> List<T> without(List<T> cells, int index) {
      List<T> copy = new ArrayList<>(cells);
      copy.remove(index);
      return copy;
    }

    public Rows add(@Nullable Object... values) {
      if (values.length != columns.size()) {
        throw new IllegalArgumentException(
            values.length + " values for the columns " + columns + "; expected one per column");
      }
      lines.add(Arrays.asList(values));
      return this;
    }
  }

  /**
   * Prints rows that may not fit in memory together. The formats for scripts print each row at
   * once. A table must wait for its column widths, so it keeps the part of each byte array that it
   * shows.
   */
  public final class RowPrinter {
    private final Rows tableRows;
    private long count;

    private RowPrinter(List<String> columns) {
      tableRows = new Rows(columns);
    }

    /** Adds a row with one value for each column. */
    public void add(List<Object> values) {
      switch (format) {
        case table -> tableRows.add(values.stream().map(Output::abbreviated).toArray());
        case plain -> out.println(String.join("\t", values.stream().map(Output::text).toList()));
        case json -> {
          out.print(count == 0 ? "[\n" : ",\n");
          out.print(toJson(JSON, object(tableRows.columns(), values)).indent(2).stripTrailing());
        }
      }
      count++;
    }

    /** Completes the output and returns the number of rows. */
    public long finish() {
      if (format == Format.table) {
        table(tableRows);
      } else if (format == Format.json) {
        out.println(count == 0 ? "[]" : "\n]");
      }
      out.flush();
      return count;
    }
  }

  /** The suffix of a JSON field name whose value is encoded in Base64. */
  public static final String BASE64 = "Base64";

  private static final Gson JSON =
      new GsonBuilder().disableHtmlEscaping().serializeNulls().setPrettyPrinting().create();
  private static final Gson JSON_LINE =
      new GsonBuilder().disableHtmlEscaping().serializeNulls().create();

  /**
   * Control characters are escaped, so that a cell cannot break the layout or control the terminal.
   */
  private static final Pattern CONTROL_CHARACTER = Pattern.compile("\\p{Cc}");

  private static final Pattern CONTROL_IN_MESSAGE = Pattern.compile("[\\p{Cc}&&[^\\n\\t]]");

  /** A benchmark's measurement below this keeps its digits, so that runs can be compared. */
  private static final double MAX_PRECISE_MILLIS = 10_000;

  /** A table shows the beginning of a byte array, and a script gets all of it. */
  private static final int MAX_CELL_BYTES = 80;

  private final Format format;
  private final PrintStream out;

  public Output(Format format, PrintStream out) {
    this.format = format;
    this.out = out;
  }

  public Format format() {
    return format;
  }

  /** Returns whether the output is meant for a person rather than a script. */
  public boolean isTable() {
    return format == Format.table;
  }

  /** Prints a table. In JSON it is an array of objects. */
  public void rows(Rows rows) {
    RowPrinter printer = rowPrinter(rows.columns());
    rows.lines().forEach(printer::add);
    printer.finish();
  }

  /** Starts a table whose rows are added one at a time. */
  public RowPrinter rowPrinter(List<String> columns) {
    return new RowPrinter(columns);
  }

  /** Prints named values, which may be {@link Rows}. In JSON they form one object. */
  public void fields(Map<String, Object> fields) {
    switch (format) {
      case json -> {
        var object = new LinkedHashMap<String, Object>();
        fields.forEach(
            (name, value) -> object.put(name, value instanceof Rows rows ? objects(rows) : value));
        out.println(toJson(JSON, object));
      }
      case plain ->
          fields.forEach(
              (name, value) -> {
                if (value instanceof Rows rows) {
                  rows(rows);
                } else {
                  out.println(name + "\t" + text(value));
                }
              });
      case table -> fieldTable(fields);
    }
    out.flush();
  }

  /** Prints a message in table format only, so that scripts never see it. */
  public void message(String text) {
    if (format == Format.table) {
      out.println(printable(text));
      out.flush();
    }
  }

  /**
   * Returns the components of a public record by name, in a mutable map. A duration becomes
   * milliseconds, and its name ends in "Millis".
   */
  public static Map<String, Object> fieldsOf(Record record) {
    Map<String, Object> fields = new LinkedHashMap<>();
    for (RecordComponent component : record.getClass().getRecordComponents()) {
      try {
        Object value = component.getAccessor().invoke(record);
        fields.put(nameOf(component), value instanceof Duration time ? time.toMillis() : value);
      } catch (ReflectiveOperationException e) {
        throw new IllegalStateException("cannot print " + component, e);
      }
    }
    return fields;
  }

  private static String nameOf(RecordComponent component) {
    return component.getName() + (component.getType() == Duration.class ? "Millis" : "");
  }

  /** Returns the cell for a point in time. It is null for a negative time, which means "none". */
  public static @Nullable String time(long epochMillis) {
    return epochMillis < 0 ? null : Instant.ofEpochMilli(epochMillis).toString();
  }

  /** Formats an object as a single line of JSON. */
  public static String jsonLine(Map<String, Object> object) {
    return toJson(JSON_LINE, object);
  }

  /** Also escapes the control characters above the space, which Gson leaves as they are. */
  public static String toJson(Gson gson, Object value) {
    return CONTROL_IN_MESSAGE
        .matcher(gson.toJson(value))
        .replaceAll(control -> String.format("\\\\u%04x", (int) control.group().charAt(0)));
  }

  /**
   * Adds bytes or null to a JSON object without loss. Valid UTF-8 becomes a string. Other bytes are
   * written in Base64, and the name gets the suffix {@link #BASE64}.
   */
  public static void putBytes(
      BiConsumer<String, String> object, String name, byte @Nullable [] bytes) {
    String text = bytes == null ? null : PrintableBytes.utf8OrNull(bytes);
    if (bytes != null && text == null) {
      object.accept(name + BASE64, Base64.getEncoder().encodeToString(bytes));
    } else {
      object.accept(name, text);
    }
  }

  private void fieldTable(Map<String, Object> fields) {
    int width =
        fields.entrySet().stream()
            .filter(field -> !(field.getValue() instanceof Rows))
            .mapToInt(field -> words(field.getKey()).length())
            .max()
            .orElse(0);
    boolean any = false;
    for (var field : fields.entrySet()) {
      if (field.getValue() instanceof Rows rows) {
        if (rows.lines().isEmpty()) {
          continue;
        }
        if (any) {
          out.println();
        }
        rows(rows);
      } else {
        String value = readable(field.getKey(), abbreviated(field.getValue()));
        out.println(pad(words(field.getKey()), width, false) + "  " + value);
      }
      any = true;
    }
  }

  private void table(Rows rows) {
    int columns = rows.columns().size();
    int[] widths = new int[columns];
    boolean[] numeric = new boolean[columns];
    for (int i = 0; i < columns; i++) {
      widths[i] = heading(rows, i).length();
      numeric[i] = !rows.lines().isEmpty();
      for (List<Object> line : rows.lines()) {
        widths[i] = Math.max(widths[i], readable(rows.columns().get(i), line.get(i)).length());
        numeric[i] &= line.get(i) instanceof Number || line.get(i) == null;
      }
    }
    var line = new ArrayList<String>();
    for (int i = 0; i < columns; i++) {
      line.add(pad(heading(rows, i), widths[i], numeric[i]));
    }
    out.println(String.join("  ", line).stripTrailing());
    for (List<Object> values : rows.lines()) {
      line.clear();
      for (int i = 0; i < columns; i++) {
        line.add(pad(readable(rows.columns().get(i), values.get(i)), widths[i], numeric[i]));
      }
      out.println(String.join("  ", line).stripTrailing());
    }
  }

  private static List<Map<String, Object>> objects(Rows rows) {
    return rows.lines().stream().map(values -> object(rows.columns(), values)).toList();
  }

  private static Map<String, Object> object(List<String> columns, List<Object> values) {
    var object = new LinkedHashMap<String, Object>();
    for (int i = 0; i < values.size(); i++) {
      if (values.get(i) instanceof byte[] bytes) {
        putBytes(object::put, columns.get(i), bytes);
      } else {
        object.put(columns.get(i), values.get(i));
      }
    }
    return object;
  }

  private static String heading(Rows rows, int column) {
    return words(rows.columns().get(column)).toUpperCase(Locale.ROOT);
  }

  /** Returns the label of a field in a table, where a duration carries its own unit. */
  private static String words(String camelCase) {
    return camelCase
        .replaceFirst("^(lag|retention|segment)Millis$", "$1Time") // These also come as amounts.
        .replaceFirst("Millis$", "")
        .replaceAll("(?<=[a-z0-9])(?=[A-Z])", " ")
        .toLowerCase(Locale.ROOT);
  }

  private static Object abbreviated(Object cell) {
    return cell instanceof byte[] bytes ? PrintableBytes.format(bytes, MAX_CELL_BYTES) : cell;
  }

  private static String readable(String name, Object value) {
    if (value instanceof Number millis && name.endsWith("Millis")) {
      return duration(millis);
    }
    if (value instanceof Number bytes && (name.equals("bytes") || name.endsWith("Bytes"))) {
      return Formats.bytes(bytes.doubleValue());
    }
    return text(value);
  }

  private static String duration(Number millis) {
    if (millis instanceof Double measured && measured < MAX_PRECISE_MILLIS) {
      return text(measured) + " ms";
    }
    return Formats.millis(millis.longValue()).replaceFirst(" 0 (min|s)$", "");
  }

  private static String text(Object value) {
    if (value == null) {
      return "-";
    }
    if (value instanceof byte[] bytes) {
      String text = PrintableBytes.utf8OrNull(bytes);
      return text == null ? PrintableBytes.format(bytes, bytes.length) : text(text);
    }
    if (value instanceof List<?> list) {
      return String.join(",", list.stream().map(Output::text).toList());
    }
    if (value instanceof Double || value instanceof Float) {
      return String.format(Locale.ROOT, "%.2f", ((Number) value).doubleValue());
    }
    return CONTROL_CHARACTER.matcher(value.toString()).replaceAll(Output::escaped);
  }

  /**
   * Escapes the control characters of a message, which may quote a record, but keeps its layout.
   */
  public static String printable(String message) {
    return CONTROL_IN_MESSAGE.matcher(message).replaceAll(Output::escaped);
  }

  private static String escaped(MatchResult control) {
    char c = control.group().charAt(0);
    return switch (c) {
      case '\n' -> "\\\\n";
      case '\r' -> "\\\\r";
      case '\t' -> "\\\\t";
      default -> String.format("\\\\x%02x", (int) c);
    };
  }

  private static String pad(String text, int width, boolean right) {
    String padding = " ".repeat(Math.max(0, width - text.length()));
    return right ? padding + text : text + padding;
  }
}
