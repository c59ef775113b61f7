package io.millrace.protocol.frame;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import com.google.protobuf.TextFormat;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.ResponseContext;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.CompositeByteBuf;
import io.netty.buffer.PooledByteBufAllocator;
import io.netty.buffer.Unpooled;
import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.channel.embedded.EmbeddedChannel;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;

class FramesTest {

  private static final ByteBufAllocator ALLOC = UnpooledByteBufAllocator.DEFAULT;
  private static final Message HEADER = DeleteTopicRequest.newBuilder().setName("orders").build();

  /** The length and the checksum of the file of golden frames in the last release. */
  private static final int RELEASED_BYTES = 51_413;

  private static final String RELEASED_SHA_256 =
      "7ba8b0e489e3d926a34e1ddb45aee3ef9cd8a37574054a7838b997dd748e6a8c";

  record Golden(String title, String text, String hex) {
    @Override
    public String toString() {
      return title;
    }
  }

  private static byte[] goldenFile() throws IOException {
    try (InputStream in = FramesTest.class.getResourceAsStream("/golden/frames-v1.txt")) {
      return in.readAllBytes();
    }
  }

  static Stream<Golden> golden() throws IOException {
    return Arrays.stream(new String(goldenFile(), StandardCharsets.UTF_8).split("\n\n"))
        .map(entry -> entry.strip().split("\n"))
        .map(lines -> new Golden(lines[0], lines[1], lines[2]));
  }

  @Test
  void releasedFramesAreUnchanged() throws Exception {
    byte[] released = Arrays.copyOf(goldenFile(), RELEASED_BYTES);

    assertThat(ByteBufUtil.hexDump(MessageDigest.getInstance("SHA-256").digest(released)))
        .as("released brokers and clients send these frames; undo the edit, and append new frames")
        .isEqualTo(RELEASED_SHA_256);
  }

  @Test
  void goldenFramesCoverEveryKindBothWays() throws IOException {
    List<String> expected =
        Arrays.stream(ApiKind.values())
            .flatMap(k -> Stream.of(k + " request", k + " response"))
            .toList();
    assertThat(golden().map(Golden::title)).containsAll(expected);
  }

  /** A field that changes its number or type fails here; a new field does not. */
  @ParameterizedTest
  @MethodSource("golden")
  void goldenBytesOfVersion1(Golden golden) {
    Frame frame = decode(Unpooled.wrappedBuffer(ByteBufUtil.decodeHexDump(golden.hex)));
    try {
      assertThat(frame.kind() + (frame.isResponse() ? " response" : " request"))
          .isEqualTo(golden.title);
      assertThat(frame.correlation()).isEqualTo(0x01020300 + frame.kindCode());
      Parser<? extends Message> parser =
          frame.isResponse() ? frame.kind().response() : frame.kind().request();
      Message header = frame.header(parser);
      assertThat(TextFormat.printer().emittingSingleLine(true).printToString(header))
          .isEqualTo(golden.text.equals("-") ? "" : golden.text);
      assertThat(ByteBufUtil.hexDump(frame.payload())).isEqualTo("aabbcc");

      ByteBuf again =
          Frames.encode(
              ALLOC,
              frame.kind(),
              frame.isResponse(),
              frame.correlation(),
              header,
              frame.payload().retain());
      assertThat(ByteBufUtil.hexDump(again)).isEqualTo(golden.hex);
      assertThat(again.release()).isTrue();
    } finally {
      assertThat(frame.release()).isTrue();
    }
  }

