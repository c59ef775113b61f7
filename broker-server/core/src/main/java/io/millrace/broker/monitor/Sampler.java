package io.millrace.broker.monitor;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.common.Meters;
import java.util.ArrayList;
import java.util.List;

/**
 * Computes the metrics that describe state, such as lag, just before a scrape. They cost nothing
 * between scrapes, and no deletion path has to unregister them. Thread-safe.
 */
public final class Sampler {

  private final MeterRegistry registry;

  @GuardedBy("this")
  private final List<SampledMetric> metrics = new ArrayList<>();

  @GuardedBy("this")
  private final List<Runnable> sources = new ArrayList<>();

  private volatile int omitted;

  public Sampler(MeterRegistry registry) {
    this.registry = registry;
    Meters.gauge(registry, "millrace.omitted.series", "Series above the limit", () -> omitted);
  }

  /** Creates a metric. Add its values from a task passed to {@link #addSource}. */
  public synchronized SampledMetric metric(SampledMetric.Type type, String name, String help) {
    var metric = new SampledMetric(registry, name, help, type);
    metrics.add(metric);
    return metric;
  }

  /** Adds a task that supplies values. It must wait neither for the disk nor for other brokers. */
  public synchronized void addSource(Runnable source) {
    sources.add(source);
  }

  /** Brings the registry up to date. */
  public synchronized void sample() {
    try {
      sources.forEach(Runnable::run);
    } finally {
      omitted = metrics.stream().mapToInt(SampledMetric::publish).sum();
    }
  }
}
