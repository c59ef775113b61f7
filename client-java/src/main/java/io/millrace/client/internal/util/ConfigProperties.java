package io.millrace.client.internal.util;

import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Copies {@link Properties} into a configuration builder. A setter is called only if its key is
 * present. Unknown keys are ignored, so one file can configure a client, producers and consumers.
 * Values need not be strings: {@code put("linger.ms", 5)} works as it does with Kafka.
 */
public final class ConfigProperties {

  private enum Flag {
    TRUE,
    FALSE
  }

  private final Properties properties;

  public ConfigProperties(Properties properties) {
    this.properties = Checks.notNull("properties", properties);
  }

  public String required(String key) {
    String value = get(key);
    if (value == null) {
      throw new IllegalArgumentException("the required property " + key + " is missing");
    }
    return value;
  }

  public boolean has(String key) {
    return get(key) != null;
  }

  public ConfigProperties string(String key, Consumer<String> setter) {
    return parse(key, text -> text, "a string", setter);
  }

  public ConfigProperties bool(String key, Consumer<Boolean> setter) {
    return enumValue(key, Flag.class, flag -> setter.accept(flag == Flag.TRUE));
  }

  public ConfigProperties integer(String key, Consumer<Integer> setter) {
    return parse(key, Integer::valueOf, "a 32-bit integer", setter);
  }

  public ConfigProperties longValue(String key, Consumer<Long> setter) {
    return parse(key, Long::valueOf, "an integer", setter);
  }

  public ConfigProperties millis(String key, Consumer<Duration> setter) {
    return longValue(key, millis -> setter.accept(Duration.ofMillis(millis)));
  }

  /** Reads a comma-separated list. */
  public ConfigProperties list(String key, Consumer<List<String>> setter) {
    return string(key, text -> setter.accept(List.of(text.split("\\s*,\\s*"))));
  }

  /** Reads an enum constant in any case, with hyphens or underscores. */
  public <E extends Enum<E>> ConfigProperties enumValue(
      String key, Class<E> type, Consumer<E> setter) {
    return parse(
        key,
        text -> Enum.valueOf(type, text.toUpperCase(Locale.ROOT).replace('-', '_')),
        "one of " + Arrays.toString(type.getEnumConstants()).toLowerCase(Locale.ROOT),
        setter);
  }

  private <T> ConfigProperties parse(
      String key, Function<String, T> parser, String expected, Consumer<T> setter) {
    String text = get(key);
    if (text == null) {
      return this;
    }
    T value;
    try {
      value = parser.apply(text);
    } catch (IllegalArgumentException e) {
      throw Checks.invalid(key, "'" + text + "'", expected);
    }
    setter.accept(value);
    return this;
  }

  private String get(String key) {
    // Only getProperty sees the defaults, and only getOrDefault sees values of other types.
    Object value = properties.getOrDefault(key, properties.getProperty(key));
    if (value instanceof Collection<?> items) {
      return items.stream().map(String::valueOf).collect(Collectors.joining(","));
    }
    return value == null ? null : value.toString().strip();
  }
}
