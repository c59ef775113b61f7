package io.millrace.client.metrics;

import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.Timer;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.producer.ProducerRecord;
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
public final class ClientMetrics extends Instrumentation implements AutoCloseable {

  private static final String PREFIX = "millrace.client.";

  private record TimerKey(String operation, String topic, String error) {}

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

  @Override
  <K, V> Send<K, V> beginSend(ProducerRecord<K, V> record) {
    return new Send<>(record, time("send", record.topic()));
  }

  @Override
  Measurement beginHandler(ConsumerRecord<?, ?> record) {
    return time("handler", record.topic());
  }

  private Measurement time(String operation, String topic) {
    long startNanos = System.nanoTime();
    return new Measurement(
        () -> () -> {}, failure -> record(operation, topic, failure, startNanos));
  }

  private void record(String operation, String topic, Throwable failure, long startNanos) {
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
    counter("slowdowns", "Times that nearly all records failed", ConsumerStats::slowdowns);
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
