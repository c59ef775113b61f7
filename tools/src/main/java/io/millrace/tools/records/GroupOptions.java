package io.millrace.tools.records;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.tools.cli.Quantities;
import java.time.Duration;
import picocli.CommandLine.Option;

/** The options of {@code consume --group}. */
final class GroupOptions {
  enum Ack {
    before,
    after,
    none
  }

  @Option(
      names = "--group",
      required = true,
      paramLabel = "NAME",
      description = "Join this consumer group and commit offsets. Implies --follow.")
  private String group;

  @Option(
      names = "--prefetch",
      paramLabel = "N",
      description = "Maximum unacknowledged records. Default: " + Prefetch.DEFAULT_RECORDS)
  private int prefetch = Prefetch.DEFAULT_RECORDS;

  @Option(
      names = "--ack",
      paramLabel = "WHEN",
      description = "before (at most once), after (at least once) or none. Default: after")
  private Ack ack = Ack.after;

  @Option(
      names = "--workers",
      paramLabel = "N",
      description = "Number of workers. Records with the same key run in order. Default: 1")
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

  ConsumerConfig.Builder config(String topic, OffsetSpec start) {
    Quantities.requireAtLeast("--workers", workers, 1);
    Quantities.requireAtLeast("--prefetch", prefetch, 1);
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
        .prefetch(prefetch)
        .failurePolicy(policy.build())
        .start(start);
  }
}
