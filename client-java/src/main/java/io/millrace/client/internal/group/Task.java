package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.group.KeyQueues.KeyQueue;

/**
 * A record on its way through the application.
 *
 * <p>Threads: guarded by the consumer's lock.
 */
final class Task {

  final Owned owned;
  final Fetcher.Handle part;
  final ConsumerRecord<byte[], byte[]> record;
  OrderingKey lane;

  /** Where it stands among the records that were delivered. */
  long turn;

  /** Given to the application since it was fetched: calls of the handler that failed. */
  int tries;

  long firstFailureMillis;

  /** Its credit is given back, and it counts for nothing more. */
  boolean over;

  /** Of a paused key: it uses no credit while it waits. */
  boolean parked;

  /** Its handler runs, or poll returned it and nobody has said what became of it. */
  boolean out;

  /** Of the circuit breaker, when it went out. */
  int phase;

  /** When it went out. */
  long startedNanos;

  /** Who handles it; null = no handler runs. */
  Thread worker;

  boolean lateReported;

  /** The lane that it is the first of while poll's caller has it; null = it was in none. */
  KeyQueue<Task> outOfLane;

  Task(Owned owned, Fetcher.Handle part, ConsumerRecord<byte[], byte[]> record, OrderingKey lane) {
    this.owned = owned;
    this.part = part;
    this.record = record;
    this.lane = lane;
  }

  /** What becomes of it counts: it is stored, or at least it will not come again. */
  boolean counts() {
    return owned.isAlive() || !owned.redelivers();
  }
}
