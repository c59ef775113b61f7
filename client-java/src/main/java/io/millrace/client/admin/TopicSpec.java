package io.millrace.client.admin;

import io.millrace.client.internal.util.Checks;
import java.util.function.Consumer;

/**
 * A topic to be created. Zero and null take the cluster's default.
 *
 * @param replicas 1, 3 or 5
 * @param fsyncIntervalMillis with {@link FsyncPolicy#INTERVAL}
 * @param retentionMillis age at which records go; default: they stay
 * @param retentionBytes of record batches that each partition may hold; default: any number
 * @param segmentMillis log time that a segment may span; default: a tenth of the retention time
 * @param maxPartitionBytes at which a partition takes no more records; default: any number
 */
public record TopicSpec(
    String name,
    int partitions,
    int replicas,
    FsyncPolicy fsync,
    int fsyncIntervalMillis,
    long segmentBytes,
    int maxRecordBytes,
    long retentionMillis,
    long retentionBytes,
    long segmentMillis,
    long maxPartitionBytes) {

  public TopicSpec {
    Checks.topicName(name);
    Checks.atLeast("partitions", partitions, 0);
    Checks.atLeast("replicas", replicas, 0);
    Checks.atLeast("fsyncIntervalMillis", fsyncIntervalMillis, 0);
    Checks.atLeast("segmentBytes", segmentBytes, 0);
    Checks.atLeast("maxRecordBytes", maxRecordBytes, 0);
    Checks.atLeast("retentionMillis", retentionMillis, 0);
    Checks.atLeast("retentionBytes", retentionBytes, 0);
    Checks.atLeast("segmentMillis", segmentMillis, 0);
    Checks.atLeast("maxPartitionBytes", maxPartitionBytes, 0);
  }

  /** Without limits of age and size. */
  public TopicSpec(
      String name,
      int partitions,
      int replicas,
      FsyncPolicy fsync,
      int fsyncIntervalMillis,
      long segmentBytes,
      int maxRecordBytes) {
    this(
        name,
        partitions,
        replicas,
        fsync,
        fsyncIntervalMillis,
        segmentBytes,
        maxRecordBytes,
        0,
        0,
        0,
        0);
  }

  public static TopicSpec of(String name, int partitions, int replicas) {
    return new TopicSpec(name, partitions, replicas, null, 0, 0, 0);
  }

  public TopicSpec withFsync(FsyncPolicy newFsync) {
    return with(each -> each.fsync = newFsync);
  }

  public TopicSpec withFsyncIntervalMillis(int newFsyncIntervalMillis) {
    return with(each -> each.fsyncIntervalMillis = newFsyncIntervalMillis);
  }

  public TopicSpec withSegmentBytes(long newSegmentBytes) {
    return with(each -> each.segmentBytes = newSegmentBytes);
  }

  public TopicSpec withMaxRecordBytes(int newMaxRecordBytes) {
    return with(each -> each.maxRecordBytes = newMaxRecordBytes);
  }

  public TopicSpec withRetentionMillis(long newRetentionMillis) {
    return with(each -> each.retentionMillis = newRetentionMillis);
  }

  public TopicSpec withRetentionBytes(long newRetentionBytes) {
    return with(each -> each.retentionBytes = newRetentionBytes);
  }

  public TopicSpec withSegmentMillis(long newSegmentMillis) {
    return with(each -> each.segmentMillis = newSegmentMillis);
  }

  public TopicSpec withMaxPartitionBytes(long newMaxPartitionBytes) {
    return with(each -> each.maxPartitionBytes = newMaxPartitionBytes);
  }

  private TopicSpec with(Consumer<Fields> change) {
    Fields fields = new Fields(this);
    change.accept(fields);
    return fields.toSpec(name, partitions, replicas);
  }

  /** What may be changed, so that all of them are copied in one place. */
  private static final class Fields {
    private FsyncPolicy fsync;
    private int fsyncIntervalMillis;
    private long segmentBytes;
    private int maxRecordBytes;
    private long retentionMillis;
    private long retentionBytes;
    private long segmentMillis;
    private long maxPartitionBytes;

    Fields(TopicSpec of) {
      fsync = of.fsync;
      fsyncIntervalMillis = of.fsyncIntervalMillis;
      segmentBytes = of.segmentBytes;
      maxRecordBytes = of.maxRecordBytes;
      retentionMillis = of.retentionMillis;
      retentionBytes = of.retentionBytes;
      segmentMillis = of.segmentMillis;
      maxPartitionBytes = of.maxPartitionBytes;
    }

    TopicSpec toSpec(String name, int partitions, int replicas) {
      return new TopicSpec(
          name,
          partitions,
          replicas,
          fsync,
          fsyncIntervalMillis,
          segmentBytes,
          maxRecordBytes,
          retentionMillis,
          retentionBytes,
          segmentMillis,
          maxPartitionBytes);
    }
  }
}
