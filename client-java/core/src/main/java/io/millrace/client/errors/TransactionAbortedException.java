package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/**
 * A transaction has not taken effect and never will. The producer stays usable. What to do next
 * depends on the cause:
 *
 * <ul>
 *   <li>If {@link #retriable}, run the transaction again, with the same consumed records. They are
 *       still pending, so no poll returns them again.
 *   <li>If {@link #willRedeliver}, drop the consumed records and poll again.
 *   <li>Otherwise the same transaction would fail again, for example because a record is too large
 *       or a permission is missing. The consumed records are still pending.
 * </ul>
 */
public final class TransactionAbortedException extends MillraceException {

  private static final long serialVersionUID = 1L;

  private final ErrorCode reason;

  public TransactionAbortedException(String transactionalId, Throwable cause) {
    super(
        ErrorCode.TRANSACTION_ABORTED,
        "the transaction of '"
            + transactionalId
            + "' has not taken effect: "
            + withoutOwnCode(cause),
        cause);
    this.reason = cause instanceof MillraceException error ? error.code() : ErrorCode.REJECTED;
  }

  private static String withoutOwnCode(Throwable cause) {
    return String.valueOf(cause.getMessage()).replace(ErrorCode.TRANSACTION_ABORTED + ": ", "");
  }

  /** Returns whether the same transaction can succeed, as it can after a timeout or an outage. */
  @Override
  public boolean retriable() {
    return switch (reason) {
      case TRANSACTION_ABORTED,
          INVALID_TRANSACTION_STATE,
          UNKNOWN_TRANSACTIONAL_ID,
          PRODUCER_FENCED, // Only a partition has said so. The next attempt asks the coordinator.
          SEQUENCE_BELOW_WINDOW,
          NOT_SENT_IN_TIME,
          DELIVERY_TIMEOUT,
          SERVER_ERROR ->
          true;
      case UNKNOWN_TOPIC -> getCause() instanceof UnknownTopicException e && e.recreated();
      default -> reason.retriable();
    };
  }

  /**
   * Returns whether the transaction aborted because a record that it acknowledged was no longer
   * pending. None of its records can then be acknowledged any more. The group delivers those that
   * are unprocessed again, to this consumer or to another one.
   */
  public boolean willRedeliver() {
    return reason == ErrorCode.CLAIM_FENCED;
  }
}
