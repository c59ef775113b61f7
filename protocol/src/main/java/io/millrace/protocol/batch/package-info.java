/**
 * Record batches in Kafka's v2 format (KIP-98). The same bytes are sent by producers, stored in the
 * log and delivered to consumers.
 *
 * <p>Start with {@link io.millrace.protocol.batch.BatchHeader} for the layout. Producers use {@code
 * BatchWriter}, the leader uses {@code BatchValidator}, and consumers use {@code BatchReader}.
 * {@code ControlBatch} encodes the broker's own log entries.
 */
package io.millrace.protocol.batch;
