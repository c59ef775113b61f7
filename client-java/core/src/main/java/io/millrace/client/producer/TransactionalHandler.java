package io.millrace.client.producer;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;

/**
 * Processes the records of a {@link Subscription} so that what it sends and its acks commit
 * together. Each record takes effect exactly once, even if the process is killed.
 *
 * <pre>{@code
 * client.subscribeTransactional(
 *     ConsumerConfig.builder("billing", "orders").build(), text, text, text, text,
 *     (order, tx) -> tx.send(ProducerRecord.of("invoices", order.key(), order.value())));
 * }</pre>
 *
 * <p>Order, workers, retries, dead letters and the close are those of a {@link RecordHandler}. The
 * subscription gathers the results of finished calls, and commits them in one transaction while
 * further records run. So a slow handler keeps no transaction open. Only Millrace takes part: after
 * a crash or a lost partition, the handler gets the uncommitted records again.
 *
 * @param <K> the key type of the consumed records
 * @param <V> the value type of the consumed records
 * @param <A> the key type of the sent records
 * @param <B> the value type of the sent records
 */
@FunctionalInterface
public interface TransactionalHandler<K, V, A, B> {

  /**
   * Processes one record. Returning acknowledges it, except in {@link AckMode#MANUAL}.
   *
   * @throws Exception to discard what this call has sent and acknowledged, and to pass the record
   *     to the {@link FailurePolicy}. Other calls are not affected.
   */
  void handle(ConsumerRecord<K, V> record, HandlerTransaction<A, B> transaction) throws Exception;
}
