package io.millrace.broker.api;

import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.controller.ReassignmentPlanner;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.PartitionEntry;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.cluster.metadata.ReplicaEntry;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.protocol.message.ReassignAction;
import io.millrace.protocol.message.ReassignRequest;
import io.millrace.protocol.message.ReassignResponse;
import io.millrace.protocol.message.ResponseContext;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Plans who shall have the replicas of partitions, sets it, or takes it back. */
public final class ReassignHandler implements RequestHandler {

  private final MetadataService metadata;
  private final DeduplicatingErrorLog errors;

  public ReassignHandler(MetadataService metadata, DeduplicatingErrorLog errors) {
    this.metadata = metadata;
    this.errors = errors;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.REASSIGN;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    ReassignRequest header = request.header(ReassignRequest.parser());
    MetadataState state = metadata.state();
    if (header.getContext().getMetadataIndex() > state.index()) {
      throw new RequestRejectedException(
          ErrorCode.NOT_READY,
          "this broker knows the metadata up to index "
              + state.index()
              + ", you have seen "
              + header.getContext().getMetadataIndex());
    }
    if (header.getAction() == ReassignAction.REASSIGN_PLAN) {
      header.getTopicsList().forEach(topic -> existing(state, topic));
      Map<RaftGroupId, List<Integer>> plan =
          ReassignmentPlanner.even(state, header.getTopicsList());
      responder.respond(answer(state, plan, state.index()));
      return;
    }
    Map<RaftGroupId, List<Integer>> moves = new TreeMap<>();
    for (PartitionMove move : header.getPartitionsList()) {
      moves.put(key(state, move), move.getToList());
    }
    MetadataCommand command;
    if (header.getAction() == ReassignAction.REASSIGN_CANCEL) {
      command = MetadataCommands.cancelTargets(moves.keySet());
    } else {
      command = targets(state, moves);
    }
    FutureAnswers.answer(
        metadata.submit(command, Deadlines.millisFor(header.getContext())),
        result -> toResponse(state, moves, result),
        responder,
        errors,
        "reassignment");
  }

  private static MetadataCommand targets(
      MetadataState state, Map<RaftGroupId, List<Integer>> moves) {
    if (moves.isEmpty()) {
      throw new RequestRejectedException(ErrorCode.REJECTED, "the plan names no partition");
    }
    try {
      return MetadataCommands.setTargets(state, moves);
    } catch (IllegalArgumentException e) {
      throw new RequestRejectedException(ErrorCode.REJECTED, e.getMessage());
    }
  }

  private static TopicEntry existing(MetadataState state, String name) {
    TopicEntry topic = state.topic(name);
    if (topic == null) {
      throw new RequestRejectedException(
          ErrorCode.UNKNOWN_TOPIC, "there is no topic " + name + "; see `topic list`");
    }
    return topic;
  }

  private static RaftGroupId key(MetadataState state, PartitionMove move) {
    TopicEntry topic = existing(state, move.getTopic());
    if (topic.partition(move.getPartition()) == null) {
      throw new RequestRejectedException(
          ErrorCode.UNKNOWN_PARTITION,
          "topic "
              + topic.name()
              + " has partitions 0 to "
              + (topic.partitions().size() - 1)
              + ", not "
              + move.getPartition());
    }
    return new RaftGroupId(topic.id(), move.getPartition());
  }

  private static ReassignResponse toResponse(
      MetadataState before, Map<RaftGroupId, List<Integer>> moves, MetadataResult result) {
    if (MetadataResults.isDone(result)) {
      return answer(before, moves, result.getIndex());
    }
    return ReassignResponse.newBuilder()
        .setContext(ResponseContext.newBuilder().setError(MetadataResults.errorInfo(result)))
        .build();
  }

  private static ReassignResponse answer(
      MetadataState before, Map<RaftGroupId, List<Integer>> moves, long index) {
    ReassignResponse.Builder answer =
        ReassignResponse.newBuilder()
            .setContext(ResponseContext.newBuilder().setMetadataIndex(index));
    moves.forEach(
        (key, to) -> {
          PartitionEntry partition = before.group(key);
          answer.addPartitions(
              PartitionMove.newBuilder()
                  .setTopic(before.topic(key.topicId()).name())
                  .setPartition(key.partition())
                  .addAllFrom(partition.voters().stream().map(ReplicaEntry::broker).toList())
                  .addAllTo(to));
        });
    return answer.build();
  }
}
