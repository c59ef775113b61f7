package io.millrace.client.producer;

import io.millrace.client.internal.util.TextHeaders;
import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Conventional headers for deduplication and tracing. All are optional and stored as UTF-8 text.
 * The broker interprets only the message id, in queues with a deduplication window.
 *
 * @param messageId a unique id that consumers can use to detect redelivery
 * @param correlationId shared by all messages of one workflow
 * @param causationId the id of the message that caused this one
 * @param type the event type, such as {@code OrderPlaced}
 * @param entityVersion the version of the keyed entity after this event
 * @param occurredAtMillis the event time in milliseconds since the epoch
 * @param origin the application that first sent the message
 */
public record StandardHeaders(
    @Nullable String messageId,
    @Nullable String correlationId,
    @Nullable String causationId,
    @Nullable String type,
    @Nullable Long entityVersion,
    @Nullable Long occurredAtMillis,
    @Nullable String origin) {

  public static final String MESSAGE_ID = QueueHeaders.MESSAGE_ID;
  public static final String CORRELATION_ID = "correlation-id";
  public static final String CAUSATION_ID = "causation-id";
  public static final String TYPE = "type";
  public static final String ENTITY_VERSION = "entity-version";
  public static final String OCCURRED_AT = "occurred-at";
  public static final String ORIGIN = "origin";

  /** Starts a workflow. The new message id is also the correlation id. */
  public static StandardHeaders first(String type) {
    String id = MessageIds.next().toString();
    return new StandardHeaders(id, id, null, type, null, System.currentTimeMillis(), null);
  }

  /** Continues the workflow of the record with the given headers. */
  public static StandardHeaders causedBy(List<Header> cause, String type) {
    StandardHeaders of = of(cause);
    String id = MessageIds.next().toString();
    String correlation = of.correlationId != null ? of.correlationId : of.messageId;
    return new StandardHeaders(
        id,
        correlation != null ? correlation : id,
        of.messageId,
        type,
        null,
        System.currentTimeMillis(),
        null);
  }

  /** Parses a record's headers. Missing or malformed values are null. */
  public static StandardHeaders of(List<Header> headers) {
    return new StandardHeaders(
        TextHeaders.text(headers, MESSAGE_ID),
        TextHeaders.text(headers, CORRELATION_ID),
        TextHeaders.text(headers, CAUSATION_ID),
        TextHeaders.text(headers, TYPE),
        TextHeaders.number(headers, ENTITY_VERSION),
        TextHeaders.number(headers, OCCURRED_AT),
        TextHeaders.text(headers, ORIGIN));
  }

  public StandardHeaders withEntityVersion(long entityVersion) {
    return new StandardHeaders(
        messageId, correlationId, causationId, type, entityVersion, occurredAtMillis, origin);
  }

  public StandardHeaders withOccurredAt(long occurredAtMillis) {
    return new StandardHeaders(
        messageId, correlationId, causationId, type, entityVersion, occurredAtMillis, origin);
  }

  public StandardHeaders withOrigin(String origin) {
    return new StandardHeaders(
        messageId, correlationId, causationId, type, entityVersion, occurredAtMillis, origin);
  }

  public List<Header> toHeaders() {
    List<Header> headers = new ArrayList<>();
    TextHeaders.add(headers, MESSAGE_ID, messageId);
    TextHeaders.add(headers, CORRELATION_ID, correlationId);
    TextHeaders.add(headers, CAUSATION_ID, causationId);
    TextHeaders.add(headers, TYPE, type);
    TextHeaders.add(headers, ENTITY_VERSION, entityVersion);
    TextHeaders.add(headers, OCCURRED_AT, occurredAtMillis);
    TextHeaders.add(headers, ORIGIN, origin);
    return headers;
  }
}
