package io.millrace.protocol.topic;

import static io.millrace.protocol.topic.Range.CENTURY;
import static io.millrace.protocol.topic.Range.DAY;
import static io.millrace.protocol.topic.Range.KIB;
import static io.millrace.protocol.topic.Range.MIB;
import static io.millrace.protocol.topic.Range.SECOND;

import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.message.TopicSettingsOrBuilder;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The table of topic settings, after Kafka's {@code LogConfig}. It drives the broker's validation,
 * the Java client, the command line, Kafka's configs and docs/reference/topic-settings.md. Each
 * constant is named after its field in {@link TopicSettings}.
 *
 * <p>A topic stores only its <i>overrides</i>, the settings that its user has set. {@link
 * #effective} derives the rest. If derived values were stored, a temporary change would outlast
 * itself:
 *
 * <pre>
 *                         segment-time if stored    if derived
 * retention-time 7d       17 hours                  17 hours
 * retention-time 1s       1 second                  1 second
 * retention-time 7d       1 second, for good        17 hours
 * </pre>
 *
 * <p>A row may depend only on the rows above it. Values are exchanged as text: a number of
 * milliseconds or bytes, a fraction, or a choice. Thread-safe.
 */
public enum TopicSetting {
  FSYNC(
      "fsync",
      "flush.messages",
      Range.CHOICE,
      Default.of("always"),
      "When records are fsynced. With always, a majority fsyncs before the ack."),
  FSYNC_INTERVAL_MILLIS(
      "fsync-interval",
      "flush.ms",
      Range.millis(1, 60 * SECOND),
      Default.of(SECOND).onlyIf(topic -> topic.getFsync() == FsyncPolicy.FSYNC_INTERVAL),
      "Time between fsyncs with the policy interval. A slow disk can extend it."),
  MAX_RECORD_BYTES(
      "max-record-bytes",
      "max.message.bytes",
      Range.bytes(KIB, 16 * MIB),
      Default.of(MIB),
      "Maximum size of a record, including its key and headers."),
  CLEANUP_POLICY(
      "cleanup-policy",
      "cleanup.policy",
      Range.CHOICE,
      Default.of("delete"),
      "Whether retention deletes old records, or compaction keeps each key's latest one."),
  RETENTION_MILLIS(
      "retention-time",
      "retention.ms",
      Range.millis(SECOND, CENTURY).orUnlimited(),
      Default.of(0).onlyIf(TopicSetting::hasRetention),
      "Age at which records are deleted. No effect with the policy compact."),
  RETENTION_BYTES(
      "retention-bytes",
      "retention.bytes",
      Range.bytes(MIB, 1L << 50).orUnlimited(),
      Default.of(0).onlyIf(TopicSetting::hasRetention),
      "Partition size at which old records are deleted. No effect with the policy compact."),
  MAX_PARTITION_BYTES(
      "max-partition-bytes",
      null,
      Range.bytes(MIB, 1L << 50).orUnlimited(),
      Default.of(0),
      "Partition size above which writes are rejected."),
  /** The segment index stores 32-bit positions, hence the maximum. */
  SEGMENT_BYTES(
      "segment-bytes",
      "segment.bytes",
      Range.bytes(SegmentDefaults.MIN_BYTES, 1024 * MIB),
      Default.derived("1/20 of the size limit, at most 128m", SegmentDefaults::bytes),
      "Size at which a segment is rolled."),
  SEGMENT_MILLIS(
      "segment-time",
      "segment.ms",
      Range.millis(SegmentDefaults.MIN_MILLIS, CENTURY).orUnlimited(),
      Default.derived("1/10 of the retention time, at most 1d", SegmentDefaults::millis),
      "Age by which a non-empty segment is rolled; up to a quarter earlier."),
  TOMBSTONE_RETENTION_MILLIS(
      "tombstone-retention",
      "delete.retention.ms",
      Range.millis(1, CENTURY),
      Default.of(DAY).onlyIf(TopicSetting::isCompacted),
      "How long compaction keeps a tombstone, counted from its first compaction."),
  MIN_COMPACTION_LAG_MILLIS(
      "min-compaction-lag",
      "min.compaction.lag.ms",
      Range.millis(0, CENTURY),
      Default.of(0).onlyIf(TopicSetting::isCompacted),
      "Age below which records are not compacted."),
  MAX_COMPACTION_LAG_MILLIS(
      "max-compaction-lag",
      "max.compaction.lag.ms",
      Range.millis(1, CENTURY).orUnlimited(),
      Default.of(0).onlyIf(TopicSetting::isCompacted),
      "Record age that triggers a compaction."),
  MIN_DIRTY_RATIO(
      "min-dirty-ratio",
      "min.cleanable.dirty.ratio",
      Range.RATIO,
      Default.of(0.5).onlyIf(TopicSetting::isCompacted),
      "Uncompacted share of a partition's bytes that triggers a compaction."),
  TIMESTAMP_TYPE(
      "timestamp-type",
      "message.timestamp.type",
      Range.CHOICE,
      Default.of("create"),
      "Whether a record keeps its producer's timestamp, or gets the time of its append."),
  MAX_TIMESTAMP_AHEAD_MILLIS(
      "max-timestamp-ahead",
      "message.timestamp.after.max.ms",
      Range.millis(0, CENTURY),
      Default.of(DAY),
      "How far a producer's timestamp may be ahead of the leader's clock."),
  MAX_TIMESTAMP_AGE_MILLIS(
      "max-timestamp-age",
      "message.timestamp.before.max.ms",
      Range.millis(1, CENTURY).orUnlimited(),
      Default.of(0),
      "How far a producer's timestamp may be behind the leader's clock.");

  /**
   * The value of a setting without an override.
   *
   * @param rule describes a derived default; null for a constant one
   * @param applies whether the setting has any effect on a topic
   */
  private record Default(
      @Nullable String rule,
      Function<TopicSettingsOrBuilder, Object> value,
      Predicate<TopicSettingsOrBuilder> applies) {

    static Default of(Object value) {
      return new Default(null, topic -> value, topic -> true);
    }

    static Default derived(String rule, Function<TopicSettingsOrBuilder, Object> value) {
      return new Default(rule, value, topic -> true);
    }

    Default onlyIf(Predicate<TopicSettingsOrBuilder> condition) {
      return new Default(rule, value, condition);
    }
  }

  private final String key;
  private final @Nullable String kafkaName;
  private final Range range;
  private final Default fallback;
  private final String description;
  private final FieldDescriptor field;

  TopicSetting(
      String key, @Nullable String kafkaName, Range range, Default fallback, String description) {
    this.key = key;
    this.kafkaName = kafkaName;
    this.range = range;
    this.fallback = fallback;
    this.description = description;
    this.field = TopicSettings.getDescriptor().findFieldByName(name().toLowerCase(Locale.ROOT));
  }

  /**
   * Returns the setting with this key.
   *
   * @throws IllegalArgumentException if there is none
   */
  public static TopicSetting of(String key) {
    for (TopicSetting setting : values()) {
      if (setting.key.equals(key)) {
        return setting;
      }
    }
    List<String> keys = Stream.of(values()).map(TopicSetting::key).toList();
    throw new IllegalArgumentException(
        "unknown setting '%.100s'; use one of %s".formatted(key, keys));
  }

  /**
   * Returns the settings that a topic runs with: its overrides, and the defaults for the rest. A
   * setting that has no effect on the topic is absent, such as the fsync interval with {@code
   * fsync=always}.
   */
  public static TopicSettings effective(TopicSettings overrides) {
    TopicSettings.Builder topic = overrides.toBuilder().clearKafkaConfigs().clearInherited();
    for (TopicSetting setting : values()) {
      if (!setting.fallback.applies().test(topic)) {
        setting.clear(topic);
      } else if (!setting.isSet(topic)) {
        setting.set(topic, setting.defaultValue(topic));
      }
    }
    return topic.build();
  }

  /** Returns the values that are present, by key. */
  public static Map<String, String> toMap(TopicSettings topic) {
    Map<String, String> values = new TreeMap<>();
    for (TopicSetting setting : values()) {
      if (setting.isSet(topic)) {
        values.put(setting.key, setting.get(topic));
      }
    }
    return values;
  }

  /** Returns whether the cleanup policy includes compaction. */
  public static boolean isCompacted(TopicSettingsOrBuilder topic) {
    return topic.getCleanupPolicy() != CleanupPolicy.CLEANUP_DELETE;
  }

  private static boolean hasRetention(TopicSettingsOrBuilder topic) {
    return topic.getCleanupPolicy() != CleanupPolicy.CLEANUP_COMPACT;
  }

  /** Returns the name in the Java client and, after two dashes, on the command line. */
  public String key() {
    return key;
  }

  /** Returns the name in JSON output, which includes the unit. */
  public String jsonName() {
    return field.getJsonName();
  }

  /** Returns the Kafka config that changes this setting, or null. */
  public @Nullable String kafkaName() {
    return kafkaName;
  }

  public Range range() {
    return range;
  }

  public String description() {
    return description;
  }

  /** Describes how the default follows from other settings, or returns null if it is constant. */
  public @Nullable String defaultRule() {
    return fallback.rule();
  }

  /** Returns the default for a topic with these effective settings. */
  public String defaultValue(TopicSettingsOrBuilder topic) {
    return fallback.value().apply(topic).toString();
  }

  /** Returns the values of a setting whose type is {@link Range.Type#CHOICE}. */
  public List<String> choices() {
    return field.getEnumType().getValues().stream()
        .map(TopicSetting::choiceOf)
        .filter(choice -> !choice.equals("unspecified"))
        .toList();
  }

  /** Turns CLEANUP_COMPACT_DELETE into "compact,delete". */
  private static String choiceOf(EnumValueDescriptor value) {
    String name = value.getName().toLowerCase(Locale.ROOT);
    return value.getIndex() < 0
        ? String.valueOf(value.getNumber())
        : name.substring(name.indexOf('_') + 1).replace('_', ',');
  }

  public boolean isSet(TopicSettingsOrBuilder topic) {
    return topic.hasField(field);
  }

  public String get(TopicSettingsOrBuilder topic) {
    Object value = topic.getField(field);
    return value instanceof EnumValueDescriptor choice ? choiceOf(choice) : value.toString();
  }

  /** Removes the override, and the Kafka config that stood for it. */
  public void clear(TopicSettings.Builder topic) {
    topic.clearField(field).removeInherited(key);
    if (kafkaName != null) {
      topic.removeKafkaConfigs(kafkaName);
    }
  }

  /** Returns whether the topic's user has set the value, which is then not inherited. */
  public boolean isOwn(TopicSettingsOrBuilder topic) {
    return isSet(topic) && !topic.containsInherited(key);
  }

  /** Replaces the value by a copy of the cluster's default, or removes it if there is none. */
  public void inherit(TopicSettings.Builder topic, TopicSettings defaults) {
    clear(topic);
    if (isSet(defaults)) {
      set(topic, get(defaults));
      topic.putInherited(key, defaults.getInheritedOrDefault(key, ""));
      if (kafkaName != null && defaults.containsKafkaConfigs(kafkaName)) {
        topic.putKafkaConfigs(kafkaName, defaults.getKafkaConfigsOrThrow(kafkaName));
      }
    }
  }

  /**
   * Like {@link #inherit}, but changes only the topic's own value. MirrorMaker resets all others on
   * every sync, and would otherwise apply a new retention limit to an old topic.
   */
  public void reset(TopicSettings.Builder topic, TopicSettings defaults) {
    if (isOwn(topic)) {
      inherit(topic, defaults);
    }
  }

  /**
   * Replaces the override, without checking the range of the new value.
   *
   * @throws IllegalArgumentException if the text is not a value of this setting's type
   */
  public void set(TopicSettings.Builder topic, String text) {
    clear(topic);
    try {
      topic.setField(
          field,
          switch (field.getJavaType()) {
            case INT -> Integer.valueOf(text);
            case LONG -> Long.valueOf(text);
            case DOUBLE -> Double.valueOf(text);
            default -> choice(text);
          });
    } catch (NumberFormatException e) {
      throw invalid(text);
    }
  }

  /** The words of a choice may come in any order, as in Kafka's "delete,compact". */
  private EnumValueDescriptor choice(String text) {
    String sorted =
        String.join(
            ",", Stream.of(text.split(",")).map(String::strip).sorted().distinct().toList());
    return field.getEnumType().getValues().stream()
        .filter(value -> choiceOf(value).equals(sorted))
        .findFirst()
        .orElseThrow(() -> invalid(text));
  }

  /** Returns whether the value is in range. An absent one is. */
  public boolean isValid(TopicSettingsOrBuilder topic) {
    return !isSet(topic)
        || (topic.getField(field) instanceof Number number
            ? range.contains(number.doubleValue())
            : choices().contains(get(topic)));
  }

  /**
   * Checks the value, if it is present.
   *
   * @throws IllegalArgumentException with the value and its range, if it is invalid
   */
  public void check(TopicSettingsOrBuilder topic) {
    if (!isValid(topic)) {
      throw invalid(get(topic));
    }
  }

  private IllegalArgumentException invalid(String text) {
    Object valid = range.type() == Range.Type.CHOICE ? String.join(" or ", choices()) : range;
    return new IllegalArgumentException(
        "%s %.100s%s must be %s".formatted(key, text, range.unit(), valid));
  }
}
