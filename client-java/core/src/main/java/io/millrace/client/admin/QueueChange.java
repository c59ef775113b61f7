package io.millrace.client.admin;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * New values for some of a queue's settings, which {@link QueueSpec.Builder} describes. The others
 * keep their values. Leases and retry delays that have begun keep their length.
 *
 * <pre>{@code
 * admin.queues().alter("mailer", QueueChange.builder().maxAttempts(10).build());
 * }</pre>
 */
public record QueueChange(
    Optional<Duration> lease,
    Optional<Integer> maxAttempts,
    Optional<Duration> initialBackoff,
    Optional<Duration> maxBackoff,
    Optional<Duration> ttl,
    Optional<Boolean> deadLetterExpired,
    Optional<Boolean> ordered,
    Optional<Boolean> blockKeyOnFailure,
    Optional<Duration> dedupWindow,
    Optional<List<QueueSpec.Filter>> filters) {

  public static Builder builder() {
    return new Builder();
  }

  /** Builds a {@link QueueChange}. Not thread-safe. */
  public static final class Builder {
    private @Nullable Duration lease;
    private @Nullable Integer maxAttempts;
    private @Nullable Duration initialBackoff;
    private @Nullable Duration maxBackoff;
    private @Nullable Duration ttl;
    private @Nullable Boolean deadLetterExpired;
    private @Nullable Boolean ordered;
    private @Nullable Boolean blockKeyOnFailure;
    private @Nullable Duration dedupWindow;
    private @Nullable List<QueueSpec.Filter> filters;

    private Builder() {}

    /** Sets the visibility timeout of later deliveries. */
    public Builder lease(Duration lease) {
      this.lease = lease;
      return this;
    }

    /**
     * Sets the number of deliveries, also for unfinished records. A waiting record that has already
     * had that many gets one more.
     */
    public Builder maxAttempts(int maxAttempts) {
      this.maxAttempts = maxAttempts;
      return this;
    }

    /** Sets the delay before a first retry, and raises the maximum if that is shorter. */
    public Builder initialBackoff(Duration initialBackoff) {
      this.initialBackoff = initialBackoff;
      return this;
    }

    /** Sets the longest delay before a retry, and lowers the initial one if that is longer. */
    public Builder maxBackoff(Duration maxBackoff) {
      this.maxBackoff = maxBackoff;
      return this;
    }

    /**
     * Sets the TTL, or removes it with zero. Unfinished records that have been due for longer
     * expire at once.
     */
    public Builder ttl(Duration ttl) {
      this.ttl = ttl;
      return this;
    }

    /** Sets whether expired records are dead-lettered. */
    public Builder deadLetterExpired(boolean deadLetterExpired) {
      this.deadLetterExpired = deadLetterExpired;
      return this;
    }

    /** Sets whether keys are ordered, also for waiting records. Running leases continue. */
    public Builder ordered(boolean ordered) {
      this.ordered = ordered;
      return this;
    }

    /** Sets whether later failures block their keys. Records that already do so are unchanged. */
    public Builder blockKeyOnFailure(boolean blockKeyOnFailure) {
      this.blockKeyOnFailure = blockKeyOnFailure;
      return this;
    }

    /** Sets the deduplication window for later records, or removes it with zero. */
    public Builder dedupWindow(Duration dedupWindow) {
      this.dedupWindow = dedupWindow;
      return this;
    }

    /**
     * Replaces all filters for later records; an empty list selects every record. Unfinished
     * records stay in the queue, and filtered ones do not return.
     */
    public Builder filters(List<QueueSpec.Filter> filters) {
      this.filters = List.copyOf(filters);
      return this;
    }

    public QueueChange build() {
      return new QueueChange(
          Optional.ofNullable(lease),
          Optional.ofNullable(maxAttempts),
          Optional.ofNullable(initialBackoff),
          Optional.ofNullable(maxBackoff),
          Optional.ofNullable(ttl),
          Optional.ofNullable(deadLetterExpired),
          Optional.ofNullable(ordered),
          Optional.ofNullable(blockKeyOnFailure),
          Optional.ofNullable(dedupWindow),
          Optional.ofNullable(filters));
    }
  }
}
