package io.millrace.protocol.frame;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.DiscardUnknownFieldsParser;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.DefaultByteBufHolder;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * A received frame. It holds one reference to its buffer, and the receiver must release it exactly
 * once. It may be handed to another thread.
 */
public final class Frame extends DefaultByteBufHolder {

  /** The maximum number of list elements in a request's header, at all depths. */
  static final int MAX_REQUEST_ELEMENTS = 250_000;

  /** The maximum size of a string or bytes field in a request's header, as in Kafka's protocol. */
  static final int MAX_FIELD_BYTES = 32 << 10;

  /** Headers up to this size cannot have too many elements or too long a field. */
  private static final int SMALL_HEADER_BYTES = 16 << 10;

  /** Covers a parsed partition of a fetch and the objects with which the broker waits for it. */
  private static final int HEAP_BYTES_PER_ELEMENT = 256;

  private final int kindCode;
  private final boolean response;
  private final int correlation;
  private final ByteBuf body;
  private final int headerStart;
  private final int headerBytes;

  /** The result of {@link #countElements}, or -1. Threads that race store the same value. */
  private int elements = -1;

  /** Takes ownership of {@code body}. {@code headerStart} is an absolute index into it. */
  Frame(
      int kindCode,
      boolean response,
      int correlation,
      ByteBuf body,
      int headerStart,
      int headerBytes) {
    super(body);
    this.kindCode = kindCode;
    this.response = response;
    this.correlation = correlation;
    this.body = body;
    this.headerStart = headerStart;
    this.headerBytes = headerBytes;
  }

  public int kindCode() {
    return kindCode;
  }

  /** Returns the request kind, or null if this version does not know it. */
  public @Nullable ApiKind kind() {
    return ApiKind.of(kindCode);
  }

  public boolean isResponse() {
    return response;
  }

  public int correlation() {
    return correlation;
  }

  /** Parses the header directly from the receive buffer. */
  public <M extends Message> M header(Parser<M> parser) throws MalformedFrameException {
    try {
      CodedInputStream in = headerInput();
      if (!response && headerBytes > SMALL_HEADER_BYTES) {
        countElements(parser);
      }
      // An unknown field of three bytes would take a hundred on the heap, and could be stored.
      M message = (response ? parser : DiscardUnknownFieldsParser.wrap(parser)).parseFrom(in);
      in.checkLastTagWas(0);
      return message;
    } catch (IOException e) {
      throw unparsable(e);
    }
  }

  /**
   * Estimates the heap in bytes that a request of a known kind takes once it is parsed, without
   * parsing it. A byte of text can become two, and each list element becomes several objects.
   */
  public long headerHeapBytes() throws MalformedFrameException {
    try {
      int count = countElements(requireNonNull(kind()).request());
      return 2L * headerBytes + (long) HEAP_BYTES_PER_ELEMENT * count;
    } catch (IOException e) {
      throw unparsable(e);
    }
  }

  /** Returns the number of list elements in a request, or throws if it exceeds a limit. */
  private int countElements(Parser<? extends Message> parser) throws IOException {
    if (elements < 0) {
      var type = parser.parseFrom(new byte[0]).getDescriptorForType();
      elements = ElementCounter.count(headerInput(), type);
    }
    if (elements > MAX_REQUEST_ELEMENTS) {
      throw new IOException(
          "it has %d list elements, the limit is %d. Split the request"
              .formatted(elements, MAX_REQUEST_ELEMENTS));
    }
    return elements;
  }

  private MalformedFrameException unparsable(IOException cause) {
    return MalformedFrameException.header(
        "Header of %s (%d bytes) cannot be parsed: %s"
            .formatted(describeKind(), headerBytes, cause.getMessage()),
        cause,
        this);
  }

  private CodedInputStream headerInput() {
    return CodedInputStream.newInstance(body.nioBuffer(headerStart, headerBytes));
  }

  public int headerBytes() {
    return headerBytes;
  }

  public int payloadBytes() {
    return body.writerIndex() - headerStart - headerBytes;
  }

  /** Returns the frame's size without its fixed prefix. */
  public int bodyBytes() {
    return body.readableBytes();
  }

  /** Returns a view of the payload that is valid until this frame is released. */
  public ByteBuf payload() {
    return body.slice(headerStart + headerBytes, payloadBytes());
  }

  private String describeKind() {
    ApiKind kind = kind();
    return (kind == null ? "kind " + kindCode : kind.toString())
        + (response ? " response" : " request");
  }

  @Override
  public String toString() {
    String bodySize = refCnt() > 0 ? String.valueOf(bodyBytes()) : "released";
    return "%s #%s header=%s body=%s"
        .formatted(describeKind(), Integer.toUnsignedString(correlation), headerBytes, bodySize);
  }
}
