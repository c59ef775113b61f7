package io.millrace.tools.records;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import picocli.CommandLine.Option;

/** The options of {@code consume --group} and {@code consume --queue}. */
final class GroupOptions {
  enum Ack {
    before,
    after,
    none
  }

  @Option(
      names = {"-g", "--group"},
      paramLabel = "NAME",
      description = "Join this consumer group and commit offsets. Implies --follow.")
  private String group;

  @Option(
      names = "--queue",
      paramLabel = "NAME",
      description = "Lease records from this queue and acknowledge each one. Implies --follow.")
  private String queue;

  @Option(
      names = "--prefetch",
      paramLabel = "N",
      description = "Maximum unacknowledged records. Default: 1000, or 4096 with --queue")
  private Integer prefetch;

  @Option(
      names = "--ack",
      paramLabel = "WHEN",
      description = "before (at most once), after (at least once) or none. Default: after")
  private Ack ack = Ack.after;

  @Option(
      names = "--workers",
      paramLabel = "N",
      description = "Number of workers. With --group, each key runs in order. Default: 1")
  private int workers = 1;

  @Option(names = "--work", paramLabel = "TIME", description = "Simulated time per record.")
  private Duration work = Duration.ZERO;

  @Option(
      names = "--fail-rate",
      paramLabel = "PERCENT",
      converter = Quantities.PercentConverter.class,
      description = "Percentage of attempts that fail on purpose, such as 1%%.")
  private double failPercent;

  long workNanos() {
    return work.toNanos();
  }

  double failureProbability() {
    return failPercent / 100;
  }

  boolean acknowledges() {
    return ack != Ack.none;
  }

  /** Returns the consumer group's name, or null for a queue. */
  String group() {
    return group;
  }

  /** Returns the queue's name, or null for a consumer group. */
  String queue() {
    return queue;
  }

  void validate() {
    if ((group == null) == (queue == null)) {
      throw new UsageException("specify either --group or --queue");
    }
    if (queue != null && ack != Ack.after) {
      throw new UsageException("--ack %s requires --group", ack);
    }
    Quantities.requireAtLeast("--workers", workers, 1);
    Quantities.requireAtLeast("--prefetch", prefetch, 1);
  }

  QueueConsumerConfig.Builder queueConfig() {
    var config = QueueConsumerConfig.builder(queue).workers(workers);
    return prefetch == null ? config : config.prefetch(prefetch);
  }

  ConsumerConfig.Builder config(String topic, OffsetSpec start) {
    AckMode mode =
        switch (ack) {
          case before -> AckMode.AT_MOST_ONCE;
          case after -> AckMode.AT_LEAST_ONCE;
          case none -> AckMode.MANUAL;
        };
    FailurePolicy.Builder policy = FailurePolicy.builder().maxAttempts(3);
    return ConsumerConfig.builder(group, topic)
        .ackMode(mode)
        .workers(workers)
        .prefetch(prefetch == null ? Prefetch.DEFAULT_RECORDS : prefetch)
        .failurePolicy(policy.build())
        .start(start);
  }
}
