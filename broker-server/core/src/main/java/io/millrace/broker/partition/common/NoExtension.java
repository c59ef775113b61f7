package io.millrace.broker.partition.common;

import com.google.protobuf.ByteString;

/**
 * Stands in for any module that this broker lacks, and refuses that module's state. If it ignored
 * the state, readers could get aborted records, and the next checkpoint would lose it for good.
 *
 * @param onState stops the broker
 */
public record NoExtension(Runnable onState) implements PartitionTransactions {

  @Override
  public void restore(ByteString image) {
    apply(image);
  }

  @Override
  public void apply(ByteString entry) {
    onState.run();
    throw new IllegalStateException("the partition has state of a module that is missing");
  }

  @Override
  public ByteString checkpoint() {
    return ByteString.EMPTY;
  }
}
