package io.millrace.broker.api;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.ErrorInfo;
import io.netty.util.Timer;

/** Stores what groups have processed. Answers when every commit is applied. */
public final class CommitHandler implements RequestHandler {

  private final GroupGate gate;
  private final PartitionAnswers answers;

  public CommitHandler(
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
    return ApiKind.COMMIT;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    CommitRequest header = request.header(CommitRequest.parser());
    gate.check(header.getGroup(), header.getPartitionsCount());
    answers.answer(
        header.getContext(),
        header.getPartitionsList(),
        wanted ->
            gate.ask(
                wanted.getTopicId(),
                wanted.getPartition(),
                (partition, done) ->
                    PartitionMessages.commit(partition, header.getGroup(), wanted, done),
                error -> failed(wanted, error)),
        CommitHandler::failed,
        results -> CommitResponse.newBuilder().addAllResults(results).build(),
        responder,
        "commit of group " + header.getGroup());
  }

  private static CommitResult failed(CommitPartition wanted, ErrorInfo error) {
    return CommitResult.newBuilder()
        .setTopicId(wanted.getTopicId())
        .setPartition(wanted.getPartition())
        .setError(error)
        .build();
  }
}
