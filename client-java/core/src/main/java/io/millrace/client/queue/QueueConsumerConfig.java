package io.millrace.client.queue;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.HandlerObserver;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.errors.ErrorListener;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.ConfigProperties;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Properties;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The settings of one consumer of a queue, documented by the {@link Builder}. Leases, retries and
 * ordering are {@linkplain io.millrace.client.admin.QueueSpec settings of the queue}.
 */
public record QueueConsumerConfig(
    String queue,
    int workers,
    Optional<Executor> executor,
    int batchSize,
    Duration batchWait,
    OptionalInt prefetch,
    long prefetchBytes,
    Duration handlerTimeout,
    boolean waitForQueue,
    Function<Throwable, @Nullable FailureKind> classifier,
    ErrorListener errorListener,
    List<HandlerObserver> observers) {

  public QueueConsumerConfig {
    Checks.queueName(queue);
    Checks.between("workers", workers, 1, 10_000);
    Checks.notNull("executor", executor);
    Checks.between("batchSize", batchSize, 1, 50_000);
    Checks.between("batchWait", batchWait, Duration.ZERO, Duration.ofMinutes(10));
    Checks.between("prefetch", Checks.notNull("prefetch", prefetch).orElse(1), 1, 100_000);
    Checks.atLeast("prefetchBytes", prefetchBytes, 1);
    Checks.between("handlerTimeout", handlerTimeout, Duration.ZERO, Duration.ofDays(30));
    Checks.notNull("classifier", classifier);
    Checks.notNull("errorListener", errorListener);
    observers = List.copyOf(Checks.notNull("observers", observers));
  }

  /** Returns a builder for a consumer of a queue. */
  public static Builder builder(String queue) {
    return new Builder(queue);
  }

  /** Builds a configuration from the keys listed at {@link #builder(Properties)}. */
  public static QueueConsumerConfig from(Properties properties) {
    return builder(properties).build();
  }

  /**
   * Reads the keys {@code queue} (required), {@code workers}, {@code handler.batch.size}, {@code
   * handler.batch.wait.ms}, {@code wait.for.queue}, {@code prefetch.records}, {@code
   * prefetch.bytes}, and {@code handler.timeout.ms} or Kafka's {@code max.poll.interval.ms}.
   * Unknown keys are logged once.
   *
   * @throws IllegalArgumentException if a value is invalid, or if another key is meant to say how
   *     long a handler may run, such as Kafka's {@code share.record.lock.duration.ms}
   */
  public static Builder builder(Properties properties) {
    ConfigProperties source = new ConfigProperties(properties);
    Builder builder = builder(source.required("queue"));
    String remedy = "set handler.timeout.ms to the time that a handler may run";
    source
        .checkReadKeys()
        .reject("max.lease.extension.ms", remedy)
        .reject("share.record.lock.duration.ms", remedy)
        .reject("group.share.record.lock.duration.ms", remedy)
        .integer("workers", builder::workers)
        .integer("handler.batch.size", builder::batchSize)
        .millis("handler.batch.wait.ms", builder::batchWait)
        .bool("wait.for.queue", builder::waitForQueue)
        .integer("prefetch.records", builder::prefetch)
        .longValue("prefetch.bytes", builder::prefetchBytes)
        .millis("max.poll.interval.ms", builder::handlerTimeout)
        .millis("handler.timeout.ms", builder::handlerTimeout);
    return builder;
  }

  /** Builds a {@link QueueConsumerConfig}. Not thread-safe. */
  public static final class Builder {
    private final String queue;
    private int workers = 1;
    private @Nullable Executor executor;
    private int batchSize = 500;
    private Duration batchWait = Duration.ofMillis(50);
    private @Nullable Integer prefetch;
    private long prefetchBytes = Prefetch.DEFAULT_BYTES;
    private Duration handlerTimeout = Duration.ZERO;
    private boolean waitForQueue;
    private Function<Throwable, @Nullable FailureKind> classifier = FailureKind::of;
    private ErrorListener errorListener = error -> {};
    private final List<HandlerObserver> observers = new ArrayList<>();

    private Builder(String queue) {
      this.queue = queue;
    }

    /**
     * Sets how many records a {@link QueueSubscription} handles at once, from 1 to 10,000. Each
     * worker is a thread, unless the handler is asynchronous or has an {@link #executor}. Default:
     * 1.
     */
    public Builder workers(int workers) {
      this.workers = workers;
      return this;
    }

    /**
     * Runs the serdes and the handler on an executor, such as one of virtual threads. It gets at
     * most {@link #workers} tasks at a time, so raise that too. A record that waits in its queue
     * occupies a worker, and is hidden from other consumers. A rejected task is submitted again
     * until it is accepted, and uses up no attempt. The subscription fails if an {@code
     * ExecutorService} has been shut down, so close the subscription first. Default: the
     * subscription's own threads.
     */
    public Builder executor(Executor executor) {
      this.executor = Checks.notNull("executor", executor);
      return this;
    }

    /**
     * Sets the most records in one call of a {@link io.millrace.client.consumer.BatchHandler}, from
     * 1 to 50,000. The default prefetch grows to two batches per worker, and any other limits the
     * batches. Default: 500.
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
     * Sets the maximum number of unsettled records over all partitions, including those being
     * processed. A large value does no harm to slow jobs, because a consumer leases ahead only what
     * it can start within about half a second. Default: 4,096, or two batches per worker if that is
     * more, and 256 in an outage. A polling consumer by default gets one record per poll.
     */
    public Builder prefetch(int prefetch) {
      this.prefetch = prefetch;
      return this;
    }

    /**
     * Sets the limit on the size of the records that wait for the handler or are in it. Each
     * request in flight may exceed it by 4 MiB, or by one record. The records that a poll has
     * returned do not count. Default: 32 MiB.
     */
    public Builder prefetchBytes(long prefetchBytes) {
      this.prefetchBytes = prefetchBytes;
      return this;
    }

    /**
     * Sets how long one call of the handler may run. The handler is then interrupted, or its stage
     * is cancelled, and the call has failed however it ends. If the handler ignores that for five
     * seconds, its records return to the queue anyway. Work that is unfinished after this time, and
     * at least 20 s, is a {@linkplain QueueMember#problem problem}. Default: zero, which reports a
     * problem after 20 s and interrupts after an hour.
     */
    public Builder handlerTimeout(Duration handlerTimeout) {
      this.handlerTimeout = handlerTimeout;
      return this;
    }

    /**
     * Sets whether the consumer waits for a queue that does not exist or is deleted, and reports
     * that as its {@link QueueMember#lastError}. Default: false, which stops the consumer with the
     * code UNKNOWN_QUEUE.
     */
    public Builder waitForQueue(boolean waitForQueue) {
      this.waitForQueue = waitForQueue;
      return this;
    }

    /**
     * Sets the function that classifies the exceptions of the handler and the serdes. If it throws
     * or returns null, the failure is {@link FailureKind#UNKNOWN}. Default: {@link FailureKind#of}.
     */
    public Builder classifier(Function<Throwable, @Nullable FailureKind> classifier) {
      this.classifier = classifier;
      return this;
    }

    /** Sets a listener for a fatal error that stops the consumer. The error is also logged. */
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
    public QueueConsumerConfig build() {
      return new QueueConsumerConfig(
          queue,
          workers,
          Optional.ofNullable(executor),
          batchSize,
          batchWait,
          prefetch == null ? OptionalInt.empty() : OptionalInt.of(prefetch),
          prefetchBytes,
          handlerTimeout,
          waitForQueue,
          classifier,
          errorListener,
          observers);
    }
  }
}
