package io.millrace.tools.topic;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.config.EditDistance;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.internal.util.Checks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import io.millrace.inspect.Offsets;
import io.millrace.tools.cli.CommandException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/** Topic lookups that several commands share. */
public final class Topics {
  private static final long RETRY_MILLIS = 200;

  private Topics() {}

  /** Describes a topic, or fails the command and suggests a similar name. */
  public static TopicDescription existing(Admin admin, String topic, Duration requestTimeout)
      throws InterruptedException {
    Checks.topicName(topic);
    try {
      return Calls.await(admin.describeTopic(topic), requestTimeout);
    } catch (MillraceException e) {
      throw explained(e, admin, topic, requestTimeout);
    }
  }

  /** Returns the number of offsets from the start to the end of all partitions of a topic. */
  static CompletableFuture<Long> count(Admin admin, TopicDescription topic) {
    List<TopicPartition> all = Offsets.partitions(topic);
    return admin
        .listOffsets(all, OffsetSpec.earliest())
        .thenCombine(
            admin.listOffsets(all, OffsetSpec.latest()),
            (starts, ends) ->
                all.stream()
                    .mapToLong(
                        each ->
                            Math.max(
                                0,
                                requireNonNull(ends.get(each)).offset()
                                    - requireNonNull(starts.get(each)).offset()))
                    .sum());
  }

  /** Fails the command if the partition does not exist. Null is accepted. */
  public static void requirePartition(TopicDescription topic, @Nullable Integer partition) {
    int count = topic.partitions().size();
    if (partition != null && (partition < 0 || partition >= count)) {
      String valid = count == 1 ? "is 0" : "are 0 to " + (count - 1);
      throw new CommandException(
          "topic %s has no partition %d; its %s %s",
          topic.name(), partition, Formats.count(count, "partition"), valid);
    }
  }

  /** Adds a name suggestion to an UNKNOWN_TOPIC failure. Returns other failures unchanged. */
  public static RuntimeException explained(
      MillraceException failure, Admin admin, String topic, Duration requestTimeout)
      throws InterruptedException {
    if (failure.code() != ErrorCode.UNKNOWN_TOPIC) {
      return failure;
    }
    List<String> names;
    try {
      names = Calls.await(admin.listTopics(), requestTimeout);
    } catch (MillraceException unlisted) {
      failure.addSuppressed(unlisted);
      return failure;
    }
    return new CommandException(unknown(failure.getMessage(), topic, names), failure);
  }

  static String unknown(String message, String topic, List<String> names) {
    return message
        + EditDistance.likelyMeant(topic, names)
            .map(name -> "; did you mean " + name + "?")
            .orElse("")
        + " (see: bin/millrace topic list)";
  }

  /**
   * Describes a topic and creates it if necessary. Retries transient failures until the timeout.
   *
   * @param spec builds the new topic's specification from the number of brokers
   */
  public static TopicDescription ensure(
      Admin admin, String topic, IntFunction<TopicSpec> spec, Duration requestTimeout)
      throws InterruptedException {
    long deadline = System.nanoTime() + requestTimeout.toNanos();
    while (true) {
      try {
        return Calls.await(admin.describeTopic(topic), requestTimeout);
      } catch (MillraceException e) {
        if (e.code() != ErrorCode.UNKNOWN_TOPIC) {
          throw e;
        }
      }
      try {
        int brokers = Calls.await(admin.describeCluster(), requestTimeout).brokers().size();
        return Calls.await(admin.createTopic(spec.apply(brokers)), requestTimeout);
      } catch (MillraceException e) {
        // The topic may exist now, created by another client or by this attempt.
        boolean retriable =
            e.code() == ErrorCode.TOPIC_EXISTS || e.retriable() || e.outcome() == Outcome.UNKNOWN;
        if (!retriable || System.nanoTime() - deadline >= 0) {
          throw e;
        }
        Thread.sleep(RETRY_MILLIS);
      }
    }
  }
}
