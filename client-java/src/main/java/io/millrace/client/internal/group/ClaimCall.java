package io.millrace.client.internal.group;

import com.google.protobuf.Message;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.network.Api;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.StartPolicy;
import java.util.List;

/** The claim of one partition, sent until it is answered. */
final class ClaimCall extends LeaderCalls.Item {

  final Owned owned;
  private final GroupSession core;
  private final StartPolicy start;
  private final long startOffset;

  ClaimCall(GroupSession core, Owned owned, StartPolicy start, long startOffset) {
    super(owned.partition, owned.id.topicId());
    this.core = core;
    this.owned = owned;
    this.start = start;
    this.startOffset = startOffset;
  }

  @Override
  boolean isWanted() {
    return core.claims().isWanted(owned);
  }

  @Override
  void abandoned() {
    core.claims().abandoned(owned);
  }

  @Override
  void refused(MillraceException failure, long fenceEpoch) {
    core.claims().refused(owned, failure, fenceEpoch);
  }

  private ClaimPartition toWire() {
    return ClaimPartition.newBuilder()
        .setTopicId(owned.id.topicId())
        .setPartition(owned.id.partition())
        .setEpoch(owned.claimEpoch)
        .setStart(start)
        .setStartOffset(startOffset)
        .build();
  }

  /** How claims travel. */
  static final class Transport extends LeaderCalls.Requests<ClaimCall, ClaimResponse, ClaimResult> {
    private final String group;
    private final String member;

    Transport(ClientContext context, String group, String member) {
      super(context, Api.CLAIM);
      this.group = group;
      this.member = member;
    }

    @Override
    Message request(RequestContext requestContext, List<ClaimCall> calls) {
      return ClaimRequest.newBuilder()
          .setContext(requestContext)
          .setGroup(group)
          .setMember(member)
          .addAllPartitions(calls.stream().map(ClaimCall::toWire).toList())
          .build();
    }

    @Override
    List<ClaimResult> results(ClaimResponse answer) {
      return answer.getResultsList();
    }

    @Override
    ErrorInfo error(ClaimResult result) {
      return result.getError();
    }

    @Override
    long fenceEpoch(ClaimResult result) {
      return result.getFenceEpoch();
    }

    @Override
    void taken(ClaimCall call, ClaimResult result) {
      call.core.claims().answered(call.owned, result);
    }
  }
}
