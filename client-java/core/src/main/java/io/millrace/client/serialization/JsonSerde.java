package io.millrace.client.serialization;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.DeserializationException;
import io.millrace.client.internal.util.Checks;
import java.io.CharConversionException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * A thread-safe JSON serde for Jackson 2 or Jackson 3. The application must supply {@code
 * jackson-databind}; the client does not depend on it.
 *
 * <p>Bytes that do not fit the type cause a {@link DeserializationException}. If the mapper cannot
 * construct the type at all, or a custom deserializer throws, the record may not be at fault. That
 * causes an {@link IllegalStateException}, which consumers classify by its cause.
 *
 * <p>The two versions have the same methods in different packages. This class calls them by
 * reflection, because a signature that named one version would not link without it.
 */
public final class JsonSerde<T> implements Serde<T> {

  private static final List<String> MAPPER_CLASSES =
      List.of("com.fasterxml.jackson.databind.ObjectMapper", "tools.jackson.databind.ObjectMapper");

  private static final List<String> WRAPPERS =
      List.of("JsonMappingException", "DatabindException", "JacksonIOException");

  private final Object mapper;
  private final Type type;
  private final Object jacksonType;
  private final Method writer;
  private final Method forType;
  private final Method write;
  private final Method read;

  private JsonSerde(Object mapper, Type type) {
    this.mapper = Checks.notNull("mapper", mapper);
    this.type = Checks.notNull("type", type);
    try {
      Method constructType = mapper.getClass().getMethod("constructType", Type.class);
      jacksonType = constructType.invoke(mapper, type);
      writer = mapper.getClass().getMethod("writer");
      forType = writer.getReturnType().getMethod("forType", constructType.getReturnType());
      write = writer.getReturnType().getMethod("writeValueAsBytes", Object.class);
      read = mapper.getClass().getMethod("readValue", byte[].class, constructType.getReturnType());
    } catch (ReflectiveOperationException e) {
      throw new IllegalArgumentException(
          "mapper is a " + mapper.getClass().getName() + ", but must be one of " + MAPPER_CLASSES,
          e);
    }
  }

  /**
   * Creates a serde with a default mapper, which has the same settings in both versions of Jackson.
   * It ignores unknown fields, leaves missing ones null or zero, and writes {@code java.time}
   * values in ISO 8601. For those, Jackson 2 needs {@code jackson-datatype-jsr310}. Kotlin classes
   * need {@code jackson-module-kotlin}. If both versions are present, it uses 3, unless only 2 has
   * that module.
   *
   * @throws IllegalStateException if neither is present
   */
  public static <T> JsonSerde<T> of(Class<T> type) {
    return new JsonSerde<>(DefaultMappers.create(), type);
  }

  /**
   * Like {@link #of(Class)}, for a generic type. The compiler cannot check that it is {@code T}.
   *
   * <pre>{@code
   * Serde<List<Item>> items = JsonSerde.of(new TypeReference<List<Item>>() {}.getType());
   * }</pre>
   */
  public static <T> JsonSerde<T> of(Type type) {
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

  /** Like {@link #of(Object, Class)}, for a {@linkplain #of(Type) generic type}. */
  public static <T> JsonSerde<T> of(Object mapper, Type type) {
    return new JsonSerde<>(mapper, type);
  }

  @Override
  public byte @Nullable [] serialize(@Nullable T object) {
    try {
      return object == null ? null : (byte[]) write.invoke(writerOf(object), object);
    } catch (ReflectiveOperationException e) {
      Exception cause = causeOf(e);
      throw new IllegalArgumentException(
          "a " + type.getTypeName() + " cannot be written as JSON: " + cause.getMessage(), cause);
    }
  }

  /**
   * Tells Jackson the generic type, without which it omits the type ids in a {@code List<Event>}.
   * An instance of a subclass is written by its own class, or it would lose its additional fields.
   */
  private Object writerOf(T object) throws ReflectiveOperationException {
    Object plain = writer.invoke(mapper);
    boolean container = object instanceof Collection || object instanceof Map;
    return type instanceof ParameterizedType generic
            && (container || generic.getRawType().equals(object.getClass()))
        ? forType.invoke(plain, jacksonType)
        : plain;
  }

  @Override
  @SuppressWarnings("unchecked") // Class.cast would reject a boxed value for a primitive type.
  public @Nullable T deserialize(byte @Nullable [] bytes) {
    try {
      return bytes == null ? null : (T) read.invoke(mapper, bytes, jacksonType);
    } catch (ReflectiveOperationException e) {
      Exception cause = causeOf(e);
      String detail = type.getTypeName() + ": " + cause.getMessage();
      if (cause.getClass().getSimpleName().equals("InvalidDefinitionException")) {
        throw new IllegalStateException(
            "the mapper lacks a creator or a module, such as jackson-module-kotlin, for " + detail,
            cause);
      }
      if (FailureKind.of(cause) == FailureKind.UNKNOWN && isMalformedInput(cause)) {
        throw new DeserializationException(
            bytes.length + " bytes are not valid JSON for " + detail, cause);
      }
      throw new IllegalStateException("failed to read " + detail, cause);
    }
  }

  /** Returns false if Jackson has only passed on what a deserializer of the application threw. */
  private static boolean isMalformedInput(Throwable failure) {
    if (WRAPPERS.contains(failure.getClass().getSimpleName()) && failure.getCause() != null) {
      return isMalformedInput(failure.getCause());
    }
    return failure.getClass().getName().matches("(com\\.fasterxml|tools)\\.jackson\\..*")
        || failure instanceof CharConversionException;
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
