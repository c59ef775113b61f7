package io.millrace.client.producer;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.consumer.Prefetch;

/**
 * What one call of a {@link TransactionalHandler} does. All of it takes effect after the call has
 * returned, or none of it does. Thread-safe. After the call, its methods throw {@link
 * IllegalStateException}.
 *
 * @param <K> the key type of the sent records
 * @param <V> the value type of the sent records
 */
public interface HandlerTransaction<K, V> {

  /**
   * Serializes a record, and keeps it in memory until the commit. Does not block. An exception from
   * a serde is thrown to the caller.
   *
   * <p>If the record can never be written, for example because it is too large, the consumed record
   * and all others that the call has acknowledged get the final action of the {@link
   * FailurePolicy}. If its topic is missing, full or not permitted, the consumed record and the
   * later ones with its key wait, and the subscription reports a {@linkplain GroupMember#problem
   * problem}.
   */
  void send(ProducerRecord<? super K, V> record);

  /**
   * Acknowledges a record in {@link AckMode#MANUAL}: the one of this call, or one that an earlier
   * call has left unacknowledged, such as the first half of a join. A record that is left so counts
   * against {@link Prefetch#bytes}, and not against {@link Prefetch#records}. When its partition
   * moves, the next owner gets it again.
   *
   * @param record the instance that the handler got for the record's latest attempt
   * @return false if the record is already acknowledged or will be redelivered. Nothing should then
   *     be sent for it.
   * @throws IllegalStateException in any other acknowledgement mode
   */
  boolean ack(ConsumerRecord<?, ?> record);
}
