package io.millrace.client.producer;

import io.millrace.client.internal.util.TextHeaders;
import io.millrace.common.Header;
import java.util.ArrayList;
import java.util.List;

/**
 * The headers that every application needs sooner or later, under one name each. All are optional;
 * on the wire they are text.
 *
 * @param messageId of this message alone, see {@link MessageIds}: what a receiver that must act
 *     once remembers
 * @param correlationId the same in all messages that follow from one another
 * @param causationId messageId of the message that led to this one
 * @param type what the value is, for instance {@code OrderPlaced}
 * @param entityVersion of the thing that the key names, after this message
 * @param occurredAtMillis when that happened of which the message tells, since 1970
 * @param origin who sent it first: application or place
 */
public record StandardHeaders(
    String messageId,
    String correlationId,
    String causationId,
    String type,
    Long entityVersion,
    Long occurredAtMillis,
    String origin) {

  public static final String MESSAGE_ID = "message-id";
  public static final String CORRELATION_ID = "correlation-id";
  public static final String CAUSATION_ID = "causation-id";
  public static final String TYPE = "type";
  public static final String ENTITY_VERSION = "entity-version";
  public static final String OCCURRED_AT = "occurred-at";
  public static final String ORIGIN = "origin";

  /** Of a message that follows from no other: its id is also its correlation id. */
  public static StandardHeaders first(String type) {
    String id = MessageIds.next().toString();
    return new StandardHeaders(id, id, null, type, null, System.currentTimeMillis(), null);
  }

  /** Of a message that follows from this one. */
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

  /** What is there of them; a number that is none is left out. */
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
