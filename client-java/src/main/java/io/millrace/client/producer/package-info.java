/**
 * Sending records. Start with {@link io.millrace.client.producer.Producer}, which takes a {@code
 * ProducerRecord} and acknowledges it with {@code RecordMetadata}.
 */
package io.millrace.client.producer;
