package io.millrace.client.serialization;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.millrace.client.errors.DeserializationException;
import io.millrace.client.internal.util.Checks;
import java.io.IOException;

/**
 * JSON in UTF-8 by Jackson, which the application must have on its class path: the client does not
 * bring it.
 *
 * <p>Threads: any.
 */
public final class JsonSerde<T> implements Serde<T> {

  private final ObjectMapper mapper;
  private final Class<T> type;

  private JsonSerde(ObjectMapper mapper, Class<T> type) {
    this.mapper = Checks.notNull("mapper", mapper);
    this.type = Checks.notNull("type", type);
  }

  public static <T> JsonSerde<T> of(Class<T> type) {
    return new JsonSerde<>(new ObjectMapper(), type);
  }

  /** With a mapper of the application's own settings. */
  public static <T> JsonSerde<T> of(ObjectMapper mapper, Class<T> type) {
    return new JsonSerde<>(mapper, type);
  }

  @Override
  public byte[] serialize(T object) {
    try {
      return object == null ? null : mapper.writeValueAsBytes(object);
    } catch (JsonProcessingException e) {
      throw new IllegalArgumentException(
          "a " + type.getName() + " cannot be written as JSON: " + e.getOriginalMessage());
    }
  }

  @Override
  public T deserialize(byte[] bytes) {
    try {
      return bytes == null ? null : mapper.readValue(bytes, type);
    } catch (IOException e) {
      throw new DeserializationException(
          bytes.length + " bytes are no JSON of a " + type.getName() + ": " + e.getMessage(), e);
    }
  }
}
