package io.millrace.kafka.records;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.Sequences;
import java.util.LinkedHashMap;
import java.util.Map;
import org.apache.kafka.common.errors.OutOfOrderSequenceException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.protocol.Errors;

/**
 * Hides a sequence gap that the producer is about to fill itself.
 *
 * <p>When a batch fails with a retriable error, the pipelined batches after it are out of sequence.
 * Kafka clients can take a sequence error as a sign of data loss. They then stop, or resend with a
 * new epoch, which defeats deduplication. So those batches get a retriable error as well.
 *
 * <p>Thread-safe.
 */
final class PendingRetries {

  static final int MAX_ENTRIES = 10_000;

  /** Hashes the topic name, because an unknown one can be very long. */
  private record Key(long producerId, short epoch, int topicHash, int partition) {}

  /** The first sequence that each producer has to retry, oldest entry first. */
  @GuardedBy("this")
  private final Map<Key, Integer> sequences = new LinkedHashMap<>();

  /** Records the result of a batch and returns the error to report for it. */
  synchronized Errors resolve(String topic, int partition, BatchId batch, Errors error) {
    Key key = new Key(batch.producerId(), batch.epoch(), topic.hashCode(), partition);
    Integer pending = sequences.get(key);
    int ahead = pending == null ? 0 : Sequences.distance(pending, batch.firstSequence());
    if (error.exception() instanceof RetriableException) {
      if (ahead <= 0) {
        sequences.put(key, batch.firstSequence());
      }
    } else if (ahead > 0 && error.exception() instanceof OutOfOrderSequenceException) {
      return Errors.NOT_ENOUGH_REPLICAS;
    } else if (ahead >= 0) {
      sequences.remove(key);
    }
    if (sequences.size() > MAX_ENTRIES) {
      sequences.remove(sequences.keySet().iterator().next());
    }
    return error;
  }
}
