package io.millrace.client.consumer;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.errors.ErrorListener;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.ConfigProperties;
import io.millrace.common.DeadLetterNames;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * The immutable configuration of a {@link Consumer} or {@link Subscription}. The {@link Builder}
 * documents each setting and its default.
 *
 * <pre>{@code
 * ConsumerConfig config =
 *     ConsumerConfig.builder("billing", "orders").workers(16).start(OffsetSpec.latest()).build();
 * }</pre>
 */
public record ConsumerConfig(
    String group,
    List<String> topics,
    List<String> patterns,
    String instanceId,
    Assignor assignor,
    AckMode ackMode,
    Ordering ordering,
    int workers,
    Optional<Executor> executor,
    int batchSize,
    Duration batchWait,
    Prefetch prefetch,
    OffsetSpec start,
    DataLossPolicy dataLossPolicy,
    Duration sessionTimeout,
    Duration releaseTimeout,
    Optional<Duration> commitInterval,
    Duration handlerTimeout,
    FailurePolicy failurePolicy,
    RebalanceListener rebalanceListener,
    ErrorListener errorListener,
    List<HandlerObserver> observers) {

  /** The limit on topic plus group name that keeps dead-letter topic names legal. */
  private static final int MAX_COMBINED_NAME_LENGTH = 244;

  /** The longest time that fits in a heartbeat, and the limit of Kafka's settings. */
  private static final Duration MAX_TIMEOUT = Duration.ofMillis(Integer.MAX_VALUE);

  /** The number of topics and patterns that fit in a heartbeat. */
  private static final int MAX_SUBSCRIBED = 999;

  /** Throws {@link IllegalArgumentException} if a setting is out of range. */
  public ConsumerConfig {
    Checks.groupName(group);
    topics = List.copyOf(Checks.notNull("topics", topics));
    patterns = List.copyOf(Checks.notNull("patterns", patterns));
    topics.forEach(Checks::topicName);
    int subscribed = topics.size() + patterns.size();
    Checks.between("number of topics and patterns", subscribed, 1, MAX_SUBSCRIBED);
    topics.forEach(topic -> checkNameLength(topic, group));
    patterns.forEach(pattern -> checkNameLength(pattern, group));
    Checks.notNull("instanceId", instanceId);
    Checks.notNull("assignor", assignor);
    Checks.notNull("ackMode", ackMode);
    Checks.notNull("ordering", ordering);
    Checks.between("workers", workers, 1, 10_000);
    Checks.notNull("executor", executor);
    Checks.between("batchSize", batchSize, 1, 50_000);
    Checks.between("batchWait", batchWait, Duration.ZERO, Duration.ofMinutes(10));
    Checks.notNull("prefetch", prefetch);
    Checks.notNull("start", start);
    Checks.notNull("dataLossPolicy", dataLossPolicy);
    Checks.between("sessionTimeout", sessionTimeout, Duration.ofMillis(500), Duration.ofHours(1));
    Checks.between("releaseTimeout", releaseTimeout, Duration.ZERO, MAX_TIMEOUT);
    Checks.notNull("commitInterval", commitInterval)
        .ifPresent(interval -> Checks.millis("commitInterval", interval, 0, 60_000));
    Checks.between("handlerTimeout", handlerTimeout, Duration.ZERO, MAX_TIMEOUT);
    if (!releaseTimeout.isZero() && releaseTimeout.compareTo(handlerTimeout) < 0) {
      releaseTimeout = handlerTimeout;
    }
    Checks.notNull("failurePolicy", failurePolicy);
    Checks.notNull("rebalanceListener", rebalanceListener);
    Checks.notNull("errorListener", errorListener);
    observers = List.copyOf(Checks.notNull("observers", observers));
  }

  private static void checkNameLength(String topic, String group) {
    if (topic.length() + group.length() > MAX_COMBINED_NAME_LENGTH) {
      throw new IllegalArgumentException(
          "The names of topic '%s' and group '%s' are too long together; use at most %d characters"
              .formatted(topic, group, MAX_COMBINED_NAME_LENGTH));
    }
  }

  /**
   * Returns a builder for a member of {@code group}. A topic that does not exist is reported, and
   * is consumed once it has been created.
   */
  public static Builder builder(String group, String... topics) {
    return new Builder(group, List.of(topics));
  }

  /**
   * Returns a builder initialized from properties. {@code group.id} and at least one of the
   * comma-separated lists {@code topics} and {@code topic.patterns} are required. Unknown keys are
   * ignored.
   *
   * <ul>
   *   <li>As in Kafka: {@code group.instance.id}, {@code group.remote.assignor}, {@code
   *       auto.offset.reset} (earliest or latest), {@code session.timeout.ms} and {@code
   *       auto.commit.interval.ms}. {@code max.poll.interval.ms} sets the handler timeout, unless
   *       {@code handler.timeout.ms} is set too.
   *   <li>Named after builder methods: {@code ack.mode}, {@code ordering}, {@code workers}, {@code
   *       handler.batch.size}, {@code handler.batch.wait.ms}, {@code data.loss.policy}, {@code
   *       release.timeout.ms} and {@code handler.timeout.ms}.
   *   <li>The keys of {@link FailurePolicy#builder(Properties)}.
   *   <li>The keys of {@link Prefetch}.
   * </ul>
   */
  public static Builder builder(Properties properties) {
    ConfigProperties source = new ConfigProperties(properties);
    List<String> topics = new ArrayList<>();
    source.list("topics", topics::addAll);
    Builder builder = new Builder(source.required("group.id"), List.copyOf(topics));
    source
        .list("topic.patterns", patterns -> builder.patterns = patterns)
        .string("group.instance.id", builder::instanceId)
        .enumValue("group.remote.assignor", Assignor.class, builder::assignor)
        .string("auto.offset.reset", value -> builder.start(parseStart(value)))
        .millis("session.timeout.ms", builder::sessionTimeout)
        .millis("auto.commit.interval.ms", builder::commitInterval)
        .enumValue("ack.mode", AckMode.class, builder::ackMode)
        .enumValue("ordering", Ordering.class, builder::ordering)
        .integer("workers", builder::workers)
        .integer("handler.batch.size", builder::batchSize)
        .millis("handler.batch.wait.ms", builder::batchWait)
        .enumValue("data.loss.policy", DataLossPolicy.class, builder::dataLossPolicy)
        .millis("release.timeout.ms", builder::releaseTimeout)
        .millis("max.poll.interval.ms", builder::handlerTimeout)
        .millis("handler.timeout.ms", builder::handlerTimeout);
    source
        .checkReadKeys()
        .reject("partition.assignment.strategy", "use group.remote.assignor")
        .bool("enable.auto.commit", enabled -> checkAutoCommit(enabled, builder.ackMode));
    return builder
        .prefetch(Prefetch.from(source))
        .failurePolicy(FailurePolicy.builder(properties).build());
  }

  /** Builds a configuration from the keys listed at {@link #builder(Properties)}. */
  public static ConsumerConfig from(Properties properties) {
    return builder(properties).build();
  }

  /**
   * Kafka's {@code enable.auto.commit=false} has no equivalent that the application can get without
   * a change. Ignoring it would commit records that are still being processed. Turning it into
   * {@link AckMode#MANUAL} would commit nothing, because the application never calls {@code ack}.
   */
  private static void checkAutoCommit(boolean enabled, AckMode ackMode) {
    if (!enabled && ackMode != AckMode.MANUAL) {
      throw new IllegalArgumentException(
          "enable.auto.commit is false, but the ack mode commits records by itself; set"
              + " ack.mode=manual, and call ack for each record that is processed");
    }
  }

  private static OffsetSpec parseStart(String value) {
    return switch (value) {
      case "earliest" -> OffsetSpec.earliest();
      case "latest" -> OffsetSpec.latest();
      default ->
          throw new IllegalArgumentException(
              "auto.offset.reset is '" + value + "'; set it to earliest or latest");
    };
  }

  /** Returns the name of a group's dead-letter topic for {@code topic}. */
  public static String deadLetterTopic(String topic, String group) {
    return DeadLetterNames.topic(topic, group);
  }

  /** Returns the interval between the background commits of a member with so many partitions. */
  public Duration commitInterval(int assignedPartitions) {
    return commitInterval.orElse(
        Duration.ofMillis(Math.max(100, Math.min(5_000, 10L * assignedPartitions))));
  }

  /** Builds a {@link ConsumerConfig}. Not thread-safe. */
  public static final class Builder {
    private final String group;
    private final List<String> topics;
    private List<String> patterns = List.of();
    private String instanceId = "";
    private Assignor assignor = Assignor.STICKY;
    private AckMode ackMode = AckMode.AT_LEAST_ONCE;
    private Ordering ordering = Ordering.KEY;
    private int workers = 1;
    private @Nullable Executor executor;
    private int batchSize = 500;
    private Duration batchWait = Duration.ofMillis(50);
    private Prefetch prefetch = Prefetch.of(Prefetch.DEFAULT_RECORDS);
    private OffsetSpec start = OffsetSpec.earliest();
    private DataLossPolicy dataLossPolicy = DataLossPolicy.SKIP;
    private Duration sessionTimeout = Duration.ofSeconds(10);
    private Duration releaseTimeout = Duration.ofSeconds(60);
    private @Nullable Duration commitInterval;
    private Duration handlerTimeout = Duration.ZERO;
    private FailurePolicy failurePolicy = FailurePolicy.builder().build();
    private RebalanceListener rebalanceListener = new RebalanceListener() {};
    private ErrorListener errorListener = error -> {};
    private final List<HandlerObserver> observers = new ArrayList<>();

    private Builder(String group, List<String> topics) {
      this.group = group;
      this.topics = topics;
    }

    /**
     * Also subscribes to topics that match these globs, where {@code *} matches any characters and
     * {@code ?} matches one. Dead-letter topics never match.
     */
    public Builder patterns(String... patterns) {
      this.patterns = List.of(patterns);
      return this;
    }

    /**
     * Enables static membership (KIP-345): a member that restarts with the same id within the
     * session timeout keeps its partitions. Default: none.
     */
    public Builder instanceId(String instanceId) {
      this.instanceId = instanceId;
      return this;
    }

    /** Sets the partition assignment strategy. Default: {@link Assignor#STICKY}. */
    public Builder assignor(Assignor assignor) {
      this.assignor = assignor;
      return this;
    }

    /** Sets when records are acknowledged. Default: {@link AckMode#AT_LEAST_ONCE}. */
    public Builder ackMode(AckMode ackMode) {
      this.ackMode = ackMode;
      return this;
    }

    /** Sets which records are processed in order. Default: {@link Ordering#KEY}. */
    public Builder ordering(Ordering ordering) {
      this.ordering = ordering;
      return this;
    }

    /**
     * Sets how many records a {@link Subscription} handles at once, from 1 to 10,000. Each worker
     * is a thread, unless the handler is asynchronous or has an {@link #executor}. The {@link
     * #prefetch} is a limit too. Default: 1.
     */
    public Builder workers(int workers) {
      this.workers = workers;
      return this;
    }

    /**
     * Runs the serdes and the handler on an executor, such as one of virtual threads. It gets at
     * most {@link #workers} tasks at a time, so raise that too. A record that waits in its queue
     * occupies a worker. A rejected task is submitted again until it is accepted, and uses up no
     * attempt. The subscription fails if an {@code ExecutorService} has been shut down, so close
     * the subscription first. Default: the subscription's own threads.
     */
    public Builder executor(Executor executor) {
      this.executor = Checks.notNull("executor", executor);
      return this;
    }

    /**
     * Sets the most records in one call of a {@link BatchHandler}, from 1 to 50,000. A prefetch of
     * 1,000, which is the default, grows to two batches per worker. Any other limits the batches.
     * Default: 500.
     */
    public Builder batchSize(int batchSize) {
      this.batchSize = batchSize;
      return this;
    }

    /** Sets how long a record waits for its batch to fill, up to 10 minutes. Default: 50 ms. */
    public Builder batchWait(Duration batchWait) {
      this.batchWait = batchWait;
      return this;
    }

    /**
     * Sets the limits on buffered and unacknowledged records. Default: 1,000 records, or 10,000 for
     * a transactional handler.
     */
    public Builder prefetch(Prefetch prefetch) {
      this.prefetch = prefetch;
      return this;
    }

    /** Short for {@code prefetch(Prefetch.of(records))}. */
    public Builder prefetch(int records) {
      return prefetch(Prefetch.of(records));
    }

    /**
     * Sets where to start in a partition that has no committed offset. Partitions created after the
     * group always start at the beginning. Default: earliest.
     */
    public Builder start(OffsetSpec start) {
      this.start = start;
      return this;
    }

    /**
     * Sets what happens when retention has deleted unprocessed records. Default: {@link
     * DataLossPolicy#SKIP}, which reports the loss and keeps an unattended service running. A
     * {@link Reader} fails by default, because its caller asked for specific offsets.
     */
    public Builder dataLossPolicy(DataLossPolicy dataLossPolicy) {
      this.dataLossPolicy = dataLossPolicy;
      return this;
    }

    /**
     * Sets how long the coordinator waits for a heartbeat before it reassigns this member's
     * partitions. Processing time does not count. Default: 10 s.
     */
    public Builder sessionTimeout(Duration sessionTimeout) {
      this.sessionTimeout = sessionTimeout;
      return this;
    }

    /**
     * Sets how long records in flight may delay the transfer of a partition to another member. Zero
     * means no limit. A longer {@link #handlerTimeout} takes its place. Default: 60 s.
     */
    public Builder releaseTimeout(Duration releaseTimeout) {
      this.releaseTimeout = releaseTimeout;
      return this;
    }

    /**
     * Sets the interval between background commits. Records processed since the last commit are
     * redelivered after a crash.
     *
     * <p>The default is 10 ms per assigned partition, at least 100 ms and at most 5 s. Each
     * partition replicates its commits in its own log. At a fixed 100 ms, a member with 300
     * partitions would cause 3,000 log entries per second, often more than its producers do.
     */
    public Builder commitInterval(Duration commitInterval) {
      this.commitInterval = Checks.notNull("commitInterval", commitInterval);
      return this;
    }

    /**
     * Sets how long one call of the handler may run. The handler is then interrupted, or its stage
     * is cancelled, and the call has failed however it ends. A rebalance waits at least this long
     * for running records. Work that is unfinished after this time, and at least 20 s, is a
     * {@linkplain GroupMember#problem problem}. A polling application is never interrupted.
     * Default: zero (no limit).
     */
    public Builder handlerTimeout(Duration handlerTimeout) {
      this.handlerTimeout = handlerTimeout;
      return this;
    }

    /** Sets how failed records are handled. Default: retry in place, then write a dead letter. */
    public Builder failurePolicy(FailurePolicy failurePolicy) {
      this.failurePolicy = failurePolicy;
      return this;
    }

    /** Sets the listener for assignment changes. */
    public Builder rebalanceListener(RebalanceListener rebalanceListener) {
      this.rebalanceListener = rebalanceListener;
      return this;
    }

    /**
     * Sets a listener for errors that need attention: a subscribed topic that does not exist
     * ({@link UnknownTopicException}), a partition that cannot be read any further, and a fatal
     * error that stops the member. These errors are also logged.
     */
    public Builder errorListener(ErrorListener errorListener) {
      this.errorListener = errorListener;
      return this;
    }

    /**
     * Adds an observer of the handler's calls, such as {@code ClientMetrics}. The last one added
     * begins first. A polling consumer has no handler, and ignores it. Default: none.
     */
    public Builder observer(HandlerObserver observer) {
      observers.add(Checks.notNull("observer", observer));
      return this;
    }

    /** Throws {@link IllegalArgumentException} if a setting is out of range. */
    public ConsumerConfig build() {
      return new ConsumerConfig(
          group,
          topics,
          patterns,
          instanceId,
          assignor,
          ackMode,
          ordering,
          workers,
          Optional.ofNullable(executor),
          batchSize,
          batchWait,
          prefetch,
          start,
          dataLossPolicy,
          sessionTimeout,
          releaseTimeout,
          Optional.ofNullable(commitInterval),
          handlerTimeout,
          failurePolicy,
          rebalanceListener,
          errorListener,
          observers);
    }
  }
}
