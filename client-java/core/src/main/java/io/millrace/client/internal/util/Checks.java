package io.millrace.client.internal.util;

import io.millrace.client.errors.InvalidDelayException;
import io.millrace.common.QueueNames;
import java.time.Duration;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Argument checks. Each throws an {@link IllegalArgumentException} with the value and the limit.
 */
public final class Checks {

  /** Maximum length of a topic or group name. The broker enforces the same limit. */
  public static final int MAX_TOPIC_NAME = 249;

  /**
   * About 100 years. Longer durations are clamped, so that nanosecond deadlines cannot overflow.
   */
  public static final Duration FOREVER = Duration.ofDays(36_500);

  private static final Pattern ILLEGAL_CHARACTER = Pattern.compile("[^a-zA-Z0-9._-]");

  private static final int MAX_TRANSACTIONAL_ID_CHARS = 512;

  private Checks() {}

  public static void atLeast(String name, long value, long min) {
    if (value < min) {
      throw invalid(name, value, min + " or more");
    }
  }

  public static void between(String name, long value, long min, long max) {
    if (value < min || value > max) {
      throw invalid(name, value, "a value from " + min + " to " + max);
    }
  }

  /** Checks the lower bound of a duration and returns it in milliseconds. */
  public static long millis(String name, Duration value, long minMillis) {
    long millis = toMillis(name, value);
    if (millis < minMillis) {
      throw invalid(name, millis + " ms", minMillis + " ms or more");
    }
    return millis;
  }

  /** Checks both bounds of a duration and returns it in milliseconds. */
  public static long millis(String name, Duration value, long minMillis, long maxMillis) {
    long millis = toMillis(name, value);
    if (millis < minMillis || millis > maxMillis) {
      throw invalid(name, millis + " ms", "a value from " + minMillis + " to " + maxMillis + " ms");
    }
    return millis;
  }

  /** Checks both bounds of a duration. */
  public static void between(String name, Duration value, Duration min, Duration max) {
    millis(name, value, min.toMillis(), max.toMillis());
  }

  /**
   * Returns a duration of a queue record in milliseconds, or throws {@link InvalidDelayException}.
   */
  public static long delay(String name, Duration value, Duration min, Duration max) {
    try {
      return millis(name, value, min.toMillis(), max.toMillis());
    } catch (IllegalArgumentException e) {
      throw new InvalidDelayException(String.valueOf(e.getMessage()));
    }
  }

  /** A fraction of a millisecond becomes 1, because 0 often means "never". */
  private static long toMillis(String name, Duration value) {
    long millis = (notNull(name, value).compareTo(FOREVER) > 0 ? FOREVER : value).toMillis();
    return millis == 0 ? Integer.signum(value.compareTo(Duration.ZERO)) : millis;
  }

  public static <T> T notNull(String name, T value) {
    if (value == null) {
      throw new IllegalArgumentException(name + " is null");
    }
    return value;
  }

  /** Group names follow the rules for topics, because dead-letter topics are named after groups. */
  public static String groupName(@Nullable String name) {
    return name("group name", name);
  }

  /** Accepts a group's name, or {@code GROUP@TOPIC}. */
  public static String queueName(String name) {
    String group = groupName(name == null ? null : QueueNames.groupOf(name));
    if (!group.equals(name)) {
      topicName(name.substring(group.length() + 1));
    }
    return name;
  }

  /** Also allows the free-form name of a group of Kafka clients. The broker checks its limits. */
  public static String anyGroupName(String name) {
    if (name == null || name.isEmpty()) {
      throw new IllegalArgumentException("the group name is empty");
    }
    return name;
  }

  /** A transactional id is free-form, as in Kafka. */
  public static String transactionalId(String id) {
    if (id == null || id.isEmpty()) {
      throw new IllegalArgumentException("the transactional id is empty");
    }
    if (id.length() > MAX_TRANSACTIONAL_ID_CHARS || id.chars().anyMatch(Character::isISOControl)) {
      throw new IllegalArgumentException(
          "the transactional id has %d characters; use at most %d, and no control characters"
              .formatted(id.length(), MAX_TRANSACTIONAL_ID_CHARS));
    }
    return id;
  }

  public static String topicName(String name) {
    return name("topic name", name);
  }

  private static String name(String kind, @Nullable String name) {
    if (name == null || name.isEmpty()) {
      throw new IllegalArgumentException("the " + kind + " is empty");
    }
    if (name.length() > MAX_TOPIC_NAME) {
      throw new IllegalArgumentException(
          "the %s has %s characters; the limit is %s"
              .formatted(kind, name.length(), MAX_TOPIC_NAME));
    }
    Matcher illegal = ILLEGAL_CHARACTER.matcher(name);
    if (illegal.find()) {
      throw new IllegalArgumentException(
          "the %s '%s' contains '%s'; use only letters a-z, A-Z, digits, '.', '_' and '-'"
              .formatted(kind, name, illegal.group()));
    }
    if (name.equals(".") || name.equals("..")) {
      throw new IllegalArgumentException("the " + kind + " '" + name + "' is reserved");
    }
    return name;
  }

  static IllegalArgumentException invalid(String name, Object value, String expected) {
    return new IllegalArgumentException(name + " is " + value + "; set it to " + expected);
  }
}
