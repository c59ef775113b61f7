package io.millrace.broker.admin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.api.FakeConnection;
import io.millrace.broker.api.RecordingResponder;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.Scope;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.peer.NetworkFaults.Flow;
import io.millrace.broker.peer.NetworkFaults.Link;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.FaultsAction;
import io.millrace.protocol.message.FlowFaults;
import io.millrace.protocol.message.NetworkFaultsRequest;
import io.millrace.protocol.message.NetworkFaultsResponse;
import io.millrace.protocol.message.PeerFaults;
import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.channel.embedded.EmbeddedChannel;
import org.junit.jupiter.api.Test;

class NetworkFaultsHandlerTest {

  private static final PeerFaults CUT_TO_2 =
      PeerFaults.newBuilder()
          .setBrokerId(2)
          .setTo(FlowFaults.newBuilder().setDropped(true))
          .setFrom(FlowFaults.getDefaultInstance())
          .build();
  private static final PeerFaults SLOW_FROM_3 =
      PeerFaults.newBuilder()
          .setBrokerId(3)
          .setTo(FlowFaults.getDefaultInstance())
          .setFrom(
              FlowFaults.newBuilder().setLatencyMillis(50).setJitterMillis(5).setLossPercent(1.5))
          .build();

  private final NetworkFaults faults = new NetworkFaults();
  private int transfers;

  private NetworkFaultsResponse handle(boolean allowed, NetworkFaultsRequest header) {
    EmbeddedChannel decoder = new EmbeddedChannel(new FrameDecoder(() -> 1 << 20));
    decoder.writeInbound(
        Frames.encode(
            UnpooledByteBufAllocator.DEFAULT, ApiKind.NETWORK_FAULTS, false, 1, header, null));
    Frame frame = decoder.readInbound();
    RecordingResponder responder = new RecordingResponder();
    try {
      new NetworkFaultsHandler(1, allowed, faults, id -> id == 2 || id == 3, () -> transfers++)
          .handle(new RequestContext(new FakeConnection(), frame, Scope.ALL), responder);
    } finally {
      frame.release();
      decoder.finishAndReleaseAll();
    }
    return (NetworkFaultsResponse) responder.header;
  }

  private static NetworkFaultsRequest replace(PeerFaults... peers) {
    return NetworkFaultsRequest.newBuilder()
        .setAction(FaultsAction.FAULTS_REPLACE)
        .addAllFaults(java.util.List.of(peers))
        .build();
  }

  @Test
  void setsReadsAndClearsFaults() {
    NetworkFaultsResponse set = handle(true, replace(SLOW_FROM_3, CUT_TO_2));
    assertThat(set.getBrokerId()).isEqualTo(1);
    assertThat(set.getFaultsList()).containsExactly(CUT_TO_2, SLOW_FROM_3);
    assertThat(faults.active())
        .containsEntry(2, new Link(Flow.BLOCKED, Flow.HEALTHY))
        .containsEntry(3, new Link(Flow.HEALTHY, new Flow(false, 50, 5, 1.5)))
        .hasSize(2);

    assertThat(handle(true, NetworkFaultsRequest.getDefaultInstance()).getFaultsList())
        .containsExactly(CUT_TO_2, SLOW_FROM_3);

    assertThat(handle(true, replace(CUT_TO_2)).getFaultsList()).containsExactly(CUT_TO_2);
    assertThat(handle(true, replace()).getFaultsList()).isEmpty();
    assertThat(faults.active()).isEmpty();
  }

  @Test
  void skewsClockAndTransfersLeadership() {
    long day = 86_400_000;
    handle(true, replace().toBuilder().setClockSkewMillis(day).setTransferLeadership(true).build());
    assertThat(faults.clockSkewMillis()).isEqualTo(day);

    handle(true, replace());
    assertThat(faults.clockSkewMillis()).isZero();
    assertThat(transfers).isEqualTo(1);
  }

  @Test
  void rejectsFaultsUnlessAllowed() {
    for (NetworkFaultsRequest request :
        new NetworkFaultsRequest[] {
          replace(CUT_TO_2), replace(), NetworkFaultsRequest.getDefaultInstance()
        }) {
      assertRejected(false, request, ErrorCode.REJECTED, "faults.allowed=true");
    }
    assertThat(faults.active()).isEmpty();
  }

  @Test
  void invalidRequestChangesNothing() {
    handle(true, replace(CUT_TO_2));
    PeerFaults.Builder late = PeerFaults.newBuilder().setBrokerId(3);
    late.getToBuilder().setLatencyMillis(10_001);
    PeerFaults.Builder lossy = PeerFaults.newBuilder().setBrokerId(3);
    lossy.getFromBuilder().setLossPercent(120);

    assertRejected(
        true,
        replace(SLOW_FROM_3, late.build()),
        ErrorCode.MALFORMED_REQUEST,
        "Broker 3: latency of 10001 ms is not in 0 to 10000 ms");
    assertRejected(
        true,
        replace(lossy.build()),
        ErrorCode.MALFORMED_REQUEST,
        "Broker 3: loss of 120.0 % is not in 0 to 100 %");
    assertRejected(
        true,
        replace(SLOW_FROM_3, SLOW_FROM_3),
        ErrorCode.MALFORMED_REQUEST,
        "Broker 3 is listed twice");
    assertRejected(
        true,
        replace(PeerFaults.newBuilder().setBrokerId(1).build()),
        ErrorCode.REJECTED,
        "Broker 1 is not a peer of broker 1");
    assertRejected(
        true,
        replace(PeerFaults.newBuilder().setBrokerId(4).build()),
        ErrorCode.REJECTED,
        "Broker 4 is not a peer of broker 1");
    assertRejected(
        true,
        NetworkFaultsRequest.newBuilder().setActionValue(7).build(),
        ErrorCode.MALFORMED_REQUEST,
        "Action 7 is not supported. Upgrade the broker");
    assertThat(faults.active()).containsOnlyKeys(2);
  }

  private void assertRejected(
      boolean allowed, NetworkFaultsRequest request, ErrorCode code, String text) {
    assertThatThrownBy(() -> handle(allowed, request))
        .isInstanceOfSatisfying(
            RejectedException.class, rejected -> assertThat(rejected.code()).isEqualTo(code))
        .hasMessageContaining(text);
  }
}
