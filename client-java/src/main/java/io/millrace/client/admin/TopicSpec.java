package io.millrace.client.admin;

import io.millrace.client.internal.util.Checks;
import java.time.Duration;
import java.util.Objects;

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
    retention = Objects.requireNonNullElse(builder.retention, Duration.ZERO);
    retentionBytes = Objects.requireNonNullElse(builder.retentionBytes, 0L);
    segmentBytes = Objects.requireNonNullElse(builder.segmentBytes, 0L);
    segmentAge = Objects.requireNonNullElse(builder.segmentAge, Duration.ZERO);
    maxPartitionBytes = Objects.requireNonNullElse(builder.maxPartitionBytes, 0L);
    cleanupPolicy = Objects.requireNonNullElse(builder.cleanupPolicy, CleanupPolicy.DELETE);
    tombstoneRetention = Objects.requireNonNullElse(builder.tombstoneRetention, Duration.ZERO);
    minCompactionLag = Objects.requireNonNullElse(builder.minCompactionLag, Duration.ZERO);
    maxCompactionLag = Objects.requireNonNullElse(builder.maxCompactionLag, Duration.ZERO);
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
  public static final class Builder extends TopicSettingsBuilder<Builder> {
    private final String name;
    private int partitions;
    private int replicas;
    private FsyncPolicy fsync;
    private Duration fsyncInterval = Duration.ZERO;
    private int maxRecordBytes;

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
