package io.millrace.broker.partition;

import io.millrace.broker.state.GroupOutcome;
import org.jspecify.annotations.Nullable;

/**
 * The result of a claim, an offset commit or a group deletion.
 *
 * @param error null if the command was accepted
 * @param outcome the command's effect, or null if it is not known to have reached the log
 */
public record GroupReply(@Nullable PartitionError error, @Nullable GroupOutcome outcome) {

  static GroupReply of(GroupOutcome outcome) {
    return new GroupReply(
        outcome.accepted() ? null : new PartitionError(outcome.error(), outcome.text()), outcome);
  }

  static GroupReply failed(PartitionError error) {
    return new GroupReply(error, null);
  }
}
