package io.millrace.kafka.group;

import io.millrace.protocol.message.TransactionRef;
import org.jspecify.annotations.Nullable;

/**
 * What a Kafka client commits for a partition.
 *
 * @param offset any number. Clients take a negative one for "none", and reset their position.
 * @param leaderEpoch the term of the last consumed record, or -1
 * @param transaction the transaction that the offset waits for, or null
 */
record CommittedOffset(
    long offset, int leaderEpoch, String metadata, @Nullable TransactionRef transaction) {

  CommittedOffset(long offset, int leaderEpoch, String metadata) {
    this(offset, leaderEpoch, metadata, null);
  }

  /** Swaps 0 and -1. For "no leader epoch", Kafka uses -1 and a partition stores 0. */
  static int convertEpoch(int epoch) {
    return epoch > 0 ? epoch : epoch == 0 ? -1 : 0;
  }
}
