package io.millrace.broker.cluster.metadata;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;

/**
 * Validation and defaults for topic names and settings. The checks throw {@link
 * CommandRejectedException}. They apply only to new proposals, so later versions may change them.
 */
public final class TopicSettingsRules {

  public static final int MAX_NAME_LENGTH = 249;

  /** Each partition is a Raft group. See docs/reference/cost-of-partitions.md. */
  public static final int MAX_PARTITIONS = 1000;

  public static final int DEFAULT_PARTITIONS = 1;

  public static final int DEFAULT_REPLICAS = 3;

  private static final Set<Integer> REPLICAS = Set.of(1, 3, 5);

  public static final int MIN_FSYNC_INTERVAL_MILLIS = 1;
  public static final int MAX_FSYNC_INTERVAL_MILLIS = 60_000;
  public static final int DEFAULT_FSYNC_INTERVAL_MILLIS = 1000;

  /** Smaller segments would roll every few batches. */
  public static final long MIN_SEGMENT_BYTES = 64 * 1024;

  /** The segment index stores 32-bit positions. */
  public static final long MAX_SEGMENT_BYTES = 1024L * 1024 * 1024;

  public static final long DEFAULT_SEGMENT_BYTES = 128L * 1024 * 1024;

  /** A smaller default for compacted topics, because the active segment is never compacted. */
  private static final long COMPACTED_SEGMENT_BYTES = 16L * 1024 * 1024;

  /** Log time has a resolution of one second. */
  public static final long MIN_RETENTION_MILLIS = 1000;

  public static final long MAX_RETENTION_MILLIS = TimeUnit.DAYS.toMillis(36_525);

  /** Large enough for several segments of the minimum size. */
  public static final long MIN_RETENTION_BYTES = 1024 * 1024;

  public static final long MAX_RETENTION_BYTES = 1L << 50;
  public static final long MIN_SEGMENT_MILLIS = 1000;

  /** Retention deletes whole segments, so by default a segment covers a fraction of the limit. */
  private static final int SEGMENTS_PER_RETENTION_TIME = 10;

  private static final long MAX_DEFAULT_SEGMENT_MILLIS = TimeUnit.DAYS.toMillis(1);

  private static final int SEGMENTS_PER_RETENTION_BYTES = 20;

  public static final long DEFAULT_TOMBSTONE_RETENTION_MILLIS = TimeUnit.DAYS.toMillis(1);

  private static final double DEFAULT_MIN_DIRTY_RATIO = 0.5;

  public static final int MIN_MAX_RECORD_BYTES = 1024;
  public static final int MAX_MAX_RECORD_BYTES = 16 * 1024 * 1024;
  public static final int DEFAULT_MAX_RECORD_BYTES = 1024 * 1024;

  private static final Pattern NAME = Pattern.compile("[a-zA-Z0-9_][a-zA-Z0-9._-]*");

  /** Reserved for internal topics. */
  private static final String RESERVED_PREFIX = "__";

  private TopicSettingsRules() {}

  public static void checkName(String name) {
    if (name.isEmpty() || name.length() > MAX_NAME_LENGTH) {
      throw invalidName(
          "a topic name must have 1 to %d characters, not %d", MAX_NAME_LENGTH, name.length());
    }
    if (!NAME.matcher(name).matches()) {
      throw invalidName(
          "topic name '%s' may only use letters a-z A-Z, digits, '.', '_' and '-', and must not"
              + " start with '.' or '-'",
          name.replaceAll("\\P{Print}", "?"));
    }
    if (name.startsWith(RESERVED_PREFIX)) {
      throw invalidName("topic name '%s' starts with '__', which is reserved", name);
    }
  }

  /** Validates the settings. A field that is 0 is unset and always valid. */
  public static void checkSettings(TopicSettings settings) {
    checkRange("partitions", settings.getPartitions(), 1, MAX_PARTITIONS, "");
    int replicas = settings.getReplicas();
    if (replicas != 0 && !REPLICAS.contains(replicas)) {
      throw invalid(
          "replicas %d must be 1, 3 or 5; an even number tolerates no additional failure",
          replicas);
    }
    checkFsync(settings);
    checkRetention(settings);
    checkCompaction(settings);
    int recordBytes = settings.getMaxRecordBytes();
    checkRange("max record bytes", recordBytes, MIN_MAX_RECORD_BYTES, MAX_MAX_RECORD_BYTES, "");
  }

