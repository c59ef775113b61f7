/**
 * The listener for Kafka clients. Millrace stores Kafka's record batches, so the handlers only
 * translate names, settings and errors, and call the same operations as the native protocol. A
 * leader epoch is a Raft term.
 *
 * <p>Start with {@link io.millrace.kafka.KafkaListener}, then read {@code records.ProduceApis} and
 * {@code records.FetchApi}. See docs/inside/kafka.md.
 */
package io.millrace.kafka;
