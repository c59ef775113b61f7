package io.millrace.queue.state;

import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.common.ErrorCode;
import io.millrace.common.QueueHeaders;
import io.millrace.common.QueueNames;
import io.millrace.protocol.message.QueueChanges;
import io.millrace.protocol.message.QueueCreateRequest;
import io.millrace.protocol.message.QueueFilter;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.topic.TopicSetting;
import io.millrace.queue.index.RecordFilter;
import io.millrace.queue.message.Selection;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;

/**
 * Validation and defaults for the settings of queues. The checks throw {@link RejectedException}.
 */
public final class QueueDefinitions {

  public static final long MIN_LEASE_MILLIS = 100;
  public static final long MAX_LEASE_MILLIS = TimeUnit.HOURS.toMillis(12);

  private static final int MAX_ATTEMPTS = 1_000_000;
  private static final long MAX_DEDUP_WINDOW_MILLIS = TimeUnit.DAYS.toMillis(7);
  private static final int MAX_PATTERNS = 32;
  private static final int MAX_PATTERN_WORDS = 32;
  private static final int MAX_PATTERN_CHARS = 255;

  /** The retries take about a minute, which outlasts the restart of a database. */
  private static final QueueSettings DEFAULTS =
      QueueSettings.newBuilder()
          .setLeaseMillis(30_000)
          .setMaxAttempts(7)
          .setInitialBackoffMillis(1000)
          .setMaxBackoffMillis(300_000)
          .build();

  private QueueDefinitions() {}

  /** Validates a new queue and returns its definition. The metadata log assigns its id. */
  public static QueueInfo define(MetadataState state, QueueCreateRequest request) {
    String name = request.getQueue();
    String topic = request.getTopic();
    String group = QueueNames.groupOf(name);

    GroupNames.validate(name.equals(QueueNames.of(group, topic)) ? group : name).throwIfFailed();
    Queues.checkConflicts(state, name, topic);

    QueueSettings settings = withDefaults(request.getSettings());
    checkSettings(settings);

    return QueueInfo.newBuilder().setName(name).setTopic(topic).setSettings(settings).build();
  }

  /** Returns the number of patterns in all filters together. */
  public static int patternCount(QueueSettings settings) {
    return settings.getFiltersList().stream().mapToInt(QueueFilter::getPatternsCount).sum();
  }

  private static QueueSettings withDefaults(QueueSettings given) {
    return withOrderedBackoffs(
        DEFAULTS.toBuilder().mergeFrom(given),
        given.hasInitialBackoffMillis(),
        given.hasMaxBackoffMillis());
  }

  /** Returns what a leader writes into its partition's log; see {@link RecordFilter}. */
  public static Selection selection(QueueInfo queue) {
    return Selection.newBuilder()
        .setVersion(queue.getSelectionVersion())
        .addAllFilters(queue.getSettings().getFiltersList())
        .setDedupWindowMillis(queue.getSettings().getDedupWindowMillis())
        .build();
  }

  /** Validates changes, and returns the queue with the settings that they would give it. */
  public static QueueInfo preview(QueueInfo queue, QueueChanges changes) {
    QueueSettings settings = changed(queue.getSettings(), changes);
    checkSettings(settings);
    return queue.toBuilder().setSettings(settings).build();
  }

  /** Applies changes without checking them. The metadata log uses this, so it must never change. */
  static QueueSettings changed(QueueSettings current, QueueChanges changes) {
    var settings = current.toBuilder();
    if (changes.hasFiltersOf()) {
      settings.clearFilters().addAllFilters(changes.getFiltersOf().getFiltersList());
    }
    changes.toBuilder()
        .clearFiltersOf()
        .getAllFields()
        .forEach(
            (field, value) ->
                settings.setField(
                    QueueSettings.getDescriptor().findFieldByName(field.getName()), value));
    return withOrderedBackoffs(
        settings, changes.hasInitialBackoffMillis(), changes.hasMaxBackoffMillis());
  }

  /** Moves a backoff that the user has not given, so that the initial one is not the longer. */
  private static QueueSettings withOrderedBackoffs(
      QueueSettings.Builder settings, boolean initialGiven, boolean maxGiven) {
    long initial = settings.getInitialBackoffMillis();
    long max = settings.getMaxBackoffMillis();
    if (!maxGiven) {
      settings.setMaxBackoffMillis(Math.max(initial, max));
    } else if (!initialGiven) {
      settings.setInitialBackoffMillis(Math.min(initial, max));
    }
    return settings.build();
  }

  static void checkSettings(QueueSettings settings) {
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
      filter.getPatternsList().forEach(QueueDefinitions::checkPattern);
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

  private static RejectedException invalid(String format, Object... args) {
    return new RejectedException(ErrorCode.INVALID_SETTING, format, args);
  }

  private static RejectedException invalidFilter(String format, Object... args) {
    return new RejectedException(ErrorCode.INVALID_FILTER, format, args);
  }
}
