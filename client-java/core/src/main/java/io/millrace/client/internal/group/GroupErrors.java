package io.millrace.client.internal.group;

import io.millrace.client.errors.RecordsLostException;
import io.millrace.common.MillraceException;

/** Classifies the errors of a group member's requests. */
public final class GroupErrors {

  private GroupErrors() {}

  /**
   * Returns whether the request itself is unacceptable, so that the member must stop. This is
   * narrower than "not retriable": a member waits for a full disk or an exhausted quota to clear.
   */
  public static boolean isFatal(MillraceException error) {
    return switch (error.code()) {
      case MEMBER_FENCED,
          WRONG_GROUP_TYPE,
          UNKNOWN_QUEUE,
          INVALID_GROUP_NAME,
          INVALID_TOPIC_NAME,
          INVALID_SETTING,
          MALFORMED_REQUEST,
          UNKNOWN_API,
          UNSUPPORTED_VERSION,
          UNAUTHENTICATED,
          NOT_AUTHORIZED,
          FRAME_TOO_LARGE,
          RECORD_TOO_LARGE ->
          true;
      default -> false;
    };
  }

  /** Returns whether the leader no longer accepts the member's claim or position. */
  static boolean requiresNewClaim(MillraceException error) {
    return switch (error.code()) {
      case CLAIM_FENCED, NOT_CLAIMED, LOG_TRUNCATED -> true;
      case OFFSET_OUT_OF_RANGE -> !(error instanceof RecordsLostException);
      default -> false;
    };
  }
}
