package io.millrace.http;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.binder.jvm.JvmGcMetrics;
import io.micrometer.core.instrument.binder.jvm.JvmMemoryMetrics;
import io.micrometer.core.instrument.binder.jvm.JvmThreadMetrics;
import io.micrometer.core.instrument.binder.system.FileDescriptorMetrics;
import io.micrometer.core.instrument.binder.system.UptimeMetrics;
import io.micrometer.core.instrument.config.MeterFilter;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.millrace.broker.monitor.Sampler;
import io.millrace.http.server.Request;
import io.millrace.http.server.Response;
import io.millrace.http.server.Route;
import java.time.Duration;

/** Serves the metrics of the broker and its JVM in the Prometheus text format. */
final class PrometheusRoute implements Route, AutoCloseable {

  private static final String CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

  /** Separate, because status requests read all meters of the broker and these are slow to read. */
  private final PrometheusMeterRegistry jvm = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);

  private final JvmGcMetrics gc = new JvmGcMetrics();
  private final PrometheusMeterRegistry broker;
  private final Sampler sampler;

  PrometheusRoute(PrometheusMeterRegistry broker, Sampler sampler) {
    this.broker = broker;
    this.sampler = sampler;
    jvm.config()
        .meterFilter(
            new MeterFilter() {
              @Override
              public Meter.Id map(Meter.Id id) {
                return id.withName("millrace." + id.getName());
              }
            });
    gc.bindTo(jvm);
    new JvmMemoryMetrics().bindTo(jvm);
    new JvmThreadMetrics().bindTo(jvm);
    new FileDescriptorMetrics().bindTo(jvm);
    new UptimeMetrics().bindTo(jvm);
    FunctionCounter.builder(
            "process.cpu.seconds", ProcessHandle.current(), PrometheusRoute::cpuSeconds)
        .description("CPU time of the broker process")
        .register(jvm);
  }

  private static double cpuSeconds(ProcessHandle process) {
    return process.info().totalCpuDuration().orElse(Duration.ZERO).toMillis() / 1e3;
  }

  @Override
  public synchronized Response handle(Request request) {
    sampler.sample();
    return new Response(200, CONTENT_TYPE, (broker.scrape() + jvm.scrape()).getBytes(UTF_8));
  }

  @Override
  public void close() {
    gc.close();
    jvm.close();
  }
}
