package io.millrace.client.metrics;

import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.Timer;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.producer.Producer;
import io.millrace.client.queue.QueueHandler;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.ToDoubleFunction;

/**
 * Publishes the metrics of producers and consumers to a Micrometer registry. The application must
 * have {@code io.micrometer:micrometer-core} on its class path. Thread-safe.
 *
 * <pre>{@code
 * ClientMetrics metrics = new ClientMetrics(registry, "billing");
 * Producer<byte[], byte[]> producer = metrics.producer(client.producer());
 * Subscription subscription = client.subscribe(config, metrics.handler(this::process));
 * metrics.monitor(subscription);
 * }</pre>
 *
 * <p>Names start with {@code millrace.client.}. Timers have the tags {@code topic} and {@code
 * error}, which is the exception's simple class name or {@code none}. Lag is reported by the
 * brokers.
 */
public final class ClientMetrics implements AutoCloseable {

  private static final String PREFIX = "millrace.client.";

  private record TimerKey(String operation, String topic, String error) {}

  private interface HandlerCall {
    void run() throws Exception;
  }

  private final MeterRegistry registry;
  private final Tags tags;
  private final Map<TimerKey, Timer> timers = new ConcurrentHashMap<>();
  private final List<GroupMember> members = new CopyOnWriteArrayList<>();
  private final List<Meter> memberMeters = new ArrayList<>();

  /**
   * Creates a binding.
   *
   * @param name the value of the {@code client} tag, unique within the registry
   */
  public ClientMetrics(MeterRegistry registry, String name) {
    this.registry = Checks.notNull("registry", registry);
    this.tags = Tags.of("client", Checks.notNull("name", name));
  }

  /** Returns a view of the producer that times its sends. Closing the view closes the producer. */
  public <K, V> Producer<K, V> producer(Producer<K, V> producer) {
    return new MeteredProducer<>(Checks.notNull("producer", producer), this);
  }

  /** Returns a handler that times each call of the given one. */
  public <K, V> RecordHandler<K, V> handler(RecordHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return record -> time(record.topic(), () -> handler.handle(record));
  }

  /** Returns a queue handler that times each call of the given one. */
  public <K, V> QueueHandler<K, V> queueHandler(QueueHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return job -> time(job.record().topic(), () -> handler.handle(job));
  }

  private void time(String topic, HandlerCall call) throws Exception {
    long startNanos = System.nanoTime();
    try {
      call.run();
    } catch (Exception e) {
      record("handler", topic, e, startNanos);
      throw e;
    }
    record("handler", topic, null, startNanos);
  }

  void record(String operation, String topic, Throwable failure, long startNanos) {
    String error = failure == null ? "none" : failure.getClass().getSimpleName();
    timers
        .computeIfAbsent(new TimerKey(operation, topic, error), this::register)
        .record(System.nanoTime() - startNanos, TimeUnit.NANOSECONDS);
  }

  private Timer register(TimerKey key) {
    return Timer.builder(PREFIX + key.operation + ".duration")
        .description("Time until a " + key.operation + " succeeds or fails")
        .tags(tags.and("topic", key.topic, "error", key.error))
        .register(registry);
  }

  /**
   * Publishes the {@link ConsumerStats} of a consumer or subscription. The values of several
   * members are summed. Members are referenced until {@link #close}, so that the counters never
   * decrease.
   */
  public synchronized void monitor(GroupMember member) {
    members.add(Checks.notNull("member", member));
    if (!memberMeters.isEmpty()) {
      return;
    }
    counter("handled.records", "Records processed successfully", ConsumerStats::handled);
    counter("failed.attempts", "Failed attempts to process a record", ConsumerStats::failed);
    counter("retries", "Attempts that followed a failure", ConsumerStats::retriedInPlace);
    counter("dead.letters", "Records sent to a dead-letter topic", ConsumerStats::deadLetters);
    counter("dropped.records", "Records discarded after a failure", ConsumerStats::dropped);
    counter("lost.records", "Records deleted before processing", ConsumerStats::recordsLost);
    counter("commits", "Successful offset commits", ConsumerStats::commits);
    counter("circuit.openings", "Times the circuit breaker opened", ConsumerStats::circuitOpened);
    memberMeters.add(
        Gauge.builder(PREFIX + "unacknowledged.records", () -> sum(ConsumerStats::unacknowledged))
            .description("Records queued or being processed")
            .tags(tags)
            .register(registry));
  }

  private void counter(String name, String help, ToDoubleFunction<ConsumerStats> value) {
    memberMeters.add(
        FunctionCounter.builder(PREFIX + name, this, metrics -> metrics.sum(value))
            .description(help)
            .tags(tags)
            .register(registry));
  }

  private double sum(ToDoubleFunction<ConsumerStats> value) {
    return members.stream().map(GroupMember::stats).mapToDouble(value).sum();
  }

  /** Removes the meters from the registry. Close the producers and consumers first. */
  @Override
  public synchronized void close() {
    timers.values().forEach(registry::remove);
    memberMeters.forEach(registry::remove);
    members.clear();
  }
}
