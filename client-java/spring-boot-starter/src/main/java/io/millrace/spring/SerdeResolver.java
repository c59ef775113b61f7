package io.millrace.spring;

import io.millrace.client.serialization.JsonSerde;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.context.ApplicationContext;
import org.springframework.core.ResolvableType;
import org.springframework.util.ClassUtils;

/** Chooses the serde for a type: a built-in one, the application's bean, or JSON. Thread-safe. */
final class SerdeResolver {

  private static final String JACKSON_3 = "tools.jackson.databind.json.JsonMapper";

  /** The mapper beans of Spring Boot 4 and 3. Each has only its own version of Jackson. */
  private static final List<String> MAPPERS =
      List.of(JACKSON_3, "com.fasterxml.jackson.databind.ObjectMapper");

  private final ApplicationContext context;
  private final Map<Class<?>, Serde<Object>> writers = new ConcurrentHashMap<>();

  SerdeResolver(ApplicationContext context) {
    this.context = context;
  }

  /** Returns a serde for producers, which writes each object according to its class. */
  Serde<Object> writer() {
    return Serdes.of(value -> writerOf(typeOf(value)).serialize(value), bytes -> bytes);
  }

  /** An enum constant with a body, and every buffer, is an instance of a hidden subclass. */
  private static Class<?> typeOf(Object value) {
    if (value instanceof Enum<?> constant) {
      return constant.getDeclaringClass();
    }
    return value instanceof ByteBuffer ? ByteBuffer.class : value.getClass();
  }

  private Serde<Object> writerOf(Class<?> type) {
    return writers.computeIfAbsent(type, key -> find(ResolvableType.forClass(type), false));
  }

  /** Returns the serde for a listener's key or value. A wildcard gets the bytes. */
  Serde<Object> reader(ResolvableType type) {
    Class<?> raw = type.toClass();
    // The producer sees a Long, so a long must find the same Serde bean.
    return find(
        raw.isPrimitive()
            ? ResolvableType.forClass(ClassUtils.resolvePrimitiveIfNecessary(raw))
            : type,
        true);
  }

  @SuppressWarnings("unchecked") // The serde is used only for objects of this type.
  private Serde<Object> find(ResolvableType type, boolean reads) {
    Class<?> raw = type.toClass();
    Object serde;
    if (raw == byte[].class || raw == Object.class) {
      serde = Serdes.bytes();
    } else if (raw == String.class) {
      serde = Serdes.string();
    } else {
      serde =
          context
              .getBeanProvider(ResolvableType.forClassWithGenerics(Serde.class, type))
              .getIfAvailable(() -> Serdes.isScalar(raw) ? Serdes.scalar(raw) : json(type, reads));
    }
    return (Serde<Object>) serde;
  }

  private Serde<?> json(ResolvableType type, boolean reads) {
    if (reads && type.hasGenerics()) {
      // JsonSerde knows only the class, and would fill a List<Order> with maps.
      throw new IllegalArgumentException(
          "the generic type " + type + " cannot be read as JSON; define a Serde bean for it");
    }
    for (String name : MAPPERS) {
      if (ClassUtils.isPresent(name, context.getClassLoader())) {
        Class<?> mapperType = ClassUtils.resolveClassName(name, context.getClassLoader());
        Object mapper = context.getBeanProvider(mapperType).getIfUnique();
        if (mapper != null) {
          return JsonSerde.of(
              reads && name.equals(JACKSON_3) ? allowMissingPrimitives(mapper) : mapper,
              type.toClass());
        }
      }
    }
    return JsonSerde.of(type.toClass());
  }

  /**
   * Returns a copy of a Jackson 3 mapper that reads a missing primitive as zero, as Jackson 2 does.
   * Otherwise, adding an {@code int} to a listener's type would dead-letter all older records.
   */
  private Object allowMissingPrimitives(Object mapper) {
    try {
      Class<?> features =
          ClassUtils.forName(
              "tools.jackson.databind.DeserializationFeature", context.getClassLoader());
      Object feature = features.getField("FAIL_ON_NULL_FOR_PRIMITIVES").get(null);
      Object builder = mapper.getClass().getMethod("rebuild").invoke(mapper);
      builder
          .getClass()
          .getMethod("configure", features, boolean.class)
          .invoke(builder, feature, false);
      return builder.getClass().getMethod("build").invoke(builder);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("cannot copy the JsonMapper bean; define a Serde bean", e);
    }
  }
}
