package io.millrace.broker.net;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.message.MetadataRequest;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandler;
import io.netty.channel.embedded.EmbeddedChannel;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

/** A paused connection keeps its further requests as bytes, however tiny they are. */
class PausedDecoderTest {

  private static final int FRAMES = 1000;

  private int allowed;

  @Test
  void nativeFrames() {
    assertDefers(
        paused -> new FrameDecoder(() -> 100, paused),
        RawClient.frame(ApiKind.METADATA, 1, MetadataRequest.getDefaultInstance(), new byte[0]));
  }

  @Test
  void sizePrefixedFrames() {
    assertDefers(paused -> new SizePrefixDecoder(() -> 100, paused), new byte[] {0, 0, 0, 1, 7});
  }

  private void assertDefers(Function<BooleanSupplier, ChannelHandler> decoder, byte[] frame) {
    EmbeddedChannel channel = new EmbeddedChannel();
    channel.pipeline().addLast(decoder.apply(() -> channel.inboundMessages().size() >= allowed));
    ByteBuf bytes = Unpooled.buffer();
    for (int i = 0; i < FRAMES; i++) {
      bytes.writeBytes(frame);
    }

    allowed = 3;
    channel.writeInbound(bytes.readRetainedSlice(1001), bytes);
    assertThat(channel.inboundMessages()).hasSize(3);

    allowed = Integer.MAX_VALUE;
    channel.writeInbound(Unpooled.EMPTY_BUFFER);
    assertThat(channel.inboundMessages()).hasSize(FRAMES);
    channel.finishAndReleaseAll();
    assertThat(bytes.refCnt()).isZero();
  }
}
