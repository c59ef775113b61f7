package io.millrace.client.internal.group;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.AssignedPartition.State;
import io.millrace.client.internal.metadata.GroupFormats;
import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.StartPolicy;
import io.millrace.protocol.topic.ProcessedRanges;
import java.util.ArrayList;
import java.util.List;

/**
 * Claims assigned partitions at their leaders. A claim fences the previous owner and returns the
 * group's committed progress, so it precedes every fetch and commit. Guarded by the session lock.
 */
final class Claims {

  private final GroupSession session;
  private final PartitionCall.Format<ClaimPartition, ?, ClaimResult> format;

  Claims(GroupSession session) {
    this.session = session;
    this.format =
        GroupFormats.claim(
            session.config.group(),
            session.memberId,
            // Fencing is treated as a result, because the coordinator needs the epoch in it.
            result -> isFenced(result) ? ErrorInfo.getDefaultInstance() : result.getError());
  }

  private static boolean isFenced(ClaimResult result) {
    return ErrorCode.of(result.getError().getCode()) == ErrorCode.CLAIM_FENCED;
  }

  void start(AssignedPartition partition) {
    if (partition.state != State.CLAIMING) {
      return;
    }
    OffsetSpec start = session.config.start();
    if (partition.assignment.fromStart() || start instanceof OffsetSpec.Earliest) {
      send(partition, StartPolicy.START_EARLIEST, 0);
    } else if (start instanceof OffsetSpec.Latest) {
      send(partition, StartPolicy.START_LATEST, 0);
    } else {
      session.lock.defer(() -> lookUpStart(partition, start));
    }
  }

  private void lookUpStart(AssignedPartition partition, OffsetSpec start) {
    ClientContext context = session.context;
    context
        .offsets()
        .lookUp(List.of(partition.name), start, context.newDeadline())
        .thenApply(offsets -> requireNonNull(offsets.get(partition.name)).offset())
        .whenComplete(
            (offset, error) -> session.schedule(() -> onLookUp(partition, offset, error), 0));
  }

  private void onLookUp(AssignedPartition partition, Long offset, Throwable failure) {
    if (failure == null) {
      send(partition, StartPolicy.START_OFFSET, offset);
    } else if (Futures.unwrap(failure) instanceof MillraceException e && !GroupErrors.isFatal(e)) {
      partition.rejection = e.getMessage();
      session.schedule(() -> start(partition), SessionCall.REJECTED_RETRY_NANOS);
    } else {
      session.fail(Futures.unwrap(failure));
    }
  }

  private void send(AssignedPartition partition, StartPolicy start, long startOffset) {
    var claim =
        ClaimPartition.newBuilder()
            .setTopicId(partition.topicId())
            .setPartition(partition.name.partition())
            .setEpoch(partition.assignment.claimEpoch())
            .setStart(start)
            .setStartOffset(startOffset);
    new ClaimCall(partition, claim.build(), new ArrayList<>()).submit();
  }

  /** Repeats the claim, which is idempotent, until it has read all processed ranges. */
  private final class ClaimCall extends SessionCall<ClaimPartition, ClaimResult> {
    private final ClaimPartition entry;
    private final List<ProcessedRange> ranges;

    ClaimCall(
        AssignedPartition partition, ClaimPartition entry, List<ProcessedRange> earlierRanges) {
      super(format, session, partition);
      this.entry = entry;
      this.ranges = earlierRanges;
    }

    @Override
    protected ClaimPartition entry(ByteString topicId) {
      return entry;
    }

    @Override
    protected boolean isWanted() {
      // A claim that was granted must finish, so that it can be released.
      return session.lock.get(
          () ->
              target.state == State.CLAIMING
                  || (target.state == State.RELEASING && !ranges.isEmpty()));
    }

    @Override
    void succeeded(ClaimResult result) {
      if (isFenced(result)) {
        session.onClaimFenced(target, result.getFenceEpoch());
        return;
      }
      result
          .getProcessedList()
          .forEach(range -> ranges.add(new ProcessedRange(range.getFirst(), range.getEnd())));
      if (result.getProcessedCount() == ProcessedRanges.MAX_PER_MESSAGE) {
        long from = ranges.get(ranges.size() - 1).end();
        new ClaimCall(target, entry.toBuilder().setProcessedFrom(from).build(), ranges).submit();
      } else {
        session.onClaimed(target, result, ranges);
      }
    }

    @Override
    void rejected(MillraceException error) {
      if (target.state == State.RELEASING) {
        session.lose(target, error.getMessage());
      } else {
        session.schedule(() -> start(target), REJECTED_RETRY_NANOS);
      }
    }
  }
}
