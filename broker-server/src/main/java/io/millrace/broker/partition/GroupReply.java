package io.millrace.broker.partition;

import io.millrace.broker.state.GroupOutcome;
import io.millrace.protocol.message.ErrorInfo;

/**
 * What became of one command of a group.
 *
 * @param outcome what it did in the log; null when it is not known to be there
 * @param error why not, then; it says whether it may still get there
 */
record GroupReply(GroupOutcome outcome, ErrorInfo error) {

  static GroupReply of(GroupOutcome outcome) {
    return new GroupReply(outcome, null);
  }

  static GroupReply failed(ErrorInfo error) {
    return new GroupReply(null, error);
  }

  /** Null when the command was taken. */
  ErrorInfo rejection() {
    if (outcome == null) {
      return error;
    }
    return outcome.accepted() ? null : outcome.error().toInfo(outcome.text());
  }
}
