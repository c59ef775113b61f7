package io.millrace.broker.partition;

import io.millrace.common.ErrorCode;
import java.util.Collections;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.atomic.LongAdder;

/** Counters shared by all partitions of a broker. Thread-safe. */
public final class PartitionCounters {

  /** The names appear in lower case in the broker's status, so scripts may depend on them. */
  public enum Counter {
    BATCHES_PROPOSED,
    BATCHES_ACKNOWLEDGED,
    RECORDS_ACKNOWLEDGED,
    BYTES_ACKNOWLEDGED,
    /** Retries acknowledged with the offset of the original batch. */
    DUPLICATES_ACKNOWLEDGED,
    /** Retries that waited for the result of a batch in flight. */
    DUPLICATES_PARKED,
    OUTCOMES_UNKNOWN,
    TIME_ENTRIES_PROPOSED,
    PRODUCERS_EXPIRED,
    /** Records that fell below the log start offset on this broker's replicas. */
    RECORDS_REMOVED,
    /** Log entries with consumer-group commands. */
    GROUP_ENTRIES_PROPOSED,
    CLAIMS_ACCEPTED,
    COMMITS_ACCEPTED,
    /** Claims, commits and fetches whose epoch does not own the partition. */
    GROUP_REQUESTS_FENCED,
    FETCHES,
    FETCHES_PARKED,
    /** Long polls that reached their maximum wait. */
    FETCHES_EXPIRED,
    FETCHES_CANCELLED,
    FETCHED_BYTES,
    /** Responses that allowed more than the client's prefetch limit. Should stay 0. */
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

  /** Returns the number of batches rejected with this error. */
  public long producesRejected(ErrorCode code) {
    return rejectedProduces.get(code).sum();
  }

  /** Returns the number of fetches, or partitions in fetches, rejected with this error. */
  public long fetchesRejected(ErrorCode code) {
    return rejectedFetches.get(code).sum();
  }

  /** Returns all values by name, in a fixed order. */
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
