package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.cluster.metadata.message.SubscriptionImage;
import java.util.List;
import java.util.stream.Stream;

/**
 * The topics that a consumer group member subscribes to.
 *
 * @param topics names, or patterns to which {@code excluded} does not apply
 * @param patterns globs for the whole name: {@code *} matches any characters and {@code ?} one
 * @param excluded globs to subtract from {@code patterns}
 */
public record Subscription(List<String> topics, List<String> patterns, List<String> excluded) {

  public Subscription {
    topics = List.copyOf(topics);
    patterns = List.copyOf(patterns);
    excluded = List.copyOf(excluded);
  }

  /** Returns all topic names and patterns. */
  public Stream<String> names() {
    return Stream.of(topics, patterns, excluded).flatMap(List::stream);
  }

  public boolean covers(String topic) {
    return topics.stream().anyMatch(name -> matches(name, topic))
        || (patterns.stream().anyMatch(pattern -> matches(pattern, topic))
            && excluded.stream().noneMatch(pattern -> matches(pattern, topic)));
  }

  /** Matches a glob in O(pattern * name) time, so a hostile pattern cannot stall the broker. */
  public static boolean matches(String pattern, String name) {
    int p = 0;
    int n = 0;
    int star = -1;
    int retry = 0;
    while (n < name.length()) {
      if (p < pattern.length() && pattern.charAt(p) == '*') {
        star = p++;
        retry = n;
      } else if (p < pattern.length()
          && (pattern.charAt(p) == '?' || pattern.charAt(p) == name.charAt(n))) {
        p++;
        n++;
      } else if (star >= 0) {
        p = star + 1;
        n = ++retry;
      } else {
        return false;
      }
    }
    while (p < pattern.length() && pattern.charAt(p) == '*') {
      p++;
    }
    return p == pattern.length();
  }

  SubscriptionImage toImage() {
    return SubscriptionImage.newBuilder()
        .addAllTopics(topics)
        .addAllPatterns(patterns)
        .addAllExcluded(excluded)
        .build();
  }

  static Subscription of(SubscriptionImage image) {
    return new Subscription(
        image.getTopicsList(), image.getPatternsList(), image.getExcludedList());
  }
}