  @Test
  void kindCodesAreTheGoldenList() {
    assertThat(Arrays.stream(ApiKind.values()).map(k -> k.code() + " " + k))
        .containsExactly(
            "1 HELLO",
            "2 METADATA",
            "3 PRODUCE",
            "4 FETCH",
            "5 LIST_OFFSETS",
            "6 INIT_PRODUCER_ID",
            "7 CREATE_TOPIC",
            "8 DELETE_TOPIC",
            "9 BROKER_STATUS",
            "10 NETWORK_FAULTS",
            "11 DELETE_RECORDS",
            "12 ALTER_TOPIC",
            "13 CLIENT_LIST",
            "14 LOG_LEVEL",
            "20 GROUP_HEARTBEAT",
            "21 CLAIM",
            "22 COMMIT",
            "23 OFFSET_FETCH",
            "24 GROUP_LIST",
            "25 GROUP_DESCRIBE",
            "26 GROUP_DELETE",
            "27 GROUP_RESET",
            "28 GROUP_ERASE",
            "29 QUEUE_ALTER",
            "30 QUEUE_CREATE",
            "31 QUEUE_DELETE",
            "32 QUEUE_LIST",
            "33 QUEUE_RECEIVE",
            "34 QUEUE_SETTLE",
            "35 QUEUE_DESCRIBE",
            "36 QUEUE_WHERE",
            "37 QUEUE_PURGE",
            "38 QUEUE_RESOLVE",
            "39 QUEUE_RESET",
            "40 REASSIGN",
            "41 DECOMMISSION",
            "42 REBUILD_REPLICA",
            "43 RECOVER_GROUP",
            "44 PARTITION_DIGESTS",
            "45 PARTITION_SALVAGE",
            "46 DEMOTE",
            "50 AUTHENTICATE",
            "51 USER_ALTER",
            "52 USER_LIST",
            "60 TRANSACTION_INIT",
            "61 TRANSACTION_END",
            "62 TRANSACTION_LIST",
            "63 TRANSACTION_ABORT",
            "70 BACKUP",
            "71 RESTORE",
            "100 PEER_HELLO",
            "101 RAFT",
            "102 METADATA_COMMAND",
            "103 LEADER_ANNOUNCEMENT",
            "104 TRANSFER_LEADER",
            "105 PEER_PING",
            "106 REPLICA_STATE",
            "107 REPLICA_FETCH",
            "108 REPLICA_CHECKPOINT",
            "110 PEER_PROOF",
            "111 DEAD_LETTER",
            "115 BARRIER_PROGRESS",
            "116 TRANSACTION_ENLIST",
            "117 TRANSACTION_MARKER",
            "118 RELAY",
            "119 GROUP_REGISTER");
    for (ApiKind kind : ApiKind.values()) {
      assertThat(ApiKind.of(kind.code())).isSameAs(kind);
    }
    assertThat(List.of(-1, 0, 19, 99, 109, 127, 128, 65535))
        .allSatisfy(code -> assertThat(ApiKind.of(code)).isNull());
  }

  @Test
  void payloadIsNotCopiedAndReleasedWithTheFrame() {
    ByteBuf payload = PooledByteBufAllocator.DEFAULT.directBuffer(8).writeLong(1);
    ByteBuf frame = Frames.encode(ALLOC, ApiKind.PRODUCE, false, 7, HEADER, payload);
    assertThat(frame).isInstanceOf(CompositeByteBuf.class);
    payload.setLong(0, 0x1122334455667788L);
    assertThat(frame.getLong(frame.writerIndex() - 8)).isEqualTo(0x1122334455667788L);
    assertThat(payload.refCnt()).isEqualTo(1);
    assertThat(frame.release()).isTrue();
    assertThat(payload.refCnt()).isZero();
  }

  @Test
  void flattensCompositePayloadWithoutCopying() {
    ByteBuf first = Unpooled.buffer().writeInt(1);
    ByteBuf second = Unpooled.buffer().writeInt(2);
    ByteBuf payload = Unpooled.wrappedBuffer(first, second);
    ByteBuf frame = Frames.encode(ALLOC, ApiKind.PRODUCE, false, 7, HEADER, payload);
    assertThat(frame.nioBufferCount()).isEqualTo(3);
    second.setInt(0, 99);
    assertThat(frame.getInt(frame.writerIndex() - 4)).isEqualTo(99);
    assertThat(frame.release()).isTrue();
    assertThat(List.of(first.refCnt(), second.refCnt(), payload.refCnt())).containsOnly(0);
  }

