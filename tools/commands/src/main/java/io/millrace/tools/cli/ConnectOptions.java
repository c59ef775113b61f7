package io.millrace.tools.cli;

import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.errors.AuthenticationException;
import io.millrace.client.errors.UnreachableException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.concurrent.Future;
import java.util.function.Function;
import picocli.CommandLine.Option;

/** The options of every command that connects to brokers. */
public final class ConnectOptions {
  private static final String VARIABLE = "MILLRACE_BOOTSTRAP";
  private static final String DEFAULT = "127.0.0.1:19801,127.0.0.1:19802,127.0.0.1:19803";
  private static final Duration MAX_TIMEOUT = Duration.ofHours(24);

  /** If every address refuses connections for this long, no broker is running. */
  private static final long NO_LISTENER_MILLIS = 5_000;

  @Option(
      names = "--bootstrap",
      paramLabel = "HOST:PORT,...",
      description =
          "Bootstrap brokers. Default: $MILLRACE_BOOTSTRAP, the cluster in --home, or " + DEFAULT)
  private String bootstrap;

  @Option(
      names = "--request-timeout",
      paramLabel = "TIME",
      defaultValue = "30s",
      description = "Timeout of each request. Default: ${DEFAULT-VALUE}")
  private Duration requestTimeout;

  /** Creates a mixin whose fields picocli sets. */
  public ConnectOptions() {}

  /** Creates options with a fixed timeout. A null {@code bootstrap} selects the default. */
  public ConnectOptions(String bootstrap, Duration requestTimeout) {
    this.bootstrap = bootstrap;
    this.requestTimeout = requestTimeout;
  }

  /** Returns whether the user specified brokers, by option or environment variable. */
  public boolean hasBootstrap(CommandContext context) {
    return bootstrap != null || !variable(context).isBlank();
  }

  public Duration requestTimeout() {
    Quantities.requireInRange(
        "--request-timeout", requestTimeout, Duration.ofMillis(1), MAX_TIMEOUT);
    return requestTimeout;
  }

  /**
   * Creates a client and waits until a broker responds.
   *
   * @throws CommandException if no broker responds in time
   */
  public MillraceClient connect(CommandContext context) {
    Duration timeout = requestTimeout();
    List<String> addresses;
    String hint;
    Path credentials = context.home().credentialsOrNull();
    if (hasBootstrap(context)) {
      String source = bootstrap != null ? "--bootstrap" : VARIABLE;
      addresses = parse(bootstrap != null ? bootstrap : variable(context), source);
      hint = "check " + source;
    } else if (context.home().hasCluster()) {
      ClusterFile cluster = ClusterFile.read(context.home().clusterFile());
      addresses = cluster.addresses();
      credentials = context.home().credentialsFor(cluster);
      hint = "see: bin/millrace cluster status";
    } else if (context.hasExplicitHome()) {
      // With the default ports, a mistyped home would send `topic delete` to another cluster.
      throw new CommandException(context.home().noClusterMessage());
    } else {
      addresses = List.of(DEFAULT.split(","));
      hint = context.home().noClusterMessage();
    }
    MillraceClient client = connect(config(addresses, credentials), timeout);
    try {
      awaitConnected(client, context.progress());
      return client;
    } catch (UnreachableException e) {
      client.close();
      throw new CommandException("UNREACHABLE: no broker responded %s; %s", e.reasons(), hint);
    } catch (AuthenticationException e) {
      client.close();
      throw new CommandException(
          "%s (%s)",
          e.getMessage(),
          credentials == null ? "specify --credentials" : "credentials: " + credentials);
    }
  }

  /** Connects, waits for the result of one admin operation, and disconnects. */
  public <T> T call(CommandContext context, Function<Admin, Future<T>> operation)
      throws InterruptedException {
    try (MillraceClient client = connect(context)) {
      return Calls.await(operation.apply(client.admin()), requestTimeout);
    }
  }

  /** Returns the default client settings, plus those of a credentials file. */
  public static ClientConfig.Builder config(List<String> addresses, Path credentialsOrNull) {
    Properties properties =
        credentialsOrNull == null ? new Properties() : readCredentials(credentialsOrNull);
    properties.setProperty("bootstrap.servers", String.join(",", addresses));
    return ClientConfig.builder(properties);
  }

  /** Reads a credentials file. If it has a password, it must have mode 640 or stricter. */
  public static Properties readCredentials(Path file) {
    var properties = new Properties();
    try (var reader = Files.newBufferedReader(file)) {
      properties.load(reader);
      if (properties.containsKey("auth.password")) {
        ClusterSecretFile.requirePrivate(file);
      }
      return properties;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Creates a client without waiting for a connection. */
  public static MillraceClient connect(ClientConfig.Builder config, Duration requestTimeout) {
    long millis = Math.max(1, Math.min(requestTimeout.toMillis(), MAX_TIMEOUT.toMillis()));
    return MillraceClient.connect(
        config.clientId("millrace-tools").requestTimeout(Duration.ofMillis((int) millis)).build());
  }

  private void awaitConnected(MillraceClient client, Progress progress) {
    try {
      client.awaitConnected(
          Duration.ofMillis(Math.min(requestTimeout.toMillis(), NO_LISTENER_MILLIS)));
    } catch (UnreachableException e) {
      long remaining = requestTimeout.toMillis() - NO_LISTENER_MILLIS;
      if (remaining <= 0 || e.reasons().values().stream().allMatch(ConnectOptions::hasNoListener)) {
        throw e;
      }
      progress.step("waiting for " + String.join(", ", e.reasons().keySet()));
      client.awaitConnected(Duration.ofMillis(remaining));
    }
  }

  private static boolean hasNoListener(String reason) {
    return reason.toLowerCase(Locale.ROOT).contains("connection refused");
  }

  private static String variable(CommandContext context) {
    return context.terminal().environment().getOrDefault(VARIABLE, "");
  }

  private static List<String> parse(String text, String source) {
    List<String> addresses = List.of(text.strip().split("\\s*,\\s*", -1));
    for (String address : addresses) {
      if (!address.matches(".+:\\d{1,5}")) {
        throw new UsageException("%s: '%s' is not host:port", source, address);
      }
      int port = Integer.parseInt(address.substring(address.lastIndexOf(':') + 1));
      Quantities.requireInRange(source + " port", port, 1, ClusterFile.MAX_PORT);
    }
    return addresses;
  }
}
