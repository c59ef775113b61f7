package io.millrace.broker.common;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import java.util.stream.DoubleStream;

/**
 * Registers Micrometer meters. Names start with {@code millrace.} and end with their unit, and tags
 * are alternating keys and values. Registering is slow, so hot paths keep the returned meter. All
 * metrics are listed in {@code docs/reference/metrics.md}.
 */
public final class Meters {

  /** Fixed buckets, unlike percentiles, can be aggregated over brokers. */
  private static final Duration[] LATENCY_BUCKETS =
      DoubleStream.of(0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 1000, 5000, 30_000)
          .mapToObj(millis -> Duration.ofNanos((long) (millis * 1e6)))
          .toArray(Duration[]::new);

  private Meters() {}

  public static Counter counter(MeterRegistry registry, String name, String help, String... tags) {
    return Counter.builder(name).description(help).tags(tags).register(registry);
  }

  /** Registers a counter that reads its total from an object, which is referenced weakly. */
  public static <T> void counter(
      MeterRegistry registry, String name, String help, T source, ToDoubleFunction<T> total) {
    FunctionCounter.builder(name, source, total).description(help).register(registry);
  }

  /** Registers a latency histogram. The registry appends the unit to the name. */
  public static Timer timer(MeterRegistry registry, String name, String help, String... tags) {
    return Timer.builder(name)
        .description(help)
        .tags(tags)
        .serviceLevelObjectives(LATENCY_BUCKETS)
        .register(registry);
  }

  /** Registers the latency histogram of one request type. */
  public static Timer requestTimer(MeterRegistry registry, String protocol, String api) {
    return timer(
        registry,
        "millrace.request.duration",
        "Time from a request to its response, including long polls",
        "protocol",
        protocol,
        "api",
        api);
  }

  /** Registers a gauge. The supplier must not block. */
  public static void gauge(
      MeterRegistry registry, String name, String help, Supplier<Number> value, String... tags) {
    Gauge.builder(name, value).description(help).tags(tags).register(registry);
  }

  /** Registers the usage and the limit of a memory budget. */
  public static void budget(MeterRegistry registry, String name, ByteBudget budget) {
    budget(registry, name, budget::used, budget::limit);
  }

  /** Exports the use and the limit of a budget, both in bytes. */
  public static void budget(
      MeterRegistry registry, String name, LongSupplier used, LongSupplier limit) {
    gauge(registry, "millrace.budget.used.bytes", "Memory in use", used::getAsLong, "budget", name);
    gauge(
        registry, "millrace.budget.limit.bytes", "Memory limit", limit::getAsLong, "budget", name);
  }
}
