package io.millrace.broker.raft.transport;

import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.RpcRequests.ErrorResponse;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.UnsafeByteOperations;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import java.io.IOException;
import java.io.UncheckedIOException;

/** Converts JRaft messages to and from Netty buffers. */
final class RaftMessages {

  private RaftMessages() {}

  interface Writer {
    void writeTo(CodedOutputStream out) throws IOException;
  }

  /** Serializes a message into a new buffer that the caller must release. */
  static ByteBuf encode(ByteBufAllocator allocator, Message message) {
    return encode(allocator, message.getSerializedSize(), message::writeTo);
  }

  static ByteBuf encode(ByteBufAllocator allocator, int size, Writer writer) {
    ByteBuf buffer = allocator.directBuffer(Math.max(size, 1));
    try {
      CodedOutputStream out = CodedOutputStream.newInstance(buffer.nioBuffer(0, size));
      writer.writeTo(out);
      out.flush();
      return buffer.writerIndex(size);
    } catch (IOException e) {
      buffer.release();
      throw new UncheckedIOException("message exceeds its computed size", e);
    }
  }

  /** Parses a message without copying. Its bytes fields are valid until the buffer is released. */
  static Message decode(RaftMessageType type, ByteBuf payload)
      throws InvalidProtocolBufferException {
    CodedInputStream in = UnsafeByteOperations.unsafeWrap(payload.nioBuffer()).newCodedInput();
    in.enableAliasing(true);
    Message message = type.prototype().getParserForType().parseFrom(in);
    in.checkLastTagWas(0);
    return message;
  }

  static ErrorResponse error(RaftError error, String text) {
    return ErrorResponse.newBuilder().setErrorCode(error.getNumber()).setErrorMsg(text).build();
  }

  static ErrorResponse unknownGroup(String group) {
    return error(RaftError.ENOENT, "group " + group + " does not run on this broker");
  }
}
