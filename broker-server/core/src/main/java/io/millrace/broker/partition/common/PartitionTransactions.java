package io.millrace.broker.partition.common;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.AbortedOffsets;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TransactionRef;
import java.util.function.Consumer;

/**
 * The extension of the transaction module, which also sees writes. The core knows only its effect
 * on readers: they stop at the first record of an open transaction, and skip the records of aborted
 * ones. See {@code docs/inside/transactions.md}.
 *
 * <p>The default methods describe a partition without transactions. Implementations are thread-safe
 * and do not block.
 */
public interface PartitionTransactions extends PartitionExtension {

  // On the leader

  /**
   * Adds this partition to a transaction, if it is not part of it yet.
   *
   * @param bytes the size of the write that waits for it
   * @param then runs once, in the order of the producer's calls, and not on the apply thread
   */
  default void enlist(TransactionRef transaction, int bytes, Consumer<Status> then) {
    String message = "this broker does not have the module millrace-transaction";
    then.accept(new Failure(ErrorCode.UNKNOWN_API, message));
  }

  /**
   * Reserves the memory for staging a command, if it is a commit in a transaction.
   *
   * @return releases the reservation. Run it when the command has been applied or has failed.
   * @throws io.millrace.broker.limit.LimitExceededException if the command does not fit
   */
  default Runnable reserve(GroupCommand command) {
    return () -> {};
  }

  /** Checks a batch just before it is proposed. No other entry is proposed in between. */
  default Status checkBatch(BatchId batch, boolean transactional) {
    return Status.OK;
  }

  // On the apply thread

  /** Applies a transactional batch, before the high watermark passes it. */
  default void applyBatch(BatchId batch, long baseOffset, long nextOffset) {}

  /** Sees every consumer-group command after the group table, and returns its final outcome. */
  default GroupOutcome applyGroupCommand(GroupCommand command, GroupOutcome outcome) {
    return outcome;
  }

  /** Forgets the aborted records below a new log start offset. */
  default void applyLogStart(long offset) {}

  // For readers

  /** Returns the first offset of any open transaction, or {@code Long.MAX_VALUE}. */
  default long firstOpenOffset() {
    return Long.MAX_VALUE;
  }

  default AbortedOffsets aborted() {
    return AbortedOffsets.NONE;
  }

  /** Returns whether an open transaction may still change the group's committed offset. */
  default boolean hasStagedOffsets(String group) {
    return false;
  }

  /** Explains which transaction keeps readers at this offset, or returns an empty string. */
  default String describeBlocker(long offset) {
    return "";
  }
}
