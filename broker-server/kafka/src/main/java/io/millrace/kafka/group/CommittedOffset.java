package io.millrace.kafka.group;

import io.millrace.protocol.message.TransactionRef;

/**
 * What a Kafka client commits for a partition.
 *
 * @param offset any number. Clients take a negative one for "none", and reset their position.
 * @param leaderEpoch the term of the last consumed record, or -1
 * @param transaction the transaction that the offset waits for, or null
 */
record CommittedOffset(long offset, int leaderEpoch, String metadata, TransactionRef transaction) {

  CommittedOffset(long offset, int leaderEpoch, String metadata) {
    this(offset, leaderEpoch, metadata, null);
  }
}
