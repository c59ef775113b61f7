package io.millrace.kafka.config;

import static java.util.Objects.requireNonNull;
import static org.apache.kafka.common.config.ConfigDef.Range.atLeast;
import static org.apache.kafka.common.config.ConfigDef.Range.between;
import static org.apache.kafka.common.config.ConfigDef.Type.BOOLEAN;
import static org.apache.kafka.common.config.ConfigDef.Type.DOUBLE;
import static org.apache.kafka.common.config.ConfigDef.Type.INT;
import static org.apache.kafka.common.config.ConfigDef.Type.LIST;
import static org.apache.kafka.common.config.ConfigDef.Type.LONG;
import static org.apache.kafka.common.config.ConfigDef.Type.STRING;
import static org.apache.kafka.common.config.ConfigDef.ValidString.in;

import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.Importance;
import org.apache.kafka.common.config.ConfigDef.Type;
import org.apache.kafka.common.config.ConfigDef.Validator;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.record.internal.CompressionType;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.jspecify.annotations.Nullable;

/**
 * Translates between Kafka's topic configs and {@link TopicSettings}. A topic stores each config as
 * it was set, so that it reads back unchanged, and beside it the setting that implements it:
 *
 * <pre>
 * config                                 setting                   why
 * retention.ms=60000                     retention-time 60000      the same meaning
 * retention.ms=100                       retention-time 1000       the nearest that we have
 * segment.index.bytes=4096               none                      only tunes Kafka's internals
 * unclean.leader.election.enable=true    rejected                  would weaken a promise
 * </pre>
 *
 * <p>Tools such as Terraform and MirrorMaker compare what they read with what they set. If they
 * read 1000 after setting 100, they would try to repair the difference for ever.
 */
public final class TopicConfigs {

  public static final String MAX_MESSAGE_BYTES = "max.message.bytes";
  static final String MIN_IN_SYNC = "min.insync.replicas";

  private static final long NEVER = Long.MAX_VALUE;
  private static final String FLUSH_MESSAGES = requireNonNull(TopicSetting.FSYNC.kafkaName());
  private static final String FLUSH_MILLIS =
      requireNonNull(TopicSetting.FSYNC_INTERVAL_MILLIS.kafkaName());
  private static final String LOG_APPEND_TIME = "LogAppendTime";

  /** Where a default that a topic has inherited can have been set. */
  private static final List<ConfigSource> BROKER_SOURCES =
      List.of(
          ConfigSource.DYNAMIC_BROKER_CONFIG,
          ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG,
          ConfigSource.STATIC_BROKER_CONFIG);

  /** The settings that follow one config each, by its name. The fsync policy follows two. */
  private static final Map<String, TopicSetting> SETTINGS =
      Stream.of(TopicSetting.values())
          .filter(
              setting -> setting.kafkaName() != null && !setting.kafkaName().startsWith("flush."))
          .collect(Collectors.toMap(TopicSetting::kafkaName, setting -> setting));

  /** Kafka's topic configs, with its types and ranges. */
  public static final ConfigDef DEFINITIONS = new ConfigDef();

  static {
    define(TopicSetting.FSYNC, LONG, atLeast(1));
    define(TopicSetting.FSYNC_INTERVAL_MILLIS, LONG, atLeast(0));
    define(TopicSetting.MAX_RECORD_BYTES, INT, atLeast(0));
    define(TopicSetting.CLEANUP_POLICY, LIST, null);
    define(TopicSetting.RETENTION_MILLIS, LONG, atLeast(-1));
    define(TopicSetting.RETENTION_BYTES, LONG, null);
    define(TopicSetting.SEGMENT_BYTES, INT, atLeast(14)); // As before Kafka 4, which wants 1 MiB.
    define(TopicSetting.SEGMENT_MILLIS, LONG, atLeast(1));
    define(TopicSetting.TOMBSTONE_RETENTION_MILLIS, LONG, atLeast(0));
    define(TopicSetting.MIN_COMPACTION_LAG_MILLIS, LONG, atLeast(0));
    define(TopicSetting.MAX_COMPACTION_LAG_MILLIS, LONG, atLeast(1));
    define(TopicSetting.MIN_DIRTY_RATIO, DOUBLE, between(0, 1));
    define(TopicSetting.TIMESTAMP_TYPE, STRING, in("CreateTime", LOG_APPEND_TIME));
    define(TopicSetting.MAX_TIMESTAMP_AHEAD_MILLIS, LONG, atLeast(0));
    define(TopicSetting.MAX_TIMESTAMP_AGE_MILLIS, LONG, atLeast(0));
    DEFINITIONS.define(
        MIN_IN_SYNC, INT, 1, atLeast(1), Importance.MEDIUM, "Writes always wait for a majority.");
    unsupported(
        "unclean.leader.election.enable", "it loses records; see `millrace partition recover`");
    unsupported("remote.storage.enable", "Millrace has no tiered storage");
    stored(
        "compression.type",
        STRING,
        "producer",
        in("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"));
    stored("compression.gzip.level", INT, -1, CompressionType.GZIP.levelValidator());
    stored("compression.lz4.level", INT, 9, between(1, 17));
    stored("compression.zstd.level", INT, 3, between(-131_072, 22));
    stored("file.delete.delay.ms", LONG, 60_000L, atLeast(0));
    stored("follower.replication.throttled.replicas", LIST, "", TopicConfigs::checkReplicaList);
    stored("leader.replication.throttled.replicas", LIST, "", TopicConfigs::checkReplicaList);
    stored("index.interval.bytes", INT, 4096, atLeast(0));
    stored("local.retention.bytes", LONG, -2L, atLeast(-2));
    stored("local.retention.ms", LONG, -2L, atLeast(-2));
    stored("preallocate", BOOLEAN, false, null);
    stored("remote.log.copy.disable", BOOLEAN, false, null);
    stored("remote.log.delete.on.disable", BOOLEAN, false, null);
    stored("segment.index.bytes", INT, 10 << 20, atLeast(4));
    stored("segment.jitter.ms", LONG, 0L, atLeast(0));
  }

