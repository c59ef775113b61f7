package io.millrace.broker.config;

import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The definition of one broker setting. The core's keys are constants of {@link BrokerConfig}.
 *
 * @param name the property name
 * @param parser converts and validates a value; throws {@link IllegalArgumentException}
 * @param defaultValue computes the default from earlier keys; null if the key is required
 * @param doc the description for the configuration reference
 * @param <T> the value type, which is nullable if the default is null
 */
public record ConfigKey<T extends @Nullable Object>(
    String name,
    Function<String, T> parser,
    @Nullable Function<BrokerConfig, T> defaultValue,
    String doc) {

  private static final List<String> SIZE_UNITS = List.of("kib", "mib", "gib");

  /**
   * Defines the heap budget for one kind of replicated state. The default is at most 128 MiB, even
   * on a large heap. A client can ask for all of that state in one response, and it would reject a
   * larger one.
   */
  public static ConfigKey<Long> stateMemory(String name, String contents) {
    return new ConfigKey<>(
        name,
        size(64 << 10),
        config -> Math.min(config.maxHeapBytes() / 16, 128 << 20),
        "Heap for " + contents + ". Minimum: 64 KiB. Default: 1/16 of the heap, at most 128 MiB.");
  }

  /** Returns a parser for integers in a range. */
  public static Function<String, Integer> integer(int min, int max) {
    return longInteger(min, max).andThen(Long::intValue);
  }

  static Function<String, Long> longInteger(long min, long max) {
    return text -> {
      try {
        return checkRange(Long.parseLong(text), min, max);
      } catch (NumberFormatException e) {
        throw new IllegalArgumentException("expected an integer", e);
      }
    };
  }

  /** Returns a parser for sizes such as {@code 4096} or {@code 16MiB}. */
  public static Function<String, Long> size(long min) {
    return text -> checkRange(parseSize(text), min, Long.MAX_VALUE);
  }

  static Function<String, Integer> size(int min, int max) {
    return text -> (int) checkRange(Math.min(parseSize(text), Integer.MAX_VALUE), min, max);
  }

  public static boolean parseBoolean(String text) {
    if (!text.equals("true") && !text.equals("false")) {
      throw new IllegalArgumentException("expected true or false");
    }
    return text.equals("true");
  }

  static Path parsePath(String text) {
    return Path.of(text).toAbsolutePath().normalize();
  }

  /** Parses {@code id@host:port,id@host:port}. */
  static SortedMap<Integer, HostPort> parseBrokers(String text) {
    SortedMap<Integer, HostPort> brokers = new TreeMap<>();
    for (String entry : text.split(",", -1)) {
      String[] parts = entry.trim().split("@", 2);
      if (parts.length != 2) {
        throw new IllegalArgumentException("expected id@host:port, such as 1@127.0.0.1:7171");
      }
      int id = integer(1, BrokerConfig.MAX_BROKER_ID).apply(parts[0]);
      HostPort address = HostPort.parse(parts[1]);
      if (address.isWildcard() || address.port() == 0) {
        throw new IllegalArgumentException("broker " + id + " needs a specific host and port");
      }
      if (brokers.put(id, address) != null) {
        throw new IllegalArgumentException("broker " + id + " is listed twice");
      }
    }
    return Collections.unmodifiableSortedMap(brokers);
  }

  private static long parseSize(String text) {
    int unitStart = Math.max(0, text.length() - 3);
    int power = SIZE_UNITS.indexOf(text.substring(unitStart).toLowerCase(Locale.ROOT)) + 1;
    String number = power == 0 ? text : text.substring(0, unitStart).trim();
    try {
      return Math.multiplyExact(Long.parseLong(number), 1L << (10 * power));
    } catch (NumberFormatException | ArithmeticException e) {
      throw new IllegalArgumentException("expected bytes, or an integer with KiB, MiB or GiB", e);
    }
  }

  private static long checkRange(long value, long min, long max) {
    if (value < min) {
      throw new IllegalArgumentException("must be at least " + min);
    }
    if (value > max) {
      throw new IllegalArgumentException("must be at most " + max);
    }
    return value;
  }
}
