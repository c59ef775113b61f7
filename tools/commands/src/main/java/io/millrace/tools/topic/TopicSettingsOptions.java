package io.millrace.tools.topic;

import io.millrace.broker.cluster.metadata.TopicSettingsRules;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import java.util.Objects;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The options for a new topic. The cluster supplies the defaults and checks the limits. */
public final class TopicSettingsOptions {
  /** Lowercase, because picocli shows these names in the help. */
  enum Fsync {
    always(FsyncPolicy.ALWAYS),
    interval(FsyncPolicy.INTERVAL),
    os(FsyncPolicy.OS);

    private final FsyncPolicy policy;

    Fsync(FsyncPolicy policy) {
      this.policy = policy;
    }
  }

  @Option(
      names = "--partitions",
      paramLabel = "N",
      description = "Number of partitions. It can only grow later. Default: set by the cluster")
  private Integer partitions;

  @Option(
      names = "--replicas",
      paramLabel = "N",
      description = "Replication factor: 1, 3 or 5. Default: set by the cluster")
  private Integer replicas;

  @Option(
      names = "--fsync",
      paramLabel = "POLICY",
      description = {
        "Fsync policy: ${COMPLETION-CANDIDATES}. Default: always",
        "With always, a majority fsyncs before the ack. The others fsync later."
      })
  private Fsync fsync;

  @Option(
      names = "--fsync-interval",
      paramLabel = "TIME",
      description = "Maximum time between fsyncs with --fsync interval.")
  private Duration fsyncInterval;

  @Option(
      names = "--max-record-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = "Maximum record size. Default: 1 MiB")
  private Long maxRecordBytes;

  @Mixin private RetentionOptions retention;

  /** Rejects invalid values that the cluster would mistake for unset ones. */
  public void validate() {
    retention.compaction.validate();
    requireAboveZero("--partitions", partitions, "1 to " + TopicSettingsRules.MAX_PARTITIONS);
    requireAboveZero("--replicas", replicas, "1, 3 or 5");
    requireAboveZero(
        "--fsync-interval",
        millisOf(fsyncInterval),
        TopicSettingsRules.MIN_FSYNC_INTERVAL_MILLIS
            + " to "
            + TopicSettingsRules.MAX_FSYNC_INTERVAL_MILLIS
            + " ms");
    requireAboveZero(
        "--segment-bytes",
        retention.segmentBytes(),
        TopicSettingsRules.MIN_SEGMENT_BYTES + " to " + TopicSettingsRules.MAX_SEGMENT_BYTES);
    requireAboveZero(
        "--max-record-bytes",
        maxRecordBytes,
        TopicSettingsRules.MIN_MAX_RECORD_BYTES + " to " + TopicSettingsRules.MAX_MAX_RECORD_BYTES);
    if (Long.valueOf(0).equals(retention.segmentMillis())) {
      throw new UsageException(
          "--segment-time 0 is not allowed for a new topic. Set it later with topic alter");
    }
  }

  private static Long millisOf(Duration time) {
    return time == null ? null : time.toMillis();
  }

  public TopicSpec spec(String topic) {
    return spec(topic, 0, 0);
  }

  /** Returns the topic specification, using the given counts for unset options. */
  public TopicSpec spec(String topic, int defaultPartitions, int defaultReplicas) {
    validate();
    CompactionOptions compaction = retention.compaction;
    return TopicSpec.builder(topic)
        .partitions(partitions == null ? defaultPartitions : partitions)
        .replicas(replicas == null ? defaultReplicas : replicas)
        .fsync(fsync == null ? null : fsync.policy)
        .fsyncInterval(fsyncInterval == null ? Duration.ZERO : fsyncInterval)
        .segmentBytes(orDefault(retention.segmentBytes()))
        .maxRecordBytes(maxRecordBytes == null ? 0 : asInt(maxRecordBytes))
        .retention(Duration.ofMillis(orDefault(retention.retentionMillis())))
        .retentionBytes(orDefault(retention.retentionBytes()))
        .segmentAge(Duration.ofMillis(orDefault(retention.segmentMillis())))
        .maxPartitionBytes(orDefault(retention.maxPartitionBytes()))
        .cleanupPolicy(compaction.policy)
        .tombstoneRetention(
            Objects.requireNonNullElse(compaction.tombstoneRetention, Duration.ZERO))
        .minCompactionLag(Objects.requireNonNullElse(compaction.minLag, Duration.ZERO))
        .maxCompactionLag(Objects.requireNonNullElse(compaction.maxLag, Duration.ZERO))
        .build();
  }

  /** Checks that an existing topic matches every option that is set. */
  public void requireSame(TopicDescription topic) {
    require(topic, "--partitions", partitions, topic.partitions().size());
    require(topic, "--replicas", replicas, topic.replicas());
    require(
        topic,
        "--fsync",
        fsync == null ? null : Formats.of(fsync.policy),
        Formats.of(topic.fsync()));
    require(topic, "--fsync-interval", millisOf(fsyncInterval), topic.fsyncInterval().toMillis());
    require(topic, "--segment-bytes", retention.segmentBytes(), topic.segmentBytes());
    require(topic, "--max-record-bytes", maxRecordBytes, (long) topic.maxRecordBytes());
    require(topic, "--retention-time", retention.retentionMillis(), topic.retention().toMillis());
    require(topic, "--retention-bytes", retention.retentionBytes(), topic.retentionBytes());
    require(topic, "--segment-time", retention.segmentMillis(), topic.segmentAge().toMillis());
    require(
        topic, "--max-partition-bytes", retention.maxPartitionBytes(), topic.maxPartitionBytes());
    CompactionOptions compaction = retention.compaction;
    require(topic, "--cleanup-policy", compaction.policy, topic.cleanupPolicy());
    require(
        topic, "--tombstone-retention", compaction.tombstoneRetention, topic.tombstoneRetention());
    require(topic, "--min-compaction-lag", compaction.minLag, topic.minCompactionLag());
    require(topic, "--max-compaction-lag", compaction.maxLag, topic.maxCompactionLag());
  }

  /** On the wire, 0 selects the default. */
  private static long orDefault(Long limit) {
    return limit == null ? 0 : limit;
  }

  /** Clamps to an int. The cluster rejects such a value and reports the limit. */
  private static int asInt(long value) {
    return (int) Math.min(value, Integer.MAX_VALUE);
  }

  private static void requireAboveZero(String option, Number value, String limits) {
    if (value != null && value.longValue() <= 0) {
      throw new UsageException(
          option + " " + value + " is not in " + limits + "; omit it to use the default");
    }
  }

  private static void require(
      TopicDescription topic, String option, Object requested, Object actual) {
    if (requested != null && !requested.equals(actual)) {
      throw new CommandException(
          option
              + " is "
              + requested
              + ", but topic "
              + topic.name()
              + " already exists with "
              + actual
              + ". Omit the option or use another topic");
    }
  }
}
