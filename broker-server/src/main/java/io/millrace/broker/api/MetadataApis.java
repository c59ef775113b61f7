package io.millrace.broker.api;

import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.ProducerIds;
import io.millrace.broker.cluster.controller.ReassignmentPlanner;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.cluster.metadata.ReplicaEntry;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.io.DiskSpace;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DecommissionRequest;
import io.millrace.protocol.message.DecommissionResponse;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.InitProducerIdRequest;
import io.millrace.protocol.message.InitProducerIdResponse;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.protocol.message.ReassignAction;
import io.millrace.protocol.message.ReassignRequest;
import io.millrace.protocol.message.ReassignResponse;
import io.millrace.protocol.message.ResponseContext;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;

/**
 * Handles client requests that read or change cluster metadata. Any broker accepts a change and
 * forwards it to the metadata leader.
 *
 * @param caughtUp whether the local metadata has caught up with the leader since startup
 */
public record MetadataApis(
    MetadataService metadata,
    BooleanSupplier caughtUp,
    ProducerIds producerIds,
    DiskSpace diskSpace,
    RequestLimits limits) {

  private static final long NEW_PRODUCER_ID = -1;

  public void register(Routes routes) {
    routes.add(ApiKind.METADATA, this::describe);
    routes.add(ApiKind.INIT_PRODUCER_ID, this::initProducerId);
    routes.add(ApiKind.CREATE_TOPIC, this::createTopic);
    routes.add(ApiKind.ALTER_TOPIC, this::alterTopic);
    routes.add(ApiKind.DELETE_TOPIC, this::deleteTopic);
    routes.add(ApiKind.DECOMMISSION, this::decommission);
    routes.add(ApiKind.REASSIGN, this::reassign);
  }

  private void describe(RequestContext request, Responder responder) {
    MetadataRequest header = request.header(MetadataRequest.parser());
    limits.checkTopics(header.getTopicsCount());
    if (!header.getBrokersOnly() && !caughtUp.getAsBoolean()) {
      // Stale metadata would report topics that were created during the downtime as unknown.
      responder.fail(ErrorCode.NOT_READY, "The broker has not reached the metadata leader yet");
      return;
    }
    var response = metadata.describe(header).toBuilder();
    if (request.connection().isForwarded()) {
      response.getBrokersBuilderList().forEach(broker -> broker.setHost("127.0.0.1"));
    }
    responder.respond(response.build());
  }

  private void initProducerId(RequestContext request, Responder responder) {
    long requested = request.header(InitProducerIdRequest.parser()).getProducerId();
    if (requested != NEW_PRODUCER_ID) {
      throw new RequestRejectedException(
          ErrorCode.REJECTED, "Cannot renew producer id %d. Send -1 for a new id", requested);
    }
    responder.respondWhenDone(
        producerIds
            .next()
            .thenApply(request.scope()::assignProducerId)
            .thenApply(id -> InitProducerIdResponse.newBuilder().setProducerId(id).build()));
  }

  private void createTopic(RequestContext request, Responder responder) {
    responder.respondWhenDone(createTopic(request.header(CreateTopicRequest.parser())));
  }

  /** Creates a topic, or throws {@link RequestRejectedException} if disk space is low. */
  public CompletableFuture<CreateTopicResponse> createTopic(CreateTopicRequest header) {
    // A consumer group creates its dead-letter topic on first use, and is stuck until it has one.
    if (!DeadLetterNames.isDeadLetterTopic(header.getName()) || !diskSpace.admitsDeadLetters(0)) {
      checkDiskSpace(header.getName());
    }
    return metadata.createTopic(header);
  }

  /** Throws {@link RequestRejectedException} if disk space is too low for a new topic. */
  public void checkDiskSpace(String topic) {
    if (diskSpace.level() != DiskSpace.Level.NORMAL) {
      throw new RequestRejectedException(
          ErrorCode.DISK_FULL,
          "Cannot create topic %s: %d bytes are free and disk.low.bytes is %d. Free up disk space",
          topic,
          diskSpace.freeBytes(),
          diskSpace.limits().lowBytes());
    }
  }

  private void alterTopic(RequestContext request, Responder responder) {
    responder.respondWhenDone(metadata.alterTopic(request.header(AlterTopicRequest.parser())));
  }

  private void deleteTopic(RequestContext request, Responder responder) {
    responder.respondWhenDone(metadata.deleteTopic(request.header(DeleteTopicRequest.parser())));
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
      throw new RequestRejectedException(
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
      throw new RequestRejectedException(ErrorCode.REJECTED, "The plan contains no partitions");
    }
    try {
      return MetadataCommands.setTargets(state, moves);
    } catch (IllegalArgumentException e) {
      throw new RequestRejectedException(ErrorCode.REJECTED, e.getMessage());
    }
  }

  private static TopicEntry requireTopic(MetadataState state, String name) {
    TopicEntry topic = state.topic(name);
    if (topic == null) {
      throw new RequestRejectedException(ErrorCode.UNKNOWN_TOPIC, "Topic %s does not exist", name);
    }
    return topic;
  }

  private static RaftGroupId requirePartition(MetadataState state, PartitionMove move) {
    TopicEntry topic = requireTopic(state, move.getTopic());
    if (topic.partition(move.getPartition()) == null) {
      throw new RequestRejectedException(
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
              .setTopic(before.topic(key.topicId()).name())
              .setPartition(key.partition())
              .addAllFrom(before.group(key).voters().stream().map(ReplicaEntry::broker).toList())
              .addAllTo(moves.get(key)));
    }
    return response.build();
  }
}
