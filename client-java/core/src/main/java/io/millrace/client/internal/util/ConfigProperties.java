package io.millrace.client.internal.util;

import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies {@link Properties} into a configuration builder. A setter is called only if its key is
 * present. A key that no configuration reads is logged once; see {@link PropertyKeys}. Values need
 * not be strings: {@code put("linger.ms", 5)} works as it does with Kafka.
 */
public final class ConfigProperties {

  private static final Logger LOG = LoggerFactory.getLogger(ConfigProperties.class);

  private enum Flag {
    TRUE,
    FALSE
  }

  private final Properties properties;

  public ConfigProperties(Properties properties) {
    this.properties = Checks.notNull("properties", properties);
    List<String> unknown = PropertyKeys.newlyUnknown(keys());
    if (!unknown.isEmpty()) {
      LOG.warn("Ignoring unknown properties: {}", unknown);
    }
  }

  /** Returns the keys that no configuration reads, in order. */
  public static List<String> unknownKeys(Properties properties) {
    return properties.stringPropertyNames().stream()
        .filter(key -> !PropertyKeys.KNOWN.contains(key))
        .sorted()
        .toList();
  }

  private Set<String> keys() {
    Set<String> keys = new TreeSet<>(properties.stringPropertyNames());
    properties.keySet().forEach(key -> keys.add(String.valueOf(key)));
    return keys;
  }

  /**
   * Rejects a Kafka property that this client cannot honour and that is unsafe to ignore. The
   * message omits the value, which may be a password.
   *
   * @param keyOrPrefix a key, or a prefix that ends with a dot; a prefix spares the known keys
   */
  public ConfigProperties reject(String keyOrPrefix, String remedy) {
    for (String key : keys()) {
      boolean matches =
          keyOrPrefix.endsWith(".")
              ? key.startsWith(keyOrPrefix) && !PropertyKeys.KNOWN.contains(key)
              : key.equals(keyOrPrefix);
      if (matches) {
        throw new IllegalArgumentException("the property " + key + " is not supported; " + remedy);
      }
    }
    return this;
  }

  /** Accepts a key that needs no action, provided that its value is one of these, in any case. */
  public ConfigProperties allow(String key, List<String> values, String reason) {
    String text = get(key);
    if (text != null && values.stream().noneMatch(text::equalsIgnoreCase)) {
      throw Checks.invalid(key, "'" + text + "'", "one of " + values + ", because " + reason);
    }
    return this;
  }

  /** Accepts Kafka's keys for reading that do not depend on a group. */
  public ConfigProperties checkReadKeys() {
    return rejectInterceptors()
        .allow(
            "isolation.level",
            List.of("read_committed", "read_uncommitted"),
            "Kafka has no other level");
  }

  /** An interceptor may encrypt or mask the records, so skipping it could expose them. */
  public ConfigProperties rejectInterceptors() {
    return reject("interceptor.classes", "do that work in a serde");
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

  private @Nullable String get(String key) {
    if (!PropertyKeys.KNOWN.contains(key)) {
      throw new IllegalStateException(key + " is read but is missing from PropertyKeys");
    }
    // Only getProperty sees the defaults, and only getOrDefault sees values of other types.
    Object value = properties.getOrDefault(key, properties.getProperty(key));
    if (value instanceof Collection<?> items) {
      return items.stream().map(String::valueOf).collect(Collectors.joining(","));
    }
    return value == null ? null : value.toString().strip();
  }
}
