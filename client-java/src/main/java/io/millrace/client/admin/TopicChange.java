package io.millrace.client.admin;

import java.time.Duration;
import java.util.Optional;

/**
 * New values for some of a topic's settings, which {@link TopicSpec.Builder} describes. Zero
 * removes a limit. The broker validates the values, and reduces the segment size if a new limit
 * requires it.
 *
 * <pre>{@code
 * admin.alterTopic("orders", TopicChange.builder().retention(Duration.ofDays(30)).build());
 * }</pre>
 */
public final class TopicChange {

  private final Duration retention;
  private final Long retentionBytes;
  private final Long segmentBytes;
  private final Duration segmentAge;
  private final Long maxPartitionBytes;

  private TopicChange(Builder builder) {
    retention = builder.retention;
    retentionBytes = builder.retentionBytes;
    segmentBytes = builder.segmentBytes;
    segmentAge = builder.segmentAge;
    maxPartitionBytes = builder.maxPartitionBytes;
  }

  public static Builder builder() {
    return new Builder();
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

  /** Builds a {@link TopicChange}. Settings that are not set keep their value. Not thread-safe. */
  public static final class Builder {
    private Duration retention;
    private Long retentionBytes;
    private Long segmentBytes;
    private Duration segmentAge;
    private Long maxPartitionBytes;

    private Builder() {}

    public Builder retention(Duration retention) {
      this.retention = retention;
      return this;
    }

    public Builder retentionBytes(long retentionBytes) {
      this.retentionBytes = retentionBytes;
      return this;
    }

    public Builder segmentBytes(long segmentBytes) {
      this.segmentBytes = segmentBytes;
      return this;
    }

    public Builder segmentAge(Duration segmentAge) {
      this.segmentAge = segmentAge;
      return this;
    }

    public Builder maxPartitionBytes(long maxPartitionBytes) {
      this.maxPartitionBytes = maxPartitionBytes;
      return this;
    }

    public TopicChange build() {
      return new TopicChange(this);
    }
  }
}
