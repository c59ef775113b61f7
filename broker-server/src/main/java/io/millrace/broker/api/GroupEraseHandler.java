package io.millrace.broker.api;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResponse;
import io.millrace.protocol.message.GroupEraseResult;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.netty.util.Timer;
import java.util.List;
import java.util.function.Supplier;

/** Makes partitions forget a group. Answers when that is applied. */
public final class GroupEraseHandler implements RequestHandler {

  private final GroupGate gate;
  private final PartitionAnswers answers;
  private final Supplier<List<LeaderDirectory.Key>> leaderless;

  /**
   * @param leaderless partitions of this broker whose leader it does not know
   */
  public GroupEraseHandler(
      MetadataService metadata,
      PartitionLookup partitions,
      Supplier<List<LeaderDirectory.Key>> leaderless,
      Timer timer,
      RequestLimits limits,
      DeduplicatingErrorLog errors) {
    gate = new GroupGate(metadata, partitions, limits);
    answers = new PartitionAnswers(timer, errors);
    this.leaderless = leaderless;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.GROUP_ERASE;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    GroupEraseRequest header = request.header(GroupEraseRequest.parser());
    gate.check(header.getGroup(), header.getPartitionsCount());
    answers.answer(
        header.getContext(),
        gate.concerned(header.getGroup(), header.getPartitionsList(), leaderless),
        wanted ->
            gate.ask(
                wanted.getTopicId(),
                wanted.getPartition(),
                (partition, done) ->
                    PartitionMessages.erase(
                        partition, header.getGroup(), header.getFenceEpoch(), done),
                error -> failed(wanted, error)),
        GroupEraseHandler::failed,
        results -> GroupEraseResponse.newBuilder().addAllResults(results).build(),
        responder,
        "deletion of group " + header.getGroup());
  }

  private static GroupEraseResult failed(OffsetFetchPartition wanted, ErrorInfo error) {
    return GroupEraseResult.newBuilder()
        .setTopicId(wanted.getTopicId())
        .setPartition(wanted.getPartition())
        .setError(error)
        .build();
  }
}
