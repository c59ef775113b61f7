package io.millrace.http;

import static java.util.Objects.requireNonNull;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.millrace.auth.AuthExtension;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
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
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Connects the HTTP routes to a broker. */
public final class HttpListener implements Extension {

  public static final ConfigKey<HostPort> LISTEN =
      new ConfigKey<>(
          "http.listen",
          HostPort::parse,
          config -> null,
          "The host:port for metrics, health checks and the web console. Default: disabled.");
  static final ConfigKey<List<String>> ALLOWED_HOSTS =
      new ConfigKey<>(
          "http.allowed.hosts",
          HttpListener::parseHostNames,
          config -> List.of(),
          "Comma-separated host names under which the console may be opened, besides localhost,"
              + " IP addresses and the hosts of http.listen and advertised.");

  @SuppressWarnings("NullAway.Init") // Set by newMeterRegistry.
  private PrometheusMeterRegistry registry;

  private @Nullable PrometheusRoute metrics;
  private @Nullable WebConsole console;
  private @Nullable HttpServer server;

  @Override
  public String name() {
    return "millrace-http";
  }

  @Override
  public List<String> requires() {
    return List.of("millrace-auth");
  }

  @Override
  public List<ConfigKey<?>> settings() {
    return List.of(LISTEN, ALLOWED_HOSTS);
  }

  @Override
  public boolean isEnabled(BrokerConfig config) {
    return config.isSet(LISTEN);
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
          return requireNonNull(metrics).handle(request);
        };
    Map<String, Route> monitoring =
        Map.of(
            "/metrics", securedMetrics,
            "/health/live", request -> Response.text(200, "live"),
            "/health/ready", request -> readiness(broker.readiness().problems()));
    console =
        new WebConsole(broker, login, auth.authorizer().enabled() || isLocal(broker.config()));
    AllowedHosts hosts = allowedHosts(broker.config());
    // Only the loopback address protects the names in the metrics then, and DNS rebinding defeats
    // that.
    boolean unprotected = !auth.authorizer().enabled() && !broker.config().get(LISTEN).isExposed();
    Set<String> checkedPaths = unprotected ? Set.of("/metrics") : Set.of();
    server =
        new HttpServer(broker.executors(), monitoring, checkedPaths, console, hosts, broker.tls());
    broker.listening(LISTEN, server.start(broker.config().get(LISTEN)));
  }

  /** Further host names suggest a proxy, through which other machines reach a loopback port. */
  private static boolean isLocal(BrokerConfig config) {
    return !config.isSet(ALLOWED_HOSTS)
        && config.listeners().values().stream().noneMatch(HostPort::isExposed);
  }

  private static Response readiness(List<String> problems) {
    return problems.isEmpty()
        ? Response.text(200, "ready")
        : Response.text(503, "not ready: " + String.join("; ", problems));
  }

  private static AllowedHosts allowedHosts(BrokerConfig config) {
    List<String> names = new ArrayList<>(config.get(ALLOWED_HOSTS));
    names.add(config.get(LISTEN).host());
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

  private static List<String> parseHostNames(String text) {
    List<String> names = List.of(text.split("\\s*,\\s*", -1));
    if (!names.stream().allMatch(name -> name.matches("[\\w.-]+"))) {
      throw new IllegalArgumentException("expected host names without scheme, port or wildcards");
    }
    return names;
  }
}
