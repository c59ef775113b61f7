package io.millrace.broker.cluster.controller;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.LeaderAnnouncer;
import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.LeaderAnnouncement;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.TransferLeaderRequest;
import io.netty.buffer.ByteBuf;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The broker-to-broker requests used for cluster management. Thread-safe and non-blocking.
 *
 * @param localMover transfers a leadership held by this broker
 */
public record ClusterRpc(PeerNetwork network, LeaderMover localMover)
    implements LeaderCaller.Transport, LeaderAnnouncer.Sender, LeaderMover {

  private static final long ANNOUNCEMENT_TIMEOUT_MILLIS = 2000;
  private static final long TRANSFER_TIMEOUT_MILLIS = 5000;

  @Override
  public void send(int brokerId, LeaderAnnouncement announcement) {
    // Announcements are repeated, so a failure can be ignored.
    new PeerClient(network)
        .callOrRelay(
            brokerId, ApiKind.LEADER_ANNOUNCEMENT, announcement, null, ANNOUNCEMENT_TIMEOUT_MILLIS)
        .whenComplete(FatalErrorHandler::reportIfError);
  }

  @Override
  public CompletableFuture<Status> move(LeaderBalancePlanner.Move move) {
    if (move.from() == network.identity().brokerId()) {
      return localMover.move(move);
    }
    TransferLeaderRequest header =
        TransferLeaderRequest.newBuilder()
            .setTopicId(Uuids.toBytes(move.key().topicId()))
            .setPartition(move.key().partition())
            .setToBroker(move.to())
            .build();
    return send(move.from(), ApiKind.TRANSFER_LEADER, header, null, TRANSFER_TIMEOUT_MILLIS)
        .thenApply(response -> Status.of(Errors.of(response)));
  }

  /**
   * Uses the control connection, and no relay: a broker accepts some commands only from their
   * author.
   */
  @Override
  public CompletableFuture<Message> send(
      int brokerId, ApiKind kind, Message header, @Nullable ByteBuf payload, long timeoutMillis) {
    return new PeerClient(network)
        .call(
            brokerId,
            PeerChannel.PEER_CONTROL,
            kind,
            header,
            payload,
            kind.response(),
            timeoutMillis)
        .thenApply(PeerClient.Response::header);
  }
}
