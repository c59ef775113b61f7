package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.metadata.group.SubscriptionImage;
import java.util.List;
import java.util.stream.Stream;

/**
 * Topics that a member wants: by name, and by pattern.
 *
 * @param topics names, and patterns that {@code excluded} does not concern
 * @param patterns {@code *} stands for any characters, {@code ?} for one; the whole name must match
 * @param excluded patterns of names that {@code patterns} never match
 */
public record Subscription(List<String> topics, List<String> patterns, List<String> excluded) {

  public Subscription {
    topics = List.copyOf(topics);
    patterns = List.copyOf(patterns);
    excluded = List.copyOf(excluded);
  }

  public long chars() {
    return Stream.of(topics, patterns, excluded)
        .flatMap(List::stream)
        .mapToLong(String::length)
        .sum();
  }

  public boolean covers(String topic) {
    return topics.stream().anyMatch(name -> matches(name, topic))
        || (patterns.stream().anyMatch(pattern -> matches(pattern, topic))
            && excluded.stream().noneMatch(pattern -> matches(pattern, topic)));
  }

  /** In time pattern times name at most, whatever the pattern: a member must not stop others. */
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
