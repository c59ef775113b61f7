package io.millrace.kafka.config;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.config.ConfigKey;
import io.millrace.protocol.message.TopicSettings;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;

/**
 * The configs of this broker, as Kafka's clients see them. The defaults for new topics come from
 * {@code broker.properties}, and can be overridden at run time. Thread-safe.
 */
public record BrokerConfigs(BrokerServices broker) {

  /** The configs that can change at run time. */
  private static final ConfigDef DEFINITIONS = new ConfigDef();

  static {
    KafkaSettings.TOPIC_DEFAULTS.forEach(
        (setting, topicConfig) -> {
          ConfigDef.ConfigKey key = TopicConfigs.DEFINITIONS.configKeys().get(topicConfig);
          DEFINITIONS.define(
              setting.name(),
              requireNonNull(key).type,
              ConfigDef.NO_DEFAULT_VALUE,
              key.validator,
              key.importance,
              setting.doc());
        });
    for (String name :
        List.of(
            "background.threads",
            "follower.replication.throttled.rate",
            "leader.replication.throttled.rate",
            "log.cleaner.backoff.ms",
            "log.cleaner.dedupe.buffer.size",
            "log.cleaner.threads",
            "num.io.threads",
            "num.network.threads",
            "num.recovery.threads.per.data.dir",
            "num.replica.fetchers",
            "replica.alter.log.dirs.io.max.bytes.per.second",
            "sasl.kerberos.min.time.before.relogin")) {
      Configs.defineStored(
          DEFINITIONS,
          name,
          ConfigDef.Type.LONG,
          ConfigDef.NO_DEFAULT_VALUE,
          ConfigDef.Range.atLeast(0));
    }
  }

  /** Returns the configs of this broker by its id, or those for all brokers by the empty name. */
  public Configs of(String name) {
    DynamicConfigs dynamic = DynamicConfigs.of(broker.metadata().state());
    var shared =
        new Configs.Layer(ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG, dynamic.valuesOf(false, ""));
    if (name.isEmpty()) {
      return new Configs(DEFINITIONS, List.of(shared));
    }
    if (!name.equals(id())) {
      throw new InvalidRequestException(
          "This is broker " + id() + ". Ask each broker for its own configs");
    }
    return new Configs(
        DEFINITIONS,
        List.of(
            new Configs.Layer(ConfigSource.DYNAMIC_BROKER_CONFIG, dynamic.valuesOf(false, name)),
            shared,
            new Configs.Layer(ConfigSource.STATIC_BROKER_CONFIG, fromFile()),
            new Configs.Layer(ConfigSource.DEFAULT_CONFIG, defaults())));
  }

  private String id() {
    return String.valueOf(broker.identity().id());
  }

  /** Includes what frameworks read before they create their topics. */
  private Map<String, String> fromFile() {
    Map<String, Object> values = new HashMap<>();
    for (ConfigKey<?> setting : KafkaSettings.WITH_KAFKA_NAMES) {
      values.put(setting.name(), broker.config().get(setting));
    }
    values.put(KafkaSettings.REPLICAS.name(), defaultReplicas());
    values.put("broker.id", id());
    values.put("node.id", id());
    values.put("log.dirs", broker.dataDirectory());
    values.put("delete.topic.enable", true);
    String scheme = KafkaSettings.securityProtocol(broker) + "://";
    values.put("listeners", scheme + broker.config().get(KafkaSettings.LISTEN));
    BrokerEntry self = broker.metadata().state().broker(broker.identity().id());
    if (self != null && self.kafkaAddress() != null) {
      values.put("advertised.listeners", scheme + self.kafkaAddress());
    }
    return values.entrySet().stream()
        .filter(entry -> entry.getValue() != null)
        .collect(Collectors.toMap(Map.Entry::getKey, entry -> entry.getValue().toString()));
  }

  private Map<String, String> defaults() {
    Configs topic =
        TopicConfigs.of(TopicSettings.newBuilder().setReplicas(defaultReplicas()).build());
    Map<String, String> values = new HashMap<>();
    KafkaSettings.TOPIC_DEFAULTS.forEach(
        (setting, config) -> values.put(setting.name(), topic.get(config)));
    values.put(TopicConfigs.MIN_IN_SYNC, topic.get(TopicConfigs.MIN_IN_SYNC));
    values.put("log.cleaner.backoff.ms", "15000"); // Kafka's default. It is only stored.

    return values;
  }

  public int defaultReplicas() {
    Integer configured = broker.config().get(KafkaSettings.REPLICAS);
    int brokers = broker.metadata().state().brokers().size();
    return configured != null
        ? configured
        : TopicSettingsRules.withCounts(TopicSettings.getDefaultInstance(), brokers).getReplicas();
  }

  /** Returns what a new topic gets unless its request sets it, whichever client that comes from. */
  public TopicSettings topicDefaults() {
    Configs configs = of(id());
    Map<String, String> values = new HashMap<>();
    Map<String, String> sources = new HashMap<>();
    KafkaSettings.TOPIC_DEFAULTS.forEach(
        (setting, config) -> {
          ConfigSource source = configs.layersWith(setting.name()).get(0).source();
          if (source != ConfigSource.DEFAULT_CONFIG) {
            values.put(config, configs.get(setting.name()));
            sources.put(TopicConfigs.settingOf(config).key(), source.name());
          }
        });
    Integer replicas = broker.config().get(KafkaSettings.REPLICAS);
    return TopicConfigs.changes(TopicSettings.getDefaultInstance(), values, true)
        .getSet()
        .toBuilder()
        .putAllInherited(sources)
        .setPartitions(broker.config().get(KafkaSettings.PARTITIONS))
        // An even count gets one more replica.
        .setReplicas(replicas == null ? 0 : broker.metadataApis().replicasFor(replicas | 1))
        .build();
  }

  /** Throws {@link InvalidConfigurationException} if a new topic could not have this config. */
  public static String checkTopicDefault(String config, String value) {
    String normalized = Configs.normalize(TopicConfigs.DEFINITIONS, config, value);
    TopicConfigs.changes(TopicSettings.getDefaultInstance(), Map.of(config, normalized), true);
    return normalized;
  }
}
