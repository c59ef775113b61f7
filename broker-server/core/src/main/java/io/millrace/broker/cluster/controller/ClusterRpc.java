package io.millrace.broker.cluster.controller;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.cluster.LeaderAnnouncer;
import io.millrace.broker.cluster.MetadataForwarder;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.LeaderAnnouncement;
import io.millrace.protocol.message.MetadataCommandHeader;
import io.millrace.protocol.message.MetadataCommandResponse;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.TransferLeaderRequest;
import io.millrace.protocol.message.TransferLeaderResponse;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The broker-to-broker requests used for cluster management. Thread-safe and non-blocking. */
public final class ClusterRpc implements MetadataForwarder, LeaderAnnouncer.Sender, LeaderMover {

  private static final long ANNOUNCEMENT_TIMEOUT_MILLIS = 2000;
  private static final long TRANSFER_TIMEOUT_MILLIS = 5000;

  private final PeerNetwork network;
  private final Function<LeaderBalancePlanner.Move, CompletableFuture<LeaderMover.Result>>
      localMove;

  /**
   * Creates a client.
   *
   * @param localMove transfers a leadership held by this broker
   */
  public ClusterRpc(
      PeerNetwork network,
      Function<LeaderBalancePlanner.Move, CompletableFuture<LeaderMover.Result>> localMove) {
    this.network = network;
    this.localMove = localMove;
  }

  @Override
  public CompletableFuture<MetadataResult> forward(
      int leaderBrokerId, MetadataCommand command, long timeoutMillis) {
    MetadataCommandHeader header =
        MetadataCommandHeader.newBuilder()
            .setContext(RequestContext.newBuilder().setDeadlineMillis(timeoutMillis))
            .build();
    return request(
            leaderBrokerId,
            ApiKind.METADATA_COMMAND,
            header,
            Unpooled.wrappedBuffer(command.toByteArray()),
            MetadataCommandResponse.parser(),
            timeoutMillis)
        .thenApply(ClusterRpc::toResult);
  }

  private static MetadataResult toResult(MetadataCommandResponse response) {
    if (response.getContext().hasError()) {
      throw Errors.exception(response.getContext().getError());
    }
    try {
      return MetadataResult.parseFrom(response.getResult());
    } catch (InvalidProtocolBufferException e) {
      throw new CompletionException(e);
    }
  }

  @Override
  public void send(int brokerId, LeaderAnnouncement announcement) {
    // Announcements are repeated, so a failure can be ignored.
    new PeerClient(network)
        .callOrRelay(
            brokerId, ApiKind.LEADER_ANNOUNCEMENT, announcement, null, ANNOUNCEMENT_TIMEOUT_MILLIS)
        .whenComplete(FatalErrorHandler::reportIfError);
  }

  @Override
  public CompletableFuture<Result> move(LeaderBalancePlanner.Move move) {
    if (move.from() == network.identity().brokerId()) {
      return localMove.apply(move);
    }
    TransferLeaderRequest header =
        TransferLeaderRequest.newBuilder()
            .setTopicId(Uuids.toBytes(move.key().topicId()))
            .setPartition(move.key().partition())
            .setToBroker(move.to())
            .build();
    return request(
            move.from(),
            ApiKind.TRANSFER_LEADER,
            header,
            null,
            TransferLeaderResponse.parser(),
            TRANSFER_TIMEOUT_MILLIS)
        .thenApply(
            response ->
                response.getContext().hasError()
                    ? new Result(false, response.getContext().getError().getText())
                    : new Result(true, ""));
  }

  private <M extends Message> CompletableFuture<M> request(
      int brokerId,
      ApiKind kind,
      Message header,
      @Nullable ByteBuf payload,
      Parser<M> parser,
      long timeout) {
    return new PeerClient(network)
        .call(brokerId, PeerChannel.PEER_CONTROL, kind, header, payload, parser, timeout)
        .thenApply(PeerClient.Response::header);
  }
}
