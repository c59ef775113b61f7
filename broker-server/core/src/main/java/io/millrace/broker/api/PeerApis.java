package io.millrace.broker.api;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.jraft.RaftTransport;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.LeaderAnnouncement;
import io.millrace.protocol.message.LeaderAnnouncementResponse;
import io.millrace.protocol.message.MetadataCommandHeader;
import io.millrace.protocol.message.PeerPingRequest;
import io.millrace.protocol.message.RaftResponseHeader;
import io.millrace.protocol.message.TransferLeaderRequest;
import io.millrace.protocol.message.TransferLeaderResponse;
import io.netty.buffer.ByteBufUtil;
import java.io.IOException;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.IntConsumer;
import java.util.function.IntPredicate;

/**
 * Handles Raft traffic and cluster coordination from authenticated brokers. The connection
 * identifies the sender, and a message that claims to come from another broker is rejected.
 *
 * @param pingListener receives the sender's id and each failure detector ping; must not block
 * @param metadataGenerationListener receives the metadata replica generation that a peer expects
 *     this broker to have
 * @param isRelayed whether a broker can be reached only through another one
 */
public record PeerApis(
    int brokerId,
    RaftTransport raftRequests,
    BiConsumer<Integer, PeerPingRequest> pingListener,
    MetadataService metadata,
    LeaderDirectory leaders,
    IntConsumer metadataGenerationListener,
    LeaderMover mover,
    IntPredicate isRelayed) {

  public void register(Routes routes) {
    routes.add(ApiKind.RAFT, this::raft);
    routes.add(ApiKind.PEER_PING, this::ping);
    routes.add(ApiKind.METADATA_COMMAND, this::metadataCommand);
    routes.add(ApiKind.LEADER_ANNOUNCEMENT, this::leaderAnnouncement);
    routes.add(ApiKind.TRANSFER_LEADER, this::transferLeader);
  }

  private void raft(RequestContext request, Responder responder) {
    RaftResponseHeader header = RaftResponseHeader.getDefaultInstance();
    try {
      raftRequests.handle(
          request.connection().peerBrokerId(),
          request.payload(),
          (payload, last) -> {
            if (last) {
              responder.respond(header, payload);
            } else {
              responder.respondPartially(header, payload);
            }
          });
    } catch (IOException e) {
      throw RequestLimits.malformed("Invalid Raft messages: %s", e.getMessage());
    }
  }

  private void ping(RequestContext request, Responder responder) {
    PeerPingRequest ping = request.header(PeerPingRequest.parser());
    pingListener.accept(request.connection().peerBrokerId(), ping);
    responder.noResponse();
  }

  private void metadataCommand(RequestContext request, Responder responder) {
    MetadataCommandHeader header = request.header(MetadataCommandHeader.parser());
    MetadataCommand command;
    try {
      command = MetadataCommand.parseFrom(ByteBufUtil.getBytes(request.payload()));
    } catch (InvalidProtocolBufferException e) {
      throw RequestLimits.malformed("Invalid metadata command: %s", e.getMessage());
    }
    int author = authorOf(command);
    if (author != 0) {
      checkSender(request, author);
    }
    responder.respondWhenDone(
        metadata
            .submitForwarded(command, Deadlines.millisFor(header.getContext()))
            .thenApply(MetadataResults::toResponse));
  }

  /** Returns the only broker that may send the command, or 0 if any broker may. */
  private static int authorOf(MetadataCommand command) {
    return switch (command.getCommandCase()) {
      case REGISTER_BROKER -> command.getRegisterBroker().getId();
      case REPLICAS_STARTED -> command.getReplicasStarted().getBroker();
      case REPLICAS_REMOVED -> command.getReplicasRemoved().getBroker();
      case REPLICAS_LOST -> command.getReplicasLost().getBroker();
      case ALLOCATE_PRODUCER_IDS -> command.getAllocateProducerIds().getBroker();
      case CLAIM_CHANGES -> command.getClaimChanges().getBroker();
      case REPLICAS_LEFT -> command.getReplicasLeft().getBroker();
      case LOWER_FLOOR -> command.getLowerFloor().getOwn().getReplica().getBroker();
      case PUBLISH_PARTITIONS, REGISTER_OFFSETS, IMPORT_IMAGE, SET_DEMOTED -> 0;
      case CREATE_TOPIC, ALTER_TOPIC, DELETE_TOPIC, UPDATE_GROUP, REMOVE_GROUP, SET_TARGETS -> 0;
      case SET_FEATURE_LEVEL, SET_DRAINING, FORGET_BROKER, LOSS_ACCEPTED, COMMAND_NOT_SET -> 0;
    };
  }

  private void leaderAnnouncement(RequestContext request, Responder responder) {
    LeaderAnnouncement announcement = request.header(LeaderAnnouncement.parser());
    // A relay may speak for a broker that this one cannot hear. Announcements are only hints.
    if (!isRelayed.test(announcement.getBrokerId())) {
      checkSender(request, announcement.getBrokerId());
    }
    leaders.announced(announcement);
    metadataGenerationListener.accept(announcement.getMetadataGeneration());
    responder.respond(LeaderAnnouncementResponse.getDefaultInstance());
  }

  private static void checkSender(RequestContext request, int author) {
    int sender = request.connection().peerBrokerId();
    if (author != sender) {
      throw new RejectedException(
          ErrorCode.REJECTED, "Broker %d cannot act on behalf of broker %d", sender, author);
    }
  }

  private void transferLeader(RequestContext request, Responder responder) {
    TransferLeaderRequest header = request.header(TransferLeaderRequest.parser());
    UUID topicId = Uuids.orNull(header.getTopicId());
    if (topicId == null) {
      throw RequestLimits.malformed(
          "Topic id has %d bytes, expected 16", header.getTopicId().size());
    }
    var partition = new RaftGroupId(topicId, header.getPartition());
    responder.respondWhenDone(
        mover
            .move(new LeaderBalancePlanner.Move(partition, brokerId, header.getToBroker()))
            .<Message>thenApply(
                result ->
                    result.isOk()
                        ? TransferLeaderResponse.getDefaultInstance()
                        : Errors.response(result.toInfo())));
  }
}
