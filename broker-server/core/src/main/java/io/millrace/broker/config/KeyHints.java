package io.millrace.broker.config;

import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Says what to write instead of an unknown key of a broker's configuration. */
final class KeyHints {

  /** Our key for one of Kafka's, and how many of our units make one of theirs. */
  private record Equivalent(String key, long factor) {}

  private static final long MINUTE = 60_000;

  private static final Map<String, Equivalent> OF_KAFKA =
      Map.of(
          "log.retention.hours", new Equivalent("log.retention.ms", 60 * MINUTE),
          "log.retention.minutes", new Equivalent("log.retention.ms", MINUTE),
          "log.roll.hours", new Equivalent("log.roll.ms", 60 * MINUTE),
          "offsets.retention.minutes", new Equivalent("offset.retention.millis", MINUTE),
          "log.retention.check.interval.ms", new Equivalent("retention.check.interval.millis", 1),
          "log.segment.delete.delay.ms", new Equivalent("segment.delete.delay.millis", 1),
          "socket.request.max.bytes", new Equivalent("max.frame.bytes", 1),
          "queued.max.request.bytes", new Equivalent("network.in.bytes", 1),
          "node.id", new Equivalent("broker.id", 1));

  /** Kafka's keys whose values have another form here. */
  private static final Map<String, String> OTHER_FORMS =
      Map.of(
          "log.dir", "data.dir=DIRECTORY",
          "log.dirs", "data.dir=DIRECTORY",
          "listeners", "kafka.listen=HOST:PORT",
          "advertised.listeners", "kafka.advertised=HOST:PORT",
          "controller.quorum.voters", "cluster.brokers=ID@HOST:PORT,...",
          "auto.leader.rebalance.enable", "leader.balancing.enabled=true|false");

  private KeyHints() {}

  /**
   * Returns the known key that the name is a typo of. Any more distant key could have another unit,
   * and whoever renames {@code log.retention.hours} to {@code log.retention.bytes} loses records.
   */
  static Optional<String> nearMiss(String name, Set<String> known) {
    String inMillis = name.replaceFirst("\\.ms$", ".millis");
    return known.contains(inMillis) ? Optional.of(inMillis) : EditDistance.likelyMeant(name, known);
  }

  /** Returns one or two sentences about an unknown key. */
  static String describe(String name, String value, Set<String> known) {
    Equivalent ours = OF_KAFKA.get(name);
    String replacement =
        ours == null ? OTHER_FORMS.get(name) : ours.key + "=" + convert(value.strip(), ours.factor);
    String hint =
        replacement != null
            ? "Replace it with " + replacement + "."
            : nearMiss(name, known).map(key -> "Did you mean " + key + "?").orElse("Remove it.");
    return "Unknown key " + name + ". " + hint;
  }

  /** Keeps -1, which means unlimited in every unit. */
  private static String convert(String value, long factor) {
    if (factor == 1 || value.equals("-1")) {
      return value;
    }
    return value.matches("\\d{1,10}")
        ? Long.toString(Long.parseLong(value) * factor)
        : "MILLISECONDS";
  }
}
