package io.millrace.client.serialization;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.millrace.client.errors.DeserializationException;
import io.millrace.client.internal.util.Checks;
import java.io.IOException;

/**
 * A thread-safe JSON serde. The application must supply {@code jackson-databind}; the client does
 * not depend on it.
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

  /** Creates a serde that uses the application's own mapper. */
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
          bytes.length + " bytes are not valid JSON for " + type.getName() + ": " + e.getMessage(),
          e);
    }
  }
}
