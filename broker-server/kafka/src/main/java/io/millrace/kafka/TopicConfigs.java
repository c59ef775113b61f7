package io.millrace.kafka;

import io.millrace.broker.cluster.metadata.TopicSettingsRules;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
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

  private TopicConfigs() {}

  /** Lists all configs, and marks those that differ from the default as set on the topic. */
  static List<Entry> describe(TopicSettings settings) {
    Map<String, String> defaults = defaults(settings.getReplicas());
    List<Entry> entries = new ArrayList<>();
    values(settings)
        .forEach(
            (name, value) -> {
              boolean isDefault = value.equals(defaults.get(name));
              entries.add(
                  new Entry(
                      name,
                      value,
                      isDefault ? ConfigSource.DEFAULT_CONFIG : ConfigSource.TOPIC_CONFIG));
            });
    return entries;
  }

  /** Returns a mutable map of the default values. */
  static Map<String, String> defaults(int replicas) {
    TopicSettings unset = TopicSettings.newBuilder().setReplicas(replicas).build();
    return values(TopicSettingsRules.withDefaults(unset, replicas));
  }

  static Map<String, String> values(TopicSettings settings) {
    Map<String, String> values = new TreeMap<>(FIXED);
    values.put(
        "cleanup.policy",
        switch (settings.getCleanupPolicy()) {
          case CLEANUP_COMPACT -> "compact";
          case CLEANUP_COMPACT_DELETE -> "compact,delete";
          case CLEANUP_DELETE, UNRECOGNIZED -> "delete";
        });
    values.put("retention.ms", text(settings.getRetentionMillis(), -1));
    values.put("retention.bytes", text(settings.getRetentionBytes(), -1));
    values.put("segment.ms", text(settings.getSegmentMillis(), NEVER));
    values.put("segment.bytes", String.valueOf(settings.getSegmentBytes()));
    values.put(
        "delete.retention.ms",
        text(
            settings.getTombstoneRetentionMillis(),
            TopicSettingsRules.DEFAULT_TOMBSTONE_RETENTION_MILLIS));
    values.put("min.compaction.lag.ms", String.valueOf(settings.getMinCompactionLagMillis()));
    values.put("max.compaction.lag.ms", text(settings.getMaxCompactionLagMillis(), NEVER));
    values.put(
        "min.cleanable.dirty.ratio", String.valueOf(TopicSettingsRules.minDirtyRatio(settings)));
    values.put("max.message.bytes", String.valueOf(settings.getMaxRecordBytes()));
    values.put("min.insync.replicas", String.valueOf(settings.getReplicas() / 2 + 1));
    values.put(
        "flush.messages",
        String.valueOf(settings.getFsync() == FsyncPolicy.FSYNC_ALWAYS ? 1 : NEVER));
    values.put("flush.ms", text(settings.getFsyncIntervalMillis(), NEVER));
    return values;
  }

  private static String text(long value, long ifUnset) {
    return String.valueOf(value == 0 ? ifUnset : value);
  }

  /** Returns the settings with the configs applied. A null value stands for the default. */
  static TopicSettings apply(TopicSettings current, int replicas, Map<String, String> configs) {
    Map<String, String> defaults = defaults(replicas);
    TopicSettings.Builder settings = current.toBuilder();
    configs.forEach(
        (name, given) -> {
          if (!defaults.containsKey(name)) {
            throw invalid(name, given, "Millrace supports only " + defaults.keySet());
          }
          try {
            set(settings, replicas, name, given == null ? defaults.get(name) : given.trim());
          } catch (NumberFormatException e) {
            throw invalid(name, given, "expected a number such as " + defaults.get(name));
          } catch (IllegalArgumentException e) {
            throw invalid(name, given, e.getMessage());
          }
        });
    if (settings.getCleanupPolicy() == CleanupPolicy.CLEANUP_COMPACT) {
      settings.clearRetentionMillis().clearRetentionBytes(); // They have no effect in Kafka either.
    }
    if (settings.getFsync() == FsyncPolicy.FSYNC_ALWAYS) {
      settings.clearFsyncIntervalMillis();
    } else if (settings.getFsyncIntervalMillis() != 0) {
      settings.setFsync(FsyncPolicy.FSYNC_INTERVAL);
    }
    return settings.build();
  }

  private static void set(TopicSettings.Builder settings, int replicas, String name, String value) {
    switch (name) {
      case "cleanup.policy" -> settings.setCleanupPolicy(cleanupPolicy(value));
      case "retention.ms" -> settings.setRetentionMillis(limit(value));
      case "retention.bytes" -> settings.setRetentionBytes(limit(value));
      case "segment.ms" -> settings.setSegmentMillis(segmentMillis(value));
      case "segment.bytes" ->
          settings.setSegmentBytes(inRange(value, 1, TopicSettingsRules.MAX_SEGMENT_BYTES));
      case "delete.retention.ms" ->
          settings.setTombstoneRetentionMillis(Math.max(1, inRange(value, 0, NEVER)));
      case "min.compaction.lag.ms" -> settings.setMinCompactionLagMillis(Long.parseLong(value));
      case "max.compaction.lag.ms" -> settings.setMaxCompactionLagMillis(limit(value));
      case "min.cleanable.dirty.ratio" -> settings.setMinDirtyRatio(Double.parseDouble(value));
      case "max.message.bytes" ->
          settings.setMaxRecordBytes(
              (int) inRange(value, 1, TopicSettingsRules.MAX_MAX_RECORD_BYTES));
      // Every write waits for a majority, which satisfies any smaller minimum.
      case "min.insync.replicas" -> inRange(value, 1, replicas / 2 + 1);
      // An fsync for every batch satisfies any finite limit.
      case "flush.messages" ->
          settings.setFsync(
              inRange(value, 1, NEVER) == NEVER ? FsyncPolicy.FSYNC_OS : FsyncPolicy.FSYNC_ALWAYS);
      case "flush.ms" ->
          settings.setFsyncIntervalMillis((int) Math.min(limit(value), Integer.MAX_VALUE));
      default -> {
        if (!FIXED.get(name).equalsIgnoreCase(value)) {
          throw new IllegalArgumentException("Millrace supports only " + FIXED.get(name));
        }
      }
    }
  }

  /** Returns the changes that the configs make to an existing topic. */
  static TopicChanges changes(TopicSettings current, Map<String, String> configs) {
    TopicSettings target = apply(current, current.getReplicas(), configs);
    TopicChanges.Builder changes = TopicChanges.newBuilder();
    for (Map.Entry<String, String> config : configs.entrySet()) {
      String name = config.getKey();
      switch (name) {
        case "cleanup.policy" -> changes.setCleanupPolicy(target.getCleanupPolicy());
        case "retention.ms" -> changes.setRetentionMillis(target.getRetentionMillis());
        case "retention.bytes" -> changes.setRetentionBytes(target.getRetentionBytes());
        case "segment.ms" -> changes.setSegmentMillis(segments(target, config).getSegmentMillis());
        case "segment.bytes" -> changes.setSegmentBytes(segments(target, config).getSegmentBytes());
        case "delete.retention.ms" ->
            changes.setTombstoneRetentionMillis(target.getTombstoneRetentionMillis());
        case "min.compaction.lag.ms" ->
            changes.setMinCompactionLagMillis(target.getMinCompactionLagMillis());
        case "max.compaction.lag.ms" ->
            changes.setMaxCompactionLagMillis(target.getMaxCompactionLagMillis());
        case "min.cleanable.dirty.ratio" -> changes.setMinDirtyRatio(target.getMinDirtyRatio());
        default -> {
          String fixed = values(current).get(name);
          if (!fixed.equals(values(target).get(name))) {
            throw invalid(
                name,
                config.getValue(),
                "it was set to " + fixed + " when the topic was created, and cannot change");
          }
        }
      }
    }
    if (changes.getCleanupPolicy() == CleanupPolicy.CLEANUP_COMPACT) {
      changes.setRetentionMillis(0).setRetentionBytes(0);
    }
    return changes.build();
  }

  /** The default segment size and duration depend on the retention limits. */
  private static TopicSettings segments(TopicSettings target, Map.Entry<String, String> config) {
    TopicSettings unset = target.toBuilder().clearSegmentBytes().clearSegmentMillis().build();
    return config.getValue() == null
        ? TopicSettingsRules.withDefaults(unset, target.getReplicas())
        : target;
  }

  /** Splits the value of a list config into a sorted, mutable set. */
  static Set<String> split(String list) {
    // A pattern that also matches the spaces would take quadratic time on a long run of them.
    return Stream.of(list.strip().split(","))
        .map(String::strip)
        .collect(Collectors.toCollection(TreeSet::new));
  }

  private static CleanupPolicy cleanupPolicy(String value) {
    return switch (String.join(",", split(value))) {
      case "delete" -> CleanupPolicy.CLEANUP_DELETE;
      case "compact" -> CleanupPolicy.CLEANUP_COMPACT;
      case "compact,delete" -> CleanupPolicy.CLEANUP_COMPACT_DELETE;
      default -> throw new IllegalArgumentException("use delete, compact or both");
    };
  }

  /** Kafka writes "unlimited" as -1 or the largest value, and Millrace as 0. */
  private static long limit(String value) {
    long limit = Long.parseLong(value);
    if (limit == 0 || limit < -1) {
      throw new IllegalArgumentException("use a positive value, or -1 for no limit");
    }
    return limit == -1 || limit == NEVER ? 0 : limit;
  }

  /** Rounds a short duration up to the resolution of log time. */
  private static long segmentMillis(String value) {
    long millis = limit(value);
    return millis == 0 ? 0 : Math.max(millis, TopicSettingsRules.MIN_SEGMENT_MILLIS);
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
        "Cannot set %.100s to %.100s: %s"
            .formatted(name, Objects.toString(value, "its default"), reason));
  }
}
