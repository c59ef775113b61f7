/**
 * Kafka's wire protocol: decoding requests, routing them to handlers and encoding responses. The
 * generated message classes of kafka-clients are the codec.
 *
 * <p>Handlers register in the {@link io.millrace.kafka.protocol.ApiTable}. Every request passes
 * through {@code KafkaProtocol.handle}. {@code KafkaLogin} identifies the user, and the handlers
 * authorize each resource through {@code Caller}. Sockets, framing, response order and backpressure
 * belong to the broker's network layer.
 */
package io.millrace.kafka.protocol;
