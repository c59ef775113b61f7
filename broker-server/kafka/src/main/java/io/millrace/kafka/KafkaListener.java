package io.millrace.kafka;

import io.millrace.auth.AuthExtension;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import io.millrace.kafka.group.KafkaGroups;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.KafkaLogin;
import io.millrace.kafka.protocol.KafkaProtocol;
import io.millrace.kafka.protocol.TransactionCalls;
import io.millrace.kafka.share.ShareGroups;
import io.millrace.queue.QueueApis;
import io.millrace.queue.QueueExtension;
import io.millrace.transaction.TransactionExtension;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.stream.Stream;

/** Wires the Kafka handlers and serves them on {@code kafka.listen}. */
public final class KafkaListener implements Extension {

  public static final ConfigKey<HostPort> LISTEN =
      new ConfigKey<>(
          "kafka.listen",
          HostPort::parse,
          config -> null,
          "The host:port to bind for Kafka clients. Default: disabled.");
  static final ConfigKey<HostPort> ADVERTISED =
      new ConfigKey<>(
          "kafka.advertised",
          HostPort::parse,
          config -> config.get(LISTEN),
          "The host:port that Kafka clients connect to. Default: kafka.listen.");
  static final ConfigKey<HostPort> FORWARDED_LISTEN =
      new ConfigKey<>(
          "kafka.forwarded.listen",
          HostPort::parse,
          config -> null,
          "Like forwarded.listen, for Kafka clients. Default: disabled.");

  static final ConfigKey<HostPort> FORWARDED_ADVERTISED =
      new ConfigKey<>(
          "kafka.forwarded.advertised",
          HostPort::parseConnectable,
          config -> null,
          "The host:port that is forwarded to kafka.forwarded.listen. Default: 127.0.0.1 and the"
              + " port of kafka.advertised.");

  private KafkaGroups groups;
  private ExecutorService hashing;

  @Override
  public String name() {
    return "millrace-kafka";
  }

  @Override
  public List<String> requires() {
    return List.of("millrace-auth", "millrace-transaction", "millrace-queue");
  }

  @Override
  public List<ConfigKey<?>> settings() {
    return Stream.<ConfigKey<?>>concat(
            Stream.of(LISTEN, ADVERTISED, FORWARDED_LISTEN, FORWARDED_ADVERTISED),
            KafkaSettings.WITH_KAFKA_NAMES.stream())
        .toList();
  }

  @Override
  public boolean isEnabled(BrokerConfig config) {
    if (!config.isSet(LISTEN) && (config.isSet(ADVERTISED) || config.isSet(FORWARDED_LISTEN))) {
      throw BrokerConfig.missing(LISTEN);
    }
    if (config.isSet(FORWARDED_ADVERTISED) && !config.isSet(FORWARDED_LISTEN)) {
      throw BrokerConfig.missing(FORWARDED_LISTEN);
    }
    if (config.isSet(LISTEN) && config.get(ADVERTISED).isWildcard()) {
      throw config.invalid(ADVERTISED, "must be a host and port that Kafka clients can connect to");
    }
    return true; // Without a port, this broker still replicates the configs that others accept.
  }

  @Override
  public void install(BrokerServices broker) {
    broker.metadataGroup().addPart(DynamicConfigs.NONE);
  }

  @Override
  public void start(BrokerServices broker) throws IOException {
    if (!broker.config().isSet(LISTEN)) {
      return;
    }
    AuthExtension auth = broker.extension(AuthExtension.class);
    ApiTable apis = new ApiTable();
    Partitions partitions = new Partitions(broker);
    BrokerConfigs configs = new BrokerConfigs(broker);
    TopicApis topics = new TopicApis(broker, configs);
    topics.register(apis);
    new ClusterApis(broker, topics).register(apis);
    GroupConfigs groupConfigs = new GroupConfigs(broker);
    new ConfigApis(broker, topics, configs, groupConfigs).register(apis);
    new ReplicaApis(broker).register(apis);
    new QuorumApi(broker).register(apis);
    new AclApis(broker, auth.apis()).register(apis);
    new UserApis(broker, auth.apis()).register(apis);
    new ProduceApis(broker, partitions).register(apis);
    new FetchApi(broker, partitions).register(apis);
    new LogOffsetApis(broker, partitions).register(apis);
    var transactions = new TransactionCalls(broker.extension(TransactionExtension.class).service());
    new TransactionApis(broker, transactions).register(apis);
    new TransactionAdminApis(transactions, partitions).register(apis);
    QueueApis queues = broker.extension(QueueExtension.class).apis();
    var shares = new ShareGroups(broker, queues, groupConfigs::settingsOf, apis);
    groups =
        new KafkaGroups(
            broker,
            apis,
            transactions,
            shares,
            groupConfigs::settingsOf,
            broker.config().get(KafkaSettings.INITIAL_REBALANCE_DELAY));
    if (broker.tls() != null && auth.authorizer().enabled()) {
      hashing = broker.executors().newPool("kafka-login", 1);
    }
    var login = new KafkaLogin(auth.authorizer(), auth.authenticator(), hashing);
    var protocol =
        new KafkaProtocol(
            apis,
            login,
            broker.server().requestBudget(),
            () -> sizeOf(broker.metadata().state()),
            broker.meters());
    HostPort forwarded = broker.config().get(FORWARDED_LISTEN);
    if (forwarded != null) {
      broker.server().listen(forwarded.resolve(), true, protocol);
    }
    InetSocketAddress address = broker.config().get(LISTEN).resolve();
    InetSocketAddress bound = broker.server().listen(address, false, protocol);
    broker.listening(LISTEN, bound);
    HostPort advertised = broker.config().get(ADVERTISED);
    broker.advertiseToKafkaClients(
        advertised.port() == 0 ? new HostPort(advertised.host(), bound.getPort()) : advertised,
        broker.config().get(FORWARDED_ADVERTISED));
  }

  private static int sizeOf(MetadataState cluster) {
    return cluster.groups().size()
        + cluster.topics().stream().mapToInt(topic -> topic.partitions().size()).sum();
  }

  /**
   * Returns Kafka's name for the listener's security protocol, which is also the listener's name.
   */
  static String securityProtocol(BrokerServices broker) {
    String transport = broker.tls() == null ? "PLAINTEXT" : "SSL";
    return broker.config().get(BrokerConfig.AUTH_ENABLED) ? "SASL_" + transport : transport;
  }

  /** The broker's server closes the port and its connections. */
  @Override
  public void stop() {
    if (groups != null) {
      groups.close();
    }
    if (hashing != null) {
      hashing.shutdownNow();
    }
  }
}
