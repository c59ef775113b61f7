package io.millrace.broker.monitor;

import static java.util.Objects.requireNonNull;

import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;

/**
 * A metric whose series come and go with topics and groups. Each scrape {@linkplain #add adds} the
 * current values and {@linkplain #publish publishes} them, which removes all other series. Unlike
 * Micrometer's {@code MultiGauge}, it supports counters and limits the number of series.
 *
 * <p>Not thread-safe.
 */
public final class SampledMetric {

  /** Bounds the memory, because clients can create any number of groups. */
  static final int MAX_SERIES = 2000;

  /** How values with equal tags are combined. All types but {@code COUNTER} are gauges. */
  public enum Type {
    SUM,
    MAX,
    MIN,
    COUNTER
  }

  private final MeterRegistry registry;
  private final String name;
  private final String help;
  private final Type type;
  private final Map<Tags, Double> pending = new HashMap<>();
  private final Map<Tags, Meter> meters = new HashMap<>();
  private volatile Map<Tags, Double> published = Map.of();

  SampledMetric(MeterRegistry registry, String name, String help, Type type) {
    this.registry = registry;
    this.name = name;
    this.help = help;
    this.type = type;
  }

  public void add(Tags tags, double value) {
    pending.merge(
        tags,
        value,
        switch (type) {
          case SUM, COUNTER -> Double::sum;
          case MAX -> Double::max;
          case MIN -> Double::min;
        });
  }

  /**
   * Replaces the series with those added since the last call. Above the limit, it keeps the ones
   * most likely to raise an alert: the smallest for {@code MIN}, and otherwise the largest.
   *
   * @return the number of series omitted
   */
  int publish() {
    Comparator<Map.Entry<Tags, Double>> ascending = Map.Entry.comparingByValue();
    published =
        pending.entrySet().stream()
            .sorted(type == Type.MIN ? ascending : ascending.reversed())
            .limit(MAX_SERIES)
            .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue));
    for (Tags tags : List.copyOf(meters.keySet())) {
      if (!published.containsKey(tags)) {
        registry.remove(requireNonNull(meters.remove(tags)));
      }
    }
    published.keySet().forEach(tags -> meters.computeIfAbsent(tags, this::register));
    int omitted = pending.size() - published.size();
    pending.clear();
    return omitted;
  }

  private Meter register(Tags tags) {
    ToDoubleFunction<SampledMetric> value = metric -> metric.published.getOrDefault(tags, 0.0);
    return type == Type.COUNTER
        ? FunctionCounter.builder(name, this, value).description(help).tags(tags).register(registry)
        : Gauge.builder(name, this, value).description(help).tags(tags).register(registry);
  }
}
