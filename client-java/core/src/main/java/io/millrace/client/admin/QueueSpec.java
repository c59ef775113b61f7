package io.millrace.client.admin;

import io.millrace.client.internal.util.Checks;
import io.millrace.common.DeadLetterNames;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * The definition of a queue. The {@link Builder} documents each setting. The broker checks their
 * ranges. Those in {@link QueueChange} can be changed later.
 *
 * <pre>{@code
 * QueueSpec.builder("mailer", "events").filterHeader("type", "order.*.created").build();
 * }</pre>
 */
public record QueueSpec(
    String name,
    String topic,
    Duration lease,
    int maxAttempts,
    Duration initialBackoff,
    Duration maxBackoff,
    boolean ordered,
    boolean blockKeyOnFailure,
    Duration ttl,
    boolean deadLetterExpired,
    Duration dedupWindow,
    List<Filter> filters,
    boolean startAtLatest) {

  /**
   * Matches a record whose key or header matches any of the patterns.
   *
   * @param header the name of the header, or empty for the record's key
   * @param patterns words separated by dots, as in AMQP topic exchanges. The word {@code *} matches
   *     one word, and {@code #} matches zero or more.
   */
  public record Filter(String header, List<String> patterns) {}

  public QueueSpec {
    Checks.queueName(name);
    Checks.topicName(topic);
    Checks.millis("lease", lease, 100);
    Checks.atLeast("maxAttempts", maxAttempts, 1);
    filters = List.copyOf(filters);
  }

  /** Describes a queue with the default settings. */
  public static QueueSpec of(String name, String topic) {
    return builder(name, topic).build();
  }

  /** Returns a builder. Queues and consumer groups share one namespace. */
  public static Builder builder(String name, String topic) {
    return new Builder(name, topic);
  }

  /** Returns the topic that receives the queue's failed records. */
  public String deadLetterTopic() {
    return DeadLetterNames.topic(topic, name);
  }

  /** Builds a {@link QueueSpec}. Not thread-safe. */
  public static final class Builder {
    private final String name;
    private final String topic;
    private final List<Filter> filters = new ArrayList<>();
    private Duration lease = Duration.ofSeconds(30);
    private int maxAttempts = 7;
    private Duration initialBackoff = Duration.ofSeconds(1);
    private Duration maxBackoff = Duration.ofMinutes(5);
    private boolean ordered;
    private boolean blockKeyOnFailure;
    private Duration ttl = Duration.ZERO;
    private boolean deadLetterExpired;
    private Duration dedupWindow = Duration.ZERO;
    private boolean startAtLatest;

    private Builder(String name, String topic) {
      this.name = name;
      this.topic = topic;
    }

    /** Sets the visibility timeout, from 100 ms to 12 hours. Default: 30 s. */
    public Builder lease(Duration lease) {
      this.lease = lease;
      return this;
    }

    /**
     * Sets the number of deliveries before a record is dead-lettered. Default: 7, which take about
     * a minute with the default backoff.
     */
    public Builder maxAttempts(int maxAttempts) {
      this.maxAttempts = maxAttempts;
      return this;
    }

    /** Sets the delay before a retry, which doubles with 20% jitter. Default: 1 s to 5 min. */
    public Builder backoff(Duration initial, Duration max) {
      this.initialBackoff = initial;
      this.maxBackoff = max;
      return this;
    }

    /**
     * Delivers the records of each key one at a time and in order, across consumers and retries.
     * Default: false.
     */
    public Builder ordered(boolean ordered) {
      this.ordered = ordered;
      return this;
    }

    /**
     * Makes a failed record of an ordered queue block its key until {@link QueueAdmin#retry} or
     * {@link QueueAdmin#skip}, instead of being dead-lettered. Default: false.
     */
    public Builder blockKeyOnFailure(boolean blockKeyOnFailure) {
      this.blockKeyOnFailure = blockKeyOnFailure;
      return this;
    }

    /** Sets how long after becoming due a record expires. Default: zero (never). */
    public Builder ttl(Duration ttl) {
      this.ttl = ttl;
      return this;
    }

    /** Dead-letters expired records instead of only counting them. Default: false. */
    public Builder deadLetterExpired(boolean deadLetterExpired) {
      this.deadLetterExpired = deadLetterExpired;
      return this;
    }

    /**
     * Skips a record whose message id was accepted in its partition within this time. A duplicate
     * does not extend the window. Default: zero (off).
     */
    public Builder dedupWindow(Duration dedupWindow) {
      this.dedupWindow = dedupWindow;
      return this;
    }

    /** Skips the records that the topic already has. Default: false. */
    public Builder startAtLatest(boolean startAtLatest) {
      this.startAtLatest = startAtLatest;
      return this;
    }

    /** Adds a {@link Filter} on the key. A record must match all filters. */
    public Builder filterKey(String... patterns) {
      return filterHeader("", patterns);
    }

    /** Adds a {@link Filter} on a header. A record must match all filters. */
    public Builder filterHeader(String header, String... patterns) {
      filters.add(new Filter(Checks.notNull("header", header), List.of(patterns)));
      return this;
    }

    public QueueSpec build() {
      return new QueueSpec(
          name,
          topic,
          lease,
          maxAttempts,
          initialBackoff,
          maxBackoff,
          ordered,
          blockKeyOnFailure,
          ttl,
          deadLetterExpired,
          dedupWindow,
          filters,
          startAtLatest);
    }
  }
}
