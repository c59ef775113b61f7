package io.millrace.broker.partition;

import com.google.protobuf.ByteString;

/** The extension of a partition without queue groups. */
final class NoExtension implements PartitionExtension {
  @Override
  public void apply(ByteString entry) {
    throw new AssertionError("unexpected queue entry");
  }

  @Override
  public ByteString checkpoint() {
    return ByteString.EMPTY;
  }

  @Override
  public void restore(ByteString image) {}

  @Override
  public long retainFrom() {
    return Long.MAX_VALUE;
  }

  @Override
  public long firstUnfinishedOffset(long queueId) {
    return 0;
  }

  @Override
  public void recordsArrived() {}

  @Override
  public void leadershipChanged() {}

  @Override
  public void stop() {}
}
