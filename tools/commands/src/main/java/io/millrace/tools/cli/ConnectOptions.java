package io.millrace.tools.cli;

import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.SecurityAdmin;
import io.millrace.client.errors.AuthenticationException;
import io.millrace.client.errors.UnreachableException;
import io.millrace.client.internal.util.ConfigProperties;
import io.millrace.common.ErrorCode;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.text.TextFiles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.Future;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options of every command that connects to brokers. */
public final class ConnectOptions {
  /** The client id of commands, unless they read the status. */
  public static final String CLIENT_ID = "millrace-tools";

  private static final String VARIABLE = "MILLRACE_BOOTSTRAP";
  private static final String DEFAULT = "127.0.0.1:19801,127.0.0.1:19802,127.0.0.1:19803";
  private static final int DEFAULT_TIMEOUT_SECONDS = 30;
  private static final Duration MAX_TIMEOUT = Duration.ofHours(24);

  /** If every address refuses connections for this long, no broker is running. */
  private static final long NO_LISTENER_MILLIS = 5_000;

  @Option(
      names = {"-b", "--bootstrap"},
      paramLabel = "HOST:PORT,...",
      description =
          "Bootstrap brokers. Default: the cluster in --home or --credentials, $MILLRACE_BOOTSTRAP, the local cluster, or "
              + DEFAULT)
  private String bootstrap;

  @Option(
      names = "--request-timeout",
      paramLabel = "TIME",
      defaultValue = DEFAULT_TIMEOUT_SECONDS + "s",
      description = "Timeout of each request. Default: ${DEFAULT-VALUE}")
  private Duration requestTimeout;

  /** The addresses at which the home's brokers were expected. Empty with bootstrap brokers. */
  private List<String> homeAddresses = List.of();

  private boolean waitsUntilReady = true;
  private boolean warnedOfLogins;

  /** Creates a mixin whose fields picocli sets. */
  public ConnectOptions() {}

  /**
   * Returns options with the default timeout that do not wait for a broker which says that it is
   * not ready. A null {@code bootstrap} selects the default.
   */
  public static ConnectOptions forStatus(String bootstrap) {
    var options = new ConnectOptions();
    options.bootstrap = bootstrap;
    options.requestTimeout = Duration.ofSeconds(DEFAULT_TIMEOUT_SECONDS);
    options.waitsUntilReady = false;
    return options;
  }

  /** Returns whether the user specified brokers, rather than a local cluster. */
  public boolean hasBootstrap(CommandContext context) {
    return specified(context).isPresent();
  }

  /** Addresses, and where the user has given them. */
  private record Bootstrap(String addresses, String source) {}

  /** An option takes precedence over an environment variable. */
  private Optional<Bootstrap> specified(CommandContext context) {
    if (bootstrap != null) {
      context.setBootstrapOption(bootstrap);
      return Optional.of(new Bootstrap(bootstrap, "--bootstrap"));
    }
    if (context.hasHomeOption()) {
      return Optional.empty();
    }
    Optional<Bootstrap> variable =
        Optional.of(new Bootstrap(variable(context), VARIABLE))
            .filter(each -> !each.addresses.isBlank());
    return context.hasCredentialsOption()
        ? inCredentials(context.home()).or(() -> variable)
        : variable.or(
            () -> context.hasExplicitHome() ? Optional.empty() : inCredentials(context.home()));
  }

  /**
   * Ignores a file that names the local cluster, of which the home knows more than its addresses.
   */
  private static Optional<Bootstrap> inCredentials(ClusterHome home) {
    Path file = home.credentialsOrNull();
    Properties properties = file == null ? new Properties() : readCredentials(file);
    String addresses = properties.getProperty("bootstrap.servers", "");
    if (addresses.isBlank()) {
      // One of them may be a misspelled address, and the fallback is then another cluster.
      List<String> unknown = ConfigProperties.unknownKeys(properties);
      if (!unknown.isEmpty()) {
        throw new CommandException(
            "%s has no bootstrap.servers, but the unknown keys %s; correct them, or choose the cluster with --bootstrap or --home",
            file, unknown);
      }
      return Optional.empty();
    }
    String source = "bootstrap.servers in " + file;
    boolean isLocal =
        home.hasCluster()
            && ClusterFile.read(home.clusterFile())
                .addresses()
                .containsAll(parse(addresses, source));
    return isLocal ? Optional.empty() : Optional.of(new Bootstrap(addresses, source));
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
    return connect(context, CLIENT_ID, requestTimeout());
  }

