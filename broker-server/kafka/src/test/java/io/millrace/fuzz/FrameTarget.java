package io.millrace.fuzz;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.frame.MalformedFrameException;
import io.millrace.protocol.message.CommitRequest;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.channel.embedded.EmbeddedChannel;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** Decodes a stream of native frames, which arrives in two reads, and parses their headers. */
final class FrameTarget implements FuzzTarget {

  private static final int MAX_FRAME_BYTES = 64 << 10;

  @Override
  public List<byte[]> seeds() throws Exception {
    List<byte[]> seeds = new ArrayList<>();
    for (ApiKind kind : ApiKind.values()) {
      seeds.add(encode(kind, populate(kind.request().parseFrom(new byte[0]).toBuilder(), 2)));
    }
    // Large headers take another path.
    seeds.add(encode(ApiKind.COMMIT, populate(CommitRequest.newBuilder(), 55)));
    return seeds;
  }

  private static byte[] encode(ApiKind kind, Message header) {
    ByteBuf frame = Frames.encode(UnpooledByteBufAllocator.DEFAULT, kind, false, 1, header, null);
    byte[] bytes = ByteBufUtil.getBytes(frame);
    frame.release();
    return bytes;
  }

  private static Message populate(Message.Builder message, int listSize) {
    for (FieldDescriptor field : message.getDescriptorForType().getFields()) {
      Object value =
          switch (field.getJavaType()) {
            case INT -> 1;
            case LONG -> 1L;
            case FLOAT -> 1f;
            case DOUBLE -> 1d;
            case BOOLEAN -> true;
            case STRING -> "a";
            case BYTE_STRING -> ByteString.copyFromUtf8("a");
            case ENUM -> field.getEnumType().findValueByNumberCreatingIfUnknown(1);
            case MESSAGE -> populate(message.newBuilderForField(field), listSize);
          };
      message.setField(field, field.isRepeated() ? Collections.nCopies(listSize, value) : value);
    }
    return message.build();
  }

  @Override
  public boolean decode(byte[] input) {
    var allocator = new UnpooledByteBufAllocator(false, true);
    var channel = new EmbeddedChannel(new FrameDecoder(() -> MAX_FRAME_BYTES));
    channel.config().setAllocator(allocator);
    int half = input.length / 2;
    boolean accepted;
    try {
      channel.writeInbound(allocator.buffer(half).writeBytes(input, 0, half));
      accepted =
          channel.writeInbound(allocator.buffer().writeBytes(input, half, input.length - half));
      channel.inboundMessages().forEach(frame -> parse((Frame) frame));
    } catch (MalformedFrameException e) {
      accepted = false;
    }
    channel.finishAndReleaseAll();
    assertThat(allocator.metric().usedHeapMemory()).as("leaked bytes").isZero();
    return accepted;
  }

  private static void parse(Frame frame) {
    frame.payload();
    if (frame.kind() != null) {
      var parser = frame.isResponse() ? frame.kind().response() : frame.kind().request();
      frame.header(parser);
    }
  }

  /** A frame's buffer is allocated at once, and protobuf builds a map for an unknown field. */
  @Override
  public long maxAllocatedBytes(byte[] input) {
    return 4L * MAX_FRAME_BYTES + 512L * input.length;
  }
}
