package io.millrace.client.producer;

import io.millrace.client.internal.util.TextHeaders;
import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Conventional headers for deduplication and request-reply. All are optional and stored as UTF-8
 * text. The broker interprets only the message id, in queues with a deduplication window.
 *
 * @param messageId a unique id that consumers can use to detect redelivery
 * @param correlationId the same in a request and in its reply
 * @param entityVersion the version of the keyed entity after this event
 */
public record StandardHeaders(
    @Nullable String messageId, @Nullable String correlationId, @Nullable Long entityVersion) {

  public static final String MESSAGE_ID = QueueHeaders.MESSAGE_ID;
  public static final String CORRELATION_ID = "correlation-id";
  public static final String ENTITY_VERSION = "entity-version";

  /** Parses a record's headers. Missing or malformed values are null. */
  public static StandardHeaders of(List<Header> headers) {
    return new StandardHeaders(
        TextHeaders.text(headers, MESSAGE_ID),
        TextHeaders.text(headers, CORRELATION_ID),
        TextHeaders.number(headers, ENTITY_VERSION));
  }
}
