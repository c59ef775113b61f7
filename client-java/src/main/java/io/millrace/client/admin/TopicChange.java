package io.millrace.client.admin;

import java.time.Duration;
import java.util.Optional;

/**
 * New values for some of a topic's settings, which {@link TopicSettingsBuilder} describes. Zero
 * removes a limit. The broker validates the values, and reduces the segment size if a new limit
 * requires it.
 *
 * <pre>{@code
 * admin.alterTopic("orders", TopicChange.builder().retention(Duration.ofDays(30)).build());
 * }</pre>
 */
public final class TopicChange {

  private final Integer partitions;
  private final Duration retention;
  private final Long retentionBytes;
  private final Long segmentBytes;
  private final Duration segmentAge;
  private final Long maxPartitionBytes;
  private final CleanupPolicy cleanupPolicy;
  private final Duration tombstoneRetention;
  private final Duration minCompactionLag;
  private final Duration maxCompactionLag;

  private TopicChange(Builder builder) {
    partitions = builder.partitions;
    retention = builder.retention;
    retentionBytes = builder.retentionBytes;
    segmentBytes = builder.segmentBytes;
    segmentAge = builder.segmentAge;
    maxPartitionBytes = builder.maxPartitionBytes;
    cleanupPolicy = builder.cleanupPolicy;
    tombstoneRetention = builder.tombstoneRetention;
    minCompactionLag = builder.minCompactionLag;
    maxCompactionLag = builder.maxCompactionLag;
  }

  public static Builder builder() {
    return new Builder();
  }

  public Optional<Integer> partitions() {
    return Optional.ofNullable(partitions);
  }

  public Optional<Duration> retention() {
    return Optional.ofNullable(retention);
  }

  public Optional<Long> retentionBytes() {
    return Optional.ofNullable(retentionBytes);
  }

  public Optional<Long> segmentBytes() {
    return Optional.ofNullable(segmentBytes);
  }

  public Optional<Duration> segmentAge() {
    return Optional.ofNullable(segmentAge);
  }

  public Optional<Long> maxPartitionBytes() {
    return Optional.ofNullable(maxPartitionBytes);
  }

  public Optional<CleanupPolicy> cleanupPolicy() {
    return Optional.ofNullable(cleanupPolicy);
  }

  public Optional<Duration> tombstoneRetention() {
    return Optional.ofNullable(tombstoneRetention);
  }

  public Optional<Duration> minCompactionLag() {
    return Optional.ofNullable(minCompactionLag);
  }

  public Optional<Duration> maxCompactionLag() {
    return Optional.ofNullable(maxCompactionLag);
  }

  /** Builds a {@link TopicChange}. Settings that are not set keep their value. Not thread-safe. */
  public static final class Builder extends TopicSettingsBuilder<Builder> {
    private Integer partitions;

    private Builder() {}

    /**
     * Grows the topic to this many partitions. Keys move, but keep their order for producers,
     * consumer groups and ordered queue groups.
     *
     * <p>The change fails with the code INVALID_SETTING if the topic has more partitions or is
     * compacted. After IN_PROGRESS, the brokers finish it by themselves. Repeating it is safe.
     */
    public Builder partitions(int partitions) {
      this.partitions = partitions;
      return this;
    }

    public TopicChange build() {
      return new TopicChange(this);
    }
  }
}
