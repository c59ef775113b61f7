package io.millrace.tools.fault.torture.checker;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.common.TopicPartition;
import io.millrace.tools.fault.LoadVerifier;
import io.millrace.tools.fault.Violation;
import java.util.Arrays;
import java.util.BitSet;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/**
 * Checks that the observations of all clients fit one log per partition, and collects the
 * violations of a run. The guarantees for a single producer are checked by {@link LoadVerifier}.
 * Thread-safe.
 */
public final class Checker {

  private static final int MAX_EXAMPLES = 5;

  private static final class Log {
    final Map<Long, Integer> valueHashes = new HashMap<>();
    final BitSet processed = new BitSet();
    long highWatermark;
    long committedOffset;
  }

  private final Map<TopicPartition, Log> logs = new HashMap<>();
  private final Map<Violation, Integer> counts = new EnumMap<>(Violation.class);
  private final Set<String> violations = new LinkedHashSet<>();

  private Log log(TopicPartition partition) {
    return logs.computeIfAbsent(partition, key -> new Log());
  }

  /** Returns a lower bound of the high watermark, from all acks, reads and lookups so far. */
  public synchronized long highWatermark(TopicPartition partition) {
    return log(partition).highWatermark;
  }

  public synchronized void acked(TopicPartition partition, long offset) {
    log(partition).highWatermark = Math.max(highWatermark(partition), offset + 1);
  }

  /** Checks that an offset holds the same value whenever a client sees it. */
  public synchronized void observed(TopicPartition partition, long offset, byte[] value) {
    acked(partition, offset);
    int hash = Arrays.hashCode(value);
    int first = log(partition).valueHashes.computeIfAbsent(offset, key -> hash);
    check(
        first == hash,
        Violation.CHANGED,
        "%s had two different records at offset %d",
        partition,
        offset);
  }

  public void observed(ConsumerRecord<byte[], byte[]> record) {
    observed(record.topicPartition(), record.offset(), record.value());
  }

  /** Checks a lookup of {@code latest} against the {@link #highWatermark} at its invocation. */
  public synchronized void latest(TopicPartition partition, long knownBefore, long offset) {
    check(
        offset >= knownBefore,
        Violation.STALE,
        "latest of %s was %d after it had reached %d",
        partition,
        offset,
        knownBefore);
    acked(partition, offset - 1);
  }

  /** Registers a record that the consumer group is about to acknowledge. */
  public synchronized void processed(TopicPartition partition, long offset) {
    log(partition).processed.set(Math.toIntExact(offset));
  }

  /** Checks a lookup of the consumer group's offset. Lookups must not overlap in time. */
  public synchronized void committed(TopicPartition partition, long offset) {
    Log log = log(partition);
    int unprocessed = log.processed.nextClearBit(0);
    check(
        offset >= log.committedOffset,
        Violation.REWOUND,
        "the committed offset of %s fell from %d to %d",
        partition,
        log.committedOffset,
        offset);
    check(
        offset <= unprocessed,
        Violation.GAP,
        "the group committed offset %d of %s without processing %d",
        offset,
        partition,
        unprocessed);
    log.committedOffset = offset;
  }

  public synchronized boolean isFullyProcessed(TopicPartition partition) {
    return log(partition).processed.nextClearBit(0) >= highWatermark(partition);
  }

  /** Adopts the violations that a producer's verifier has found. */
  public synchronized void include(LoadVerifier verifier) {
    violations.addAll(verifier.examples());
  }

  /** Reports a violation unless the condition holds. */
  public void check(boolean condition, Violation violation, String format, Object... arguments) {
    if (!condition) {
      report(violation, String.format(Locale.ROOT, format, arguments));
    }
  }

  public synchronized void report(Violation violation, String details) {
    if (counts.merge(violation, 1, Integer::sum) <= MAX_EXAMPLES) {
      violations.add(violation + ": " + details);
    }
  }

  /** Returns the first violations of each kind. */
  public synchronized List<String> violations() {
    return List.copyOf(violations);
  }
}
