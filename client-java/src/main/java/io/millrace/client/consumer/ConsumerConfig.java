package io.millrace.client.consumer;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.internal.util.Checks;
import java.util.List;

/**
 * Settings of a {@link Consumer}.
 *
 * @param group its name; consumers of the same group share the partitions of their topics
 * @param topics by name, whether they exist yet or not
 * @param patterns of topic names: {@code *} is any characters, {@code ?} one. Retry and dead-letter
 *     topics never match
 * @param instance of a static member: the same name over restarts, so that a restart within the
 *     session timeout moves no partition; empty = none
 * @param workers threads that call the handler, together for all partitions; without a handler they
 *     do not exist
 * @param start where the group starts in a partition without a committed offset: at its beginning,
 *     its end, or a time. Partitions that are newer than the group start at their beginning in any
 *     case
 * @param onLost what to do when retention took records before they were processed
 * @param listener told about assignments
 */
public record ConsumerConfig(
    String group,
    List<String> topics,
    List<String> patterns,
    String instance,
    Assignor assignor,
    AckMode ackMode,
    Ordering ordering,
    int workers,
    Prefetch prefetch,
    OffsetSpec start,
    DataLossPolicy onLost,
    MemberTimes times,
    FailurePolicy failurePolicy,
    RebalanceListener listener) {

  /** Of retry and dead-letter topics, for names that are made of topic and group. */
  private static final int LONGEST_SUFFIX = 9;

  /** Names and patterns; a broker takes so many in a heartbeat, with their retry topics. */
  private static final int MAX_SUBSCRIBED = 499;

  private static final RebalanceListener NOBODY = new RebalanceListener() {};

  public ConsumerConfig {
    Checks.groupName(group);
    topics = List.copyOf(Checks.notNull("topics", topics));
    patterns = List.copyOf(Checks.notNull("patterns", patterns));
    if (topics.isEmpty() && patterns.isEmpty()) {
      throw new IllegalArgumentException(
          "group '" + group + "' subscribes to nothing; name a topic or a pattern");
    }
    if (topics.size() + patterns.size() > MAX_SUBSCRIBED) {
      throw new IllegalArgumentException(
          "group '"
              + group
              + "' subscribes to "
              + (topics.size() + patterns.size())
              + " names and patterns, more than "
              + MAX_SUBSCRIBED
              + "; use a pattern for several topics");
    }
    for (String topic : topics) {
      Checks.topicName(topic);
      checkLength(topic, group);
    }
    for (String pattern : patterns) {
      checkLength(pattern, group);
    }
    Checks.notNull("instance", instance);
    Checks.notNull("assignor", assignor);
    Checks.notNull("ackMode", ackMode);
    Checks.notNull("ordering", ordering);
    Checks.between("workers", workers, 1, 10_000);
    Checks.notNull("prefetch", prefetch);
    Checks.notNull("start", start);
    Checks.notNull("onLost", onLost);
    Checks.notNull("times", times);
    Checks.notNull("failurePolicy", failurePolicy);
    Checks.notNull("listener", listener);
  }

  private static void checkLength(String topicOrPattern, String group) {
    if (topicOrPattern.length() + group.length() + LONGEST_SUFFIX + 1 > Checks.MAX_TOPIC_NAME) {
      throw new IllegalArgumentException(
          "the names of topic '"
              + topicOrPattern
              + "' and group '"
              + group
              + "' are too long together to name a dead-letter topic; use at most "
              + (Checks.MAX_TOPIC_NAME - LONGEST_SUFFIX - 1)
              + " characters");
    }
  }

  /** At-least-once, in the order of keys, one worker, from the beginning. */
  public static ConsumerConfig of(String group, String... topics) {
    return of(group, List.of(topics), List.of());
  }

  /** The same with topics found by patterns. */
  public static ConsumerConfig ofPatterns(String group, String... patterns) {
    return of(group, List.of(), List.of(patterns));
  }

  private static ConsumerConfig of(String group, List<String> topics, List<String> patterns) {
    return new ConsumerConfig(
        group,
        topics,
        patterns,
        "",
        Assignor.STICKY,
        AckMode.AT_LEAST_ONCE,
        Ordering.KEY,
        1,
        Prefetch.of(Prefetch.DEFAULT_RECORDS),
        OffsetSpec.earliest(),
        DataLossPolicy.SKIP,
        new MemberTimes(),
        new FailurePolicy(),
        NOBODY);
  }

  /** Names a topic's dead letters of a group. */
  public static String deadLetterTopic(String topic, String group) {
    return topic + "." + group + ".dlq";
  }

  /** Names a topic's n-th retry topic of a group, 1 = the first. */
  public static String retryTopic(String topic, String group, int stage) {
    return topic + "." + group + ".retry-" + stage;
  }

  public ConsumerConfig withPatterns(List<String> patterns) {
    return with(draft -> draft.patterns = patterns);
  }

  public ConsumerConfig withInstance(String instance) {
    return with(draft -> draft.instance = instance);
  }

  public ConsumerConfig withAssignor(Assignor assignor) {
    return with(draft -> draft.assignor = assignor);
  }

  public ConsumerConfig withAckMode(AckMode ackMode) {
    return with(draft -> draft.ackMode = ackMode);
  }

  public ConsumerConfig withOrdering(Ordering ordering) {
    return with(draft -> draft.ordering = ordering);
  }

  public ConsumerConfig withWorkers(int workers) {
    return with(draft -> draft.workers = workers);
  }

  public ConsumerConfig withPrefetch(Prefetch prefetch) {
    return with(draft -> draft.prefetch = prefetch);
  }

  public ConsumerConfig withPrefetch(int records) {
    return withPrefetch(Prefetch.of(records));
  }

  public ConsumerConfig withStart(OffsetSpec start) {
    return with(draft -> draft.start = start);
  }

  public ConsumerConfig withOnLost(DataLossPolicy onLost) {
    return with(draft -> draft.onLost = onLost);
  }

  public ConsumerConfig withTimes(MemberTimes times) {
    return with(draft -> draft.times = times);
  }

  public ConsumerConfig withFailurePolicy(FailurePolicy failurePolicy) {
    return with(draft -> draft.failurePolicy = failurePolicy);
  }

  public ConsumerConfig withListener(RebalanceListener listener) {
    return with(draft -> draft.listener = listener);
  }

  private ConsumerConfig with(java.util.function.Consumer<Draft> change) {
    Draft draft = new Draft(this);
    change.accept(draft);
    return draft.made();
  }

  /** The settings while one of them is changed: the one place that repeats them all. */
  private static final class Draft {
    private final String group;
    private final List<String> topics;
    private List<String> patterns;
    private String instance;
    private Assignor assignor;
    private AckMode ackMode;
    private Ordering ordering;
    private int workers;
    private Prefetch prefetch;
    private OffsetSpec start;
    private DataLossPolicy onLost;
    private MemberTimes times;
    private FailurePolicy failurePolicy;
    private RebalanceListener listener;

    private Draft(ConsumerConfig of) {
      group = of.group;
      topics = of.topics;
      patterns = of.patterns;
      instance = of.instance;
      assignor = of.assignor;
      ackMode = of.ackMode;
      ordering = of.ordering;
      workers = of.workers;
      prefetch = of.prefetch;
      start = of.start;
      onLost = of.onLost;
      times = of.times;
      failurePolicy = of.failurePolicy;
      listener = of.listener;
    }

    private ConsumerConfig made() {
      return new ConsumerConfig(
          group,
          topics,
          patterns,
          instance,
          assignor,
          ackMode,
          ordering,
          workers,
          prefetch,
          start,
          onLost,
          times,
          failurePolicy,
          listener);
    }
  }
}
