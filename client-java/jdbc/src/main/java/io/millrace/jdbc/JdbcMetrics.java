package io.millrace.jdbc;

import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.Objects;
import java.util.function.ToDoubleFunction;

/**
 * Publishes metrics named {@code millrace.jdbc.*} to a Micrometer registry. Only this class needs
 * {@code io.micrometer:micrometer-core}. Each meter has a {@code name} tag, which must be unique
 * among the monitored objects of one type. Thread-safe.
 */
public final class JdbcMetrics {

  private static final String PREFIX = "millrace.jdbc.";

  private final MeterRegistry registry;

  public JdbcMetrics(MeterRegistry registry) {
    this.registry = Objects.requireNonNull(registry, "registry");
  }

  /**
   * Publishes {@link Outbox#backlog}. The gauges query the table, so they also work when no relay
   * is running. They delay a scrape by at most half a second, and are NaN while the database is
   * unreachable.
   */
  public void monitor(Outbox outbox, String name) {
    var reader = new BacklogReader(outbox::backlog);
    gauge("outbox.backlog.rows", name, reader, Outbox.Backlog::rows);
    gauge("outbox.failed.rows", name, reader, Outbox.Backlog::failedRows);
    gauge("outbox.age.seconds", name, reader, backlog -> backlog.age().toMillis() / 1000.0);
  }

  /** Publishes {@link IdempotentHandler#duplicates}. */
  public void monitor(IdempotentHandler handler) {
    FunctionCounter.builder(PREFIX + "duplicates", handler, IdempotentHandler::duplicates)
        .tag("name", handler.name())
        .register(registry);
  }

  /** Publishes {@link VersionGuard#staleUpdates}. */
  public void monitor(VersionGuard guard) {
    FunctionCounter.builder(PREFIX + "stale.updates", guard, VersionGuard::staleUpdates)
        .tag("name", guard.name())
        .register(registry);
  }

  private void gauge(
      String meter, String name, BacklogReader reader, ToDoubleFunction<Outbox.Backlog> value) {
    Gauge.builder(PREFIX + meter, () -> reader.read().map(value::applyAsDouble).orElse(Double.NaN))
        .tag("name", name)
        .register(registry);
  }
}
