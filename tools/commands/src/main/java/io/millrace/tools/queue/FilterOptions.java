package io.millrace.tools.queue;

import io.millrace.client.admin.QueueSpec.Filter;
import io.millrace.tools.cli.UsageException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Option;

/** The options that give a queue's filters. */
final class FilterOptions {
  @Option(
      names = "--filter",
      paramLabel = "PATTERN",
      description = "Deliver only records whose key matches, such as order.*.created (repeatable).")
  private List<String> keyPatterns = List.of();

  @Option(
      names = "--filter-header",
      paramLabel = "NAME=PATTERN",
      description = "Deliver only records whose header matches (repeatable).")
  private List<String> headerFilters = List.of();

  /** Returns the given filters, and those existing ones whose key or header is not given. */
  List<Filter> appliedTo(List<Filter> existing) {
    Map<String, List<String>> patterns = new LinkedHashMap<>();
    if (!keyPatterns.isEmpty()) {
      patterns.put("", keyPatterns);
    }
    for (String filter : headerFilters) {
      String[] parts = filter.split("=", 2);
      if (parts.length < 2 || parts[0].isEmpty()) {
        throw new UsageException("--filter-header '%s' is not NAME=PATTERN", filter);
      }
      patterns.computeIfAbsent(parts[0], header -> new ArrayList<>()).add(parts[1]);
    }
    List<Filter> filters = new ArrayList<>(existing);
    filters.removeIf(each -> patterns.containsKey(each.header()));
    patterns.forEach((header, any) -> filters.add(new Filter(header, any)));
    return filters;
  }
}
