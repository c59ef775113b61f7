package io.millrace.broker.api;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.ErrorInfo;
import io.netty.util.Timer;

/** Makes members the owners of partitions. Answers when every claim is applied. */
public final class ClaimHandler implements RequestHandler {

  private final GroupGate gate;
  private final PartitionAnswers answers;

  public ClaimHandler(
      MetadataService metadata,
      PartitionLookup partitions,
      Timer timer,
      RequestLimits limits,
      DeduplicatingErrorLog errors) {
    gate = new GroupGate(metadata, partitions, limits);
    answers = new PartitionAnswers(timer, errors);
  }

  @Override
  public ApiKind kind() {
    return ApiKind.CLAIM;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    ClaimRequest header = request.header(ClaimRequest.parser());
    gate.check(header.getGroup(), header.getPartitionsCount());
    answers.answer(
        header.getContext(),
        header.getPartitionsList(),
        wanted ->
            gate.ask(
                wanted.getTopicId(),
                wanted.getPartition(),
                (partition, done) ->
                    PartitionMessages.claim(
                        partition, header.getGroup(), header.getMember(), wanted, done),
                error -> failed(wanted, error)),
        ClaimHandler::failed,
        results -> ClaimResponse.newBuilder().addAllResults(results).build(),
        responder,
        "claim of group " + header.getGroup());
  }

  private static ClaimResult failed(ClaimPartition wanted, ErrorInfo error) {
    return ClaimResult.newBuilder()
        .setTopicId(wanted.getTopicId())
        .setPartition(wanted.getPartition())
        .setError(error)
        .build();
  }
}
