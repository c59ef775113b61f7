package io.millrace.kafka.config;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.Importance;
import org.apache.kafka.common.config.ConfigDef.Type;
import org.apache.kafka.common.config.ConfigDef.Validator;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.jspecify.annotations.Nullable;

/**
 * The configs of one topic, broker or group. Each layer overrides those after it, as a topic's own
 * value overrides the default.
 *
 * @param definitions the names, types and ranges of the configs that can be changed
 */
public record Configs(ConfigDef definitions, List<Layer> layers) {

  /** The values from one source. */
  public record Layer(ConfigSource source, Map<String, String> values) {}

  static final String ONLY_STORED = "Stored and reported for Kafka's tools. It has no effect.";

  /** Far more than a list of throttled replicas needs, which is the longest real value. */
  private static final int MAX_VALUE_CHARS = 8192;

  /** Defines a config that only tunes Kafka's internals. */
  static void defineStored(
      ConfigDef definitions, String name, Type type, Object fallback, @Nullable Validator range) {
    definitions.define(name, type, fallback, range, Importance.LOW, ONLY_STORED);
  }

  /** Returns the defaults of the configs that have one. */
  static Map<String, String> defaults(ConfigDef definitions) {
    Map<String, String> values = new HashMap<>();
    for (ConfigDef.ConfigKey key : definitions.configKeys().values()) {
      if (key.hasDefault()) {
        values.put(key.name, ConfigDef.convertToString(key.defaultValue, key.type));
      }
    }
    return values;
  }

  /**
   * Checks a value against its definition, and returns it in the form in which Kafka reports it.
   *
   * @throws InvalidConfigurationException if the config is unknown or the value is invalid
   */
  public static String normalize(ConfigDef definitions, String name, String value) {
    ConfigDef.ConfigKey key = definitions.configKeys().get(name);
    if (key == null) {
      throw invalid(
          name, value, "the configs that can be set are " + new TreeSet<>(definitions.names()));
    }
    if (value == null || value.length() > MAX_VALUE_CHARS) {
      throw invalid(name, value, "give a value of at most " + MAX_VALUE_CHARS + " characters");
    }
    try {
      Object parsed = ConfigDef.parseType(name, value, key.type);
      if (key.validator != null) {
        key.validator.ensureValid(name, parsed);
      }
      return ConfigDef.convertToString(
          parsed instanceof List<?> list ? list.stream().distinct().toList() : parsed, key.type);
    } catch (ConfigException e) {
      throw new InvalidConfigurationException(e.getMessage());
    }
  }

  public static InvalidConfigurationException invalid(String name, String value, String reason) {
    return new InvalidConfigurationException(
        "Cannot set %.100s to %.100s: %s".formatted(name, value, reason));
  }

  /** Returns the configs that were set on the resource itself. */
  public Map<String, String> own() {
    return layers.get(0).values();
  }

  /** Returns the names of the configs that have a value, sorted. */
  public Set<String> names() {
    Set<String> names = new TreeSet<>();
    layers.forEach(layer -> names.addAll(layer.values().keySet()));
    return names;
  }

  /** Returns the layers that have a value for a config. The first one is in effect. */
  public List<Layer> layersWith(String name) {
    return layers.stream().filter(layer -> layer.values().containsKey(name)).toList();
  }

  /** Returns the value in effect, or null if there is none. */
  public @Nullable String get(String name) {
    List<Layer> found = layersWith(name);
    return found.isEmpty() ? null : found.get(0).values().get(name);
  }
}
