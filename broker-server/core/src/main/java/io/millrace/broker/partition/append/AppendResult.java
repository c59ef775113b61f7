package io.millrace.broker.partition.append;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;

/**
 * The ack or the error for one record batch.
 *
 * @param status OK if the batch is committed
 * @param baseOffset the offset of the batch's first record, or -1 after an error
 * @param term the Raft term in which the batch was appended
 * @param duplicate true if an earlier attempt had already stored the batch
 */
public record AppendResult(Status status, long baseOffset, long term, boolean duplicate) {

  static AppendResult ack(long baseOffset, long term, boolean duplicate) {
    return new AppendResult(Status.OK, baseOffset, term, duplicate);
  }

  public static AppendResult failed(Failure error) {
    return new AppendResult(error, -1, 0, false);
  }
}
