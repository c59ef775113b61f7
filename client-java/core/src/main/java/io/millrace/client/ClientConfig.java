package io.millrace.client;

import io.millrace.client.errors.ErrorListener;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.ClientSettings;
import io.millrace.client.internal.network.ClientTls;
import io.millrace.client.internal.network.Credentials;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.ConfigProperties;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import org.jspecify.annotations.Nullable;

/**
 * Immutable settings of a {@link MillraceClient}.
 *
 * <pre>{@code
 * ClientConfig config =
 *     ClientConfig.builder("broker-1:19801", "broker-2:19801")
 *         .clientId("billing")
 *         .errorListener(error -> health.markDown(error))
 *         .build();
 * }</pre>
 */
public final class ClientConfig {

  private static final int MIN_FRAME_BYTES = 64 << 10;
  private static final int MAX_FRAME_BYTES = 1 << 30;

  private final ClientSettings settings;

  private ClientConfig(ClientSettings settings) {
    this.settings = settings;
  }

  /** Returns the default settings for the given {@code host:port} addresses. */
  public static ClientConfig of(String... bootstrapServers) {
    return builder(bootstrapServers).build();
  }

  /** Returns the default settings for the given {@code host:port} addresses. */
  public static ClientConfig of(List<String> bootstrapServers) {
    return builder(bootstrapServers).build();
  }

  /** Equivalent to {@code builder(properties).build()}. */
  public static ClientConfig from(Properties properties) {
    return builder(properties).build();
  }

  /** See {@link #builder(List)}. */
  public static Builder builder(String... bootstrapServers) {
    return builder(List.of(bootstrapServers));
  }

  /**
   * Starts a configuration. One reachable broker is enough, since the client discovers the others.
   * If a host name has several IP addresses, the client tries them in turn.
   *
   * @param bootstrapServers {@code host:port} addresses, or comma-separated lists of them
   */
  public static Builder builder(List<String> bootstrapServers) {
    return new Builder(Checks.notNull("bootstrapServers", bootstrapServers));
  }

  /**
   * Starts a configuration from properties. {@code bootstrap.servers} is required. The {@link
   * Builder} methods name the optional keys. Kafka's {@code security.protocol} is honoured, and its
   * {@code ssl.*} and {@code sasl.*} keys are rejected with the name of their equivalent. Unknown
   * keys are logged once.
   */
  public static Builder builder(Properties properties) {
    ConfigProperties values = new ConfigProperties(properties);
    Builder builder = builder(values.required("bootstrap.servers"));
    values
        .string("client.id", builder::clientId)
        .millis("request.timeout.ms", builder::requestTimeout)
        .millis("socket.connection.setup.timeout.ms", builder::connectTimeout)
        .millis("reconnect.backoff.ms", builder::reconnectBackoff)
        .millis("reconnect.backoff.max.ms", builder::reconnectBackoffMax)
        .millis("metadata.max.age.ms", builder::metadataMaxAge)
        .millis("unknown.topic.timeout.ms", builder::unknownTopicTimeout)
        .integer("max.frame.bytes", builder::maxFrameBytes)
        .bool("tls.enabled", enabled -> builder.tls = enabled)
        .string("tls.trust", file -> builder.tls(Path.of(file)));
    if (values.has("tls.certificate") || values.has("tls.key")) {
      builder.clientCertificate(
          Path.of(values.required("tls.certificate")), Path.of(values.required("tls.key")));
    }
    if (values.has("auth.user") || values.has("auth.password")) {
      builder.credentials(values.required("auth.user"), values.required("auth.password"));
    }
    values
        .reject("ssl.", "use the PEM files tls.trust, tls.certificate and tls.key")
        .reject("sasl.", "use auth.user and auth.password")
        .allow("sasl.mechanism", List.of("SCRAM-SHA-256"), "this client has no other")
        .enumValue(
            "security.protocol",
            SecurityProtocol.class,
            protocol -> apply(protocol, values, builder));
    return builder;
  }

