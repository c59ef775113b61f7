package io.millrace.broker.partition.offsets;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.state.GroupOutcome;
import org.jspecify.annotations.Nullable;

/**
 * The result of a claim, an offset commit or a group deletion.
 *
 * @param status OK if the command was accepted
 * @param outcome the command's effect, or null if it is not known to have reached the log
 */
public record GroupReply(Status status, @Nullable GroupOutcome outcome) {

  static GroupReply of(GroupOutcome outcome) {
    return new GroupReply(
        outcome.accepted() ? Status.OK : new Failure(outcome.error(), outcome.text()), outcome);
  }

  static GroupReply failed(Failure error) {
    return new GroupReply(error, null);
  }
}
