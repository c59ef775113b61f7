package io.millrace.broker.partition.common;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Meters;
import io.millrace.common.ErrorCode;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;

/** The meters that all partitions of a broker share. Thread-safe. */
public final class PartitionMetrics {

  /** Counts one direction of a topic's traffic. */
  public record Traffic(Counter records, Counter bytes) {
    public void add(long recordCount, long byteCount) {
      records.increment(recordCount);
      bytes.increment(byteCount);
    }
  }

  /** The traffic of one topic, in the partitions that this broker leads. */
  public record TopicTraffic(Traffic produced, Traffic fetched) {}

  public final Timer commitLatency;
  public final Counter duplicates;
  public final Counter producersExpired;
  public final Counter recordsRemoved;
  public final Counter offsetCommits;
  final Counter fenced;
  public final Counter fetchesParked;
  public final Counter fetchesExpired;
  public final Counter fetchesCancelled;

  private final MeterRegistry registry;
  private final Map<String, TopicTraffic> topics = new ConcurrentHashMap<>();

  public PartitionMetrics(MeterRegistry registry) {
    this.registry = registry;
    commitLatency =
        Meters.timer(
            registry, "millrace.commit.duration", "Time from proposing a batch to its ack");
    duplicates = counter("millrace.produce.duplicates", "Deduplicated retries of batches");
    producersExpired = counter("millrace.producers.expired", "Idle producers forgotten");
    recordsRemoved = counter("millrace.removed.records", "Records expired or deleted");
    offsetCommits = counter("millrace.group.offset.commits", "Accepted offset commits");
    fenced = counter("millrace.group.fenced.requests", "Requests of former partition owners");
    fetchesParked = counter("millrace.fetches.parked", "Fetches that waited for records");
    fetchesExpired = counter("millrace.fetches.expired", "Long polls that timed out");
    fetchesCancelled = counter("millrace.fetches.cancelled", "Long polls cancelled");
    // Start these at zero, so that the first throttling shows as an increase.
    produceErrors(ErrorCode.THROTTLED);
    fetchErrors(ErrorCode.THROTTLED);
  }

  /** Returns a topic's counters, and registers them if necessary. */
  public TopicTraffic topic(String name) {
    TopicTraffic known = topics.get(name);
    return known != null ? known : topics.computeIfAbsent(name, this::register);
  }

  private TopicTraffic register(String topic) {
    return new TopicTraffic(
        new Traffic(
            counter("millrace.produced.records", "Acknowledged records", "topic", topic),
            counter("millrace.produced.bytes", "Bytes of acknowledged batches", "topic", topic)),
        new Traffic(
            counter("millrace.fetched.records", "Records sent to consumers", "topic", topic),
            counter("millrace.fetched.bytes", "Bytes sent to consumers", "topic", topic)));
  }

  /** Removes the counters of deleted topics. */
  public void retainTopics(Predicate<String> exists) {
    for (String name : topics.keySet()) {
      topics.computeIfPresent(
          name,
          (key, topic) -> {
            if (exists.test(name)) {
              return topic;
            }
            remove(topic.produced());
            remove(topic.fetched());
            return null;
          });
    }
  }

  private void remove(Traffic traffic) {
    registry.remove(traffic.records());
    registry.remove(traffic.bytes());
  }

  public Counter produceErrors(ErrorCode code) {
    return counter("millrace.produce.errors", "Batches not acknowledged", "error", code.name());
  }

  public Counter fetchErrors(ErrorCode code) {
    return counter("millrace.fetch.errors", "Failed fetches of partitions", "error", code.name());
  }

  public void countIfFenced(Failure error) {
    if (error.code() == ErrorCode.CLAIM_FENCED || error.code() == ErrorCode.NOT_CLAIMED) {
      fenced.increment();
    }
  }

  private Counter counter(String name, String help, String... tags) {
    return Meters.counter(registry, name, help, tags);
  }
}
