package io.millrace.client.admin;

import java.time.Duration;

/**
 * The settings that can be chosen for a new topic and changed later. The defaults apply to new
 * topics.
 *
 * @param <B> the concrete builder
 */
public abstract sealed class TopicSettingsBuilder<B>
    permits TopicSpec.Builder, TopicChange.Builder {

  // Null unless set.
  Duration retention;
  Long retentionBytes;
  Long segmentBytes;
  Duration segmentAge;
  Long maxPartitionBytes;
  CleanupPolicy cleanupPolicy;
  Duration tombstoneRetention;
  Duration minCompactionLag;
  Duration maxCompactionLag;

  TopicSettingsBuilder() {}

  /** Sets the age at which records are deleted. Default: unlimited. */
  public B retention(Duration retention) {
    this.retention = retention;
    return self();
  }

  /** Sets the partition size above which the oldest records are deleted. Default: unlimited. */
  public B retentionBytes(long retentionBytes) {
    this.retentionBytes = retentionBytes;
    return self();
  }

  /** Sets the size at which a new log segment is started. */
  public B segmentBytes(long segmentBytes) {
    this.segmentBytes = segmentBytes;
    return self();
  }

  /** Sets the age at which a new log segment is started. Default: a tenth of the retention. */
  public B segmentAge(Duration segmentAge) {
    this.segmentAge = segmentAge;
    return self();
  }

  /** Sets the partition size above which writes are rejected. Default: unlimited. */
  public B maxPartitionBytes(long maxPartitionBytes) {
    this.maxPartitionBytes = maxPartitionBytes;
    return self();
  }

  /** Sets whether the topic is compacted. Default: {@link CleanupPolicy#DELETE}. */
  public B cleanupPolicy(CleanupPolicy cleanupPolicy) {
    this.cleanupPolicy = cleanupPolicy;
    return self();
  }

  /**
   * Sets how long a tombstone is kept after its first compaction. A consumer that needs longer to
   * catch up may miss the deletion. Default: one day.
   */
  public B tombstoneRetention(Duration tombstoneRetention) {
    this.tombstoneRetention = tombstoneRetention;
    return self();
  }

  /** Sets the age below which records are not compacted. Default: zero. */
  public B minCompactionLag(Duration minCompactionLag) {
    this.minCompactionLag = minCompactionLag;
    return self();
  }

  /**
   * Sets the age at which an uncompacted record triggers a compaction. Default: unlimited, so that
   * only the size of the uncompacted records does.
   */
  public B maxCompactionLag(Duration maxCompactionLag) {
    this.maxCompactionLag = maxCompactionLag;
    return self();
  }

  @SuppressWarnings("unchecked") // Both subclasses pass their own type as B.
  private B self() {
    return (B) this;
  }
}
