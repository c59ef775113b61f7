package io.millrace.broker.api;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.partition.PartitionId;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.TransferLeaderRequest;
import io.millrace.protocol.message.TransferLeaderResponse;
import java.util.UUID;

/** Another broker asks this one to hand over the leadership of a partition. */
public final class TransferLeaderHandler implements RequestHandler {

  private final int brokerId;
  private final LeaderMover transfers;
  private final DeduplicatingErrorLog errors;

  /**
   * @param transfers moves leaders of this broker
   */
  public TransferLeaderHandler(int brokerId, LeaderMover transfers, DeduplicatingErrorLog errors) {
    this.brokerId = brokerId;
    this.transfers = transfers;
    this.errors = errors;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.TRANSFER_LEADER;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    TransferLeaderRequest header = request.header(TransferLeaderRequest.parser());
    UUID topicId = PartitionId.fromBytes(header.getTopicId());
    if (topicId == null) {
      throw RequestLimits.malformed(
          "a topic id has 16 bytes, this one " + header.getTopicId().size());
    }
    LeaderBalancePlanner.Move move =
        new LeaderBalancePlanner.Move(
            new LeaderDirectory.Key(topicId, header.getPartition()),
            brokerId,
            header.getToBroker());
    FutureAnswers.answer(
        transfers.move(move),
        TransferLeaderHandler::toResponse,
        responder,
        errors,
        "transfer of leadership");
  }

  private static TransferLeaderResponse toResponse(LeaderMover.Result answer) {
    return answer.started()
        ? TransferLeaderResponse.getDefaultInstance()
        : TransferLeaderResponse.newBuilder()
            .setContext(
                ResponseContext.newBuilder()
                    .setError(Errors.info(ErrorCode.REJECTED, answer.reason())))
            .build();
  }
}
