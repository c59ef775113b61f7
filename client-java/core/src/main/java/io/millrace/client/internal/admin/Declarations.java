package io.millrace.client.internal.admin;

import io.millrace.client.admin.QueueSpec;
import io.millrace.client.errors.DeclarationConflictException;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The steps of declaring a topic or a queue: find or create it, then compare it with its spec.
 *
 * <p>A difference fails the declaration only if it changes what records mean to the application.
 * Any other is logged. Otherwise, an operator who shortens a retention to free a full disk would
 * keep the application from starting again.
 */
final class Declarations {
  private static final Logger LOG = LoggerFactory.getLogger(Declarations.class);

  private static final Set<String> ESSENTIAL_TOPIC_SETTINGS =
      Set.of(TopicSetting.CLEANUP_POLICY.key(), TopicSetting.TIMESTAMP_TYPE.key());

  /** Compares the settings of one topic or queue with the declared ones. */
  private record Comparison(ErrorCode code, String kind, String name) {
    void require(String setting, Object declared, Object actual) {
      if (!declared.equals(actual)) {
        throw new DeclarationConflictException(
            code, name, setting, declared.toString(), actual.toString());
      }
    }

    /** A difference fails the declaration. If it is {@code tolerated}, it is only reported. */
    void requireOrTolerate(boolean tolerated, String setting, Object declared, Object actual) {
      if (!tolerated) {
        require(setting, declared, actual);
      }
      expect(setting, declared, actual);
    }

    void expect(String setting, Object declared, Object actual) {
      if (!declared.equals(actual)) {
        LOG.warn(
            "The {} '{}' keeps {} {}, although it is declared with {}. To change it, run `millrace {} alter {}`",
            kind,
            name,
            setting,
            actual,
            declared,
            kind,
            name);
      }
    }
  }

  private Declarations() {}

  /**
   * Looks a topic or queue up, and creates it if it is missing. The lookup comes first, so that
   * declaring an existing one needs neither the right to create it nor a metadata leader.
   *
   * <p>An instance that loses a race starts again, until its broker has learned of the winner:
   *
   * <pre>
   * instance A                instance B
   * find: unknown             find: unknown
   * create: done              create: exists
   *                           find: unknown, because this broker is behind
   *                           create: exists
   *                           find: found
   * </pre>
   *
   * <p>A lost response is handled in the same way. The next lookup shows whether it was created.
   */
  static <T> CompletableFuture<T> findOrCreate(
      RequestDriver requests,
      Deadline deadline,
      Supplier<CompletableFuture<T>> find,
      Supplier<CompletableFuture<T>> create) {
    return requests.repeat(
        "the declaration",
        deadline,
        () ->
            find.get()
                .exceptionallyCompose(
                    failure ->
                        switch (Futures.codeOf(failure)) {
                          case UNKNOWN_TOPIC, UNKNOWN_QUEUE ->
                              create.get().exceptionallyCompose(Declarations::retryIfItExists);
                          default -> CompletableFuture.<T>failedFuture(failure);
                        }));
  }

  private static <T> CompletableFuture<T> retryIfItExists(Throwable failure) {
    return CompletableFuture.failedFuture(
        switch (Futures.codeOf(failure)) {
          case TOPIC_EXISTS, QUEUE_EXISTS, IN_PROGRESS ->
              new MillraceException(ErrorCode.NOT_READY, Futures.unwrap(failure).getMessage());
          default -> failure;
        });
  }

