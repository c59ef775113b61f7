package io.millrace.kafka;

import io.millrace.auth.AuthExtension;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import io.millrace.kafka.admin.AclApis;
import io.millrace.kafka.admin.ClusterApis;
import io.millrace.kafka.admin.ConfigApis;
import io.millrace.kafka.admin.QuorumApi;
import io.millrace.kafka.admin.ReplicaApis;
import io.millrace.kafka.admin.TopicApis;
import io.millrace.kafka.admin.TransactionAdminApis;
import io.millrace.kafka.admin.UserApis;
import io.millrace.kafka.config.BrokerConfigs;
import io.millrace.kafka.config.DynamicConfigs;
import io.millrace.kafka.config.GroupConfigs;
import io.millrace.kafka.config.KafkaSettings;
import io.millrace.kafka.group.KafkaGroups;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.KafkaLogin;
import io.millrace.kafka.protocol.KafkaProtocol;
import io.millrace.kafka.protocol.TransactionCalls;
import io.millrace.kafka.records.FetchApi;
import io.millrace.kafka.records.LogOffsetApis;
import io.millrace.kafka.records.Partitions;
import io.millrace.kafka.records.ProduceApis;
import io.millrace.kafka.records.TransactionApis;
import io.millrace.kafka.share.ShareGroups;
import io.millrace.queue.QueueApis;
import io.millrace.queue.QueueExtension;
import io.millrace.transaction.TransactionExtension;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.stream.Stream;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/** Wires the Kafka handlers and serves them on {@code kafka.listen}. */
public final class KafkaListener implements Extension {

  private static final int KAFKA_MAX_REQUEST_BYTES = 100 << 20;

  private @Nullable KafkaGroups groups;
  private @Nullable ExecutorService hashing;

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
            Stream.of(
                KafkaSettings.LISTEN,
                KafkaSettings.ADVERTISED,
                KafkaSettings.FORWARDED_LISTEN,
                KafkaSettings.FORWARDED_ADVERTISED),
            KafkaSettings.WITH_KAFKA_NAMES.stream())
        .toList();
  }

  @Override
  public boolean isEnabled(BrokerConfig config) {
    if (!config.isSet(KafkaSettings.LISTEN)
        && (config.isSet(KafkaSettings.ADVERTISED)
            || config.isSet(KafkaSettings.FORWARDED_LISTEN))) {
      throw BrokerConfig.missing(KafkaSettings.LISTEN);
    }
    if (config.isSet(KafkaSettings.FORWARDED_ADVERTISED)
        && !config.isSet(KafkaSettings.FORWARDED_LISTEN)) {
      throw BrokerConfig.missing(KafkaSettings.FORWARDED_LISTEN);
    }
    if (config.isSet(KafkaSettings.LISTEN) && config.get(KafkaSettings.ADVERTISED).isWildcard()) {
      throw config.invalid(
          KafkaSettings.ADVERTISED, "must be a host and port that Kafka clients can connect to");
    }
    return true; // Without a port, this broker still replicates the configs that others accept.
  }

  @Override
  public void install(BrokerServices broker) {
    broker.metadataGroup().addPart(DynamicConfigs.NONE);
    broker.metadata().setTopicDefaults(new BrokerConfigs(broker)::topicDefaults);
  }

  @Override
  public void start(BrokerServices broker) throws IOException {
    if (!broker.config().isSet(KafkaSettings.LISTEN)) {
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
    addAbsentFeatures(apis);
    new ProduceApis(broker, partitions).register(apis);
    new FetchApi(broker, partitions).register(apis);
    new LogOffsetApis(broker, partitions).register(apis);
    var transactions = new TransactionCalls(broker.extension(TransactionExtension.class).service());
    new TransactionApis(broker, transactions).register(apis);
    new TransactionAdminApis(transactions, partitions).register(apis);
    QueueApis queues = broker.extension(QueueExtension.class).apis();
    var shares = new ShareGroups(broker, queues, groupConfigs, apis);
    groups = new KafkaGroups(broker, apis, transactions, shares, groupConfigs);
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
    HostPort forwarded = broker.config().get(KafkaSettings.FORWARDED_LISTEN);
    if (forwarded != null) {
      broker.server().listen(forwarded.resolve(), true, protocol, maxRequestBytes(broker.config()));
    }
    InetSocketAddress address = broker.config().get(KafkaSettings.LISTEN).resolve();
    InetSocketAddress bound =
        broker.server().listen(address, false, protocol, maxRequestBytes(broker.config()));
    broker.listening(KafkaSettings.LISTEN, bound);
    HostPort advertised = broker.config().get(KafkaSettings.ADVERTISED);
    broker.advertiseToKafkaClients(
        advertised.port() == 0 ? new HostPort(advertised.host(), bound.getPort()) : advertised,
        broker.config().get(KafkaSettings.FORWARDED_ADVERTISED));
  }

  /**
   * Clients cannot ask for this limit and assume Kafka's default, so it applies if it fits the
   * heap.
   */
  private static int maxRequestBytes(BrokerConfig config) {
    int frameBytes = config.get(BrokerConfig.MAX_FRAME_BYTES);
    return config.isSet(BrokerConfig.MAX_FRAME_BYTES)
        ? frameBytes
        : (int) Math.min(KAFKA_MAX_REQUEST_BYTES, config.heapShare(4, frameBytes));
  }

  private static int sizeOf(MetadataState cluster) {
    return cluster.groups().size()
        + cluster.topics().stream().mapToInt(topic -> topic.partitions().size()).sum();
  }

  private static void addAbsentFeatures(ApiTable apis) {
    Errors noTokens = Errors.DELEGATION_TOKEN_AUTH_DISABLED;
    String reason = "Millrace has no delegation tokens";
    apis.addRejected(ApiKeys.CREATE_DELEGATION_TOKEN, 1, 3, noTokens, reason);
    apis.addRejected(ApiKeys.RENEW_DELEGATION_TOKEN, 1, 2, noTokens, reason);
    apis.addRejected(ApiKeys.EXPIRE_DELEGATION_TOKEN, 1, 2, noTokens, reason);
    apis.addRejected(ApiKeys.DESCRIBE_DELEGATION_TOKEN, 1, 3, noTokens, reason);
    apis.addRejected(
        ApiKeys.ALTER_REPLICA_LOG_DIRS,
        1,
        2,
        Errors.LOG_DIR_NOT_FOUND,
        "A broker has one data directory");
    apis.addRejected(
        ApiKeys.ALTER_CLIENT_QUOTAS, 0, 1, Errors.INVALID_REQUEST, "Millrace has no client quotas");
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
