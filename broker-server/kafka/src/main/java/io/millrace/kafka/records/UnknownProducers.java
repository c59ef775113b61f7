package io.millrace.kafka.records;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.Sequences;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Decides whether a producer that a partition does not know may start in the middle of its
 * sequence. It has been idle for longer than the partition remembers, or the topic was recreated.
 *
 * <p>Kafka always allows that, and kafkajs depends on it. But the gap can also be a first batch
 * that is still on its way, and Kafka then stores the records out of order (KAFKA-14359):
 *
 * <pre>
 * producer                 broker 1                  broker 2
 * sequence 0    ->         is losing the lead
 * sequence 1    ------------------------------->     has become the leader, and stores it
 * sequence 0, the retry  ---------------------->     too late
 * </pre>
 *
 * <p>So such a batch first gets a retriable error. A client sends its batches in order, and a retry
 * starts again at the oldest that is unresolved. A batch that is not above the last rejected one
 * therefore has nothing before it. That round is skipped if no earlier batch can exist: the
 * partition has only had this leader, which has rejected none.
 *
 * <p>Thread-safe.
 */
final class UnknownProducers {

  private static final int MAX_ENTRIES = 10_000;
  private static final long FIRST_TERM = 1;

  /** Hashes the topic name, because an unknown one can be very long. */
  private record Key(long producerId, short epoch, int topicHash, int partition) {
    Key(String topic, int partition, BatchId batch) {
      this(batch.producerId(), batch.epoch(), topic.hashCode(), partition);
    }
  }

  /** The first sequence of each producer's last rejected batch, oldest entry first. */
  @GuardedBy("this")
  private final Map<Key, Integer> lastRejected = new LinkedHashMap<>();

  /** Records that a batch has failed, for any reason. */
  synchronized void rejected(String topic, int partition, BatchId batch) {
    lastRejected.put(new Key(topic, partition, batch), batch.firstSequence());
    if (lastRejected.size() > MAX_ENTRIES) {
      lastRejected.remove(lastRejected.keySet().iterator().next());
    }
  }

  /**
   * Returns whether no earlier batch of the producer can still arrive at the leader of this term.
   */
  synchronized boolean mayResume(String topic, int partition, BatchId batch, long term) {
    Integer last = lastRejected.get(new Key(topic, partition, batch));
    return last == null ? term == FIRST_TERM : Sequences.distance(last, batch.firstSequence()) <= 0;
  }
}
