package io.millrace.broker.partition;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.AbortedOffsets;
import io.millrace.broker.partition.common.PartitionTransactions;
import io.millrace.protocol.message.TransactionRef;
import java.util.function.Consumer;

/** Lets a partition join every transaction, and remembers only its last entry. */
final class FakeTransactions implements PartitionTransactions {

  private ByteString state = ByteString.EMPTY;

  /** Runs after a fetch has checked its position, and before it learns what is aborted. */
  Runnable beforeRead = () -> {};

  @Override
  public void enlist(TransactionRef transaction, int bytes, Consumer<Status> then) {
    then.accept(Status.OK);
  }

  @Override
  public AbortedOffsets aborted() {
    beforeRead.run();
    return AbortedOffsets.NONE;
  }

  @Override
  public void apply(ByteString entry) {
    state = entry;
  }

  @Override
  public void restore(ByteString image) {
    state = image;
  }

  @Override
  public ByteString checkpoint() {
    return state;
  }
}
