package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/**
 * A commit was requested, but no response arrived. The transaction takes effect completely or not
 * at all, and the producer stays usable.
 *
 * <p>If the transaction acknowledged consumed records, drop them and poll again: the group delivers
 * them again if, and only if, the transaction has aborted. Otherwise, running the transaction again
 * may write its records twice.
 */
public final class TransactionUnknownException extends MillraceException {

  private static final long serialVersionUID = 1L;

  public TransactionUnknownException(String transactionalId, Throwable cause) {
    super(
        ErrorCode.OUTCOME_UNKNOWN,
        "the transaction of '" + transactionalId + "' may have committed: " + cause.getMessage(),
        cause);
  }

  /** Returns false, because a repeated transaction is not recognized as a duplicate. */
  @Override
  public boolean retriable() {
    return false;
  }
}
