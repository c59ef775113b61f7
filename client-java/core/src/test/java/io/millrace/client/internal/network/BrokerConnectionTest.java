package io.millrace.client.internal.network;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.Message;
import io.millrace.client.ClientConfig;
import io.millrace.client.Records;
import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.PeerPingRequest;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.RestoreRequest;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.embedded.EmbeddedChannel;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests a connection over an embedded channel with manually driven timers. */
class BrokerConnectionTest {

  private static final int PART_BYTES = 1_000;

  private final EmbeddedChannel channel = new EmbeddedChannel();
  private final BrokerConnection connection =
      new BrokerConnection(
          new BrokerAddress("localhost", 1),
          Records.settings(ClientConfig.of("localhost:1")),
          new Handshake(),
          new FakeConnector(channel),
          channel.eventLoop(),
          new FatalErrorHandler(error -> this.outcomes.add("fatal " + error)),
          () -> {});

  /** Request results in completion order. */
  private final List<String> outcomes = new ArrayList<>();

  private int correlation;
  private long deadlineNanos = Ticks.NEVER;

  @BeforeEach
  void connect() {
    connection.open();
    channel.runPendingTasks();
    HelloResponse hello =
        HelloResponse.newBuilder()
            .setClusterId("c")
            .setBrokerId(1)
            .setMinVersion(1)
            .setMaxVersion(1)
            .build();
    channel.writeInbound(responseFrame(Api.HELLO, ++correlation, hello, 0));
    assertThat(connection.isReady()).isTrue();
  }

  @AfterEach
  void close() {
    channel.finishAndReleaseAll();
  }

  static ByteBuf responseFrame(Api<?> api, int correlation, Message header, int payloadBytes) {
    ByteBuf frame =
        Frames.encode(
            Unpooled.buffer().alloc(),
            api.kind(),
            true,
            correlation,
            header,
            Unpooled.wrappedBuffer(new byte[payloadBytes]));
    try {
      return Unpooled.copiedBuffer(frame);
    } finally {
      frame.release();
    }
  }

  private int fetch(String name, long timeoutMillis) {
    return send(Api.FETCH, FetchRequest.getDefaultInstance(), name, timeoutMillis);
  }

  private <R extends Message> int send(
      Api<R> api, Message request, String name, long timeoutMillis) {
    ResponseHandler<R> response =
        new ResponseHandler<>() {
          @Override
          public void onResponse(R response, ByteBuf payload) {
            outcomes.add(name + " succeeded");
          }

          @Override
          public void onFailure(MillraceException failure) {
            outcomes.add(name + " " + failure.code());
          }

          @Override
          public long deadlineNanos() {
            return deadlineNanos;
          }
        };
    connection.send(new PendingRequest<>(api, request, null, timeoutMillis, 0, response));
    channel.runPendingTasks();
    return ++correlation;
  }

  private static ByteBuf large(int correlation) {
    return responseFrame(
        Api.FETCH, correlation, FetchResponse.getDefaultInstance(), 4 * PART_BYTES);
  }

  @Test
  void onlyTransfersOutliveTimeoutOnSlowNetwork() {
    ByteBuf first = large(fetch("first", 60_000));
    ByteBuf second = large(fetch("second", 60_000));
    send(Api.METADATA, MetadataRequest.getDefaultInstance(), "other", 60_000);
    await().until(() -> connection.isSilent(TimeUnit.MILLISECONDS.toNanos(300)));
    channel.freezeTime();
    for (int i = 0; i < 3; i++) {
      channel.writeInbound(first.readRetainedSlice(PART_BYTES));
      channel.advanceTimeBy(61, TimeUnit.SECONDS);
      channel.runPendingTasks();
    }
    assertThat(outcomes).containsExactly("other " + ErrorCode.REQUEST_TIMEOUT);
    channel.writeInbound(first, second);
    assertThat(outcomes).endsWith("first succeeded", "second succeeded");
    assertThat(channel.isOpen()).isTrue();
  }

  @Test
  void backupThatWaitedBehindASlowResponseDoesNotTimeOut() {
    ByteBuf slow = large(fetch("slow", 60_000));
    send(Api.BACKUP, BackupRequest.getDefaultInstance(), "next", 60_000);
    await().until(() -> connection.isSilent(TimeUnit.MILLISECONDS.toNanos(300)));
    channel.writeInbound(slow.readRetainedSlice(PART_BYTES));
    channel.writeInbound(slow);

    channel.advanceTimeBy(61, TimeUnit.SECONDS);
    channel.runPendingTasks();

    assertThat(outcomes).containsExactly("slow succeeded");
  }

