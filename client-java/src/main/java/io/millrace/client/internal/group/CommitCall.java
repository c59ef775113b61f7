package io.millrace.client.internal.group;

import com.google.protobuf.Message;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.RequestContext;
import java.util.List;

/** One commit of one partition, sent until it is answered. */
final class CommitCall extends LeaderCalls.Item {

  final Owned owned;
  final ProcessedOffsets processed;
  final boolean release;
  final long sinceNanos = Ticks.now();
  private final boolean rewind;
  private final GroupSession core;

  CommitCall(
      GroupSession core, Owned owned, ProcessedOffsets processed, boolean rewind, boolean release) {
    super(owned.partition, owned.id.topicId());
    this.core = core;
    this.owned = owned;
    this.processed = processed;
    this.rewind = rewind;
    this.release = release;
  }

  @Override
  boolean isWanted() {
    return core.commits().isWanted(this);
  }

  @Override
  void abandoned() {
    core.commits().abandoned(this);
  }

  @Override
  void refused(MillraceException failure, long fenceEpoch) {
    core.commits().refused(this, failure);
  }

  private CommitPartition toWire() {
    CommitPartition.Builder wire =
        CommitPartition.newBuilder()
            .setTopicId(owned.id.topicId())
            .setPartition(owned.id.partition())
            .setClaimEpoch(owned.claimEpoch)
            .setOffset(processed.committed())
            .setRewind(rewind)
            .setRelease(release);
    for (ProcessedRange span : processed.above()) {
      wire.addProcessed(OffsetRange.newBuilder().setFirst(span.first()).setEnd(span.end()));
    }
    return wire.build();
  }

  /** How commits travel. */
  static final class Transport
      extends LeaderCalls.Requests<CommitCall, CommitResponse, CommitResult> {
    private final String group;
    private final String member;

    Transport(ClientContext context, String group, String member) {
      super(context, Api.COMMIT);
      this.group = group;
      this.member = member;
    }

    @Override
    Message request(RequestContext requestContext, List<CommitCall> calls) {
      return CommitRequest.newBuilder()
          .setContext(requestContext)
          .setGroup(group)
          .setMember(member)
          .addAllPartitions(calls.stream().map(CommitCall::toWire).toList())
          .build();
    }

    @Override
    List<CommitResult> results(CommitResponse answer) {
      return answer.getResultsList();
    }

    @Override
    ErrorInfo error(CommitResult result) {
      return result.getError();
    }

    @Override
    long fenceEpoch(CommitResult result) {
      return result.getFenceEpoch();
    }

    @Override
    void taken(CommitCall call, CommitResult result) {
      call.core.commits().stored(call);
    }
  }
}
