package io.millrace.broker.partition.state;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.partition.message.CleanPoint;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.message.PartitionImage;
import io.millrace.protocol.batch.ControlType;
import java.util.Map;
import java.util.function.Function;

/**
 * The replicated state of a partition: offsets, log time, producers and consumer groups. It is
 * restored from a checkpoint and the log entries after it.
 *
 * <p>Confined to the apply thread. The two tables document their own threading.
 *
 * @param <H> the handle of a batch in flight; see {@link ProducerTable}
 */
public final class PartitionState<H> {

  /** Earlier versions have the same layout, and only lack some fields. */
  private static final int IMAGE_VERSION = 4;

  private final ProducerTable<H> producers;
  private final ConsumerGroupTable groups;
  private volatile Barriers barriers = Barriers.NONE;
  private long nextOffset;
  private long logStartOffset;
  private long logTime;
  private CleanPoint cleanPoint = CleanPoint.getDefaultInstance();

  public PartitionState(ProducerTable<H> producers, ConsumerGroupTable groups) {
    this.producers = producers;
    this.groups = groups;
  }

  public ProducerTable<H> producers() {
    return producers;
  }

  public ConsumerGroupTable groups() {
    return groups;
  }

  /** Applies a consumer-group command. A group that starts at the end starts at the stable one. */
  public GroupOutcome apply(GroupCommand command, long lastStableOffset) {
    return groups.apply(command, logStartOffset, lastStableOffset, nextOffset);
  }

  /** Assigns offsets to a batch of records and returns the first. */
  public long append(int records) {
    if (records < 1) {
      throw new IllegalStateException(
          "record batch with " + records + " records at offset " + nextOffset);
    }
    long baseOffset = nextOffset;
    nextOffset = Math.addExact(nextOffset, records);
    return baseOffset;
  }

  public void addBarrier(int partitionCount, long seal) {
    barriers = barriers.with(partitionCount, nextOffset).withSeal(seal);
  }

  /** Returns the applied barriers. Any thread may call this. */
  public Barriers barriers() {
    return barriers;
  }

  public void advanceLogTime(long millis) {
    logTime = Math.max(logTime, millis);
  }

  public CleanPoint cleanPoint() {
    return cleanPoint;
  }

  /** Ignores a point that was derived from an outdated one and would move backwards. */
  public void advanceCleanPoint(CleanPoint point) {
    if (point.getEndOffset() >= cleanPoint.getEndOffset()
        && point.getTombstoneHorizon() >= cleanPoint.getTombstoneHorizon()) {
      cleanPoint = point;
    }
  }

  public void advanceLogStart(long offset) {
    if (offset > nextOffset) {
      throw new IllegalStateException(
          "log start offset " + offset + " would exceed the high watermark " + nextOffset);
    }
    logStartOffset = Math.max(logStartOffset, offset);
  }

  /** Returns the offset after the last applied record, which is the high watermark. */
  public long nextOffset() {
    return nextOffset;
  }

  public long logStartOffset() {
    return logStartOffset;
  }

  /** Returns milliseconds since the epoch, or 0 before the first TIME entry. */
  public long logTime() {
    return logTime;
  }

  /** Serializes the state for a checkpoint. Equal states produce equal bytes. */
  public ByteString toImage(Function<ControlType, ByteString> extensions) {
    PartitionImage.Builder image = PartitionImage.newBuilder();
    if (cleanPoint.getEndOffset() > 0) {
      image.setCleanPoint(cleanPoint);
    }
    return image
        .setVersion(IMAGE_VERSION)
        .setNextOffset(nextOffset)
        .addAllBarriers(barriers.list())
        .setSeal(barriers.seal())
        .setLogStartOffset(logStartOffset)
        .setLogTimeMillis(logTime)
        .addAllProducers(producers.toImage())
        .setProducersExpiredBeforeMillis(producers.expiredBefore())
        .setQueues(extensions.apply(ControlType.QUEUE))
        .setTransactions(extensions.apply(ControlType.TRANSACTION))
        .addAllGroups(groups.toImage())
        .build()
        .toByteString();
  }

  /** Restores a checkpoint, and returns the state that modules have stored with it. */
  public Map<ControlType, ByteString> restore(ByteString bytes) {
    PartitionImage image;
    try {
      image = PartitionImage.parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("unreadable partition checkpoint", e);
    }
    checkVersion(image);
    nextOffset = image.getNextOffset();
    barriers = new Barriers(image.getBarriersList(), image.getSeal());
    logStartOffset = image.getLogStartOffset();
    assert logStartOffset <= nextOffset : "only committed records are deleted";
    logTime = image.getLogTimeMillis();
    cleanPoint = image.getCleanPoint();
    producers.restore(image.getProducersList(), image.getProducersExpiredBeforeMillis());
    groups.restore(image.getGroupsList());
    return Map.of(
        ControlType.QUEUE, image.getQueues(), ControlType.TRANSACTION, image.getTransactions());
  }

  /** Throws {@link IllegalStateException} unless this broker can restore the image. */
  public static void checkVersion(PartitionImage image) {
    if (image.getVersion() < 1 || image.getVersion() > IMAGE_VERSION) {
      throw new IllegalStateException(
          "the partition checkpoint has version %s; this broker reads versions 1 to %s"
              .formatted(image.getVersion(), IMAGE_VERSION));
    }
  }
}