  /**
   * Like {@link #connect(CommandContext)}, with another client id and another timeout for the
   * client's requests. It still waits {@link #requestTimeout()} for the first response.
   */
  public MillraceClient connect(CommandContext context, String clientId, Duration timeout) {
    ClientConfig.Builder config;
    Supplier<String> hint;
    Path credentials = context.home().credentialsOrNull();
    Bootstrap specified = specified(context).orElse(null);
    if (specified != null) {
      config = config(parse(specified.addresses, specified.source), credentials);
      hint = () -> "check " + specified.source;
    } else if (context.home().hasCluster()) {
      ClusterFile cluster = ClusterFile.read(context.home().clusterFile());
      homeAddresses = cluster.addresses();
      config = config(homeAddresses, context.home(), cluster);
      credentials = context.home().credentialsFor(cluster);
      hint = () -> new Ownership(context.home()).remedy(cluster);
    } else if (context.hasExplicitHome()) {
      // With the default ports, a mistyped home would send `topic delete` to another cluster.
      throw new CommandException(context.home().noClusterMessage());
    } else {
      // This reaches the Compose cluster, but not the local cluster of another project.
      homeAddresses = List.of(DEFAULT.split(","));
      config = new Ownership(context.home()).restrict(config(homeAddresses, credentials), "");
      hint = context.home()::noClusterMessage;
    }
    MillraceClient client = connect(config, clientId, timeout);
    try {
      awaitConnected(client, context.progress());
      if (credentials != null && readCredentials(credentials).containsKey("auth.password")) {
        warnIfLoginsAreOff(context, client.admin());
      }
      return client;
    } catch (UnreachableException e) {
      client.close();
      if (e.reasons().values().stream().anyMatch(ConnectOptions::isNotReady)) {
        throw new CommandException(
            "NOT_READY: the cluster cannot be used yet: %s", new TreeMap<>(e.reasons()));
      }
      throw new CommandException(
          otherCluster(context)
              .orElse(
                  "UNREACHABLE: no broker responded %s; %s".formatted(e.reasons(), hint.get())));
    } catch (AuthenticationException e) {
      client.close();
      String login = credentials == null ? "specify --credentials" : "credentials: " + credentials;
      throw new CommandException(otherCluster(context).orElse(e.getMessage() + " (" + login + ")"));
    }
  }

  /** Tells the user, once, if the broker that the client has reached asks nobody for a login. */
  private void warnIfLoginsAreOff(CommandContext context, Admin admin) {
    if (ClusterOperations.of(admin).connections().loginsAreOff() && !warnedOfLogins) {
      warnedOfLogins = true;
      context
          .terminal()
          .err()
          .println(
              "warning: the broker has auth.enabled=false, so passwords and ACLs have no effect, and everybody has full access");
    }
  }

  /** Explains a failure if another local cluster has taken the addresses of the home. */
  Optional<String> otherCluster(CommandContext context) {
    return homeAddresses.isEmpty()
        ? Optional.empty()
        : new Ownership(context.home()).otherCluster(homeAddresses);
  }

  /** Connects, waits for the result of one admin operation, and disconnects. */
  public <T> T call(CommandContext context, Function<Admin, Future<T>> operation)
      throws InterruptedException {
    try (MillraceClient client = connect(context)) {
      return Calls.await(operation.apply(client.admin()), requestTimeout);
    }
  }

  /** Like {@link #call}, for users and ACLs, which protect nothing while logins are off. */
  public <T> T callSecurity(CommandContext context, Function<SecurityAdmin, Future<T>> operation)
      throws InterruptedException {
    return call(
        context,
        admin -> {
          warnIfLoginsAreOff(context, admin);
          return operation.apply(admin.security());
        });
  }

  /** Returns the settings of a client that only the brokers of this local cluster accept. */
  public static ClientConfig.Builder config(
      List<String> addresses, ClusterHome home, ClusterFile cluster) {
    home.relocateClientFiles();
    return new Ownership(home)
        .restrict(config(addresses, home.credentialsFor(cluster)), cluster.clusterId());
  }

  /** Returns the default client settings, plus those of a credentials file. */
  private static ClientConfig.Builder config(
      List<String> addresses, @Nullable Path credentialsOrNull) {
    Properties properties =
        credentialsOrNull == null ? new Properties() : readCredentials(credentialsOrNull);
    properties.setProperty("bootstrap.servers", String.join(",", addresses));
    return ClientConfig.builder(properties);
  }

  /** Reads a credentials file. If it has a password, it must have mode 640 or stricter. */
  public static Properties readCredentials(Path file) {
    try {
      Properties properties = TextFiles.readProperties(file);
      if (properties.containsKey("auth.password")) {
        ClusterSecretFile.requirePrivate(file);
      }
      return properties;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Creates a client without waiting for a connection. */
  public static MillraceClient connect(
      ClientConfig.Builder config, String clientId, Duration requestTimeout) {
    long millis = Math.max(1, Math.min(requestTimeout.toMillis(), MAX_TIMEOUT.toMillis()));
    return MillraceClient.connect(
        config.clientId(clientId).requestTimeout(Duration.ofMillis((int) millis)).build());
  }

  /**
   * Waits for a broker's first response. That can take many seconds on a busy machine, because this
   * JVM has yet to load its network classes. Gives up early if no broker listens.
   *
   * @throws UnreachableException if no broker responds in time
   */
  public void awaitConnected(MillraceClient client, Progress progress) {
    try {
      client.awaitConnected(
          Duration.ofMillis(Math.min(requestTimeout.toMillis(), NO_LISTENER_MILLIS)));
    } catch (UnreachableException e) {
      long remaining = requestTimeout.toMillis() - NO_LISTENER_MILLIS;
      if (remaining <= 0 || e.reasons().values().stream().allMatch(this::isFinal)) {
        throw e;
      }
      progress.step("waiting for %s", new TreeMap<>(e.reasons()));
      client.awaitConnected(Duration.ofMillis(remaining));
    }
  }

  private boolean isFinal(String reason) {
    return hasNoBroker(reason) || (!waitsUntilReady && isNotReady(reason));
  }

  private static boolean isNotReady(String reason) {
    return reason.contains(ErrorCode.NOT_READY.name());
  }

  private static boolean hasNoBroker(String reason) {
    return reason.toLowerCase(Locale.ROOT).contains("connection refused")
        || reason.contains(ErrorCode.CLUSTER_MISMATCH.name());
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