  @Test
  void restoreDoesNotTimeOutWhileASlowDiskStoresItsEarlierUploads() {
    int first = send(Api.RESTORE, RestoreRequest.getDefaultInstance(), "first", 60_000);
    send(Api.RESTORE, RestoreRequest.getDefaultInstance(), "second", 60_000);
    channel.writeInbound(responseFrame(Api.RESTORE, first, BareResponse.getDefaultInstance(), 0));

    channel.advanceTimeBy(61, TimeUnit.SECONDS);
    channel.runPendingTasks();

    assertThat(outcomes).containsExactly("first succeeded");
  }

  /** Lets a minute pass for the timers, during which the broker reports that it is receiving. */
  private void uploadForAMinute() {
    var ping = PeerPingRequest.getDefaultInstance();
    channel.writeInbound(Frames.encode(channel.alloc(), ApiKind.PEER_PING, false, 0, ping, null));
    channel.advanceTimeBy(61, TimeUnit.SECONDS);
    channel.runPendingTasks();
  }

  @Test
  void uploadsDoNotTimeOutWhileTheyArrive() {
    send(Api.PRODUCE, ProduceRequest.getDefaultInstance(), "produce", 60_000);
    send(Api.RESTORE, RestoreRequest.getDefaultInstance(), "restore", 60_000);
    send(Api.METADATA, MetadataRequest.getDefaultInstance(), "refresh", 60_000);

    uploadForAMinute();

    assertThat(outcomes).containsExactly("refresh " + ErrorCode.REQUEST_TIMEOUT);
    assertThat(channel.isOpen()).isTrue();
  }

  @Test
  void requestThatTimesOutBehindARestoreDoesNotEndIt() {
    send(Api.RESTORE, RestoreRequest.getDefaultInstance(), "upload", 3_600_000);
    send(Api.METADATA, MetadataRequest.getDefaultInstance(), "refresh", 1_000);
    awaitOutcomes(1);

    assertThat(outcomes).containsExactly("refresh " + ErrorCode.REQUEST_TIMEOUT);
  }

  @Test
  void readThatTimesOutDoesNotEndAChangeThatIsSentOnlyOnce() {
    send(Api.CREATE_TOPIC, CreateTopicRequest.getDefaultInstance(), "create", 3_600_000);
    send(Api.METADATA, MetadataRequest.getDefaultInstance(), "refresh", 1_000);
    awaitOutcomes(1);

    assertThat(channel.isOpen()).isTrue();
    assertThat(outcomes).containsExactly("refresh " + ErrorCode.REQUEST_TIMEOUT);
  }

  @Test
  void writeThatTimesOutClosesASilentConnectionUnderAChange() {
    send(Api.CREATE_TOPIC, CreateTopicRequest.getDefaultInstance(), "create", 3_600_000);
    send(Api.PRODUCE, ProduceRequest.getDefaultInstance(), "produce", 1_000);
    awaitOutcomes(2);

    assertThat(outcomes).contains("create " + ErrorCode.DISCONNECTED);
  }

  private void awaitOutcomes(int count) {
    await()
        .until(
            () -> {
              channel.runPendingTasks();
              return outcomes.size() >= count;
            });
  }

  @Test
  void progressDoesNotExtendAnUploadBeyondItsDeadline() {
    deadlineNanos = Ticks.now();
    send(Api.PRODUCE, ProduceRequest.getDefaultInstance(), "produce", 60_000);

    uploadForAMinute();

    assertThat(outcomes).containsExactly("produce " + ErrorCode.REQUEST_TIMEOUT);
  }

  @Test
  void closesWhenResponseStalls() {
    ByteBuf response = large(fetch("one", 1_000));
    channel.writeInbound(response.readRetainedSlice(PART_BYTES));
    response.release();
    await()
        .until(
            () -> {
              channel.runPendingTasks();
              return !channel.isOpen();
            });
    assertThat(outcomes).containsExactly("one " + ErrorCode.REQUEST_TIMEOUT);
  }

  /** A single timeout of less than a second does not close the connection. */
  @Test
  void closesAfterRepeatedShortTimeouts() {
    List<Integer> sent = new ArrayList<>();
    await()
        .until(
            () -> {
              if (outcomes.size() == sent.size()) {
                sent.add(send(Api.METADATA, MetadataRequest.getDefaultInstance(), "short", 100));
              }
              channel.runPendingTasks();
              return !channel.isOpen();
            });
    assertThat(outcomes).containsOnly("short " + ErrorCode.REQUEST_TIMEOUT);
  }
}
