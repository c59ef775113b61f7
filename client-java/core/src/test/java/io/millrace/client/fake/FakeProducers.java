package io.millrace.client.fake;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;

/** A model of the broker's sequence checks for idempotent producers. */
final class FakeProducers {

  record Stored(int firstSequence, int lastSequence, long baseOffset) {}

  /** The original position of a duplicate, or an error. Both are null if the batch is accepted. */
  record Decision(Stored duplicate, ErrorCode rejection) {
    static final Decision ACCEPT = new Decision(null, null);

    static Decision reject(ErrorCode code) {
      return new Decision(null, code);
    }
  }

  private static final int WINDOW = 5;

  private static final class Producer {
    short epoch;
    final Deque<Stored> window = new ArrayDeque<>();
  }

  private final Map<Long, Producer> producers = new HashMap<>();
  private final Map<Long, Integer> closedAt = new HashMap<>();

  Decision decide(BatchHeader batch, boolean resume) {
    Producer producer = producers.get(batch.producerId());
    if (producer != null && batch.producerEpoch() < producer.epoch) {
      return Decision.reject(ErrorCode.PRODUCER_FENCED);
    }
    int first = batch.baseSequence();
    if (producer != null && producer.epoch == batch.producerEpoch()) {
      for (Stored stored : producer.window) {
        if (stored.firstSequence() == first && stored.lastSequence() == batch.lastSequence()) {
          return new Decision(stored, null);
        }
      }
    }
    Integer closed = closedAt.get(batch.producerId());
    if (!resume && closed != null && first > closed) {
      return Decision.reject(ErrorCode.OUT_OF_ORDER_SEQUENCE);
    }
    if (producer == null || producer.window.isEmpty() || producer.epoch != batch.producerEpoch()) {
      return first == 0 || resume ? Decision.ACCEPT : Decision.reject(ErrorCode.UNKNOWN_PRODUCER);
    }
    int expected = producer.window.peekLast().lastSequence() + 1;
    if (first == expected || first > expected && resume) {
      return Decision.ACCEPT;
    }
    return Decision.reject(
        first > expected ? ErrorCode.OUT_OF_ORDER_SEQUENCE : ErrorCode.SEQUENCE_BELOW_WINDOW);
  }

  /** Blocks the producer's later batches until this sequence is retried. */
  void rejected(BatchHeader batch) {
    Producer producer = producers.get(batch.producerId());
    if (producer != null
        && !producer.window.isEmpty()
        && batch.baseSequence() <= producer.window.peekLast().lastSequence()) {
      return;
    }
    closedAt.merge(batch.producerId(), batch.baseSequence(), Math::min);
  }

  void applied(BatchHeader batch, long baseOffset) {
    closedAt.remove(batch.producerId());
    Producer producer = producers.computeIfAbsent(batch.producerId(), id -> new Producer());
    if (producer.epoch != batch.producerEpoch()) {
      producer.window.clear();
    }
    producer.epoch = batch.producerEpoch();
    producer.window.addLast(new Stored(batch.baseSequence(), batch.lastSequence(), baseOffset));
    if (producer.window.size() > WINDOW) {
      producer.window.removeFirst();
    }
  }

  void forgetAll() {
    producers.clear();
    closedAt.clear();
  }

  /** A new leader knows the log, but not which producers were blocked. */
  void newLeader() {
    closedAt.clear();
  }
}