  /** Compares the settings that the spec sets. More partitions or replicas are no difference. */
  static void check(TopicSettings declared, TopicInfo topic) {
    var compare = new Comparison(ErrorCode.TOPIC_EXISTS, "topic", topic.getName());
    int partitions = topic.getPartitionsCount() + topic.getPendingPartitions();
    compare.expect("partitions", Math.max(partitions, declared.getPartitions()), partitions);
    int replicas = topic.getSettings().getReplicas();
    compare.expect("replicas", Math.max(replicas, declared.getReplicas()), replicas);
    // The effective settings omit an override that has no effect on this topic.
    Map<String, String> existing = TopicSetting.toMap(topic.getOverrides());
    existing.putAll(TopicSetting.toMap(topic.getSettings()));
    if (!TopicSetting.CLEANUP_POLICY.isSet(declared)
        && TopicSetting.isCompacted(topic.getSettings())) {
      LOG.warn(
          "The topic '{}' is compacted, so it keeps only the latest record of each key. If that is intended, declare its cleanup policy",
          topic.getName());
    }
    for (var setting : TopicSetting.toMap(declared).entrySet()) {
      String actual = existing.getOrDefault(setting.getKey(), "unset");
      if (ESSENTIAL_TOPIC_SETTINGS.contains(setting.getKey())) {
        compare.require(setting.getKey(), setting.getValue(), actual);
      } else {
        compare.expect(setting.getKey(), setting.getValue(), actual);
      }
    }
  }

  /**
   * Compares all settings but the queue's start, which matters only when it is created.
   *
   * @param altered whether the selection was ever changed. The queue may then do more than is
   *     declared, so that an application's old version can restart while the new one is rolled out.
   */
  static void check(QueueSpec declared, QueueSpec queue, boolean altered) {
    var compare = new Comparison(ErrorCode.QUEUE_EXISTS, "queue", queue.name());
    compare.require("topic", declared.topic(), queue.topic());
    compare.requireOrTolerate(
        altered && queue.ordered(), "ordered", declared.ordered(), queue.ordered());
    compare.requireOrTolerate(
        altered && queue.blockKeyOnFailure(),
        "blockKeyOnFailure",
        declared.blockKeyOnFailure(),
        queue.blockKeyOnFailure());
    compare.requireOrTolerate(
        altered && queue.filters().stream().allMatch(filter -> passesAll(filter, declared)),
        "filters",
        inFixedOrder(declared.filters()),
        inFixedOrder(queue.filters()));
    compare.requireOrTolerate(
        !queue.dedupWindow().isZero() && (altered || !declared.dedupWindow().isZero()),
        "dedupWindow",
        declared.dedupWindow().toMillis(),
        queue.dedupWindow().toMillis());
    compare.expect("lease", declared.lease(), queue.lease());
    compare.expect("maxAttempts", declared.maxAttempts(), queue.maxAttempts());
    compare.expect("initialBackoff", declared.initialBackoff(), queue.initialBackoff());
    compare.expect("maxBackoff", declared.maxBackoff(), queue.maxBackoff());
    compare.expect("ttl", declared.ttl(), queue.ttl());
    compare.expect("deadLetterExpired", declared.deadLetterExpired(), queue.deadLetterExpired());
  }

  /**
   * Returns true only if a filter passes every record that the declared filters pass. It reads each
   * declared pattern as a key and matches it against the filter, where only {@code #} may match a
   * {@code #}. So {@code order.#} passes all of {@code order.*}, but not the reverse.
   */
  private static boolean passesAll(QueueSpec.Filter filter, QueueSpec declared) {
    var regex = new StringJoiner("|");
    for (String pattern : filter.patterns()) {
      var words = new StringBuilder();
      for (String word : pattern.split("\\.", -1)) {
        words.append(
            switch (word) {
              case "#" -> "(\\..*)?";
              case "*" -> "\\.[^.#]+";
              default -> Pattern.quote("." + word);
            });
      }
      regex.add(words);
    }
    return declared.filters().stream()
        .anyMatch(
            own ->
                own.header().equals(filter.header())
                    && own.patterns().stream()
                        .allMatch(each -> ("." + each).matches(regex.toString())));
  }

  /** Neither the order of the filters nor that of their patterns changes what matches. */
  private static List<QueueSpec.Filter> inFixedOrder(List<QueueSpec.Filter> filters) {
    return filters.stream()
        .map(
            each -> new QueueSpec.Filter(each.header(), each.patterns().stream().sorted().toList()))
        .sorted(Comparator.comparing(QueueSpec.Filter::toString))
        .toList();
  }
}
