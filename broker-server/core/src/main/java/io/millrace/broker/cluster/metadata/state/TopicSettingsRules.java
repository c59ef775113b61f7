package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.SegmentDefaults;
import io.millrace.protocol.topic.TopicSetting;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Validates topic names, counts and combinations of settings; {@link TopicSetting} has the range of
 * each setting. The checks throw {@link RejectedException}. They apply only to new proposals, so
 * later versions may change them.
 */
public final class TopicSettingsRules {

  public static final int MAX_NAME_LENGTH = 249;

  /** Each partition is a Raft group. See docs/reference/performance.md. */
  public static final int MAX_PARTITIONS = 1000;

  public static final int DEFAULT_PARTITIONS = 1;

  public static final int DEFAULT_REPLICAS = 3;

  private static final Set<Integer> REPLICAS = Set.of(1, 3, 5);

  private static final Pattern NAME = Pattern.compile("[a-zA-Z0-9._-]+");

  private static final int MAX_KAFKA_CONFIG_BYTES = 16 << 10;
  private static final int MAX_KAFKA_CONFIGS = 64;

  private TopicSettingsRules() {}

  public static void checkName(String name) {
    if (name.isEmpty() || name.length() > MAX_NAME_LENGTH) {
      throw invalidName(
          "a topic name must have 1 to %d characters, not %d", MAX_NAME_LENGTH, name.length());
    }
    if (!NAME.matcher(name).matches() || name.equals(".") || name.equals("..")) {
      throw invalidName(
          "topic name '%s' may only use letters a-z A-Z, digits, '.', '_' and '-', and must not"
              + " be '.' or '..'",
          name.replaceAll("\\P{Print}", "?"));
    }
  }

  /** Validates the overrides of a new topic. A count of 0 is unset. */
  public static void checkSettings(TopicSettings overrides) {
    if (overrides.getPartitions() != 0) {
      checkPartitions(overrides.getPartitions(), 1);
    }
    if (overrides.getReplicas() != 0) {
      checkReplicas(overrides.getReplicas());
    }
    checkRanges(overrides);
    checkKafkaConfigs(overrides);
    checkCombination(overrides, TopicSetting.effective(overrides));
  }

  /** Checks the settings of a topic from a backup. Changes may have left some without an effect. */
  public static void checkRestored(TopicSettings overrides) {
    checkPartitions(overrides.getPartitions(), 1);
    checkReplicas(overrides.getReplicas());
    checkRanges(overrides);
  }

  private static void checkReplicas(int replicas) {
    if (!REPLICAS.contains(replicas)) {
      throw invalid(
          "replicas %d must be 1, 3 or 5; an even number tolerates no additional failure",
          replicas);
    }
  }

  private static void checkPartitions(int partitions, int min) {
    if (partitions < min || partitions > MAX_PARTITIONS) {
      throw invalid("partitions %d must be %d to %d", partitions, min, MAX_PARTITIONS);
    }
  }

  private static void checkRanges(TopicSettings given) {
    try {
      Stream.of(TopicSetting.values()).forEach(setting -> setting.check(given));
    } catch (IllegalArgumentException e) {
      throw invalid("%s", e.getMessage());
    }
  }

  private static void checkKafkaConfigs(TopicSettings overrides) {
    int count = overrides.getKafkaConfigsCount();
    int bytes = overrides.getSerializedSize();
    if (count > MAX_KAFKA_CONFIGS || bytes > MAX_KAFKA_CONFIG_BYTES) {
      throw invalid(
          "the topic would have %d Kafka configs of %d bytes, but the limits are %d and %d;"
              + " delete some",
          count, bytes, MAX_KAFKA_CONFIGS, MAX_KAFKA_CONFIG_BYTES);
    }
  }

  /** Checks the effective settings that a request with the {@code given} values would lead to. */
  private static void checkCombination(TopicSettings given, TopicSettings topic) {
    if (given.hasFsyncIntervalMillis() && !topic.hasFsyncIntervalMillis()) {
      throw invalid(
          "fsync-interval %d ms is only used with fsync=interval", given.getFsyncIntervalMillis());
    }
    long retention = topic.getRetentionBytes();
    long maxBytes = topic.getMaxPartitionBytes();
    if (maxBytes != 0 && retention >= maxBytes) {
      throw invalid("max-partition-bytes %d must be above retention-bytes %d", maxBytes, retention);
    }
    // Kafka's clients may ask for this, and then get the smaller segments of rollBytes.
    if (retention != 0
        && given.getSegmentBytes() > retention
        && given.getKafkaConfigsCount() == 0) {
      throw invalid(
          "segment-bytes %d must be at most retention-bytes %d",
          topic.getSegmentBytes(), retention);
    }
    long minLag = topic.getMinCompactionLagMillis();
    long maxLag = topic.getMaxCompactionLagMillis();
    if (maxLag != 0 && maxLag < minLag) {
      throw invalid(
          "max-compaction-lag %d ms must be at least min-compaction-lag %d ms", maxLag, minLag);
    }
  }

