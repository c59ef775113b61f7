package io.millrace.tools.topic;

import io.millrace.broker.cluster.metadata.TopicSettingsRules;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * Settings of a topic to be created. What is not said is left to the cluster's defaults; limits are
 * checked by the cluster, which names them; a zero that is no limit is refused here.
 */
public final class TopicSettingsOptions {
  /** The policies by the words that users type. */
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
      description = "Number of partitions. Default: the cluster's")
  private Integer partitions;

  @Option(
      names = "--replicas",
      paramLabel = "N",
      description = "Copies of each partition: 1, 3 or 5. Default: the cluster's")
  private Integer replicas;

  @Option(
      names = "--fsync",
      paramLabel = "POLICY",
      description = {
        "When a record is acknowledged: ${COMPLETION-CANDIDATES}. always: on disk on a majority;",
        "interval, os: written on a majority, on disk later. Default: always"
      })
  private Fsync fsync;

  @Option(
      names = "--fsync-interval",
      paramLabel = "TIME",
      description = "With --fsync interval: the longest time between two syncs")
  private Duration fsyncInterval;

  @Option(
      names = "--max-record-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = "Largest record that is accepted. Default: 1 MiB")
  private Long maxRecordBytes;

  @Mixin private RetentionOptions retention;

  /** Refuses what can not be meant, before anybody is asked. */
  public void validate() {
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
          "--segment-time 0 can not be given to a new topic; leave it out, or use topic alter"
              + " afterwards");
    }
  }

  private static Long millisOf(Duration time) {
    return time == null ? null : time.toMillis();
  }

  public TopicSpec spec(String topic) {
    return spec(topic, 0, 0);
  }

  /** With these counts where the user gave none. */
  public TopicSpec spec(String topic, int defaultPartitions, int defaultReplicas) {
    validate();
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
        .build();
  }

  /**
   * A topic that exists must be as the options say, or a measurement would be of something else.
   */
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
  }

  /** On the wire 0 means "not said", and of what is not said a new topic has no limit. */
  private static long orDefault(Long limit) {
    return limit == null ? 0 : limit;
  }

  /** Beyond an int is beyond every limit: the cluster refuses it and names the limit. */
  private static int asInt(long value) {
    return (int) Math.min(value, Integer.MAX_VALUE);
  }

  /** On the wire 0 means "not said", so the cluster would take its default for it. */
  private static void requireAboveZero(String option, Number value, String limits) {
    if (value != null && value.longValue() <= 0) {
      throw new UsageException(
          option + " " + value + " is not in " + limits + "; leave it out for the default");
    }
  }

  private static void require(
      TopicDescription topic, String option, Object requested, Object actual) {
    if (requested != null && !requested.equals(actual)) {
      throw new CommandException(
          option
              + " says "
              + requested
              + ", but topic "
              + topic.name()
              + " exists and has "
              + actual
              + "; leave the option out, or use another topic");
    }
  }
}
