package io.millrace.broker.jraft;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.UnsafeByteOperations;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.PooledByteBufAllocator;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Encodes the requests of many Raft groups, or their responses, as the payload of one RAFT frame.
 *
 * <pre>
 * repeated up to {@link #MAX_ITEMS} times:
 * varint  position of the request in its frame, which the response repeats
 * varint  {@link RaftMessageType} code
 * 1       whether the follower must fsync the entries, whatever its own policy is
 * varint  message length n
 * n       JRaft's message; a request names its group
 * </pre>
 */
final class RaftBatch {

  static final int MAX_ITEMS = 512;

  private static final int MAX_ITEM_HEADER_BYTES = 16;

  /** A request or a response. */
  record Item(int number, Message message, boolean fsync) {}

  private RaftBatch() {}

  /** Serializes items into a new buffer that the caller must release. */
  static ByteBuf encode(List<Item> items) {
    int maxSize = 0;
    for (Item item : items) {
      maxSize += MAX_ITEM_HEADER_BYTES + item.message().getSerializedSize();
    }
    ByteBuf buffer = PooledByteBufAllocator.DEFAULT.directBuffer(maxSize + 1);
    try {
      CodedOutputStream out = CodedOutputStream.newInstance(buffer.nioBuffer(0, maxSize));
      for (Item item : items) {
        out.writeUInt32NoTag(item.number());
        out.writeUInt32NoTag(RaftMessageType.of(item.message()).code());
        out.writeBoolNoTag(item.fsync());
        out.writeMessageNoTag(item.message());
      }
      out.flush();
      return buffer.writerIndex(out.getTotalBytesWritten());
    } catch (IOException e) {
      buffer.release();
      throw new UncheckedIOException("a message exceeds its computed size", e);
    }
  }

  /**
   * Parses a payload. The messages share one copy of it, and do not refer to the buffer.
   *
   * @throws IOException if it is malformed or has too many items
   */
  static List<Item> decode(ByteBuf payload) throws IOException {
    CodedInputStream in =
        UnsafeByteOperations.unsafeWrap(ByteBufUtil.getBytes(payload)).newCodedInput();
    in.enableAliasing(true);
    List<Item> items = new ArrayList<>();
    while (!in.isAtEnd()) {
      if (items.size() == MAX_ITEMS) {
        throw new InvalidProtocolBufferException("more than " + MAX_ITEMS + " messages");
      }
      items.add(readItem(in));
    }
    return items;
  }

  private static Item readItem(CodedInputStream in) throws IOException {
    int number = in.readUInt32();
    int code = in.readUInt32();
    boolean fsync = in.readBool();
    RaftMessageType type = RaftMessageType.of(code);
    if (type == null) {
      throw new InvalidProtocolBufferException("message of unknown type " + code);
    }
    int outer = in.pushLimit(in.readUInt32());
    Message message = type.prototype().getParserForType().parseFrom(in);
    in.checkLastTagWas(0);
    in.popLimit(outer);
    return new Item(number, message, fsync);
  }
}
