package io.millrace.spring;

import io.millrace.client.serialization.JsonSerde;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Header;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.context.ApplicationContext;
import org.springframework.core.ParameterizedTypeReference;
import org.springframework.core.ResolvableType;
import org.springframework.util.ClassUtils;

/**
 * Chooses the serde for a type: a built-in one, the application's bean, or JSON. Inject this bean
 * to read records exactly as a listener does. Thread-safe.
 *
 * <pre>{@code
 * client.reader(serdes.forType(String.class), serdes.forType(Order.class));
 * }</pre>
 */
public final class SerdeResolver {

  private static final String JACKSON_3 = "tools.jackson.databind.json.JsonMapper";

  /** The mapper beans of Spring Boot 4 and 3. Each has only its own version of Jackson. */
  private static final List<String> MAPPERS =
      List.of(JACKSON_3, "com.fasterxml.jackson.databind.ObjectMapper");

  private static final ResolvableType WILDCARD =
      ResolvableType.forType(new ParameterizedTypeReference<List<?>>() {}).getGeneric();

  private final ApplicationContext context;
  private final Map<Class<?>, Serde<Object>> writers = new ConcurrentHashMap<>();

  SerdeResolver(ApplicationContext context) {
    this.context = context;
  }

  /**
   * Returns the serde that a listener gets for this type. Keep it, because creating one is slow.
   *
   * @throws IllegalArgumentException if several {@code Serde} beans fit equally well
   */
  @SuppressWarnings("unchecked") // The serde was chosen for this type.
  public <T> Serde<T> forType(Class<T> type) {
    return (Serde<T>) reader(ResolvableType.forClass(type));
  }

  /** Like {@link #forType(Class)}, for a generic type such as {@code List<Order>}. */
  @SuppressWarnings("unchecked")
  public <T> Serde<T> forType(ParameterizedTypeReference<T> type) {
    return (Serde<T>) reader(ResolvableType.forType(type));
  }

  /** Returns a serde for producers, which writes each object according to its class. */
  Serde<Object> writer() {
    return new Serde<>() {
      @Override
      public byte @Nullable [] serialize(
          String topic, List<Header> headers, @Nullable Object value) {
        return writerOf(value).serialize(topic, headers, value);
      }

      @Override
      public byte @Nullable [] serialize(@Nullable Object value) {
        return writerOf(value).serialize(value);
      }

      @Override
      public @Nullable Object deserialize(byte @Nullable [] bytes) {
        return bytes;
      }
    };
  }

  /** An enum constant with a body, and every buffer, is an instance of a hidden subclass. */
  private static Class<?> typeOf(Object value) {
    if (value instanceof Enum<?> constant) {
      return constant.getDeclaringClass();
    }
    return value instanceof ByteBuffer ? ByteBuffer.class : value.getClass();
  }

  private Serde<Object> writerOf(@Nullable Object value) {
    Class<?> type = value == null ? byte[].class : typeOf(value);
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

  /**
   * Replaces type variables, such as that of an inherited listener, which Jackson cannot resolve.
   */
  private static ResolvableType resolved(ResolvableType type) {
    if (type.getType() instanceof Class || type.getComponentType().hasGenerics()) {
      return type;
    }
    var arguments = Stream.of(type.getGenerics()).map(SerdeResolver::resolved);
    return parameterized(type.toClass(), arguments);
  }

  private static ResolvableType parameterized(Class<?> raw, Stream<ResolvableType> arguments) {
    return raw.getTypeParameters().length == 0
        ? ResolvableType.forClass(raw)
        : ResolvableType.forClassWithGenerics(raw, arguments.toArray(ResolvableType[]::new));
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
          nearestBean(type, reads)
              .orElseGet(() -> Serdes.isScalar(raw) ? Serdes.scalar(raw) : json(type, reads));
    }
    return (Serde<Object>) serde;
  }

  /** Returns the bean for the type, or else for its most specific supertype that has one. */
  private Optional<Object> nearestBean(ResolvableType type, boolean reads) {
    Map<Class<?>, Object> beans = new LinkedHashMap<>();
    collectBeans(type, reads, beans);
    for (Class<?> served : beans.keySet()) {
      if (beans.keySet().stream().allMatch(other -> other.isAssignableFrom(served))) {
        return Optional.of(beans.get(served));
      }
    }
    if (!beans.isEmpty()) {
      throw new IllegalArgumentException(
          "%s fits the Serde beans of %s; define one for the type itself"
              .formatted(type, beans.keySet()));
    }
    return Optional.empty();
  }

  private void collectBeans(ResolvableType type, boolean reads, Map<Class<?>, Object> beans) {
    Class<?> raw = type.toClass();
    if (raw == Object.class) {
      return;
    }
    // The producer cannot see an object's type arguments, so a bean with any arguments fits.
    var served =
        reads || !type.hasUnresolvableGenerics()
            ? type
            : parameterized(raw, Stream.of(type.getGenerics()).map(each -> WILDCARD));
    Object bean =
        context
            .getBeanProvider(ResolvableType.forClassWithGenerics(Serde.class, served))
            .getIfAvailable();
    if (bean != null) {
      beans.put(raw, bean);
    } else {
      collectBeans(type.getSuperType(), reads, beans);
      Stream.of(type.getInterfaces()).forEach(each -> collectBeans(each, reads, beans));
    }
  }

  private Serde<?> json(ResolvableType type, boolean reads) {
    for (String name : MAPPERS) {
      if (ClassUtils.isPresent(name, context.getClassLoader())) {
        Class<?> mapperType = ClassUtils.resolveClassName(name, context.getClassLoader());
        Object mapper = context.getBeanProvider(mapperType).getIfUnique();
        if (mapper != null) {
          return JsonSerde.of(
              reads && name.equals(JACKSON_3) ? allowMissingPrimitives(mapper) : mapper,
              resolved(type).getType());
        }
      }
    }
    return JsonSerde.of(resolved(type).getType());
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
