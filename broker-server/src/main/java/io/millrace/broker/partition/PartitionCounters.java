package io.millrace.broker.partition;

import io.millrace.common.ErrorCode;
import java.util.Collections;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.atomic.LongAdder;

/**
 * What the partitions of a broker count. Every name exists from the start, with value 0.
 *
 * <p>Threads: any.
 */
public final class PartitionCounters {

  /** Names are read by people and scripts: never renamed. */
  public enum Counter {
    BATCHES_PROPOSED,
    BATCHES_ACKNOWLEDGED,
    RECORDS_ACKNOWLEDGED,
    BYTES_ACKNOWLEDGED,
    /** Retries answered with the offset of the first attempt. */
    DUPLICATES_ACKNOWLEDGED,
    /** Retries of a batch in flight, answered with its outcome. */
    DUPLICATES_PARKED,
    OUTCOMES_UNKNOWN,
    TIME_ENTRIES_PROPOSED,
    PRODUCERS_EXPIRED,
    /** Records that a move of the log start took away, on this broker's replicas. */
    RECORDS_REMOVED,
    /** Control entries with what groups want. */
    GROUP_ENTRIES_PROPOSED,
    CLAIMS_ACCEPTED,
    COMMITS_ACCEPTED,
    /** Claims, commits and fetches of an epoch that is not the newest. */
    GROUP_REQUESTS_FENCED,
    FETCHES,
    FETCHES_PARKED,
    /** Parked fetches answered because their time was over. */
    FETCHES_EXPIRED,
    FETCHES_CANCELLED,
    FETCHED_BYTES,
    /** Stays 0: answers that allow an application more than its prefetch. */
    CREDIT_EXCEEDED
  }

  private final Map<Counter, LongAdder> counters = new EnumMap<>(Counter.class);
  private final Map<ErrorCode, LongAdder> rejectedProduces = new EnumMap<>(ErrorCode.class);
  private final Map<ErrorCode, LongAdder> rejectedFetches = new EnumMap<>(ErrorCode.class);

  public PartitionCounters() {
    for (Counter counter : Counter.values()) {
      counters.put(counter, new LongAdder());
    }
    for (ErrorCode code : ErrorCode.values()) {
      if (code != ErrorCode.NONE && code.number() < ErrorCode.BUFFER_FULL.number()) {
        rejectedProduces.put(code, new LongAdder());
        rejectedFetches.put(code, new LongAdder());
      }
    }
  }

  public void add(Counter counter, long count) {
    counters.get(counter).add(count);
  }

  public void increment(Counter counter) {
    add(counter, 1);
  }

  void produceRejected(ErrorCode code) {
    rejectedProduces.get(code).increment();
  }

  void fetchRejected(ErrorCode code) {
    rejectedFetches.get(code).increment();
  }

  void countIfFenced(PartitionError error) {
    if (error.code() == ErrorCode.CLAIM_FENCED || error.code() == ErrorCode.NOT_CLAIMED) {
      increment(Counter.GROUP_REQUESTS_FENCED);
    }
  }

  public long value(Counter counter) {
    return counters.get(counter).sum();
  }

  /** Batches answered with this error. */
  public long producesRejected(ErrorCode code) {
    return rejectedProduces.get(code).sum();
  }

  /** Partitions of fetches answered with this error. */
  public long fetchesRejected(ErrorCode code) {
    return rejectedFetches.get(code).sum();
  }

  /** All values by name, in a fixed order. */
  public Map<String, Long> snapshot() {
    Map<String, Long> values = new LinkedHashMap<>();
    counters.forEach((counter, adder) -> values.put(lower(counter), adder.sum()));
    rejectedProduces.forEach(
        (code, adder) -> values.put("produce_rejected_" + lower(code), adder.sum()));
    rejectedFetches.forEach(
        (code, adder) -> values.put("fetch_rejected_" + lower(code), adder.sum()));
    return Collections.unmodifiableMap(values);
  }

  private static String lower(Enum<?> name) {
    return name.name().toLowerCase(Locale.ROOT);
  }
}