  private static void checkFsync(TopicSettings settings) {
    if (settings.getFsync() == FsyncPolicy.UNRECOGNIZED) {
      throw invalid(
          "unknown fsync policy %d; use always, interval or os", settings.getFsyncValue());
    }
    int interval = settings.getFsyncIntervalMillis();
    if (interval != 0 && settings.getFsync() != FsyncPolicy.FSYNC_INTERVAL) {
      throw invalid("fsync interval %d ms is only used with fsync=interval", interval);
    }
    checkRange(
        "fsync interval", interval, MIN_FSYNC_INTERVAL_MILLIS, MAX_FSYNC_INTERVAL_MILLIS, " ms");
  }

  private static void checkRetention(TopicSettings settings) {
    long segmentBytes = settings.getSegmentBytes();
    long segmentMillis = settings.getSegmentMillis();
    long millis = settings.getRetentionMillis();
    long bytes = settings.getRetentionBytes();
    long maxBytes = settings.getMaxPartitionBytes();
    checkRange("segment bytes", segmentBytes, MIN_SEGMENT_BYTES, MAX_SEGMENT_BYTES, "");
    checkRange("retention time", millis, MIN_RETENTION_MILLIS, MAX_RETENTION_MILLIS, " ms");
    checkRange("segment time", segmentMillis, MIN_SEGMENT_MILLIS, MAX_RETENTION_MILLIS, " ms");
    checkRange("retention bytes", bytes, MIN_RETENTION_BYTES, MAX_RETENTION_BYTES, "");
    checkRange("max partition bytes", maxBytes, MIN_RETENTION_BYTES, MAX_RETENTION_BYTES, "");
    if (maxBytes != 0 && bytes >= maxBytes) {
      throw invalid("max partition bytes %d must be above retention bytes %d", maxBytes, bytes);
    }
    if (bytes != 0 && segmentBytes > bytes) {
      throw invalid("segment bytes %d must be at most retention bytes %d", segmentBytes, bytes);
    }
  }

  private static void checkCompaction(TopicSettings settings) {
    if (settings.getCleanupPolicy() == CleanupPolicy.UNRECOGNIZED) {
      throw invalid(
          "unknown cleanup policy %d; use delete, compact or compact,delete",
          settings.getCleanupPolicyValue());
    }
    if (settings.getCleanupPolicy() == CleanupPolicy.CLEANUP_COMPACT
        && (settings.getRetentionMillis() != 0 || settings.getRetentionBytes() != 0)) {
      throw invalid(
          "cleanup policy compact allows no retention time or size; set them to 0 or use compact,delete");
    }
    long tombstones = settings.getTombstoneRetentionMillis();
    long minLag = settings.getMinCompactionLagMillis();
    long maxLag = settings.getMaxCompactionLagMillis();
    checkRange("tombstone retention", tombstones, 1, MAX_RETENTION_MILLIS, " ms");
    checkRange("min compaction lag", minLag, 0, MAX_RETENTION_MILLIS, " ms");
    checkRange("max compaction lag", maxLag, minLag, MAX_RETENTION_MILLIS, " ms");
    double ratio = minDirtyRatio(settings);
    if (Double.isNaN(ratio) || ratio < 0 || ratio > 1) {
      throw invalid("min dirty ratio %s must be 0 to 1", ratio);
    }
  }

  /** Returns the uncompacted share of a partition's bytes that triggers a compaction. */
  public static double minDirtyRatio(TopicSettings settings) {
    return settings.hasMinDirtyRatio() ? settings.getMinDirtyRatio() : DEFAULT_MIN_DIRTY_RATIO;
  }

  /** Returns whether the cleanup policy includes compaction. */
  public static boolean isCompacted(TopicSettings settings) {
    return settings.getCleanupPolicy() != CleanupPolicy.CLEANUP_DELETE;
  }

  private static boolean needsTombstoneRetention(TopicSettings settings) {
    return isCompacted(settings) && settings.getTombstoneRetentionMillis() == 0;
  }