  @Test
  void emptyPayloadIsReleasedAtOnce() {
    ByteBuf payload = Unpooled.buffer(16);
    ByteBuf frame = Frames.encode(ALLOC, ApiKind.PRODUCE, false, 7, HEADER, payload);
    assertThat(payload.refCnt()).isZero();
    assertThat(frame.release()).isTrue();
  }

  @Test
  void payloadIsReleasedWhenEncodingFails() {
    ByteBuf payload = Unpooled.buffer().writeInt(1);
    assertThatThrownBy(() -> Frames.encode(ALLOC, ApiKind.PRODUCE, false, 7, null, payload))
        .isInstanceOf(NullPointerException.class);
    assertThat(payload.refCnt()).isZero();
  }

  @Test
  void prefixCountsThePayloadThatFollows() {
    ByteBuf prefix = Frames.encodePrefix(ALLOC, ApiKind.FETCH.code(), true, -2, HEADER, 5);
    ByteBuf whole = Unpooled.wrappedBuffer(prefix, Unpooled.copiedBuffer(new byte[5]));
    Frame frame = decode(whole);
    assertThat(frame.kind()).isEqualTo(ApiKind.FETCH);
    assertThat(frame.isResponse()).isTrue();
    assertThat(frame.correlation()).isEqualTo(-2);
    assertThat(frame.payloadBytes()).isEqualTo(5);
    assertThat(frame.header(DeleteTopicRequest.parser())).isEqualTo(HEADER);
    assertThat(frame.release()).isTrue();
    assertThat(prefix.refCnt()).isZero();
  }

  @Test
  void rejectsFrameOver2GiB() {
    assertThatThrownBy(
            () ->
                Frames.encodePrefix(
                    ALLOC, ApiKind.FETCH.code(), true, 1, HEADER, Integer.MAX_VALUE - 8L))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageContaining("2147483639 payload bytes exceeds 2 GiB");
  }

  @ParameterizedTest
  @EnumSource(ApiKind.class)
  void errorResponseIsReadableAsEveryKind(ApiKind kind) throws Exception {
    Frame frame =
        decode(Frames.errorResponse(ALLOC, kind.code(), 9, ErrorCode.DISK_FULL, "0 bytes free"));
    Message response = frame.header(kind.response());
    var field = response.getDescriptorForType().findFieldByNumber(1);
    assertThat(field.getMessageType()).isEqualTo(ResponseContext.getDescriptor());
    ErrorInfo error = ((ResponseContext) response.getField(field)).getError();
    assertThat(error.getCode()).isEqualTo(28);
    assertThat(error.getText()).isEqualTo("0 bytes free");
    assertThat(response.getUnknownFields().asMap()).isEmpty();
    assertThat(frame.isResponse()).isTrue();
    assertThat(frame.correlation()).isEqualTo(9);
    assertThat(frame.release()).isTrue();
  }

  @Test
  void errorResponseToAnUnknownKindKeepsItsCode() {
    Frame frame = decode(Frames.errorResponse(ALLOC, 4711, 9, ErrorCode.UNKNOWN_API, "kind 4711"));
    assertThat(frame.kindCode()).isEqualTo(4711);
    assertThat(frame.kind()).isNull();
    assertThat(frame.toString()).isEqualTo("kind 4711 response #9 header=17 body=18");
    assertThat(frame.release()).isTrue();
    assertThat(frame.toString()).endsWith("released");
  }

  private static Frame decode(ByteBuf bytes) {
    EmbeddedChannel channel = new EmbeddedChannel(new FrameDecoder(() -> 1 << 20));
    channel.writeInbound(bytes);
    Frame frame = channel.readInbound();
    assertThat(frame).isNotNull();
    assertThat(channel.finish()).isFalse();
    return frame;
  }
}
