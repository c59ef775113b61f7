package io.millrace.http;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.millrace.auth.AuthExtension;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.http.console.WebConsole;
import io.millrace.http.server.AllowedHosts;
import io.millrace.http.server.HttpLogin;
import io.millrace.http.server.HttpServer;
import io.millrace.http.server.Response;
import io.millrace.http.server.Route;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Connects the HTTP routes to a broker. */
public final class HttpListener implements Extension {

  private PrometheusMeterRegistry registry;
  private PrometheusRoute metrics;
  private WebConsole console;
  private HttpServer server;

  @Override
  public String name() {
    return "millrace-http";
  }

  @Override
  public boolean isEnabled(BrokerConfig config) {
    return config.isSet(BrokerConfig.HTTP_LISTEN);
  }

  @Override
  public Optional<MeterRegistry> newMeterRegistry() {
    registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    return Optional.of(registry);
  }

  @Override
  public void start(BrokerServices broker) throws IOException {
    AuthExtension auth = broker.extension(AuthExtension.class);
    metrics = new PrometheusRoute(registry, broker.sampler());
    var login = new HttpLogin(auth.authorizer(), auth.authenticator());
    Route securedMetrics =
        request -> {
          login.requireClusterRead(login.identify(request), request);
          return metrics.handle(request);
        };
    Map<String, Route> monitoring =
        Map.of(
            "/metrics", securedMetrics,
            "/health/live", request -> Response.text(200, "live"),
            "/health/ready", request -> readiness(broker.readiness().problems()));
    console = new WebConsole(broker, login);
    server = new HttpServer(broker.executors(), monitoring, console, allowedHosts(broker.config()));
    server.requireTls(broker.tls());
    broker.listening(
        BrokerConfig.HTTP_LISTEN, server.start(broker.config().get(BrokerConfig.HTTP_LISTEN)));
  }

  private static Response readiness(List<String> problems) {
    return problems.isEmpty()
        ? Response.text(200, "ready")
        : Response.text(503, "not ready: " + String.join("; ", problems));
  }

  private static AllowedHosts allowedHosts(BrokerConfig config) {
    List<String> names = new ArrayList<>(config.get(BrokerConfig.HTTP_ALLOWED_HOSTS));
    names.add(config.get(BrokerConfig.HTTP_LISTEN).host());
    names.add(config.get(BrokerConfig.ADVERTISED).host());
    return new AllowedHosts(names);
  }

  @Override
  public void stop() {
    if (server != null) {
      server.close();
    }
    if (console != null) {
      console.close();
    }
    if (metrics != null) {
      metrics.close();
    }
  }
}
