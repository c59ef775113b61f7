package io.millrace.broker.state;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.state.message.GroupCommand;
import io.millrace.broker.state.message.PartitionImage;
import java.util.ArrayList;
import java.util.List;

/**
 * What a partition's replicas agree on: offsets, log start, log time, producers, groups.
 *
 * <p>Owns: these values; equal on all replicas at equal log indexes.
 *
 * <p>Threads: changed and read on the FSM thread; the tables of producers and groups have their own
 * rules.
 *
 * <p>Durability: {@link #toImage} in the replica's checkpoint, the rest by replay.
 *
 * @param <H> handle of a batch in flight, see {@link ProducerTable}
 */
public final class PartitionState<H> {

  private static final int IMAGE_VERSION = 1;

  /** Groups are in it: a broker that does not know them must not lose them. */
  private static final int IMAGE_VERSION_WITH_GROUPS = 2;

  private final ProducerTable<H> producers;
  private final ConsumerGroupTable groups;
  private long nextOffset;
  private long logStartOffset;
  private long logTime;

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

  /** Applies what groups want, in order; one outcome for each. */
  public List<GroupOutcome> apply(List<GroupCommand> commands) {
    List<GroupOutcome> outcomes = new ArrayList<>(commands.size());
    commands.forEach(command -> outcomes.add(groups.apply(command, logStartOffset, nextOffset)));
    return outcomes;
  }

  /** Gives offsets to records; returns the first one. */
  public long append(int records) {
    if (records < 1) {
      throw new IllegalStateException(
          "record batch with " + records + " offsets at offset " + nextOffset);
    }
    long baseOffset = nextOffset;
    nextOffset = Math.addExact(nextOffset, records);
    return baseOffset;
  }

  public void advanceLogTime(long millis) {
    logTime = Math.max(logTime, millis);
  }

  public void advanceLogStart(long offset) {
    if (offset > nextOffset) {
      throw new IllegalStateException(
          "log start would move to " + offset + ", beyond the end " + nextOffset);
    }
    logStartOffset = Math.max(logStartOffset, offset);
  }

  /** Behind the last applied record: the committed end. */
  public long nextOffset() {
    return nextOffset;
  }

  public long logStartOffset() {
    return logStartOffset;
  }

  /** Milliseconds since the epoch; 0 before the first TIME entry. */
  public long logTime() {
    return logTime;
  }

  /** Equal states give equal bytes. */
  public ByteString toImage() {
    return PartitionImage.newBuilder()
        .setVersion(groups.size() == 0 ? IMAGE_VERSION : IMAGE_VERSION_WITH_GROUPS)
        .setNextOffset(nextOffset)
        .setLogStartOffset(logStartOffset)
        .setLogTimeMillis(logTime)
        .addAllProducers(producers.toImage())
        .setProducersExpiredBeforeMillis(producers.expiredBefore())
        .addAllGroups(groups.toImage())
        .build()
        .toByteString();
  }

  public void restore(ByteString bytes) {
    PartitionImage image;
    try {
      image = PartitionImage.parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("unreadable checkpoint of a partition", e);
    }
    if (image.getVersion() < IMAGE_VERSION || image.getVersion() > IMAGE_VERSION_WITH_GROUPS) {
      throw new IllegalStateException(
          "checkpoint of a partition has version "
              + image.getVersion()
              + "; this broker reads versions "
              + IMAGE_VERSION
              + " to "
              + IMAGE_VERSION_WITH_GROUPS);
    }
    nextOffset = image.getNextOffset();
    logStartOffset = image.getLogStartOffset();
    logTime = image.getLogTimeMillis();
    producers.restore(image.getProducersList(), image.getProducersExpiredBeforeMillis());
    groups.restore(image.getGroupsList());
  }
}
