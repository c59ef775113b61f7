package io.millrace.tools.cli;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.errors.UnreachableException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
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
    List<String> addresses;
    String hint;
    if (hasBootstrap(context)) {
      String source = bootstrap != null ? "--bootstrap" : VARIABLE;
      addresses = parse(bootstrap != null ? bootstrap : variable(context), source);
      hint = "check " + source;
    } else if (context.home().hasCluster()) {
      addresses = ClusterFile.read(context.home().clusterFile()).addresses();
      hint = "see: bin/millrace cluster status";
    } else {
      addresses = List.of(DEFAULT.split(","));
      hint = context.home().noClusterMessage();
    }
    MillraceClient client = connect(addresses, requestTimeout());
    try {
      awaitConnected(client, context.progress());
      return client;
    } catch (UnreachableException e) {
      client.close();
      throw new CommandException("UNREACHABLE: no broker responded %s; %s", e.reasons(), hint);
    }
  }

  /** Creates a client without waiting for a connection. */
  public static MillraceClient connect(List<String> addresses, Duration requestTimeout) {
    long millis = Math.max(1, Math.min(requestTimeout.toMillis(), MAX_TIMEOUT.toMillis()));
    return MillraceClient.connect(
        ClientConfig.builder(addresses)
            .clientId("millrace-tools")
            .requestTimeout(Duration.ofMillis((int) millis))
            .build());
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