  /** Fills in the defaults of all unset settings. */
  public static TopicSettings withDefaults(TopicSettings given, int registeredBrokers) {
    TopicSettings.Builder settings = given.toBuilder();
    if (given.getPartitions() == 0) {
      settings.setPartitions(DEFAULT_PARTITIONS);
    }
    if (given.getReplicas() == 0) {
      settings.setReplicas(registeredBrokers >= DEFAULT_REPLICAS ? DEFAULT_REPLICAS : 1);
    }
    if (given.getFsync() == FsyncPolicy.FSYNC_UNSPECIFIED) {
      settings.setFsync(FsyncPolicy.FSYNC_ALWAYS);
    }
    if (given.getFsync() == FsyncPolicy.FSYNC_INTERVAL && given.getFsyncIntervalMillis() == 0) {
      settings.setFsyncIntervalMillis(DEFAULT_FSYNC_INTERVAL_MILLIS);
    }
    if (given.getSegmentBytes() == 0) {
      long bytes = smallerLimit(given.getRetentionBytes(), given.getMaxPartitionBytes());
      settings.setSegmentBytes(defaultSegmentBytes(bytes, isCompacted(given)));
    }
    if (given.getSegmentMillis() == 0 && (given.getRetentionMillis() > 0 || isCompacted(given))) {
      settings.setSegmentMillis(defaultSegmentMillis(given.getRetentionMillis()));
    }
    if (given.getMaxRecordBytes() == 0) {
      settings.setMaxRecordBytes(DEFAULT_MAX_RECORD_BYTES);
    }
    if (needsTombstoneRetention(given)) {
      settings.setTombstoneRetentionMillis(DEFAULT_TOMBSTONE_RETENTION_MILLIS);
    }
    return settings.setEverCompacted(isCompacted(given)).build();
  }

  /**
   * Shrinks the segment size and duration to suit new limits or newly enabled compaction, unless
   * the changes set them explicitly. Fills in the default tombstone retention.
   */
  public static TopicChanges completeChanges(TopicSettings current, TopicChanges changes) {
    TopicChanges.Builder complete = changes.toBuilder();
    long bytes = smallerLimit(changes.getRetentionBytes(), changes.getMaxPartitionBytes());
    boolean enablesCompaction = !isCompacted(current) && isCompacted(changed(current, changes));
    if ((bytes > 0 || enablesCompaction) && !changes.hasSegmentBytes()) {
      long needed = defaultSegmentBytes(bytes, enablesCompaction);
      complete.setSegmentBytes(Math.min(current.getSegmentBytes(), needed));
    }
    long millis = changes.getRetentionMillis();
    if ((millis > 0 || enablesCompaction) && !changes.hasSegmentMillis()) {
      long needed = defaultSegmentMillis(millis);
      long present = current.getSegmentMillis();
      complete.setSegmentMillis(present == 0 ? needed : Math.min(present, needed));
    }
    if (needsTombstoneRetention(changed(current, changes))) {
      complete.setTombstoneRetentionMillis(DEFAULT_TOMBSTONE_RETENTION_MILLIS);
    }
    return complete.build();
  }

  /** Validates the settings that would result from the changes. */
  public static void checkChanges(TopicSettings current, TopicChanges changes) {
    if (changes.hasSegmentBytes() && changes.getSegmentBytes() == 0) {
      throw invalid("segment bytes 0 must be %d to %d", MIN_SEGMENT_BYTES, MAX_SEGMENT_BYTES);
    }
    if (changes.hasPartitions()) {
      checkGrowth(changed(current, changes), changes.getPartitions());
    }
    checkSettings(changed(current, changes));
  }

  private static void checkGrowth(TopicSettings settings, int partitions) {
    if (partitions < settings.getPartitions()) {
      throw invalid(
          "cannot reduce the partitions from %d to %d; copy the records to a new topic instead",
          settings.getPartitions(), partitions);
    }
    checkRange("partitions", partitions, settings.getPartitions(), MAX_PARTITIONS, "");
    if (partitions > settings.getPartitions() && isCompacted(settings)) {
      throw invalid(
          "a compacted topic cannot grow, because moved keys would keep their old values;"
              + " copy the records to a new topic instead");
    }
  }

