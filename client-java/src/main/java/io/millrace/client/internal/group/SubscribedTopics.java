package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailurePolicy;
import java.util.List;
import java.util.stream.Stream;

/**
 * The topics that a member asks for: those of its configuration, and their retry topics, which
 * belong to them as if they were further partitions. Retry topics are asked for before they exist;
 * whoever needs one first makes it.
 *
 * <p>NothingStranded: each name and each pattern asks for all its retry topics by one pattern, also
 * for those that a former failure policy with more steps has filled. So what is asked for does not
 * grow with the topics that are found.
 *
 * <p>Threads: any.
 */
final class SubscribedTopics {

  /** A topic that is subscribed, as the failure policy sees it. */
  record Place(String baseTopic, int stage) {}

  /** Never matched by a pattern: copies of records, which have their own way. */
  private static final List<String> COPIES = List.of("*.retry-?", "*.dlq");

  private final ConsumerConfig config;

  /** Between the name of a topic and the number of its retry topic. */
  private final String retry;

  SubscribedTopics(ConsumerConfig config) {
    this.config = config;
    String first = ConsumerConfig.retryTopic("", config.group(), 1);
    this.retry = first.substring(0, first.length() - 1);
  }

  /** Names to ask for, and patterns for which {@link #excluded} does not count. */
  List<String> topics() {
    Stream<String> retryTopics =
        Stream.concat(config.topics().stream(), config.patterns().stream())
            .map(each -> each + retry + "?");
    return Stream.concat(config.topics().stream(), retryTopics).toList();
  }

  List<String> patterns() {
    return config.patterns();
  }

  /** What patterns do not match. */
  List<String> excluded() {
    return config.patterns().isEmpty() ? List.of() : COPIES;
  }

  Place place(String topic) {
    int last = topic.length() - 1;
    int base = last - retry.length();
    int stage = topic.charAt(last) - '0';
    boolean isRetry =
        base > 0
            && topic.startsWith(retry, base)
            && stage >= 1
            && stage <= FailurePolicy.MAX_RETRY_TOPICS;
    return isRetry && !config.topics().contains(topic)
        ? new Place(topic.substring(0, base), stage)
        : new Place(topic, 0);
  }
}
