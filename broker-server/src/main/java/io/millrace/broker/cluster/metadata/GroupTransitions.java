package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.metadata.MetadataState.Step;
import io.millrace.broker.cluster.metadata.group.RemoveGroup;
import io.millrace.broker.cluster.metadata.group.UpdateGroup;
import io.millrace.common.ErrorCode;

/** What commands about consumer groups do to a {@link MetadataState}. */
final class GroupTransitions {

  private GroupTransitions() {}

  static Step update(MetadataState state, long index, UpdateGroup command) {
    ConsumerGroupEntry present = state.groups().get(command.getGroup());
    ConsumerGroupEntry next = ConsumerGroupEntry.apply(present, index, command);
    return next == null
        ? outdated(state, index, command.getGroup(), command.getExpectedEpoch(), present)
        : new Step(
            state.changed(index, draft -> draft.groups.put(next.name(), next)),
            MetadataResults.done(index));
  }

  static Step remove(MetadataState state, long index, RemoveGroup command) {
    ConsumerGroupEntry present = state.groups().get(command.getGroup());
    if (command.getExpectedEpoch() != (present == null ? 0 : present.epoch())) {
      return outdated(state, index, command.getGroup(), command.getExpectedEpoch(), present);
    }
    return new Step(
        state.changed(index, draft -> draft.groups.remove(command.getGroup())),
        MetadataResults.done(index));
  }

  private static Step outdated(
      MetadataState state, long index, String group, long expected, ConsumerGroupEntry present) {
    return MetadataTransitions.refused(
        state,
        index,
        ErrorCode.REJECTED,
        "group "
            + group
            + " is at epoch "
            + (present == null ? 0 : present.epoch())
            + ", not at "
            + expected
            + " any more");
  }
}
