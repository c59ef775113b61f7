package io.millrace.broker.partition;

import com.google.protobuf.ByteString;

/**
 * The extension of a partition on a broker without the queue module. It refuses queue state,
 * because its next checkpoint would drop that state.
 *
 * @param onState stops the broker
 */
public record NoExtension(Runnable onState) implements PartitionExtension {

  @Override
  public void apply(ByteString entry) {
    throw refuse();
  }

  @Override
  public ByteString checkpoint() {
    return ByteString.EMPTY;
  }

  @Override
  public void restore(ByteString image) {
    if (!image.isEmpty()) {
      throw refuse();
    }
  }

  private IllegalStateException refuse() {
    onState.run();
    return new IllegalStateException("the partition has state of a module that is missing");
  }

  @Override
  public long retainFrom() {
    return Long.MAX_VALUE;
  }

  @Override
  public long firstUnfinishedOffset(long queueId) {
    return 0;
  }
}
