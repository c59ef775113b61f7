package io.millrace.broker.admin;

import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.RequestLimits;
import io.millrace.broker.api.Responder;
import io.millrace.broker.api.Routes;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.controller.ReassignmentPlanner;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.DecommissionRequest;
import io.millrace.protocol.message.DecommissionResponse;
import io.millrace.protocol.message.DemoteRequest;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.protocol.message.ReassignAction;
import io.millrace.protocol.message.ReassignRequest;
import io.millrace.protocol.message.ReassignResponse;
import io.millrace.protocol.message.ResponseContext;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/**
 * Handles the operator requests that move replicas or leaders between brokers. They only change the
 * target in the metadata. The leader of each Raft group then changes its members.
 */
public record ReassignmentApis(MetadataService metadata) {

  public void register(Routes routes) {
    routes.add(ApiKind.DECOMMISSION, this::decommission);
    routes.add(ApiKind.REASSIGN, this::reassign);
    routes.add(ApiKind.DEMOTE, this::demote);
  }

  private void demote(RequestContext request, Responder responder) {
    DemoteRequest header = request.header(DemoteRequest.parser());
    if (metadata.state().featureLevel() < MetadataState.DEMOTION_FEATURE_LEVEL) {
      throw new RejectedException(
          ErrorCode.NOT_READY, "Some brokers cannot be demoted yet. Finish the upgrade first");
    }
    var command = MetadataCommands.setDemoted(header.getBroker(), header.getDemoted());
    responder.respondWhenDone(
        submit(command, Deadlines.millisFor(header.getContext()))
            .thenApply(context -> BareResponse.newBuilder().setContext(context).build()));
  }

  private void decommission(RequestContext request, Responder responder) {
    DecommissionRequest header = request.header(DecommissionRequest.parser());
    MetadataCommand command =
        switch (header.getAction()) {
          case DECOMMISSION_BEGIN -> MetadataCommands.setDraining(header.getBroker(), true);
          case DECOMMISSION_CANCEL -> MetadataCommands.setDraining(header.getBroker(), false);
          case DECOMMISSION_FORGET -> MetadataCommands.forgetBroker(header.getBroker());
          case UNRECOGNIZED -> throw RequestLimits.unknownAction(header.getActionValue());
        };
    responder.respondWhenDone(
        submit(command, Deadlines.millisFor(header.getContext()))
            .thenApply(context -> DecommissionResponse.newBuilder().setContext(context).build()));
  }

  private void reassign(RequestContext request, Responder responder) {
    ReassignRequest header = request.header(ReassignRequest.parser());
    MetadataState state = metadata.state();
    long required = header.getContext().getMetadataIndex();
    if (state.index() < required) {
      throw new RejectedException(
          ErrorCode.NOT_READY, "Metadata is at index %d, required %d", state.index(), required);
    }
    if (header.getAction() == ReassignAction.REASSIGN_PLAN) {
      header.getTopicsList().forEach(topic -> requireTopic(state, topic));
      Map<RaftGroupId, List<Integer>> plan =
          ReassignmentPlanner.even(state, header.getTopicsList());
      responder.respond(
          reassignResponse(
              state, plan, ResponseContext.newBuilder().setMetadataIndex(state.index())));
      return;
    }
    Map<RaftGroupId, List<Integer>> moves = new TreeMap<>();
    for (PartitionMove move : header.getPartitionsList()) {
      moves.put(requirePartition(state, move), move.getToList());
    }
    MetadataCommand command =
        switch (header.getAction()) {
          case REASSIGN_APPLY -> setTargets(state, moves);
          case REASSIGN_CANCEL -> MetadataCommands.cancelTargets(moves.keySet());
          default -> throw RequestLimits.unknownAction(header.getActionValue());
        };
    responder.respondWhenDone(
        submit(command, Deadlines.millisFor(header.getContext()))
            .thenApply(context -> reassignResponse(state, moves, context)));
  }

  private CompletableFuture<ResponseContext.Builder> submit(
      MetadataCommand command, long timeoutMillis) {
    return metadata.submit(command, timeoutMillis).thenApply(MetadataResults::toContext);
  }

  private static MetadataCommand setTargets(
      MetadataState state, Map<RaftGroupId, List<Integer>> moves) {
    if (moves.isEmpty()) {
      throw new RejectedException(ErrorCode.REJECTED, "The plan contains no partitions");
    }
    try {
      return MetadataCommands.setTargets(state, moves);
    } catch (IllegalArgumentException e) {
      throw new RejectedException(ErrorCode.REJECTED, String.valueOf(e.getMessage()));
    }
  }

  private static TopicEntry requireTopic(MetadataState state, String name) {
    TopicEntry topic = state.topic(name);
    if (topic == null) {
      throw new RejectedException(ErrorCode.UNKNOWN_TOPIC, "Topic %s does not exist", name);
    }
    return topic;
  }

  private static RaftGroupId requirePartition(MetadataState state, PartitionMove move) {
    TopicEntry topic = requireTopic(state, move.getTopic());
    if (topic.partition(move.getPartition()) == null) {
      throw new RejectedException(
          ErrorCode.UNKNOWN_PARTITION,
          "Topic %s has partitions 0 to %d, not %d",
          topic.name(),
          topic.partitions().size() - 1,
          move.getPartition());
    }
    return new RaftGroupId(topic.id(), move.getPartition());
  }

  private static ReassignResponse reassignResponse(
      MetadataState before,
      Map<RaftGroupId, List<Integer>> moves,
      ResponseContext.Builder context) {
    ReassignResponse.Builder response = ReassignResponse.newBuilder().setContext(context);
    for (RaftGroupId key : moves.keySet()) {
      response.addPartitions(
          PartitionMove.newBuilder()
              .setTopic(before.existingTopic(key.topicId()).name())
              .setPartition(key.partition())
              .addAllFrom(before.existingRaftGroup(key).voterBrokers())
              .addAllTo(moves.get(key)));
    }
    return response.build();
  }
}
