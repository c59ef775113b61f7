package io.millrace.client.admin;

import io.millrace.client.internal.util.Checks;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/**
 * The settings that can be chosen for a new topic and changed later.
 * docs/reference/topic-settings.md lists their keys, defaults and ranges. The broker checks the
 * ranges, and rejects a value outside them with INVALID_SETTING. Zero removes a limit.
 *
 * @param <B> the concrete builder
 */
public abstract sealed class TopicSettingsBuilder<B>
    permits TopicSpec.Builder, TopicChange.Builder {

  final Map<String, String> settings = new TreeMap<>();

  TopicSettingsBuilder() {}

  /**
   * Sets any setting by its key, such as {@code set("min-dirty-ratio", "0.2")}.
   *
   * @param value a number of milliseconds or bytes, a fraction, or a choice such as "compact"
   * @throws IllegalArgumentException if the key is unknown or the value has the wrong type
   */
  @SuppressWarnings("unchecked") // Both subclasses pass their own type as B.
  public B set(String key, String value) {
    TopicSetting.of(key).set(TopicSettings.newBuilder(), Checks.notNull(key, value));
    settings.put(key, value);
    return (B) this;
  }

  /** Sets when records are forced to disk. Default: {@link FsyncPolicy#ALWAYS}. */
  public B fsync(FsyncPolicy fsync) {
    return setChoice(TopicSetting.FSYNC, fsync);
  }

  /** Sets the interval for {@link FsyncPolicy#INTERVAL}. */
  public B fsyncInterval(Duration fsyncInterval) {
    return setMillis(TopicSetting.FSYNC_INTERVAL_MILLIS, fsyncInterval);
  }

  /** Sets the maximum size of a record, including its key and headers. Default: 1 MiB. */
  public B maxRecordBytes(int maxRecordBytes) {
    return setNumber(TopicSetting.MAX_RECORD_BYTES, maxRecordBytes);
  }

  /** Sets the age at which records are deleted. Default: unlimited. */
  public B retention(Duration retention) {
    return setMillis(TopicSetting.RETENTION_MILLIS, retention);
  }

  /** Sets the partition size above which the oldest records are deleted. Default: unlimited. */
  public B retentionBytes(long retentionBytes) {
    return setNumber(TopicSetting.RETENTION_BYTES, retentionBytes);
  }

  /** Sets the size at which a new log segment is started. Default: follows the size limits. */
  public B segmentBytes(long segmentBytes) {
    return setNumber(TopicSetting.SEGMENT_BYTES, segmentBytes);
  }

  /** Sets the age at which a new log segment is started. Default: a tenth of the retention. */
  public B segmentAge(Duration segmentAge) {
    return setMillis(TopicSetting.SEGMENT_MILLIS, segmentAge);
  }

  /** Sets the partition size above which writes are rejected. Default: unlimited. */
  public B maxPartitionBytes(long maxPartitionBytes) {
    return setNumber(TopicSetting.MAX_PARTITION_BYTES, maxPartitionBytes);
  }

  /** Sets whether the topic is compacted. Default: {@link CleanupPolicy#DELETE}. */
  public B cleanupPolicy(CleanupPolicy cleanupPolicy) {
    return setChoice(TopicSetting.CLEANUP_POLICY, cleanupPolicy);
  }

  /**
   * Sets how long a tombstone is kept after its first compaction. A consumer that needs longer to
   * catch up may miss the deletion. Default: one day.
   */
  public B tombstoneRetention(Duration tombstoneRetention) {
    return setMillis(TopicSetting.TOMBSTONE_RETENTION_MILLIS, tombstoneRetention);
  }

  /** Sets the age below which records are not compacted. Default: zero. */
  public B minCompactionLag(Duration minCompactionLag) {
    return setMillis(TopicSetting.MIN_COMPACTION_LAG_MILLIS, minCompactionLag);
  }

  /**
   * Sets the age at which an uncompacted record triggers a compaction. Default: unlimited, so that
   * only the size of the uncompacted records does.
   */
  public B maxCompactionLag(Duration maxCompactionLag) {
    return setMillis(TopicSetting.MAX_COMPACTION_LAG_MILLIS, maxCompactionLag);
  }

  private B setMillis(TopicSetting setting, Duration time) {
    return setNumber(setting, Checks.millis(setting.key(), time, 0));
  }

  private B setNumber(TopicSetting setting, long value) {
    Checks.atLeast(setting.key(), value, 0);
    return set(setting.key(), String.valueOf(value));
  }

  private B setChoice(TopicSetting setting, Enum<?> choice) {
    String name = Checks.notNull(setting.key(), choice).name();
    return set(setting.key(), name.toLowerCase(Locale.ROOT).replace('_', ','));
  }
}
