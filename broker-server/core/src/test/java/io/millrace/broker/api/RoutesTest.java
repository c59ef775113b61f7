package io.millrace.broker.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.ProducerIds;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.cluster.message.AllocateProducerIds;
import io.millrace.broker.cluster.message.DeleteTopic;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.message.ProducerIdBlock;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.message.ReplicaReport;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.jraft.RaftTransport;
import io.millrace.broker.net.RawClient;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.DeleteTopicResponse;
import io.millrace.protocol.message.InitProducerIdRequest;
import io.millrace.protocol.message.InitProducerIdResponse;
import io.millrace.protocol.message.LeaderAnnouncement;
import io.millrace.protocol.message.LeaderAnnouncementResponse;
import io.millrace.protocol.message.LedPartition;
import io.millrace.protocol.message.MetadataCommandHeader;
import io.millrace.protocol.message.MetadataCommandResponse;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PeerPingRequest;
import io.millrace.protocol.message.RaftHeader;
import io.millrace.protocol.message.RaftResponseHeader;
import io.millrace.protocol.message.TransferLeaderRequest;
import io.millrace.protocol.message.TransferLeaderResponse;
import io.millrace.simulation.platform.SimulatedDisk;
import io.netty.buffer.Unpooled;
import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.channel.embedded.EmbeddedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class RoutesTest {

  private static final DiskSpace DISK_SPACE =
      new DiskSpace(new SimulatedDisk(1), Path.of("/data"), DiskSpace.Limits.withLow(1000));

  private static final UUID TOPIC = new UUID(5, 6);

  private final FakeConnection connection = new FakeConnection();
  private final RecordingResponder responder = new RecordingResponder();
  private final FakeMetadata metadata = new FakeMetadata();
  private final Routes routes = new Routes();

  @BeforeEach
  void registerMetadataApis() {
    new MetadataApis(metadata, () -> true, new ProducerIds(1, metadata), DISK_SPACE, false)
        .register(routes);
  }

  private RecordingResponder handle(ApiKind kind, Message header, byte... payload) {
    EmbeddedChannel decoder = new EmbeddedChannel(new FrameDecoder(() -> 1 << 20));
    decoder.writeInbound(
        Frames.encode(
            UnpooledByteBufAllocator.DEFAULT,
            kind,
            false,
            1,
            header,
            Unpooled.wrappedBuffer(payload)));
    Frame frame = decoder.readInbound();
    try {
      routes.find(kind).handle(new RequestContext(connection, frame, Scope.ALL), responder);
    } finally {
      frame.release();
      decoder.finishAndReleaseAll();
    }
    return responder;
  }

  @Test
  void metadataIsDescribed() {
    ApiKind kind = ApiKind.METADATA;
    handle(kind, MetadataRequest.newBuilder().addTopics("a").addTopics("b").build());
    assertThat(((MetadataResponse) responder.header).getRespondingBroker()).isEqualTo(2);
  }

  @Test
  void tooManyTopicsAreMalformed() {
    ApiKind kind = ApiKind.METADATA;
    MetadataRequest request =
        MetadataRequest.newBuilder().addAllTopics(Collections.nCopies(1001, "t")).build();
    assertThatThrownBy(() -> handle(kind, request))
        .isInstanceOfSatisfying(
            RejectedException.class,
            rejected -> assertThat(rejected.code()).isEqualTo(ErrorCode.MALFORMED_REQUEST))
        .hasMessageEndingWith("Request has 1001 topics, the limit is 1000. Split the request");
  }

  @Test
  void topicRequestsRespondWhenApplied() {
    handle(ApiKind.CREATE_TOPIC, CreateTopicRequest.newBuilder().setName("orders").build());
    assertThat(responder.hasResponded()).isFalse();
    CreateTopicResponse created = CreateTopicResponse.newBuilder().build();
    metadata.created.complete(created);
    assertThat(responder.header).isSameAs(created);

    responder.header = null;
    handle(ApiKind.DELETE_TOPIC, DeleteTopicRequest.getDefaultInstance());
    metadata.deleted.complete(DeleteTopicResponse.getDefaultInstance());
    assertThat(responder.header).isEqualTo(DeleteTopicResponse.getDefaultInstance());
  }

  @Test
  void allocatesOnlyNewProducerIds() {
    metadata.result.complete(
        MetadataResult.newBuilder()
            .setProducerIds(ProducerIdBlock.newBuilder().setFirst(4_000).setCount(1_000))
            .build());
    ApiKind kind = ApiKind.INIT_PRODUCER_ID;
    handle(kind, InitProducerIdRequest.newBuilder().setProducerId(-1).build());
    InitProducerIdResponse response = (InitProducerIdResponse) responder.header;
    assertThat(response.getProducerId()).isEqualTo(4_000);
    assertThat(response.getEpoch()).isZero();
    assertThatThrownBy(
            () -> handle(kind, InitProducerIdRequest.newBuilder().setProducerId(7).build()))
        .hasMessageEndingWith("Cannot renew producer id 7. Send -1 for a new id");
  }

  @Test
  void forwardedCommandKeepsItsDeadline() throws Exception {
    new PeerApis(1, null, null, metadata, null, null, null, broker -> false).register(routes);
    MetadataCommand command =
        MetadataCommand.newBuilder().setDeleteTopic(DeleteTopic.newBuilder().setName("x")).build();
    handle(
        ApiKind.METADATA_COMMAND,
        MetadataCommandHeader.newBuilder()
            .setContext(
                io.millrace.protocol.message.RequestContext.newBuilder().setDeadlineMillis(10_000))
            .build(),
        command.toByteArray());
    assertThat(metadata.submitted).isEqualTo(command);
    assertThat(metadata.timeoutMillis).isEqualTo(9_500);
    MetadataResult result =
        MetadataResult.newBuilder().setIndex(12).setErrorCode(3).setErrorText("why").build();
    metadata.result.complete(result);
    MetadataCommandResponse response = (MetadataCommandResponse) responder.header;
    assertThat(response.getIndex()).isEqualTo(12);
    assertThat(MetadataResult.parseFrom(response.getResult())).isEqualTo(result);
  }

  @Test
  void rejectsCommandForAnotherBroker() {
    new PeerApis(1, null, null, metadata, null, null, null, broker -> false).register(routes);
    connection.acceptPeer(2);
    ApiKind kind = ApiKind.METADATA_COMMAND;
    List<MetadataCommand> ofBroker3 =
        List.of(
            MetadataCommand.newBuilder()
                .setRegisterBroker(RegisterBroker.newBuilder().setId(3))
                .build(),
            MetadataCommand.newBuilder()
                .setReplicasStarted(ReplicaReport.newBuilder().setBroker(3))
                .build(),
            MetadataCommand.newBuilder()
                .setReplicasRemoved(ReplicaReport.newBuilder().setBroker(3))
                .build(),
            MetadataCommand.newBuilder()
                .setAllocateProducerIds(AllocateProducerIds.newBuilder().setBroker(3))
                .build());
    for (MetadataCommand command : ofBroker3) {
      assertThatThrownBy(
              () -> handle(kind, MetadataCommandHeader.getDefaultInstance(), command.toByteArray()))
          .isInstanceOfSatisfying(
              RejectedException.class,
              rejected -> assertThat(rejected.code()).isEqualTo(ErrorCode.REJECTED))
          .hasMessageEndingWith("Broker 2 cannot act on behalf of broker 3");
    }
    assertThat(metadata.submitted).isNull();
    MetadataCommand own =
        MetadataCommand.newBuilder()
            .setRegisterBroker(RegisterBroker.newBuilder().setId(2))
            .build();
    handle(kind, MetadataCommandHeader.getDefaultInstance(), own.toByteArray());
    assertThat(metadata.submitted).isEqualTo(own);
  }

  @Test
  void rejectsUnparsableCommand() {
    new PeerApis(1, null, null, metadata, null, null, null, broker -> false).register(routes);
    assertThatThrownBy(
            () ->
                handle(
                    ApiKind.METADATA_COMMAND,
                    MetadataCommandHeader.getDefaultInstance(),
                    (byte) -1,
                    (byte) -1))
        .isInstanceOf(RejectedException.class)
        .hasMessageStartingWith("MALFORMED_REQUEST: Invalid metadata command: ");
    assertThat(metadata.submitted).isNull();
  }

  @Test
  void rejectsAnnouncementForAnotherBroker() {
    LeaderDirectory leaders = new LeaderDirectory(1);
    AtomicInteger said = new AtomicInteger();
    new PeerApis(1, null, null, metadata, leaders, said::set, null, broker -> false)
        .register(routes);
    ApiKind kind = ApiKind.LEADER_ANNOUNCEMENT;
    connection.acceptPeer(2);
    LeaderAnnouncement announcement =
        LeaderAnnouncement.newBuilder()
            .setBrokerId(2)
            .setMetadataGeneration(7)
            .addLed(
                LedPartition.newBuilder()
                    .setTopicId(Uuids.toBytes(TOPIC))
                    .setPartition(4)
                    .setTerm(9))
            .build();
    handle(kind, announcement);
    assertThat(responder.header).isEqualTo(LeaderAnnouncementResponse.getDefaultInstance());
    assertThat(leaders.leader(TOPIC, 4).broker()).isEqualTo(2);
    assertThat(said).hasValue(7);
    assertThatThrownBy(() -> handle(kind, announcement.toBuilder().setBrokerId(3).build()))
        .hasMessageEndingWith("Broker 2 cannot act on behalf of broker 3");
    assertThat(leaders.leader(TOPIC, 4).broker()).isEqualTo(2);
  }

  @Test
  void pingHasNoResponse() {
    connection.peerBrokerId = 2;
    List<String> heard = new ArrayList<>();
    new PeerApis(
            1,
            null,
            (broker, ping) -> heard.add(broker + " sent " + ping.getSentNanos()),
            metadata,
            null,
            null,
            null,
            broker -> false)
        .register(routes);
    handle(
        ApiKind.PEER_PING,
        PeerPingRequest.newBuilder().setProcessEpoch(1).setSentNanos(77).build());
    assertThat(heard).containsExactly("2 sent 77");
    assertThat(responder.silent).isTrue();
    assertThat(responder.header).isNull();
  }

  @Test
  void reportsLeaderTransferResult() {
    List<LeaderBalancePlanner.Move> moves = new ArrayList<>();
    LeaderMover mover =
        move -> {
          moves.add(move);
          return CompletableFuture.completedFuture(
              moves.size() == 1 ? Status.OK : Failure.rejected("not in sync"));
        };
    new PeerApis(1, null, null, metadata, null, null, mover, broker -> false).register(routes);
    ApiKind kind = ApiKind.TRANSFER_LEADER;
    TransferLeaderRequest request =
        TransferLeaderRequest.newBuilder()
            .setTopicId(Uuids.toBytes(TOPIC))
            .setPartition(4)
            .setToBroker(3)
            .build();
    handle(kind, request);
    assertThat(moves)
        .containsExactly(new LeaderBalancePlanner.Move(new RaftGroupId(TOPIC, 4), 1, 3));
    assertThat(responder.header).isEqualTo(TransferLeaderResponse.getDefaultInstance());
    responder.header = null;
    handle(kind, request);
    BareResponse rejected = (BareResponse) responder.header;
    assertThat(rejected.getContext().getError().getText()).isEqualTo("not in sync");
    assertThatThrownBy(
            () ->
                handle(
                    kind, request.toBuilder().setTopicId(ByteString.copyFromUtf8("abc")).build()))
        .hasMessageEndingWith("Topic id has 3 bytes, expected 16");
  }

  @Test
  void routesRaftMessagesToTheTransport() throws Exception {
    connection.acceptPeer(2);
    try (RaftTransport requests = new RaftTransport(1, broker -> {}, null, null)) {
      new PeerApis(1, requests, null, metadata, null, null, null, broker -> false).register(routes);
      handle(ApiKind.RAFT, RaftHeader.getDefaultInstance(), RawClient.vote("nowhere"));
    }
    assertThat(responder.header).isInstanceOf(RaftResponseHeader.class);
    assertThat(responder.payload.isReadable()).isTrue();
    responder.payload.release();
  }

  @Test
  void failedTaskFailsTheRequest() {
    IOException failure = new IOException("injected");
    responder.execute(
        Runnable::run,
        () -> {
          throw failure;
        });
    assertThat(responder.failure).isSameAs(failure);
  }

  @Test
  void failedFutureFailsTheRequest() {
    MillraceException failure = new MillraceException(ErrorCode.NO_METADATA_LEADER, "no leader");
    metadata.deleted.completeExceptionally(failure);
    handle(ApiKind.DELETE_TOPIC, DeleteTopicRequest.getDefaultInstance());
    assertThat(responder.failure).isSameAs(failure);
  }

  @Test
  void stoppedExecutorReportsShutdown() {
    responder.execute(
        task -> {
          throw new RejectedExecutionException();
        },
        () -> {});
    assertThat(responder.error).isEqualTo(ErrorCode.SHUTTING_DOWN);
  }

  @Test
  void rejectsDuplicateRoute() {
    assertThatThrownBy(() -> routes.add(ApiKind.METADATA, (request, reply) -> {}))
        .hasMessage("METADATA already has a handler");
    assertThat(routes.find(ApiKind.FETCH)).isNull();
  }
}
