package io.millrace.kafka;

import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;

/**
 * Translates between Kafka's topic configs and {@link TopicSettings}. A config is accepted only if
 * Millrace behaves as it demands. Anything else throws {@link InvalidConfigurationException}.
 */
final class TopicConfigs {

  /** A config as it is described to clients. */
  record Entry(String name, String value, ConfigSource source) {}

  private static final long NEVER = Long.MAX_VALUE;

  /** The configs for which Millrace has only one behavior. */
  private static final Map<String, String> FIXED =
      Map.of(
          "compression.type", "producer",
          "message.timestamp.type", "CreateTime",
          "message.timestamp.before.max.ms", String.valueOf(NEVER),
          "message.timestamp.after.max.ms", String.valueOf(BatchValidator.Limits.DAY_MILLIS),
          "unclean.leader.election.enable", "false");

  private static final String FLUSH_MESSAGES = "flush.messages";
  private static final String FLUSH_MILLIS = "flush.ms";
  private static final String MIN_IN_SYNC = "min.insync.replicas";

  /** The configs that are rows of the table, by Kafka's name. */
  private static final Map<String, TopicSetting> SETTINGS =
      Stream.of(TopicSetting.values())
          .filter(setting -> setting.kafkaName() != null)
          .collect(Collectors.toMap(TopicSetting::kafkaName, setting -> setting));

  private TopicConfigs() {}

  /** Lists all configs of a topic with these overrides. */
  static List<Entry> describe(TopicSettings overrides) {
    List<Entry> entries = new ArrayList<>();
    values(overrides)
        .forEach(
            (name, value) -> {
              var source =
                  isSet(overrides, name) ? ConfigSource.TOPIC_CONFIG : ConfigSource.DEFAULT_CONFIG;
              entries.add(new Entry(name, value, source));
            });
    return entries;
  }

  private static boolean isSet(TopicSettings overrides, String name) {
    boolean interval = overrides.getFsync() == FsyncPolicy.FSYNC_INTERVAL;
    return switch (name) {
      case FLUSH_MESSAGES -> overrides.hasFsync() && !interval;
      case FLUSH_MILLIS -> interval;
      default -> SETTINGS.containsKey(name) && SETTINGS.get(name).isSet(overrides);
    };
  }

  /** Returns every config. As in Kafka, that includes those without an effect on this topic. */
  static Map<String, String> values(TopicSettings overrides) {
    TopicSettings topic = TopicSetting.effective(overrides);
    Map<String, String> values = new TreeMap<>(FIXED);
    SETTINGS.forEach(
        (name, setting) -> {
          String value =
              setting.isSet(overrides) ? setting.get(overrides) : setting.defaultValue(topic);
          boolean unlimited = setting.range().zeroIsUnlimited() && value.equals("0");
          values.put(
              name, unlimited ? String.valueOf(name.startsWith("retention.") ? -1 : NEVER) : value);
        });
    values.put(MIN_IN_SYNC, String.valueOf(topic.getReplicas() / 2 + 1));
    values.put(
        FLUSH_MESSAGES, String.valueOf(topic.getFsync() == FsyncPolicy.FSYNC_ALWAYS ? 1 : NEVER));
    values.put(
        FLUSH_MILLIS,
        String.valueOf(topic.hasFsyncIntervalMillis() ? topic.getFsyncIntervalMillis() : NEVER));
    return values;
  }

  /**
   * Translates configs into changes to the overrides of a new topic. A null value stands for the
   * default. That is accepted even for an unknown config, which MirrorMaker resets on every sync.
   */
  static TopicChanges changesOfNewTopic(TopicSettings overrides, Map<String, String> configs) {
    TopicChanges.Builder changes = TopicChanges.newBuilder();
    configs.forEach(
        (name, value) -> {
          try {
            if (value != null) {
              set(changes.getSetBuilder(), overrides, name, value.trim());
            } else if (SETTINGS.containsKey(name)) {
              changes.addReset(SETTINGS.get(name).key());
            }
          } catch (NumberFormatException e) {
            throw invalid(name, value, "expected a number such as " + values(overrides).get(name));
          } catch (IllegalArgumentException e) {
            throw invalid(name, value, e.getMessage());
          }
        });
    if (configs.containsKey(FLUSH_MESSAGES) || configs.containsKey(FLUSH_MILLIS)) {
      changeFsync(
          changes,
          valueAfter(overrides, configs, FLUSH_MESSAGES),
          valueAfter(overrides, configs, FLUSH_MILLIS));
    }
    return changes.build();
  }

