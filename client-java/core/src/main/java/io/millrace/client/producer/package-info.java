/**
 * Sending records. Start with {@link io.millrace.client.producer.Producer}, which takes a {@code
 * ProducerRecord} and acknowledges it with {@code RecordMetadata}. A {@link
 * io.millrace.client.producer.TransactionalProducer} writes several records atomically.
 */
@NullMarked
package io.millrace.client.producer;

import org.jspecify.annotations.NullMarked;
