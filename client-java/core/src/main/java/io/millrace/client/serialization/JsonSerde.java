package io.millrace.client.serialization;

import io.millrace.client.errors.DeserializationException;
import io.millrace.client.internal.util.Checks;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.List;

/**
 * A thread-safe JSON serde for Jackson 2 or Jackson 3. The application must supply {@code
 * jackson-databind}; the client does not depend on it.
 *
 * <p>The two versions have the same methods in different packages. This class calls them by
 * reflection, because a signature that named one version would not link without it.
 */
public final class JsonSerde<T> implements Serde<T> {

  private static final List<String> MAPPER_CLASSES =
      List.of("com.fasterxml.jackson.databind.ObjectMapper", "tools.jackson.databind.ObjectMapper");

  private final Object mapper;
  private final Class<T> type;
  private final Method write;
  private final Method read;

  private JsonSerde(Object mapper, Class<T> type) {
    this.mapper = Checks.notNull("mapper", mapper);
    this.type = Checks.notNull("type", type);
    try {
      write = mapper.getClass().getMethod("writeValueAsBytes", Object.class);
      read = mapper.getClass().getMethod("readValue", byte[].class, Class.class);
    } catch (NoSuchMethodException e) {
      throw new IllegalArgumentException(
          "mapper is a " + mapper.getClass().getName() + ", but must be one of " + MAPPER_CLASSES,
          e);
    }
  }

  /**
   * Creates a serde with a default mapper, which has the same settings in both versions of Jackson.
   * It ignores unknown fields, leaves missing ones null or zero, and writes {@code java.time}
   * values in ISO 8601. For those, Jackson 2 needs {@code jackson-datatype-jsr310}. If both
   * versions are present, it uses 3.
   *
   * @throws IllegalStateException if neither is present
   */
  public static <T> JsonSerde<T> of(Class<T> type) {
    return new JsonSerde<>(DefaultMappers.create(), type);
  }

  /**
   * Creates a serde that uses the application's own mapper.
   *
   * @param mapper an {@code ObjectMapper} of Jackson 2 or 3
   * @throws IllegalArgumentException if it is anything else
   */
  public static <T> JsonSerde<T> of(Object mapper, Class<T> type) {
    return new JsonSerde<>(mapper, type);
  }

  @Override
  public byte[] serialize(T object) {
    try {
      return object == null ? null : (byte[]) write.invoke(mapper, object);
    } catch (ReflectiveOperationException e) {
      Exception cause = causeOf(e);
      throw new IllegalArgumentException(
          "a " + type.getName() + " cannot be written as JSON: " + cause.getMessage(), cause);
    }
  }

  @Override
  @SuppressWarnings("unchecked") // Class.cast would reject a boxed value for a primitive type.
  public T deserialize(byte[] bytes) {
    try {
      return bytes == null ? null : (T) read.invoke(mapper, bytes, type);
    } catch (ReflectiveOperationException e) {
      Exception cause = causeOf(e);
      throw new DeserializationException(
          bytes.length
              + " bytes are not valid JSON for "
              + type.getName()
              + ": "
              + cause.getMessage(),
          cause);
    }
  }

  /** Returns what Jackson threw. Any other failure is not the record's fault, and is thrown. */
  private static Exception causeOf(ReflectiveOperationException e) {
    if (e.getCause() instanceof Error error) {
      throw error;
    }
    if (e instanceof InvocationTargetException && e.getCause() instanceof Exception cause) {
      return cause;
    }
    throw new IllegalStateException("the mapper cannot be called", e);
  }
}