  static TopicSettings changed(TopicSettings settings, TopicChanges changes) {
    TopicSettings.Builder changed = settings.toBuilder();
    if (changes.hasRetentionMillis()) {
      changed.setRetentionMillis(changes.getRetentionMillis());
    }
    if (changes.hasRetentionBytes()) {
      changed.setRetentionBytes(changes.getRetentionBytes());
    }
    if (changes.hasSegmentBytes()) {
      changed.setSegmentBytes(changes.getSegmentBytes());
    }
    if (changes.hasSegmentMillis()) {
      changed.setSegmentMillis(changes.getSegmentMillis());
    }
    if (changes.hasMaxPartitionBytes()) {
      changed.setMaxPartitionBytes(changes.getMaxPartitionBytes());
    }
    if (changes.hasCleanupPolicy()) {
      changed.setCleanupPolicyValue(changes.getCleanupPolicyValue());
      changed.setEverCompacted(settings.getEverCompacted() || isCompacted(changed.build()));
    }
    if (changes.hasTombstoneRetentionMillis()) {
      changed.setTombstoneRetentionMillis(changes.getTombstoneRetentionMillis());
    }
    if (changes.hasMinCompactionLagMillis()) {
      changed.setMinCompactionLagMillis(changes.getMinCompactionLagMillis());
    }
    if (changes.hasMaxCompactionLagMillis()) {
      changed.setMaxCompactionLagMillis(changes.getMaxCompactionLagMillis());
    }
    if (changes.hasMinDirtyRatio()) {
      changed.setMinDirtyRatio(changes.getMinDirtyRatio());
    }
    return changed.build();
  }

  /** Returns the age at which segments roll, or 0 for never. Only closed ones can be compacted. */
  public static long rollMillis(TopicSettings settings) {
    long maxLag = isCompacted(settings) ? settings.getMaxCompactionLagMillis() : 0;
    return smallerLimit(settings.getSegmentMillis(), maxLag);
  }

  /** Returns the span of log time to delete at once, given a retention time or 0 for unlimited. */
  public static long defaultSegmentMillis(long retentionMillis) {
    if (retentionMillis == 0) {
      return MAX_DEFAULT_SEGMENT_MILLIS;
    }
    long tenth = retentionMillis / SEGMENTS_PER_RETENTION_TIME;
    return Math.max(MIN_SEGMENT_MILLIS, Math.min(tenth, MAX_DEFAULT_SEGMENT_MILLIS));
  }

  /** Returns the smaller limit, where 0 means unlimited. */
  private static long smallerLimit(long one, long other) {
    return one == 0 || other != 0 && other < one ? other : one;
  }

  private static long defaultSegmentBytes(long limitBytes, boolean compacted) {
    long max = compacted ? COMPACTED_SEGMENT_BYTES : DEFAULT_SEGMENT_BYTES;
    return limitBytes == 0
        ? max
        : Math.max(MIN_SEGMENT_BYTES, Math.min(limitBytes / SEGMENTS_PER_RETENTION_BYTES, max));
  }

  /** Requires a broker for each replica, and a reachable majority so that the topic is usable. */
  public static void checkBrokers(int replicas, int registered, int reachable) {
    if (replicas > registered || reachable <= replicas / 2) {
      throw new CommandRejectedException(
          ErrorCode.NOT_ENOUGH_BROKERS,
          "replicas %d need as many brokers, with a majority up, but %d are registered and %d of"
              + " them reachable; start more brokers or use fewer replicas",
          replicas,
          registered,
          reachable);
    }
  }

  private static void checkRange(String name, long value, long min, long max, String unit) {
    if (value != 0 && (value < min || value > max)) {
      throw invalid("%s %d%s must be %d to %d%s", name, value, unit, min, max, unit);
    }
  }

  private static CommandRejectedException invalid(String format, Object... args) {
    return new CommandRejectedException(ErrorCode.INVALID_SETTING, format, args);
  }

  private static CommandRejectedException invalidName(String format, Object... args) {
    return new CommandRejectedException(ErrorCode.INVALID_TOPIC_NAME, format, args);
  }
}