  private TopicConfigs() {}

  private static void define(TopicSetting setting, Type type, @Nullable Validator range) {
    DEFINITIONS.define(
        setting.kafkaName(),
        type,
        ConfigDef.NO_DEFAULT_VALUE,
        range,
        Importance.MEDIUM,
        setting.description());
  }

  private static void stored(String name, Type type, Object fallback, @Nullable Validator range) {
    Configs.defineStored(DEFINITIONS, name, type, fallback, range);
  }

  private static void checkReplicaList(String name, Object value) {
    List<?> replicas = (List<?>) value;
    if (!replicas.equals(List.of("*"))
        && !replicas.stream().allMatch(each -> each.toString().matches("(\\d+:\\d+)?"))) {
      throw new ConfigException(name, value, "use * or a list of PARTITION:BROKER");
    }
  }

  private static void unsupported(String name, String reason) {
    Validator onlyFalse =
        (key, value) -> {
          if (value.equals(true)) {
            throw new ConfigException(key, value, reason);
          }
        };
    DEFINITIONS.define(name, BOOLEAN, false, onlyFalse, Importance.LOW, "Only false, as " + reason);
  }

  /** Returns the configs of a topic, including those that have no effect on it, as Kafka does. */
  public static Configs of(TopicSettings overrides) {
    TopicSettings topic = TopicSetting.effective(overrides);
    Map<String, String> defaults = Configs.defaults(DEFINITIONS);
    Map<String, String> own = new HashMap<>();
    SETTINGS.forEach(
        (name, setting) -> {
          defaults.put(name, toKafka(setting, setting.defaultValue(topic)));
          if (setting.isSet(overrides)) {
            own.put(name, toKafka(setting, setting.get(overrides)));
          }
        });
    defaults.put(MIN_IN_SYNC, String.valueOf(majority(topic)));
    String messages = String.valueOf(topic.getFsync() == FsyncPolicy.FSYNC_ALWAYS ? 1 : NEVER);
    defaults.put(FLUSH_MESSAGES, messages);
    defaults.put(FLUSH_MILLIS, String.valueOf(NEVER));
    if (topic.hasFsyncIntervalMillis()) {
      own.put(FLUSH_MILLIS, String.valueOf(topic.getFsyncIntervalMillis()));
    } else if (overrides.hasFsync()) {
      own.put(FLUSH_MESSAGES, messages);
    }
    // A native change of a setting removes its config, so a stored config is never out of date.
    own.putAll(overrides.getKafkaConfigsMap());
    List<Configs.Layer> layers = new ArrayList<>();
    layers.add(new Configs.Layer(ConfigSource.TOPIC_CONFIG, own));
    for (ConfigSource source : BROKER_SOURCES) {
      Map<String, String> inherited = new HashMap<>();
      SETTINGS.forEach(
          (name, setting) -> {
            if (source.name().equals(overrides.getInheritedMap().get(setting.key()))
                && own.containsKey(name)) {
              inherited.put(name, own.remove(name));
            }
          });
      layers.add(new Configs.Layer(source, inherited));
    }
    layers.add(new Configs.Layer(ConfigSource.DEFAULT_CONFIG, defaults));
    return new Configs(DEFINITIONS, layers);
  }

  static TopicSetting settingOf(String config) {
    return requireNonNull(SETTINGS.get(config));
  }

  private static int majority(TopicSettings topic) {
    return topic.getReplicas() / 2 + 1;
  }

  /** Kafka writes "unlimited" as -1 or the largest value, and Millrace as 0. */
  private static String toKafka(TopicSetting setting, String value) {
    if (setting == TopicSetting.TIMESTAMP_TYPE) {
      return value.equals("append") ? LOG_APPEND_TIME : "CreateTime";
    }
    return setting.range().zeroIsUnlimited() && value.equals("0")
        ? String.valueOf(requireNonNull(setting.kafkaName()).startsWith("retention.") ? -1 : NEVER)
        : value;
  }

