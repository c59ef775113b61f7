package io.millrace.client.internal.group.source;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * What one call of a transactional handler has sent and acknowledged. The call fills it, and then
 * it belongs to the {@link Committer}.
 */
final class CallResult {

  /** The approximate heap usage of a result, and of a send without its contents. */
  static final int OVERHEAD_BYTES = 200;

  final PendingRecord record;

  /** The record as the handler gets it. */
  final ConsumerRecord<?, ?> delivered;

  final List<ProducerRecord<byte[], byte[]>> sends = new ArrayList<>(1);
  final Set<PendingRecord> acks = new LinkedHashSet<>(2);
  long bytes = OVERHEAD_BYTES;

  /** Orders the results as their calls have ended. */
  long sequence;

  /** Ends with the transaction, so that the trace of a send shows whether it has committed. */
  final CompletableFuture<RecordMetadata> outcome = new CompletableFuture<>();

  /** Whether the result gets a transaction of its own, to show whose send is invalid. */
  boolean runsAlone;

  CallResult(PendingRecord record, ConsumerRecord<?, ?> delivered) {
    this.record = record;
    this.delivered = delivered;
    record.result = this;
  }

  /** Returns whether the group will deliver a record again, or another ack has come first. */
  boolean isStale() {
    boolean stale = record.isStale();
    for (PendingRecord ack : acks) {
      stale |= ack.isStale() || ack.isSettled();
    }
    return stale;
  }
}
