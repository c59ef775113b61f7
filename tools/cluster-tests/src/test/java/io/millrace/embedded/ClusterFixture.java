package io.millrace.embedded;

import io.millrace.auth.CertificateAuthority;
import io.millrace.broker.Broker;
import io.millrace.broker.BrokerInternals;
import io.millrace.broker.config.TlsFiles;
import io.millrace.broker.credentials.TestTls;
import io.millrace.broker.io.Disk;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Acl;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.IntFunction;
import javax.net.ssl.SSLContext;
import org.apache.kafka.common.security.scram.ScramLoginModule;
import org.awaitility.Awaitility;

/**
 * The cluster of every test that runs brokers in its own JVM. It wraps an {@link EmbeddedCluster},
 * and adds clients, security, and the access to brokers and disks that the published class hides
 * from applications. That access is why it is in this package. Not thread-safe.
 */
public final class ClusterFixture implements AutoCloseable {
  public static final long WAIT_MILLIS = EmbeddedCluster.WAIT_MILLIS;
  public static final int DEFAULT_ELECTION_TIMEOUT_MILLIS =
      EmbeddedCluster.DEFAULT_ELECTION_TIMEOUT_MILLIS;

  /** The first user of a secure cluster. */
  public static final String ADMIN = "admin";

  /** The name of the certificate that secure brokers present. It is valid for 127.0.0.1 only. */
  public static final String SERVER = "server";

  /** See {@link EmbeddedCluster.Builder} for the methods without a description. */
  public static final class Builder {
    private final EmbeddedCluster.Builder builder =
        EmbeddedCluster.builder().setting("single.replica.fallback", false);
    private CertificateAuthority ca;

    /** Enables TLS, client certificates and logins. The certificates go into the directory. */
    public Builder secure(Path directory) throws IOException {
      ca = new CertificateAuthority(directory.resolve("ca"));
      TlsFiles files = ca.issue(SERVER, "127.0.0.1");
      return admin(ADMIN, passwordOf(ADMIN))
          .setting("tls.certificate", files.certificate())
          .setting("tls.key", files.key())
          .setting("tls.trust", files.trust())
          .setting("tls.client.trust", files.trust());
    }

    public Builder brokers(int brokers) {
      builder.brokers(brokers);
      return this;
    }

    public Builder stableLeaders(boolean stable) {
      builder.stableLeaders(stable);
      return this;
    }

    public Builder directory(Path directory) {
      builder.directory(directory);
      return this;
    }

    public Builder http() {
      builder.http();
      return this;
    }

    public Builder setting(String key, Object value) {
      builder.setting(key, value);
      return this;
    }

    public Builder kafka() {
      builder.kafka();
      return this;
    }

    public Builder ports(int... ports) {
      builder.ports(ports);
      return this;
    }

    public Builder topic(String name, int partitions) {
      builder.topic(name, partitions);
      return this;
    }

    public Builder admin(String user, String password) {
      builder.admin(user, password);
      return this;
    }

    public Builder perBrokerSetting(String key, IntFunction<?> values) {
      builder.perBrokerSetting(key, values);
      return this;
    }

    public Builder disks(IntFunction<Disk> disks) {
      builder.disks(disks);
      return this;
    }

    public ClusterFixture start() throws IOException {
      return new ClusterFixture(builder.start(), ca);
    }
  }

  private final EmbeddedCluster cluster;

  /** Null unless the cluster is secure. */
  private final CertificateAuthority ca;

  private MillraceClient client;

  private ClusterFixture(EmbeddedCluster cluster, CertificateAuthority ca) {
    this.cluster = cluster;
    this.ca = ca;
  }

  /** Wraps the cluster that {@link EmbeddedMillrace} has started. */
  public static ClusterFixture of(EmbeddedCluster cluster) {
    return new ClusterFixture(cluster, null);
  }

  public static Builder builder() {
    return new Builder();
  }

  /** Returns a client with all permissions, which closes with the cluster. */
  public MillraceClient client() {
    if (client == null) {
      client = connect();
    }
    return client;
  }

  /** Returns a new client with all permissions, which the caller closes. */
  public MillraceClient connect() {
    return ca == null ? MillraceClient.connect(bootstrapServers()) : connect(ADMIN);
  }

  /** Transfers a partition's leadership to a broker. Retries while that broker is catching up. */
  public void moveLeader(String topic, int partition, int broker) {
    await(
        "broker " + broker + " to lead " + topic + "-" + partition,
        () -> {
          int leader = leaderOf(topic, partition);
          if (leader != 0 && leader != broker) {
            UUID id = broker(leader).metadata().state().topic(topic).id();
            BrokerInternals.moveLeader(broker(leader), id, partition, broker).join();
          }
          return leader == broker;
        });
  }