  /** The values of Kafka's {@code security.protocol}. */
  private enum SecurityProtocol {
    PLAINTEXT,
    SSL,
    SASL_PLAINTEXT,
    SASL_SSL
  }

  private static void apply(SecurityProtocol protocol, ConfigProperties values, Builder builder) {
    if (protocol.name().endsWith("SSL")) {
      values.allow("tls.enabled", List.of("true"), "security.protocol is " + protocol);
      builder.tls();
    }
    if (protocol.name().startsWith("SASL") && !values.has("auth.user")) {
      throw new IllegalArgumentException(
          "security.protocol is " + protocol + ", which needs auth.user and auth.password");
    }
  }

  ClientSettings settings() {
    return settings;
  }

  /** Builds a {@link ClientConfig}. Not thread-safe. */
  public static final class Builder {
    private final List<BrokerAddress> bootstrap;
    private String clusterId = "";
    private String clusterInstance = "";
    private String clientId = "millrace-java";
    private Duration requestTimeout = Duration.ofSeconds(30);
    private Duration connectTimeout = Duration.ofSeconds(5);
    private Duration reconnectBackoff = Duration.ofMillis(50);
    private Duration reconnectBackoffMax = Duration.ofSeconds(1);
    private Duration metadataMaxAge = Duration.ofMinutes(1);
    private Duration unknownTopicTimeout = Duration.ofSeconds(1);
    private int maxFrameBytes = 128 << 20;
    private ErrorListener errorListener = error -> {};
    private boolean tls;
    private @Nullable Path trust;
    private @Nullable Path certificate;
    private @Nullable Path key;
    private @Nullable Credentials credentials;

    private Builder(List<String> addresses) {
      bootstrap =
          addresses.stream()
              .flatMap(list -> Arrays.stream(list.split(",")))
              .map(BrokerAddress::parse)
              .toList();
    }

    /**
     * Sets the name that identifies this client in broker logs. Default: millrace-java. Property:
     * {@code client.id}.
     */
    public Builder clientId(String clientId) {
      this.clientId = clientId;
      return this;
    }

    /**
     * Restricts every connection to one cluster. A broker of another counts as unreachable. By
     * default, the client stays with the cluster id of the first broker that responds.
     *
     * @param id the cluster id, or empty for the default
     * @param instance the brokers' {@code cluster.instance}, which distinguishes copies of a
     *     cluster, or empty for any. A broker without that setting accepts every instance.
     */
    public Builder expectCluster(String id, String instance) {
      this.clusterId = Checks.notNull("id", id);
      this.clusterInstance = Checks.notNull("instance", instance);
      return this;
    }

    /**
     * Sets the time limit of an admin operation or lookup, retries included. Default: 30 s.
     * Property: {@code request.timeout.ms}.
     */
    public Builder requestTimeout(Duration requestTimeout) {
      this.requestTimeout = requestTimeout;
      return this;
    }

    /**
     * Sets the time limit of the TCP connect, and again of the handshake. Default: 5 s. Property:
     * {@code socket.connection.setup.timeout.ms}.
     */
    public Builder connectTimeout(Duration connectTimeout) {
      this.connectTimeout = connectTimeout;
      return this;
    }

    /**
     * Sets the delay after a failed connection. It doubles with each failure. Default: 50 ms.
     * Property: {@code reconnect.backoff.ms}.
     */
    public Builder reconnectBackoff(Duration reconnectBackoff) {
      this.reconnectBackoff = reconnectBackoff;
      return this;
    }

    /**
     * Sets the longest reconnect delay. Default: 1 s. Property: {@code reconnect.backoff.max.ms}.
     */
    public Builder reconnectBackoffMax(Duration reconnectBackoffMax) {
      this.reconnectBackoffMax = reconnectBackoffMax;
      return this;
    }

