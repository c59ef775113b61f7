package io.millrace.tools.records;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.Option;

/** {@code millrace consume --group}: how to be a member, and how to behave as one. */
final class GroupOptions {
  private static final int MOST_CHARS = 249;
  private static final String NAME = "[A-Za-z0-9._-]{1," + MOST_CHARS + "}";
  private static final Pattern PERCENT = Pattern.compile("(\\d{1,3}(?:\\.\\d{1,6})?)\\s*%?");

  /** The values of {@code --ack}. */
  enum Ack {
    /** At-most-once. */
    before,
    /** At-least-once. */
    after,
    /** Never: so no more than the prefetch comes. */
    none
  }

  @Option(
      names = "--group",
      paramLabel = "NAME",
      description =
          "Read as a member of this group: partitions are shared with its other members, what is"
              + " processed is remembered, and the command goes on until Ctrl-C, --max or --timeout")
  String group;

  @Option(
      names = "--prefetch",
      paramLabel = "N",
      description = "With --group: records handed over and not processed, at most. Default: 1000")
  private Integer prefetch;

  @Option(
      names = "--ack",
      paramLabel = "WHEN",
      description =
          "With --group: before (at most once), after (at least once), or none (never: shows how"
              + " the prefetch ends it). Default: after")
  private Ack ack;

  @Option(
      names = "--workers",
      paramLabel = "N",
      description =
          "With --group: so many records are handled at once, of each key one. Default: 1")
  private Integer workers;

  @Option(
      names = "--work",
      paramLabel = "TIME",
      description = "With --group: pretend that handling a record takes so long. Default: 0")
  private Duration work;

  @Option(
      names = "--fail-rate",
      paramLabel = "PERCENT",
      description =
          "With --group: so many of the calls fail, as 1%%; they follow the usual failure policy:"
              + " retries, retry topics, dead letters. Default: 0")
  private String failRate;

  @Option(
      names = "--no-retry-topics",
      description =
          "With --group: what fails after its retries in place goes to the dead letters at once."
              + " Otherwise it takes the retry topics 11 minutes to give a record up")
  private boolean noRetryTopics;

  boolean given() {
    if (group == null) {
      refuse("--no-retry-topics", noRetryTopics ? "" : null);
      refuse("--prefetch", prefetch);
      refuse("--ack", ack);
      refuse("--workers", workers);
      refuse("--work", work);
      refuse("--fail-rate", failRate);
    }
    return group != null;
  }

  private static void refuse(String option, Object value) {
    if (value != null) {
      throw new UsageException((option + " " + value).strip() + " needs --group");
    }
  }

  long workNanos() {
    return work == null ? 0 : work.toNanos();
  }

  /** From 0 to 1. */
  double failShare() {
    if (failRate == null) {
      return 0;
    }
    Matcher matcher = PERCENT.matcher(failRate.strip());
    double percent = matcher.matches() ? Double.parseDouble(matcher.group(1)) : -1;
    if (percent < 0 || percent > 100) {
      throw new UsageException(
          "--fail-rate '" + failRate + "' is no percentage from 0% to 100%; write it as 1%");
    }
    return percent / 100;
  }

  /** Refuses what can not be meant, before anybody is asked. */
  void requireSense(String topic, StartPoint start, Long max) {
    if (max != null && ack == Ack.before) {
      throw new UsageException(
          "--max "
              + max
              + " cannot be kept with --ack before: what is fetched beyond it counts as processed"
              + " already; leave --ack out, or use --timeout");
    }
    if (!group.matches(NAME)) {
      throw new UsageException(
          "--group '"
              + (group.length() > MOST_CHARS ? group.substring(0, MOST_CHARS) + "..." : group)
              + "' is no name for a group; use up to "
              + MOST_CHARS
              + " letters, digits, '.', '_' and '-'");
    }
    requireAtLeastOne("--workers", workers);
    requireAtLeastOne("--prefetch", prefetch);
    failShare();
    config(topic, start).build();
  }

  private static void requireAtLeastOne(String option, Integer value) {
    if (value != null && value < 1) {
      throw new UsageException(option + " " + value + " is below 1; give at least 1");
    }
  }

  ConsumerConfig.Builder config(String topic, StartPoint start) {
    AckMode mode =
        ack == Ack.before
            ? AckMode.AT_MOST_ONCE
            : ack == Ack.none ? AckMode.MANUAL : AckMode.AT_LEAST_ONCE;
    FailurePolicy.Builder policy = FailurePolicy.builder().maxAttempts(3);
    if (!noRetryTopics) {
      policy.retryTopics(Duration.ofSeconds(5), Duration.ofMinutes(1), Duration.ofMinutes(10));
    }
    return ConsumerConfig.builder(group, topic)
        .ackMode(mode)
        .workers(workers == null ? 1 : workers)
        .prefetch(prefetch == null ? Prefetch.DEFAULT_RECORDS : prefetch)
        .failurePolicy(policy.build())
        .start(start(start));
  }

  private static OffsetSpec start(StartPoint start) {
    if (start instanceof StartPoint.Latest) {
      return OffsetSpec.latest();
    }
    if (start instanceof StartPoint.AtTime at) {
      return OffsetSpec.atTime(at.millis());
    }
    if (start instanceof StartPoint.AtOffset at) {
      throw new UsageException(
          "--from "
              + at.offset()
              + " is an offset, and a group may start at earliest, latest or a time; set offsets"
              + " with group reset");
    }
    return OffsetSpec.earliest();
  }
}
