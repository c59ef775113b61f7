package io.millrace.client.serialization;

import java.lang.reflect.Method;
import java.util.List;

/**
 * Builds mappers of Jackson 2 and 3 that read and write the same JSON. Their own defaults differ:
 * Jackson 2 rejects an unknown field and writes a date as a number, and Jackson 3 sorts fields and
 * rejects null for a primitive.
 */
final class DefaultMappers {

  private static final String JACKSON_2 = "com.fasterxml.jackson.databind.";
  private static final String JACKSON_3 = "tools.jackson.databind.";

  /** Jackson 3 has these built in. Other modules on the class path must not change the bytes. */
  private static final List<String> JACKSON_2_MODULES =
      List.of(
          "com.fasterxml.jackson.datatype.jsr310.JavaTimeModule",
          "com.fasterxml.jackson.datatype.jdk8.Jdk8Module",
          "com.fasterxml.jackson.module.paramnames.ParameterNamesModule");

  private static final String KOTLIN_2 = "com.fasterxml.jackson.module.kotlin.KotlinModule$Builder";
  private static final String KOTLIN_3 = "tools.jackson.module.kotlin.KotlinModule$Builder";

  private DefaultMappers() {}

  static Object create() {
    try {
      boolean kotlinNeeds2 = isPresent(KOTLIN_2) && !isPresent(KOTLIN_3);
      return isPresent(JACKSON_3 + "ObjectMapper") && !kotlinNeeds2 ? jackson3() : jackson2();
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(
          "JsonSerde needs Jackson 2.10 or later, or 3; add jackson-databind as a dependency", e);
    }
  }

  static Object jackson2() throws ReflectiveOperationException {
    Object builder = Class.forName(JACKSON_2 + "json.JsonMapper").getMethod("builder").invoke(null);
    Method addModule =
        builder.getClass().getMethod("addModule", Class.forName(JACKSON_2 + "Module"));
    for (String module : JACKSON_2_MODULES) {
      if (isPresent(module)) {
        addModule.invoke(builder, Class.forName(module).getConstructor().newInstance());
      }
    }
    addKotlin(builder, JACKSON_2 + "Module", KOTLIN_2);
    set(builder, JACKSON_2 + "DeserializationFeature", "FAIL_ON_UNKNOWN_PROPERTIES", false);
    set(builder, JACKSON_2 + "DeserializationFeature", "ADJUST_DATES_TO_CONTEXT_TIME_ZONE", false);
    set(builder, JACKSON_2 + "SerializationFeature", "WRITE_DATES_AS_TIMESTAMPS", false);
    set(builder, JACKSON_2 + "SerializationFeature", "WRITE_DURATIONS_AS_TIMESTAMPS", false);
    return builder.getClass().getMethod("build").invoke(builder);
  }

  static Object jackson3() throws ReflectiveOperationException {
    Object builder =
        Class.forName(JACKSON_3 + "json.JsonMapper")
            .getMethod("builderWithJackson2Defaults")
            .invoke(null);
    addKotlin(builder, JACKSON_3 + "JacksonModule", KOTLIN_3);
    set(builder, JACKSON_3 + "MapperFeature", "DETECT_PARAMETER_NAMES", true);
    set(builder, JACKSON_3 + "DeserializationFeature", "FAIL_ON_UNKNOWN_PROPERTIES", false);
    set(builder, JACKSON_3 + "cfg.DateTimeFeature", "ADJUST_DATES_TO_CONTEXT_TIME_ZONE", false);
    set(builder, JACKSON_3 + "cfg.DateTimeFeature", "WRITE_DATES_AS_TIMESTAMPS", false);
    set(builder, JACKSON_3 + "cfg.DateTimeFeature", "WRITE_DURATIONS_AS_TIMESTAMPS", false);
    return builder.getClass().getMethod("build").invoke(builder);
  }

  /** Without its Kotlin module, Jackson writes a data class but cannot read it. */
  private static void addKotlin(Object builder, String moduleType, String kotlinBuilder)
      throws ReflectiveOperationException {
    if (isPresent(kotlinBuilder)) {
      Class<?> kotlin = Class.forName(kotlinBuilder);
      Object module = kotlin.getMethod("build").invoke(kotlin.getConstructor().newInstance());
      builder.getClass().getMethod("addModule", Class.forName(moduleType)).invoke(builder, module);
    }
  }

  private static void set(Object builder, String type, String name, boolean enabled)
      throws ReflectiveOperationException {
    Object feature = Class.forName(type).getField(name).get(null);
    for (Method method : builder.getClass().getMethods()) {
      if (method.getName().equals("configure")
          && method.getParameterTypes()[0].isInstance(feature)) {
        method.invoke(builder, feature, enabled);
        return;
      }
    }
    throw new NoSuchMethodException("configure(" + type + ", boolean)");
  }

  private static boolean isPresent(String name) {
    try {
      Class.forName(name);
      return true;
    } catch (ClassNotFoundException e) {
      return false;
    }
  }
}
