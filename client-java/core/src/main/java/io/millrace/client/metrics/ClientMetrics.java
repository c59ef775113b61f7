package io.millrace.client.metrics;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.Timer;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueMember;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;

/**
 * Publishes the metrics of producers and consumers to a Micrometer registry. The application must
 * have {@code io.micrometer:micrometer-core} on its class path. Thread-safe.
 *
 * <pre>{@code
 * ClientMetrics metrics = new ClientMetrics(registry, "billing");
 * Producer<byte[], byte[]> producer = metrics.producer(client.producer());
 * ConsumerConfig config = ConsumerConfig.builder("billing", "orders").observer(metrics).build();
 * Subscription subscription = client.subscribe(config, this::process);
 * metrics.monitor(subscription);
 * }</pre>
 *
 * <p>Names start with {@code millrace.client.}. Timers have the tags {@code topic} and {@code
 * error}, which is the exception's simple class name or {@code none}. The meters of consumers have
 * the tags {@code group} and {@code queue}, one of which is {@code none}. Lag is reported by the
 * brokers.
 */
public final class ClientMetrics extends Instrumentation implements AutoCloseable {

  private static final String PREFIX = "millrace.client.";

  private record TimerKey(String operation, Tags tags, String topic, String error) {}

  private final MeterRegistry registry;
  private final Tags tags;
  private final Map<TimerKey, Timer> timers = new ConcurrentHashMap<>();
  private final Map<Owner, List<Supplier<ConsumerStats>>> members = new ConcurrentHashMap<>();

  @GuardedBy("this")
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
    return new Send<>(record, time("send", tags, record.topic()));
  }

  @Override
  public Measurement begin(Call call) {
    return time("handler", tagsOf(Owner.of(call)), topicOf(call.records()));
  }

  /** Sets both tags, because Prometheus requires the same ones for all meters of a name. */
  private Tags tagsOf(Owner owner) {
    return tags.and("group", owner.group(), "queue", owner.queue());
  }

  private Measurement time(String operation, Tags tags, String topic) {
    long startNanos = System.nanoTime();
    return failure -> record(operation, tags, topic, failure, startNanos);
  }

  private void record(
      String operation, Tags tags, String topic, @Nullable Throwable failure, long startNanos) {
    String error = failure == null ? "none" : failure.getClass().getSimpleName();
    timers
        .computeIfAbsent(new TimerKey(operation, tags, topic, error), this::register)
        .record(System.nanoTime() - startNanos, TimeUnit.NANOSECONDS);
  }

  private Timer register(TimerKey key) {
    return Timer.builder(PREFIX + key.operation + ".duration")
        .description("Time until a " + key.operation + " succeeds or fails")
        .tags(key.tags.and("topic", key.topic, "error", key.error))
        .register(registry);
  }

  /**
   * Publishes the {@link ConsumerStats} of a consumer or subscription. The values of several
   * members of one group are summed. Members are referenced until {@link #close}, so that the
   * counters never decrease.
   */
  public void monitor(GroupMember member) {
    monitor(new Owner(Checks.notNull("member", member).group(), Owner.NONE), member::stats);
  }

  /** Like {@link #monitor(GroupMember)}, for a consumer of a queue. */
  public void monitor(QueueMember member) {
    monitor(new Owner(Owner.NONE, Checks.notNull("member", member).queue()), member::stats);
  }

  private synchronized void monitor(Owner owner, Supplier<ConsumerStats> stats) {
    members.computeIfAbsent(owner, key -> new CopyOnWriteArrayList<>()).add(stats);
    if (members.get(owner).size() > 1) {
      return;
    }
    counter(owner, "handled.records", "Records processed successfully", ConsumerStats::handled);
    counter(owner, "failed.attempts", "Failed attempts to process a record", ConsumerStats::failed);
    counter(owner, "retries", "Attempts that followed a failure", ConsumerStats::retriedInPlace);
    counter(
        owner, "dead.letters", "Records sent to a dead-letter topic", ConsumerStats::deadLetters);
    counter(owner, "dropped.records", "Records discarded after a failure", ConsumerStats::dropped);
    counter(owner, "lost.records", "Records deleted before processing", ConsumerStats::recordsLost);
    counter(owner, "commits", "Successful offset commits", ConsumerStats::commits);
    counter(owner, "outages", "Outages of a dependency", ConsumerStats::outages);
    memberMeters.add(
        Gauge.builder(
                PREFIX + "unacknowledged.records", () -> sum(owner, ConsumerStats::unacknowledged))
            .description("Records queued or being processed")
            .tags(tagsOf(owner))
            .register(registry));
  }

  @GuardedBy("this")
  private void counter(
      Owner owner, String name, String help, ToDoubleFunction<ConsumerStats> value) {
    memberMeters.add(
        FunctionCounter.builder(PREFIX + name, this, metrics -> metrics.sum(owner, value))
            .description(help)
            .tags(tagsOf(owner))
            .register(registry));
  }

  private double sum(Owner owner, ToDoubleFunction<ConsumerStats> value) {
    return members.getOrDefault(owner, List.of()).stream()
        .map(Supplier::get)
        .mapToDouble(value)
        .sum();
  }

  /** Removes the meters from the registry. Close the producers and consumers first. */
  @Override
  public synchronized void close() {
    timers.values().forEach(registry::remove);
    memberMeters.forEach(registry::remove);
    members.clear();
  }
}
