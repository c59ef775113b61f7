package io.millrace.client.admin;

import io.millrace.client.internal.util.Checks;
import java.time.Duration;

/**
 * A topic to create. Settings left at zero or null take the cluster's default.
 *
 * <pre>{@code
 * TopicSpec.builder("orders").partitions(12).replicas(3).retention(Duration.ofDays(7)).build();
 * }</pre>
 */
public final class TopicSpec {

  private final String name;
  private final int partitions;
  private final int replicas;
  private final FsyncPolicy fsync;
  private final Duration fsyncInterval;
  private final int maxRecordBytes;
  private final Duration retention;
  private final long retentionBytes;
  private final long segmentBytes;
  private final Duration segmentAge;
  private final long maxPartitionBytes;
  private final CleanupPolicy cleanupPolicy;
  private final Duration tombstoneRetention;
  private final Duration minCompactionLag;
  private final Duration maxCompactionLag;

  private TopicSpec(Builder builder) {
    name = Checks.topicName(builder.name);
    partitions = builder.partitions;
    replicas = builder.replicas;
    fsync = builder.fsync;
    fsyncInterval = builder.fsyncInterval;
    maxRecordBytes = builder.maxRecordBytes;
    retention = builder.retention;
    retentionBytes = builder.retentionBytes;
    segmentBytes = builder.segmentBytes;
    segmentAge = builder.segmentAge;
    maxPartitionBytes = builder.maxPartitionBytes;
    cleanupPolicy = builder.cleanupPolicy;
    tombstoneRetention = builder.tombstoneRetention;
    minCompactionLag = builder.minCompactionLag;
    maxCompactionLag = builder.maxCompactionLag;
    Checks.atLeast("partitions", partitions, 0);
    Checks.atLeast("replicas", replicas, 0);
    Checks.millis("fsyncInterval", fsyncInterval, 0, Integer.MAX_VALUE);
    Checks.atLeast("maxRecordBytes", maxRecordBytes, 0);
    Checks.millis("retention", retention, 0);
    Checks.atLeast("retentionBytes", retentionBytes, 0);
    Checks.atLeast("segmentBytes", segmentBytes, 0);
    Checks.millis("segmentAge", segmentAge, 0);
    Checks.atLeast("maxPartitionBytes", maxPartitionBytes, 0);
    Checks.millis("tombstoneRetention", tombstoneRetention, 0);
    Checks.millis("minCompactionLag", minCompactionLag, 0);
    Checks.millis("maxCompactionLag", maxCompactionLag, 0);
  }

  /** Describes a topic whose other settings are the defaults. */
  public static TopicSpec of(String name, int partitions, int replicas) {
    return builder(name).partitions(partitions).replicas(replicas).build();
  }

  public static Builder builder(String name) {
    return new Builder(name);
  }

  public String name() {
    return name;
  }

  public int partitions() {
    return partitions;
  }

  public int replicas() {
    return replicas;
  }

  public FsyncPolicy fsync() {
    return fsync;
  }

  public Duration fsyncInterval() {
    return fsyncInterval;
  }

  public int maxRecordBytes() {
    return maxRecordBytes;
  }

  public Duration retention() {
    return retention;
  }

  public long retentionBytes() {
    return retentionBytes;
  }

  public long segmentBytes() {
    return segmentBytes;
  }

  public Duration segmentAge() {
    return segmentAge;
  }

  public long maxPartitionBytes() {
    return maxPartitionBytes;
  }

  public CleanupPolicy cleanupPolicy() {
    return cleanupPolicy;
  }

  public Duration tombstoneRetention() {
    return tombstoneRetention;
  }

  public Duration minCompactionLag() {
    return minCompactionLag;
  }

  public Duration maxCompactionLag() {
    return maxCompactionLag;
  }

  /** Builds a {@link TopicSpec}. Not thread-safe. */
  public static final class Builder {
    private final String name;
    private int partitions;
    private int replicas;
    private FsyncPolicy fsync;
    private Duration fsyncInterval = Duration.ZERO;
    private int maxRecordBytes;
    private Duration retention = Duration.ZERO;
    private long retentionBytes;
    private long segmentBytes;
    private Duration segmentAge = Duration.ZERO;
    private long maxPartitionBytes;
    private CleanupPolicy cleanupPolicy = CleanupPolicy.DELETE;
    private Duration tombstoneRetention = Duration.ZERO;
    private Duration minCompactionLag = Duration.ZERO;
    private Duration maxCompactionLag = Duration.ZERO;

    private Builder(String name) {
      this.name = name;
    }

    /**
     * Sets the number of partitions. It can only grow later, and limits the number of active
     * consumers in a group.
     */
    public Builder partitions(int partitions) {
      this.partitions = partitions;
      return this;
    }

    /** Sets the number of replicas per partition: 1, 3 or 5. */
    public Builder replicas(int replicas) {
      this.replicas = replicas;
      return this;
    }

    /** Sets when records are forced to disk. */
    public Builder fsync(FsyncPolicy fsync) {
      this.fsync = fsync;
      return this;
    }

    /** Sets the interval for {@link FsyncPolicy#INTERVAL}. */
    public Builder fsyncInterval(Duration fsyncInterval) {
      this.fsyncInterval = fsyncInterval;
      return this;
    }

    /** Sets the maximum size of a record, including its key and headers. */
    public Builder maxRecordBytes(int maxRecordBytes) {
      this.maxRecordBytes = maxRecordBytes;
      return this;
    }

    /** Sets the age at which records are deleted. Default: unlimited. */
    public Builder retention(Duration retention) {
      this.retention = retention;
      return this;
    }

    /** Sets the partition size above which the oldest records are deleted. Default: unlimited. */
    public Builder retentionBytes(long retentionBytes) {
      this.retentionBytes = retentionBytes;
      return this;
    }

    /** Sets the size at which a new log segment is started. */
    public Builder segmentBytes(long segmentBytes) {
      this.segmentBytes = segmentBytes;
      return this;
    }

    /** Sets the age at which a new log segment is started. Default: a tenth of the retention. */
    public Builder segmentAge(Duration segmentAge) {
      this.segmentAge = segmentAge;
      return this;
    }

    /** Sets the partition size above which writes are rejected. Default: unlimited. */
    public Builder maxPartitionBytes(long maxPartitionBytes) {
      this.maxPartitionBytes = maxPartitionBytes;
      return this;
    }

    /** Sets whether the topic is compacted. Default: {@link CleanupPolicy#DELETE}. */
    public Builder cleanupPolicy(CleanupPolicy cleanupPolicy) {
      this.cleanupPolicy = cleanupPolicy;
      return this;
    }

    /**
     * Sets how long a tombstone is kept after its first compaction. A consumer that needs longer to
     * catch up may miss the deletion. Default: one day.
     */
    public Builder tombstoneRetention(Duration tombstoneRetention) {
      this.tombstoneRetention = tombstoneRetention;
      return this;
    }

    /** Sets the age below which records are not compacted. Default: zero. */
    public Builder minCompactionLag(Duration minCompactionLag) {
      this.minCompactionLag = minCompactionLag;
      return this;
    }

    /**
     * Sets the age at which an uncompacted record triggers a compaction. Default: unlimited, so
     * that only the size of the uncompacted records does.
     */
    public Builder maxCompactionLag(Duration maxCompactionLag) {
      this.maxCompactionLag = maxCompactionLag;
      return this;
    }

    /**
     * Validates the settings.
     *
     * @throws IllegalArgumentException if a setting is out of range
     */
    public TopicSpec build() {
      return new TopicSpec(this);
    }
  }
}
