package io.millrace.tools.topic;

import io.millrace.client.admin.TopicChange;
import io.millrace.tools.cli.Quantities;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The size and retention options of {@code create} and {@code alter}. Unset options are null. */
final class RetentionOptions {

  @Option(
      names = "--retention-time",
      paramLabel = "TIME",
      description = "Maximum record age, such as 7d. Default: 0 (unlimited)")
  private Duration retentionTime;

  @Option(
      names = "--retention-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = {
        "Partition size above which the oldest records are deleted.",
        "At least four fifths are kept. Default: 0 (unlimited)"
      })
  private Long retentionBytes;

  @Option(
      names = "--segment-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = {"Maximum segment file size.", "Default: 128m, or 1/20 of --retention-bytes"})
  private Long segmentBytes;

  @Option(
      names = "--segment-time",
      paramLabel = "TIME",
      description = {
        "Maximum time span of a segment; 0 rolls by size only.",
        "Default: 1/10 of --retention-time, at most one day"
      })
  private Duration segmentTime;

  @Option(
      names = "--max-partition-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = {
        "Maximum partition size. Writes are rejected above it.",
        "Default: 0 (unlimited)"
      })
  private Long maxPartitionBytes;

  @Mixin CompactionOptions compaction;

  boolean isEmpty() {
    return compaction.isEmpty()
        && Stream.of(retentionTime, retentionBytes, segmentBytes, segmentTime, maxPartitionBytes)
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

  TopicChange.Builder change() {
    TopicChange.Builder change =
        TopicChange.builder().retention(retentionTime).segmentAge(segmentTime);
    Optional.ofNullable(retentionBytes).ifPresent(change::retentionBytes);
    Optional.ofNullable(segmentBytes).ifPresent(change::segmentBytes);
    Optional.ofNullable(maxPartitionBytes).ifPresent(change::maxPartitionBytes);
    compaction.addTo(change);
    return change;
  }

  private static Long millisOf(Duration time) {
    return time == null ? null : time.toMillis();
  }
}