    /**
     * Sets how often metadata is refreshed when no error forces a refresh. Default: 1 min.
     * Property: {@code metadata.max.age.ms}.
     */
    public Builder metadataMaxAge(Duration metadataMaxAge) {
      this.metadataMaxAge = metadataMaxAge;
      return this;
    }

    /**
     * Sets how long an operation waits for a missing topic. A broker may learn of a new topic
     * slightly later than its creator. A producer waits for its {@code maxBlock} as well. Default:
     * 1 s. Property: {@code unknown.topic.timeout.ms}.
     */
    public Builder unknownTopicTimeout(Duration unknownTopicTimeout) {
      this.unknownTopicTimeout = unknownTopicTimeout;
      return this;
    }

    /**
     * Sets the size of the largest response accepted. Default: 128 MiB. Property: {@code
     * max.frame.bytes}.
     */
    public Builder maxFrameBytes(int maxFrameBytes) {
      this.maxFrameBytes = maxFrameBytes;
      return this;
    }

    /**
     * Enables TLS with the JVM's trust store. Each broker's certificate must name the host by which
     * the client reaches it. Default: plaintext. Property: {@code tls.enabled}.
     */
    public Builder tls() {
      this.tls = true;
      return this;
    }

    /** Like {@link #tls()}, but trusts only the CAs in a PEM file. Property: {@code tls.trust}. */
    public Builder tls(Path trust) {
      this.trust = Checks.notNull("trust", trust);
      return tls();
    }

    /**
     * Enables TLS and, without {@link #credentials}, logs in as the certificate's common name.
     * Properties: {@code tls.certificate} and {@code tls.key}.
     *
     * @param certificate a PEM certificate chain
     * @param key its unencrypted PKCS #8 key in PEM format
     */
    public Builder clientCertificate(Path certificate, Path key) {
      this.certificate = Checks.notNull("certificate", certificate);
      this.key = Checks.notNull("key", key);
      return tls();
    }

    /**
     * Logs in with SCRAM-SHA-256 at brokers that require a login. The password is never sent, but
     * only TLS protects the connection afterwards. Properties: {@code auth.user} and {@code
     * auth.password}.
     */
    public Builder credentials(String user, String password) {
      this.credentials = new Credentials(user, password);
      return this;
    }

    /** Sets the listener for background errors. By default they are only logged. */
    public Builder errorListener(ErrorListener errorListener) {
      this.errorListener = errorListener;
      return this;
    }

    /**
     * Validates the settings and reads the TLS files.
     *
     * @throws IllegalArgumentException if a setting is out of range or a file is invalid
     */
    public ClientConfig build() {
      if (bootstrap.isEmpty()) {
        throw new IllegalArgumentException("no bootstrap servers; specify at least one host:port");
      }
      if (clientId == null || clientId.isBlank()) {
        throw new IllegalArgumentException("clientId is empty");
      }
      Checks.between("maxFrameBytes", maxFrameBytes, MIN_FRAME_BYTES, MAX_FRAME_BYTES);
      int backoff = millis("reconnectBackoff", reconnectBackoff, 1);
      return new ClientConfig(
          new ClientSettings(
              bootstrap,
              clusterId,
              clusterInstance,
              clientId,
              millis("requestTimeout", requestTimeout, 1),
              millis("connectTimeout", connectTimeout, 1),
              new Backoff(backoff, millis("reconnectBackoffMax", reconnectBackoffMax, backoff)),
              millis("metadataMaxAge", metadataMaxAge, 100),
              millis("unknownTopicTimeout", unknownTopicTimeout, 0),
              maxFrameBytes,
              Checks.notNull("errorListener", errorListener),
              tls ? new ClientTls(trust, certificate, key) : null,
              credentials));
    }

    private static int millis(String name, Duration value, int min) {
      return (int) Checks.millis(name, value, min, Integer.MAX_VALUE);
    }
  }
}
