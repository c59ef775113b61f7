package io.millrace.broker.raft.transport;

import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.UnsafeByteOperations;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Encodes the heartbeats of many Raft groups, or their responses, as the payload of one RAFT frame.
 * The header has the type {@link #REQUESTS} or {@link #RESPONSES} and no group.
 *
 * <pre>
 * repeated up to {@link #MAX_ITEMS} times:
 * varint  heartbeat number, chosen by the sender and echoed in the response
 * varint  {@link RaftMessageType} code
 * varint  message length n
 * n       AppendEntriesRequest, AppendEntriesResponse or ErrorResponse
 * </pre>
 */
public final class HeartbeatBatch {

  static final int REQUESTS = 4;
  public static final int RESPONSES = 104;

  /** Maximum number of items per frame. An item takes about 150 bytes. */
  static final int MAX_ITEMS = 512;

  /** A heartbeat or its response. */
  record Item(long number, Message message) {
    private int bytes() {
      int length = message.getSerializedSize();
      return CodedOutputStream.computeUInt64SizeNoTag(number)
          + CodedOutputStream.computeUInt32SizeNoTag(RaftMessageType.of(message).code())
          + CodedOutputStream.computeUInt32SizeNoTag(length)
          + length;
    }
  }

  private HeartbeatBatch() {}

  /** Uses JRaft's definition: a heartbeat has no data field, whereas a probe has an empty one. */
  static boolean isHeartbeat(Object request) {
    return request instanceof AppendEntriesRequest append
        && append.getEntriesCount() == 0
        && !append.hasData();
  }

  /** Serializes items into a new buffer that the caller must release. */
  static ByteBuf encode(ByteBufAllocator allocator, List<Item> items) {
    return RaftMessages.encode(
        allocator,
        items.stream().mapToInt(Item::bytes).sum(),
        out -> {
          for (Item item : items) {
            out.writeUInt64NoTag(item.number());
            out.writeUInt32NoTag(RaftMessageType.of(item.message()).code());
            out.writeMessageNoTag(item.message());
          }
        });
  }

  /**
   * Parses a payload. The messages do not reference the buffer.
   *
   * @throws InvalidProtocolBufferException if it is malformed or has too many items
   */
  public static List<Item> decode(ByteBuf payload) throws InvalidProtocolBufferException {
    List<Item> items = new ArrayList<>();
    try {
      CodedInputStream in = UnsafeByteOperations.unsafeWrap(payload.nioBuffer()).newCodedInput();
      while (!in.isAtEnd()) {
        if (items.size() == MAX_ITEMS) {
          throw new InvalidProtocolBufferException("more than " + MAX_ITEMS + " heartbeats");
        }
        items.add(readItem(in));
      }
      return items;
    } catch (InvalidProtocolBufferException e) {
      throw e;
    } catch (IOException e) {
      throw new InvalidProtocolBufferException(e);
    }
  }

  private static Item readItem(CodedInputStream in) throws IOException {
    long number = in.readUInt64();
    int code = in.readUInt32();
    RaftMessageType type = RaftMessageType.of(code);
    if (type == null) {
      throw new InvalidProtocolBufferException("message of unknown type " + code);
    }
    int length = in.readUInt32();
    int outer = in.pushLimit(length);
    Message message = type.prototype().getParserForType().parseFrom(in);
    in.checkLastTagWas(0);
    if (in.getBytesUntilLimit() != 0) {
      throw new InvalidProtocolBufferException("message is shorter than its declared length");
    }
    in.popLimit(outer);
    return new Item(number, message);
  }
}
