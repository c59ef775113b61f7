package io.millrace.broker.cluster.metadata;

import io.millrace.broker.state.GroupNames;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.QueueFilter;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;

/** Validation and defaults for queue groups. The checks throw {@link CommandRejectedException}. */
public final class QueueRules {

  public static final long MIN_LEASE_MILLIS = 100;
  public static final long MAX_LEASE_MILLIS = TimeUnit.HOURS.toMillis(12);

  private static final int MAX_ATTEMPTS = 1_000_000;
  private static final long MAX_DEDUP_WINDOW_MILLIS = TimeUnit.DAYS.toMillis(7);
  private static final int MAX_PATTERNS = 32;
  private static final int MAX_PATTERN_WORDS = 32;
  private static final int MAX_PATTERN_CHARS = 255;

  private static final QueueSettings DEFAULTS =
      QueueSettings.newBuilder()
          .setLeaseMillis(30_000)
          .setMaxAttempts(5)
          .setInitialBackoffMillis(1000)
          .setMaxBackoffMillis(300_000)
          .build();

  private QueueRules() {}

  /** Validates a new queue and returns its definition. The metadata log assigns its id. */
  public static QueueInfo define(
      MetadataState state, String name, String topic, QueueSettings given) {
    String invalidName = GroupNames.validate(name);
    if (invalidName != null) {
      throw new CommandRejectedException(ErrorCode.INVALID_GROUP_NAME, "%s", invalidName);
    }
    checkConflicts(state, name, topic);

    QueueSettings settings = withDefaults(given);
    checkSettings(settings);
    return QueueInfo.newBuilder().setName(name).setTopic(topic).setSettings(settings).build();
  }

  public static String deadLetterTopic(QueueInfo queue) {
    return DeadLetterNames.topic(queue.getTopic(), queue.getName());
  }

  /** Returns the number of patterns in all filters together. */
  public static int patternCount(QueueSettings settings) {
    return settings.getFiltersList().stream().mapToInt(QueueFilter::getPatternsCount).sum();
  }

  /** Returns an existing queue. */
  public static QueueInfo require(MetadataState state, String name) {
    QueueInfo queue = state.queues().get(name);
    if (queue == null) {
      checkNotConsumerGroup(state, name);
      throw new CommandRejectedException(
          ErrorCode.UNKNOWN_QUEUE, "there is no queue %s; see `queue list`", name);
    }
    return queue;
  }

  /** The checks that are repeated when the command is applied. They must never change. */
  static void checkConflicts(MetadataState state, String name, String topic) {
    QueueInfo existing = state.queues().get(name);
    if (existing != null) {
      throw new CommandRejectedException(
          ErrorCode.QUEUE_EXISTS, "queue %s already exists on topic %s", name, existing.getTopic());
    }
    checkNotConsumerGroup(state, name);
    if (state.topic(topic) == null) {
      throw CommandRejectedException.unknownTopic(topic);
    }
    checkNotCompacted(state.topic(topic), name);
  }

  static void checkNotCompacted(TopicEntry topic, String queue) {
    if (topic.settings().getEverCompacted()) {
      throw invalid(
          "compaction of topic %s would remove records that queue %s needs; use separate topics",
          topic.name(), queue);
    }
  }

  private static void checkNotConsumerGroup(MetadataState state, String name) {
    if (state.groups().containsKey(name)) {
      throw new CommandRejectedException(
          ErrorCode.WRONG_GROUP_TYPE,
          "%s is a consumer group, not a queue; use another name",
          name);
    }
  }

  private static QueueSettings withDefaults(QueueSettings given) {
    var settings = DEFAULTS.toBuilder().mergeFrom(given);
    long initial = settings.getInitialBackoffMillis();
    long max = settings.getMaxBackoffMillis();
    if (!given.hasMaxBackoffMillis()) {
      settings.setMaxBackoffMillis(Math.max(initial, max));
    } else if (!given.hasInitialBackoffMillis()) {
      settings.setInitialBackoffMillis(Math.min(initial, max));
    }
    return settings.build();
  }

  private static void checkSettings(QueueSettings settings) {
    long maxDelay = QueueHeaders.MAX_DELAY.toMillis();
    long backoff = settings.getInitialBackoffMillis();
    checkMillis("lease", settings.getLeaseMillis(), MIN_LEASE_MILLIS, MAX_LEASE_MILLIS);
    checkMillis("initial backoff", backoff, 0, maxDelay);
    checkMillis("max backoff", settings.getMaxBackoffMillis(), backoff, maxDelay);
    checkMillis("TTL", settings.getTtlMillis(), 0, TopicSetting.RETENTION_MILLIS.range().max());
    checkMillis("dedup window", settings.getDedupWindowMillis(), 0, MAX_DEDUP_WINDOW_MILLIS);
    if (settings.getMaxAttempts() < 1 || settings.getMaxAttempts() > MAX_ATTEMPTS) {
      throw invalid("max attempts %d must be 1 to %d", settings.getMaxAttempts(), MAX_ATTEMPTS);
    }
    if (settings.getBlockKeyOnFailure() && !settings.getOrdered()) {
      throw invalid("only an ordered queue can block a key on failure");
    }
    int patterns = patternCount(settings);
    if (patterns > MAX_PATTERNS) {
      throw invalidFilter("the filters have %d patterns; the limit is %d", patterns, MAX_PATTERNS);
    }
    for (QueueFilter filter : settings.getFiltersList()) {
      if (filter.getPatternsCount() == 0 || filter.getHeader().length() > MAX_PATTERN_CHARS) {
        throw invalidFilter(
            "a filter needs a pattern, and a header name of at most %d characters",
            MAX_PATTERN_CHARS);
      }
      filter.getPatternsList().forEach(QueueRules::checkPattern);
    }
  }

  private static void checkPattern(String pattern) {
    if (pattern.isEmpty() || pattern.length() > MAX_PATTERN_CHARS) {
      throw invalidFilter(
          "a pattern must have 1 to %d characters, not %d", MAX_PATTERN_CHARS, pattern.length());
    }
    String[] words = pattern.split("\\.", -1);
    if (words.length > MAX_PATTERN_WORDS) {
      throw invalidFilter("pattern '%s' has more than %d words", pattern, MAX_PATTERN_WORDS);
    }
    if (!Arrays.stream(words).allMatch(word -> word.matches("[*#]|[^*#]+"))) {
      throw invalidFilter(
          "pattern '%s' has an empty word or a wildcard inside a word; write it like order.*.created",
          pattern);
    }
  }

  private static void checkMillis(String name, long value, long min, long max) {
    if (value < min || value > max) {
      throw invalid("%s %d ms must be %d to %d ms", name, value, min, max);
    }
  }

  private static CommandRejectedException invalid(String format, Object... args) {
    return new CommandRejectedException(ErrorCode.INVALID_SETTING, format, args);
  }

  private static CommandRejectedException invalidFilter(String format, Object... args) {
    return new CommandRejectedException(ErrorCode.INVALID_FILTER, format, args);
  }
}