  /**
   * Like {@link #changesOfNewTopic}, for an existing topic. If that is described with {@code
   * flush.messages=1}, then adding {@code flush.ms} must not weaken it.
   */
  static TopicChanges changes(TopicSettings overrides, Map<String, String> configs) {
    FsyncPolicy current = TopicSetting.effective(overrides).getFsync();
    return changesOfNewTopic(overrides.toBuilder().setFsync(current).build(), configs);
  }

  private static void set(
      TopicSettings.Builder target, TopicSettings topic, String name, String value) {
    if (SETTINGS.containsKey(name)) {
      SETTINGS.get(name).set(target, fromKafka(SETTINGS.get(name), value));
      SETTINGS.get(name).check(target);
    } else if (name.equals(MIN_IN_SYNC)) {
      // Every write waits for a majority, which satisfies any smaller minimum.
      inRange(value, 1, topic.getReplicas() / 2 + 1);
    } else if (name.equals(FLUSH_MESSAGES)) {
      inRange(value, 1, NEVER);
    } else if (name.equals(FLUSH_MILLIS)) {
      limit(value);
    } else if (!FIXED.containsKey(name)) {
      throw new IllegalArgumentException("Millrace supports only " + values(topic).keySet());
    } else if (!FIXED.get(name).equalsIgnoreCase(value)) {
      throw new IllegalArgumentException("Millrace supports only " + FIXED.get(name));
    }
  }

  private static String fromKafka(TopicSetting setting, String value) {
    long min = setting.range().min();
    return switch (setting) {
      // Kafka accepts shorter times than these two have. Rounding up is not noticeable.
      case SEGMENT_MILLIS -> limit(value) == 0 ? "0" : String.valueOf(Math.max(min, limit(value)));
      case TOMBSTONE_RETENTION_MILLIS -> String.valueOf(Math.max(min, inRange(value, 0, NEVER)));
      default -> setting.range().zeroIsUnlimited() ? String.valueOf(limit(value)) : value;
    };
  }

  /** Returns the value that a config has after the request, or null for its default. */
  private static String valueAfter(
      TopicSettings overrides, Map<String, String> configs, String name) {
    String current = isSet(overrides, name) ? values(overrides).get(name) : null;
    return configs.getOrDefault(name, current);
  }

  /** Kafka's two flush limits together select one policy. */
  private static void changeFsync(TopicChanges.Builder changes, String messages, String millis) {
    changes.addReset(TopicSetting.FSYNC.key()).addReset(TopicSetting.FSYNC_INTERVAL_MILLIS.key());
    long interval = millis == null ? 0 : limit(millis.trim());
    if (messages != null && limit(messages.trim()) != 0) {
      // An fsync for every batch satisfies any finite limit.
      changes.getSetBuilder().setFsync(FsyncPolicy.FSYNC_ALWAYS);
    } else if (interval != 0) {
      changes
          .getSetBuilder()
          .setFsync(FsyncPolicy.FSYNC_INTERVAL)
          .setFsyncIntervalMillis((int) Math.min(interval, Integer.MAX_VALUE));
    } else if (messages != null) {
      changes.getSetBuilder().setFsync(FsyncPolicy.FSYNC_OS);
    }
  }

  /** Splits the value of a list config into a sorted, mutable set. */
  static Set<String> split(String list) {
    // A pattern that also matches the spaces would take quadratic time on a long run of them.
    return Stream.of(list.strip().split(","))
        .map(String::strip)
        .collect(Collectors.toCollection(TreeSet::new));
  }

  /** Kafka writes "unlimited" as -1 or the largest value, and Millrace as 0. */
  private static long limit(String value) {
    long limit = Long.parseLong(value);
    if (limit == 0 || limit < -1) {
      throw new IllegalArgumentException("use a positive value, or -1 for no limit");
    }
    return limit == -1 || limit == NEVER ? 0 : limit;
  }

  private static long inRange(String value, long min, long max) {
    long number = Long.parseLong(value);
    if (number < min || number > max) {
      throw new IllegalArgumentException("use " + min + " to " + max);
    }
    return number;
  }

  private static InvalidConfigurationException invalid(String name, String value, String reason) {
    return new InvalidConfigurationException(
        "Cannot set %.100s to %.100s: %s".formatted(name, value, reason));
  }
}