  private static String fromKafka(TopicSetting setting, String value) {
    if (setting == TopicSetting.TIMESTAMP_TYPE) {
      return value.equals(LOG_APPEND_TIME) ? "append" : "create";
    }
    var range = setting.range();
    return switch (range.type()) {
      case CHOICE, RATIO -> value;
      case MILLIS, BYTES -> {
        long number = Long.parseLong(value);
        boolean unlimited = range.zeroIsUnlimited() && (number < 0 || number > range.max());
        yield String.valueOf(unlimited ? 0 : Math.max(range.min(), Math.min(number, range.max())));
      }
    };
  }

  /**
   * Translates changed configs into changes of a topic's overrides.
   *
   * @param configs normalized values. Null deletes a config, even an unknown one, because
   *     MirrorMaker deletes every config of its source that has the default value.
   * @param isNew whether the topic is being created
   * @throws InvalidConfigurationException if Millrace cannot do what a config demands
   */
  public static TopicChanges changes(
      TopicSettings overrides, Map<String, String> configs, boolean isNew) {
    TopicChanges.Builder changes = TopicChanges.newBuilder();
    Map<String, String> stored = new TreeMap<>(configs);
    if (configs.containsKey(FLUSH_MESSAGES) || configs.containsKey(FLUSH_MILLIS)) {
      Map<String, String> own = of(overrides).own();
      stored.put(FLUSH_MESSAGES, configs.getOrDefault(FLUSH_MESSAGES, own.get(FLUSH_MESSAGES)));
      stored.put(FLUSH_MILLIS, configs.getOrDefault(FLUSH_MILLIS, own.get(FLUSH_MILLIS)));
      boolean always =
          !isNew && TopicSetting.effective(overrides).getFsync() == FsyncPolicy.FSYNC_ALWAYS;
      changeFsync(changes, stored.get(FLUSH_MESSAGES), stored.get(FLUSH_MILLIS), always);
    }
    stored.forEach(
        (name, value) -> {
          if (value != null) {
            set(changes.getSetBuilder(), overrides, name, value);
          } else if (SETTINGS.containsKey(name)) {
            changes.addReset(SETTINGS.get(name).key());
          } else if (DEFINITIONS.names().contains(name)) {
            changes.addResetKafkaConfigs(name);
          }
        });
    return changes.build();
  }

  private static void set(
      TopicSettings.Builder target, TopicSettings topic, String name, String value) {
    // Like Kafka, a minimum above the replica count stands for all replicas.
    if (name.equals(MIN_IN_SYNC)
        && Math.min(Integer.parseInt(value), topic.getReplicas()) > majority(topic)) {
      throw Configs.invalid(
          name, value, "a write waits for a majority, so use at most " + majority(topic));
    }
    TopicSetting setting = SETTINGS.get(name);
    try {
      if (setting != null) {
        setting.set(target, fromKafka(setting, value));
      }
    } catch (IllegalArgumentException e) {
      throw Configs.invalid(name, value, String.valueOf(e.getMessage()));
    }
    target.putKafkaConfigs(name, value);
  }

  /**
   * Selects the fsync policy from Kafka's two flush limits, which are null if they are not set.
   *
   * <pre>
   * flush.messages   flush.ms     policy
   * finite           any          always
   * any              0            always
   * not set          finite       interval, but always if the topic has that now
   * not set          unlimited    always, which is the default
   * unlimited        finite       interval
   * unlimited        unlimited    os
   * </pre>
   *
   * @param always whether the topic fsyncs every batch now. In Kafka, adding {@code flush.ms} never
   *     makes a topic less durable, so it must not here.
   */
  private static void changeFsync(
      TopicChanges.Builder changes,
      @Nullable String messages,
      @Nullable String millis,
      boolean always) {
    changes.addReset(TopicSetting.FSYNC.key()).addReset(TopicSetting.FSYNC_INTERVAL_MILLIS.key());
    long interval = millis == null ? NEVER : Long.parseLong(millis);
    TopicSettings.Builder set = changes.getSetBuilder();
    if (messages == null && (always || interval == 0 || interval == NEVER)) {
      return; // The default, which fsyncs every batch.
    }
    if (interval == 0 || (messages != null && Long.parseLong(messages) != NEVER)) {
      set.setFsync(FsyncPolicy.FSYNC_ALWAYS); // That satisfies any finite limit.
    } else if (interval == NEVER) {
      set.setFsync(FsyncPolicy.FSYNC_OS);
    } else {
      long longest = TopicSetting.FSYNC_INTERVAL_MILLIS.range().max();
      set.setFsync(FsyncPolicy.FSYNC_INTERVAL)
          .setFsyncIntervalMillis((int) Math.min(interval, longest));
    }
  }
}
