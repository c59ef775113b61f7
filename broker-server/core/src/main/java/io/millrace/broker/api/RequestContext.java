package io.millrace.broker.api;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.protocol.frame.Frame;
import io.netty.buffer.ByteBuf;

/**
 * A received request. Its frame is released when {@link RequestHandler#handle} returns, so a
 * handler must copy or retain any bytes that it needs later.
 */
public record RequestContext(Connection connection, Frame frame, Scope scope) {

  /** Parses the header. A parse failure throws, which results in MALFORMED_REQUEST. */
  public <M extends Message> M header(Parser<M> parser) {
    return frame.header(parser);
  }

  /** Returns the bytes after the header, without retaining them. */
  public ByteBuf payload() {
    return frame.payload();
  }
}
