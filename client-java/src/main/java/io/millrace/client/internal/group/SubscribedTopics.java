package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailurePolicy;
import java.util.List;
import java.util.stream.Stream;

/**
 * The topics that a member subscribes to: the configured ones and their retry topics. One glob per
 * configured name covers all its retry topics, including those that do not exist yet and those left
 * by an earlier failure policy. Immutable.
 */
final class SubscribedTopics {

  /** The topic that records were originally produced to, and their retry stage or 0. */
  record Origin(String topic, int retryStage) {}

  private static final List<String> FAILURE_TOPICS = List.of("*.retry-?", "*.dlq");

  private final ConsumerConfig config;

  /** The text between a topic's name and the stage in the name of its retry topics. */
  private final String retryInfix;

  SubscribedTopics(ConsumerConfig config) {
    this.config = config;
    String suffix = ConsumerConfig.retryTopic("", config.group(), 1);
    this.retryInfix = suffix.substring(0, suffix.length() - 1);
  }

  /** Returns the names and globs to which {@link #excluded} does not apply. */
  List<String> topics() {
    Stream<String> retryTopics =
        Stream.concat(config.topics().stream(), config.patterns().stream())
            .map(name -> name + retryInfix + "?");
    return Stream.concat(config.topics().stream(), retryTopics).toList();
  }

  /** Returns the globs of topics that the configured patterns must not match. */
  List<String> excluded() {
    return config.patterns().isEmpty() ? List.of() : FAILURE_TOPICS;
  }

  Origin originOf(String topic) {
    int last = topic.length() - 1;
    int baseLength = last - retryInfix.length();
    int stage = topic.charAt(last) - '0';
    boolean isRetryTopic =
        baseLength > 0
            && topic.startsWith(retryInfix, baseLength)
            && stage >= 1
            && stage <= FailurePolicy.MAX_RETRY_TOPICS;
    return isRetryTopic && !config.topics().contains(topic)
        ? new Origin(topic.substring(0, baseLength), stage)
        : new Origin(topic, 0);
  }
}
