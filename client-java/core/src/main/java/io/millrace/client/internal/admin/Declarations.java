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
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** The steps of declaring a topic or a queue: find or create it, then compare it with its spec. */
final class Declarations {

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
                        switch (codeOf(failure)) {
                          case UNKNOWN_TOPIC, UNKNOWN_QUEUE ->
                              create.get().exceptionallyCompose(Declarations::retryIfItExists);
                          default -> CompletableFuture.<T>failedFuture(failure);
                        }));
  }

  private static <T> CompletableFuture<T> retryIfItExists(Throwable failure) {
    return CompletableFuture.failedFuture(
        switch (codeOf(failure)) {
          case TOPIC_EXISTS, QUEUE_EXISTS, IN_PROGRESS ->
              new MillraceException(ErrorCode.NOT_READY, Futures.unwrap(failure).getMessage());
          default -> failure;
        });
  }

  private static ErrorCode codeOf(Throwable failure) {
    return Futures.unwrap(failure) instanceof MillraceException e ? e.code() : ErrorCode.NONE;
  }

  /** Throws unless the topic has the declared settings, and at least the declared counts. */
  static void check(TopicSettings declared, TopicInfo topic) {
    int partitions = topic.getPartitionsCount() + topic.getPendingPartitions();
    if (partitions < declared.getPartitions()) {
      throw conflict(topic, "partitions", declared.getPartitions(), partitions);
    }
    int replicas = topic.getSettings().getReplicas();
    if (replicas < declared.getReplicas()) {
      throw conflict(topic, "replicas", declared.getReplicas(), replicas);
    }
    // The effective settings omit an override that has no effect on this topic.
    Map<String, String> existing = TopicSetting.toMap(topic.getOverrides());
    existing.putAll(TopicSetting.toMap(topic.getSettings()));
    for (var setting : TopicSetting.toMap(declared).entrySet()) {
      String actual = existing.getOrDefault(setting.getKey(), "unset");
      if (!actual.equals(setting.getValue())) {
        throw conflict(topic, setting.getKey(), setting.getValue(), actual);
      }
    }
  }

  private static DeclarationConflictException conflict(
      TopicInfo topic, String setting, Object declared, Object actual) {
    return new DeclarationConflictException(
        ErrorCode.TOPIC_EXISTS, topic.getName(), setting, declared.toString(), actual.toString());
  }

  /** Throws unless the queue has the declared topic and settings. */
  static void check(QueueSpec declared, QueueSpec queue) {
    Map<String, Object> existing = lastingSettings(queue);
    for (var setting : lastingSettings(declared).entrySet()) {
      Object actual = existing.get(setting.getKey());
      if (!actual.equals(setting.getValue())) {
        throw new DeclarationConflictException(
            ErrorCode.QUEUE_EXISTS,
            queue.name(),
            setting.getKey(),
            setting.getValue().toString(),
            actual.toString());
      }
    }
  }

  /** Omits where the queue starts, which matters only when it is created. */
  private static Map<String, Object> lastingSettings(QueueSpec spec) {
    Map<String, Object> settings = new LinkedHashMap<>();
    settings.put("topic", spec.topic());
    settings.put("lease", spec.lease().toMillis());
    settings.put("maxAttempts", spec.maxAttempts());
    settings.put("initialBackoff", spec.initialBackoff().toMillis());
    settings.put("maxBackoff", spec.maxBackoff().toMillis());
    settings.put("ordered", spec.ordered());
    settings.put("blockKeyOnFailure", spec.blockKeyOnFailure());
    settings.put("ttl", spec.ttl().toMillis());
    settings.put("deadLetterExpired", spec.deadLetterExpired());
    settings.put("dedupWindow", spec.dedupWindow().toMillis());
    settings.put("filters", inFixedOrder(spec.filters()));
    return settings;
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
