package io.millrace.cluster.upgrade;

import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** Lists metrics by the names that Prometheus sees. */
final class MetricNames {
  private static final Pattern TYPE = Pattern.compile("(?m)^# TYPE (\\w+) (\\w+)");
  private static final Pattern SERIES = Pattern.compile("(?m)^(\\w+)(\\{.*})");
  private static final Pattern LABEL = Pattern.compile("[{,](\\w+)=\"");
  private static final Pattern QUOTED_NAME = Pattern.compile("`(millrace_\\w+)`");

  private MetricNames() {}

  /** Returns each metric of a scrape with its type, and each of its labels. */
  static List<Feature> in(String scrape) {
    List<Feature> features = new ArrayList<>();
    for (var type : TYPE.matcher(scrape).results().toList()) {
      features.add(new Feature(type.group(1), type.group(2)));
    }
    for (var series : SERIES.matcher(scrape).results().toList()) {
      String name = series.group(1).replaceFirst("(?<=_seconds)_(bucket|count|sum)$", "");
      for (var label : LABEL.matcher(series.group(2)).results().toList()) {
        features.add(Feature.of(name + "{" + label.group(1) + "}"));
      }
    }
    // These are Micrometer's, and depend on the garbage collector and the operating system.
    features.removeIf(feature -> feature.name().matches("millrace_(jvm|process)_.*"));
    return features;
  }

  /** Returns the metrics in the tables of the manual. */
  static List<String> documented() throws IOException {
    List<String> names = new ArrayList<>();
    for (String page : List.of("docs/reference/metrics.md", "docs/guides/outbox.md")) {
      Files.readAllLines(Listing.ROOT.resolve(page)).stream()
          .filter(line -> line.startsWith("| `millrace_"))
          .flatMap(row -> QUOTED_NAME.matcher(row).results())
          .forEach(name -> names.add(name.group(1)));
    }
    return names;
  }
}
