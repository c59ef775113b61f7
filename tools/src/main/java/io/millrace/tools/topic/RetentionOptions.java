package io.millrace.tools.topic;

import io.millrace.client.admin.TopicChange;
import io.millrace.tools.cli.Quantities;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/**
 * How long and how much a topic keeps: the options that mean the same when a topic is created and
 * when it is altered. What is not said is null; 0 is no limit, for both.
 */
final class RetentionOptions {

  @Option(
      names = "--retention-time",
      paramLabel = "TIME",
      description = "Age at which records go, as in 7d; 0 = never, as in a new topic")
  private Duration retentionTime;

  @Option(
      names = "--retention-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = {
        "Bytes that each partition may hold on each of its replicas; the oldest records go, and at",
        "least four fifths stay; 0 = any number, as in a new topic"
      })
  private Long retentionBytes;

  @Option(
      names = "--segment-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = {
        "Size at which a new segment file is begun; in a new topic 128m, or a twentieth of its",
        "retention bytes"
      })
  private Long segmentBytes;

  @Option(
      names = "--segment-time",
      paramLabel = "TIME",
      description = {
        "Time after which a new segment file is begun, because only whole files go; 0 = only by",
        "size; in a new topic a tenth of its retention time, at most a day"
      })
  private Duration segmentTime;

  @Option(
      names = "--max-partition-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = {
        "Bytes at which a partition takes no more records until some are deleted; 0 = any number,",
        "as in a new topic"
      })
  private Long maxPartitionBytes;

  boolean isEmpty() {
    return Stream.of(retentionTime, retentionBytes, segmentBytes, segmentTime, maxPartitionBytes)
        .allMatch(Objects::isNull);
  }

  Long retentionMillis() {
    return millisOf(retentionTime);
  }

  Long retentionBytes() {
    return retentionBytes;
  }

  Long segmentBytes() {
    return segmentBytes;
  }

  Long segmentMillis() {
    return millisOf(segmentTime);
  }

  Long maxPartitionBytes() {
    return maxPartitionBytes;
  }

  TopicChange change() {
    TopicChange.Builder change =
        TopicChange.builder().retention(retentionTime).segmentAge(segmentTime);
    Optional.ofNullable(retentionBytes).ifPresent(change::retentionBytes);
    Optional.ofNullable(segmentBytes).ifPresent(change::segmentBytes);
    Optional.ofNullable(maxPartitionBytes).ifPresent(change::maxPartitionBytes);
    return change.build();
  }

  private static Long millisOf(Duration time) {
    return time == null ? null : time.toMillis();
  }
}
