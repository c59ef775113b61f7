package io.millrace.kafka.protocol;

import java.util.UUID;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.Errors;

/** Converts and checks the ids in Kafka's requests. */
public final class Ids {

  private Ids() {}

  public static Uuid toKafka(UUID id) {
    return new Uuid(id.getMostSignificantBits(), id.getLeastSignificantBits());
  }

  public static UUID fromKafka(Uuid id) {
    return new UUID(id.getMostSignificantBits(), id.getLeastSignificantBits());
  }

  /** Throws INVALID_REQUEST if an id is blank or too long. A null id is absent, and passes. */
  public static void check(String field, String id, int maxChars) {
    if (id != null && id.isBlank()) {
      throw Errors.INVALID_REQUEST.exception(field + " can't be empty.");
    }
    if (id != null && id.length() > maxChars) {
      throw Errors.INVALID_REQUEST.exception(
          "%s has %s characters; the limit is %s".formatted(field, id.length(), maxChars));
    }
  }
}