  /** Waits for the metadata leader, which is the coordinator of all groups and transactions. */
  public int coordinator() {
    return Awaitility.await()
        .until(
            () -> ids().stream().filter(id -> isRunning(id) && broker(id).leadsMetadata()).toList(),
            leaders -> leaders.size() == 1)
        .get(0);
  }

  @Override
  public void close() throws IOException {
    if (client != null) {
      client.close();
    }
    cluster.close();
  }

  // These methods need a secure cluster.

  public CertificateAuthority ca() {
    return ca;
  }

  public static String passwordOf(String user) {
    return "secret-of-" + user;
  }

  public void addUser(String user, Acl... acls) {
    client().admin().security().createUser(user, passwordOf(user)).join();
    if (acls.length > 0) {
      client().admin().security().grant(acls).join();
    }
  }

  /** Returns settings with TLS but without a login. */
  public ClientConfig.Builder clientConfig() {
    return ClientConfig.builder(cluster.bootstrap()).tls(caFile());
  }

  public MillraceClient connect(String user) {
    return MillraceClient.connect(clientConfig().credentials(user, passwordOf(user)).build());
  }

  public Path caFile() {
    return ca.certificate();
  }

  public SSLContext sslContext() throws IOException {
    return TestTls.context(caFile(), null);
  }

  public TlsFiles issueClientCertificate(String user) throws IOException {
    return ca.issue(user);
  }

  public Properties kafkaProperties(String user) {
    var properties = new Properties();
    properties.put("bootstrap.servers", cluster.kafkaBootstrapServers());
    properties.put("security.protocol", "SASL_SSL");
    properties.put("ssl.truststore.type", "PEM");
    properties.put("ssl.truststore.location", caFile().toString());
    properties.put("sasl.mechanism", "SCRAM-SHA-256");
    properties.put(
        "sasl.jaas.config",
        "%s required username=\"%s\" password=\"%s\";"
            .formatted(ScramLoginModule.class.getName(), user, passwordOf(user)));
    return properties;
  }

  // These methods are described in EmbeddedCluster.

  public List<Integer> ids() {
    return cluster.ids();
  }

  public Path dataDirectory(int id) {
    return cluster.dataDirectory(id);
  }

  public Path secretFile() {
    return cluster.secretFile();
  }

  public String clusterId() {
    return cluster.clusterId();
  }

  public void join(int id) throws IOException {
    cluster.join(id);
  }

  public void wipe(int id) throws IOException {
    cluster.wipe(id);
  }

  public void start(int id) throws IOException {
    cluster.start(id);
  }

  public List<String> fatalErrors() {
    return cluster.fatalErrors();
  }

  public Broker broker(int id) {
    return cluster.broker(id);
  }

  public boolean isRunning(int id) {
    return cluster.isRunning(id);
  }

  public List<String> bootstrap() {
    return cluster.bootstrap();
  }

  public String bootstrapServers() {
    return cluster.bootstrapServers();
  }

  public String kafkaBootstrapServers() {
    return cluster.kafkaBootstrapServers();
  }

  public String addressOf(int id) {
    return cluster.addressOf(id);
  }

  public String httpUrl(int id) {
    return cluster.httpUrl(id);
  }

  public void stop(int id) {
    cluster.stop(id);
  }

  public void startAtNewAddress(int id) throws IOException {
    cluster.startAtNewAddress(id);
  }

  public void kill(int id) {
    cluster.kill(id);
  }

  public void powerLoss() throws IOException {
    cluster.powerLoss();
  }

  public void isolate(int id) {
    cluster.isolate(id);
  }

  public void blockOneWay(int from, int to) {
    cluster.blockOneWay(from, to);
  }

  public void slow(int id, Duration latency, Duration jitter, double lossPercent) {
    cluster.slow(id, latency, jitter, lossPercent);
  }

  public void heal() {
    cluster.heal();
  }

  public int leaderOf(String topic, int partition) {
    return cluster.leaderOf(topic, partition);
  }

  public void awaitMetadataLeader() {
    cluster.awaitMetadataLeader();
  }

  public void await(String what, BooleanSupplier condition) {
    cluster.await(what, condition);
  }

  public void await(String what, long maxMillis, BooleanSupplier condition) {
    cluster.await(what, maxMillis, condition);
  }
}
