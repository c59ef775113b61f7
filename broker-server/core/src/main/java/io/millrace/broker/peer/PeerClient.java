package io.millrace.broker.peer;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.MalformedFrameException;
import io.millrace.protocol.message.PeerChannel;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Sends typed requests to other brokers. Thread-safe and non-blocking. */
public record PeerClient(PeerNetwork network) {

  /** A parsed response header and a copy of the payload. */
  public record Response<M>(M header, byte[] payload) {}

  /**
   * Sends one request. The caller must check the response header for an error code.
   *
   * @param payload released by this method; may be null
   * @return a future that completes on an event loop or the timer thread. It fails with {@link
   *     PeerRequestException}, which tells whether the peer may have received the request.
   */
  public <M extends Message> CompletableFuture<Response<M>> call(
      int brokerId,
      PeerChannel channel,
      ApiKind kind,
      Message header,
      @Nullable ByteBuf payload,
      Parser<M> parser,
      long timeoutMillis) {
    Call<M> call = new Call<>(parser, new CompletableFuture<>());
    try {
      network.request(brokerId, channel, kind, header, payload, timeoutMillis, call);
    } catch (PeerRequestException e) {
      call.onFailure(e);
    }
    return call.future();
  }

  private record Call<M extends Message>(Parser<M> parser, CompletableFuture<Response<M>> future)
      implements PeerNetwork.ResponseHandler {

    @Override
    public void onResponse(Frame frame) {
      try {
        future.complete(
            new Response<>(frame.header(parser), ByteBufUtil.getBytes(frame.payload())));
      } catch (MalformedFrameException e) {
        onFailure(PeerRequestException.lost("malformed response: " + e.getMessage()));
      } finally {
        frame.release();
      }
    }

    @Override
    public void onFailure(PeerRequestException failure) {
      future.completeExceptionally(failure);
    }
  }
}
