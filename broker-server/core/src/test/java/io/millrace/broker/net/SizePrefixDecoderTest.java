package io.millrace.broker.net;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.message.HelloRequest;
import io.millrace.protocol.message.HelloResponse;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.handler.codec.TooLongFrameException;
import org.junit.jupiter.api.Test;

class SizePrefixDecoderTest {

  @Test
  void tellsANativeClientThatThePortIsForKafka() {
    var broker = new EmbeddedChannel(new SizePrefixDecoder(() -> 100, () -> false));
    byte[] hello =
        RawClient.frame(ApiKind.HELLO, 7, HelloRequest.getDefaultInstance(), new byte[0]);
    assertThatThrownBy(() -> broker.writeInbound(Unpooled.wrappedBuffer(hello)))
        .isInstanceOf(TooLongFrameException.class);

    var client = new EmbeddedChannel(new FrameDecoder(() -> 1000));
    client.writeInbound(broker.<ByteBuf>readOutbound());
    Frame response = client.readInbound();
    assertThat(response.correlation()).isEqualTo(7);
    assertThat(response.header(HelloResponse.parser()).getContext().getError().getText())
        .contains("Kafka", "native port");
    response.release();
    broker.finishAndReleaseAll();
    client.finishAndReleaseAll();
  }
}
