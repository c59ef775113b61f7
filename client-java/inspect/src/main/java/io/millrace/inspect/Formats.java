package io.millrace.inspect;

import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Locale;

/** Formats counts, sizes and times for display, independently of the locale. */
public final class Formats {
  private static final long KIB = 1024;

  private Formats() {}

  /** Formats a constant such as {@code NOT_DONE} as "not done". */
  public static String of(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT).replace('_', ' ');
  }

  public static String count(long n) {
    return String.format(Locale.ROOT, "%,d", n);
  }

  public static String count(long n, String singular) {
    return count(n) + " " + (n == 1 ? singular : singular + "s");
  }

  /** Returns "broker 2" or "brokers 1 and 3". */
  public static String brokers(Collection<Integer> ids) {
    List<String> names = ids.stream().map(String::valueOf).toList();
    if (names.size() == 1) {
      return "broker " + names.get(0);
    }
    int last = names.size() - 1;
    return "brokers " + String.join(", ", names.subList(0, last)) + " and " + names.get(last);
  }

  /** Returns "1, 2, 3". */
  public static String list(Collection<Integer> ids) {
    return String.join(", ", ids.stream().map(String::valueOf).toList());
  }

  public static String bytes(double bytes) {
    if (bytes < KIB) {
      return String.format(Locale.ROOT, "%.0f B", bytes);
    }
    if (bytes < KIB * KIB) {
      return String.format(Locale.ROOT, "%.1f KiB", bytes / KIB);
    }
    if (bytes < KIB * KIB * KIB) {
      return String.format(Locale.ROOT, "%.1f MiB", bytes / (KIB * KIB));
    }
    return String.format(Locale.ROOT, "%.2f GiB", bytes / (KIB * KIB * KIB));
  }

  public static String duration(Duration duration) {
    return millis(duration.toMillis());
  }

  public static String millis(long millis) {
    if (millis < 1_000) {
      return millis + " ms";
    }
    if (millis < 60_000) {
      return String.format(Locale.ROOT, "%.1f s", millis / 1_000.0);
    }
    long seconds = millis / 1_000;
    if (seconds < 3_600) {
      return seconds / 60 + " min " + seconds % 60 + " s";
    }
    if (seconds < 86_400) {
      return seconds / 3_600 + " h " + seconds / 60 % 60 + " min";
    }
    long hours = seconds / 3_600;
    return hours / 24 + " d" + (hours % 24 == 0 ? "" : " " + hours % 24 + " h");
  }

  /** Returns the name that commands accept, such as {@code orders/0}. */
  public static String partition(TopicPartition partition) {
    return partition.topic() + "/" + partition.partition();
  }
}
