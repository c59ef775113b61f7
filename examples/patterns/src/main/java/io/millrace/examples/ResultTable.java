package io.millrace.examples;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Formats records of one type, with a column for each component. */
final class ResultTable {

  private final JsonNode rows;

  ResultTable(List<? extends Record> records) {
    rows = new ObjectMapper().valueToTree(records);
  }

  String json() {
    return rows.toPrettyString();
  }

  String text() {
    List<StringBuilder> lines = Stream.generate(StringBuilder::new).limit(rows.size() + 1).toList();
    rows.path(0).fieldNames().forEachRemaining(column -> appendColumn(lines, column));
    return lines.stream()
        .map(line -> line.toString().stripTrailing())
        .collect(Collectors.joining("\n"));
  }

  private void appendColumn(List<StringBuilder> lines, String column) {
    List<String> cells = new ArrayList<>();
    cells.add(column.replaceAll("(?=[A-Z])", " ").toUpperCase(Locale.ROOT));
    rows.forEach(row -> cells.add(format(row.get(column))));
    int width = cells.stream().mapToInt(String::length).max().orElseThrow();
    String layout = (rows.get(0).get(column).isNumber() ? "%" : "%-") + width + "s  ";
    for (int i = 0; i < lines.size(); i++) {
      lines.get(i).append(layout.formatted(cells.get(i)));
    }
  }

  private static String format(JsonNode value) {
    if (value.isNumber()) {
      String layout = value.isIntegralNumber() ? "%,d" : "%,.1f";
      return String.format(Locale.ROOT, layout, value.numberValue());
    }
    return value.isTextual() ? value.asText() : value.toString();
  }
}
