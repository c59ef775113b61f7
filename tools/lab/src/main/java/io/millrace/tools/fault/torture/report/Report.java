package io.millrace.tools.fault.torture.report;

import io.millrace.inspect.Formats;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The result of a torture run or a simulation.
 *
 * @param violations examples of each broken guarantee. The run passed if there are none.
 */
public record Report(
    Instant start,
    double seconds,
    List<History.Operation> operations,
    List<History.Band> faults,
    List<String> violations) {

  private static final String PAGE =
      """
      <!DOCTYPE html>
      <html lang="en"><meta charset="utf-8"><title>Millrace fault report</title>
      <style>
        body { font: 15px sans-serif; max-width: 1000px; margin: 2em auto }
        td, th { padding: 2px 12px; text-align: right }
        pre { white-space: pre-wrap }
      </style>
      <h1 style="color: %s">%s</h1>
      <p><code>%s</code></p>
      <pre>%s</pre>
      %s
      <p>Operations may fail during a fault. Fenced commits, late ends and expired reads must
      always fail.</p>
      <table>
      <tr><th>operation<th>invoked<th>ok<th>fail<th>unknown<th>slowest
      %s</table>
      </html>
      """;

  public String verdict() {
    return String.format(
        Locale.ROOT,
        "%s: %,d operations and %d faults in %.0f s",
        violations.isEmpty() ? "ok" : "VIOLATED",
        operations.size(),
        faults.size(),
        seconds);
  }

  /** Writes a page that needs no other file and no script. */
  public void writeHtml(Path file, String title) throws IOException {
    var byName =
        operations.stream()
            .collect(
                Collectors.groupingBy(History.Operation::name, TreeMap::new, Collectors.toList()));
    String chart = Timeline.svg(seconds, byName.getOrDefault(History.PRODUCE, List.of()), faults);
    String rows = byName.values().stream().map(Report::row).collect(Collectors.joining());
    String color = violations.isEmpty() ? "green" : "firebrick";
    Files.writeString(
        file,
        PAGE.formatted(
            color, verdict(), escape(title), escape(String.join("\n", violations)), chart, rows));
  }

  private static String row(List<History.Operation> operations) {
    var row = new StringBuilder("<tr><td>" + operations.get(0).name() + "<td>" + operations.size());
    for (History.Status status : History.Status.values()) {
      row.append("<td>").append(operations.stream().filter(op -> op.status() == status).count());
    }
    long slowest = operations.stream().mapToLong(History.Operation::millis).max().orElseThrow();
    return row + "<td>" + Formats.millis(slowest) + "\n";
  }

  private static String escape(String text) {
    return text.replace("&", "&amp;").replace("<", "&lt;");
  }

  /** Writes one tab-separated line per operation: invocation, duration, status, name, details. */
  public void writeHistory(Path file) throws IOException {
    try (var out = Files.newBufferedWriter(file)) {
      for (History.Operation op : operations) {
        Instant invoked = start.plusMillis(Math.round(op.invoked() * 1000));
        String details = op.details().replaceAll("\\s+", " ");
        out.write(
            "%s\t%s ms\t%s\t%s\t%s\n"
                .formatted(invoked, op.millis(), op.status(), op.name(), details));
      }
    }
  }
}