  /**
   * Copies the cluster's defaults into what a new topic leaves unset. A later change of a default
   * therefore deletes nothing from it.
   */
  public static TopicSettings withDefaults(TopicSettings given, TopicSettings defaults) {
    TopicSettings.Builder topic = given.toBuilder();
    for (TopicSetting setting : TopicSetting.values()) {
      if (!setting.isSet(given) && setting.isSet(defaults)) {
        setting.inherit(topic, defaults);
      }
    }
    return topic
        .setPartitions((given.getPartitions() == 0 ? defaults : given).getPartitions())
        .setReplicas((given.getReplicas() == 0 ? defaults : given).getReplicas())
        .build();
  }

  /**
   * Has the resets among the changes return to the cluster's defaults; see {@link
   * TopicSetting#reset}.
   */
  public static TopicChanges withDefaults(
      TopicSettings overrides, TopicChanges changes, TopicSettings defaults) {
    TopicChanges.Builder resolved = changes.toBuilder();
    List<String> resets = new ArrayList<>(changes.getResetList());
    for (TopicSetting setting : TopicSetting.values()) {
      if (!resets.contains(setting.key()) || setting.isSet(changes.getSet())) {
        continue;
      }
      if (overrides.containsInherited(setting.key())) {
        resets.removeIf(setting.key()::equals);
      } else if (setting.isSet(overrides) && setting.isSet(defaults)) {
        setting.inherit(resolved.getSetBuilder(), defaults);
      }
    }
    return resolved.clearReset().addAllReset(resets).build();
  }

  /** Returns what a new topic stores: the overrides, with any missing count filled in. */
  public static TopicSettings withCounts(TopicSettings given, int registeredBrokers) {
    int replicas = registeredBrokers >= DEFAULT_REPLICAS ? DEFAULT_REPLICAS : 1;
    TopicChanges changes = TopicChanges.newBuilder().setSet(given).build();
    return changed(TopicSettings.getDefaultInstance(), changes).toBuilder()
        .setPartitions(given.getPartitions() == 0 ? DEFAULT_PARTITIONS : given.getPartitions())
        .setReplicas(given.getReplicas() == 0 ? replicas : given.getReplicas())
        .build();
  }

  /** Validates the changes to a topic with these overrides. */
  public static void checkChanges(TopicSettings overrides, TopicChanges changes) {
    checkRanges(changes.getSet());
    if (changes.getResetCount() > TopicSetting.values().length) {
      throw invalid("%d settings to reset are more than there are", changes.getResetCount());
    }
    TopicSettings result;
    try {
      result = changed(overrides, changes);
    } catch (IllegalArgumentException unknownKey) {
      throw invalid("%s", unknownKey.getMessage());
    }
    checkKafkaConfigs(result);
    checkCombination(changes.getSet(), TopicSetting.effective(result));
    if (changes.hasPartitions()) {
      checkGrowth(result, changes.getPartitions());
    }
    if (changes.hasReplicas()) {
      checkReplicas(changes.getReplicas());
      if (changes.hasPartitions()) {
        throw invalid(
            "set partitions %d and replicas %d one after the other",
            changes.getPartitions(), changes.getReplicas());
      }
    }
  }

  private static void checkGrowth(TopicSettings settings, int partitions) {
    if (partitions < settings.getPartitions()) {
      throw invalid(
          "cannot reduce the partitions from %d to %d; copy the records to a new topic instead",
          settings.getPartitions(), partitions);
    }
    checkPartitions(partitions, settings.getPartitions());
  }

  /** Returns the overrides after the changes. Growth is a separate step. */
  public static TopicSettings changed(TopicSettings overrides, TopicChanges changes) {
    TopicSettings.Builder changed = overrides.toBuilder();
    changes.getResetList().forEach(key -> TopicSetting.of(key).clear(changed));
    TopicSetting.toMap(changes.getSet())
        .forEach((key, value) -> TopicSetting.of(key).set(changed, value));
    changes.getResetKafkaConfigsList().forEach(changed::removeKafkaConfigs);
    return changed
        .putAllKafkaConfigs(changes.getSet().getKafkaConfigsMap())
        .putAllInherited(changes.getSet().getInheritedMap())
        .setEverCompacted(overrides.getEverCompacted() || TopicSetting.isCompacted(changed))
        .build();
  }

  /** Returns the age at which segments roll, or 0 for never. Only closed ones can be compacted. */
  public static long rollMillis(TopicSettings settings) {
    return SegmentDefaults.smallerLimit(
        settings.getSegmentMillis(), settings.getMaxCompactionLagMillis());
  }

  /**
   * Returns the size at which segments roll, which is at most the retention size. Disk space
   * returns only with a whole segment.
   */
  public static long rollBytes(TopicSettings settings) {
    return SegmentDefaults.smallerLimit(settings.getSegmentBytes(), settings.getRetentionBytes());
  }

  /** Requires a broker for each replica, and a reachable majority so that the topic is usable. */
  public static void checkBrokers(int replicas, int registered, int reachable) {
    if (replicas > registered || reachable <= replicas / 2) {
      throw new RejectedException(
          ErrorCode.NOT_ENOUGH_BROKERS,
          "replicas %d need as many brokers, with a majority up, but %d are registered and %d of"
              + " them reachable; start more brokers or use fewer replicas",
          replicas,
          registered,
          reachable);
    }
  }

  private static RejectedException invalid(String format, @Nullable Object... args) {
    return new RejectedException(ErrorCode.INVALID_SETTING, format, args);
  }

  private static RejectedException invalidName(String format, Object... args) {
    return new RejectedException(ErrorCode.INVALID_TOPIC_NAME, format, args);
  }
}
