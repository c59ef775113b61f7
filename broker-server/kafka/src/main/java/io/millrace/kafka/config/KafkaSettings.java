package io.millrace.kafka.config;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.kafka.common.errors.InvalidConfigurationException;

/**
 * The broker settings that Kafka has too. They keep its names, so that a test or a deployment can
 * keep its values. The defaults of topics apply to all clients, and the rest only to Kafka's.
 */
public final class KafkaSettings {

  public static final ConfigKey<HostPort> LISTEN =
      new ConfigKey<>(
          "kafka.listen",
          HostPort::parse,
          config -> null,
          "The host:port to bind for Kafka clients. Default: disabled.");
  public static final ConfigKey<HostPort> ADVERTISED =
      new ConfigKey<>(
          "kafka.advertised",
          HostPort::parse,
          config -> config.get(LISTEN),
          "The host:port that Kafka clients connect to. Default: kafka.listen.");
  public static final ConfigKey<HostPort> FORWARDED_LISTEN =
      new ConfigKey<>(
          "kafka.forwarded.listen",
          HostPort::parse,
          config -> null,
          "Like forwarded.listen, for Kafka clients. Default: disabled.");

  public static final ConfigKey<HostPort> FORWARDED_ADVERTISED =
      new ConfigKey<>(
          "kafka.forwarded.advertised",
          HostPort::parseConnectable,
          config -> null,
          "The host:port that is forwarded to kafka.forwarded.listen. Default: 127.0.0.1 and the"
              + " port of kafka.advertised.");

  public static final ConfigKey<Boolean> AUTO_CREATE_TOPICS =
      new ConfigKey<>(
          "auto.create.topics.enable",
          ConfigKey::parseBoolean,
          config -> true,
          "Lets Kafka clients create a topic by using it. Default: true.");

  public static final ConfigKey<Integer> PARTITIONS =
      new ConfigKey<>(
          "num.partitions",
          ConfigKey.integer(1, TopicSettingsRules.MAX_PARTITIONS),
          config -> TopicSettingsRules.DEFAULT_PARTITIONS,
          "Partitions of a topic that is created without a count, 1 to 1000. Default: 1.");

  public static final ConfigKey<Integer> REPLICAS =
      new ConfigKey<>(
          "default.replication.factor",
          ConfigKey.integer(1, 5),
          config -> null,
          "Replicas of a topic that is created without a count, 1 to 5. Default: 3, or 1 with fewer brokers.");

  public static final ConfigKey<Integer> INITIAL_REBALANCE_DELAY =
      new ConfigKey<>(
          "group.initial.rebalance.delay.ms",
          ConfigKey.integer(0, 300_000),
          config -> 0,
          "How long an empty Kafka group waits for further members before its first assignment, 0 to 300000. Default: 0.");

  /** The defaults for new topics, and the topic config that each one sets. */
  public static final Map<ConfigKey<String>, String> TOPIC_DEFAULTS = new LinkedHashMap<>();

  static {
    topicDefault("log.cleanup.policy", "cleanup.policy");
    topicDefault("log.message.timestamp.type", "message.timestamp.type");
    topicDefault("log.retention.bytes", "retention.bytes");
    topicDefault("log.retention.ms", "retention.ms");
    topicDefault("log.roll.ms", "segment.ms");
    topicDefault("log.segment.bytes", "segment.bytes");
    topicDefault("message.max.bytes", "max.message.bytes");
  }

  public static final List<ConfigKey<?>> WITH_KAFKA_NAMES =
      Stream.of(
              List.of(AUTO_CREATE_TOPICS, PARTITIONS, REPLICAS, INITIAL_REBALANCE_DELAY),
              GroupConfigs.BROKER_DEFAULTS.values(),
              TOPIC_DEFAULTS.keySet())
          .<ConfigKey<?>>flatMap(Collection::stream)
          .toList();

  private KafkaSettings() {}

  private static void topicDefault(String name, String topicConfig) {
    String doc =
        "The "
            + topicConfig
            + " of a topic that is created without one. Default: that of the topic setting.";
    TOPIC_DEFAULTS.put(
        new ConfigKey<>(name, value -> parse(topicConfig, value), config -> null, doc),
        topicConfig);
  }

  private static String parse(String topicConfig, String value) {
    try {
      return BrokerConfigs.checkTopicDefault(topicConfig, value);
    } catch (InvalidConfigurationException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  /**
   * Returns Kafka's name for the listener's security protocol, which is also the listener's name.
   */
  public static String securityProtocol(BrokerServices broker) {
    String transport = broker.tls() == null ? "PLAINTEXT" : "SSL";
    return broker.config().get(BrokerConfig.AUTH_ENABLED) ? "SASL_" + transport : transport;
  }
}
