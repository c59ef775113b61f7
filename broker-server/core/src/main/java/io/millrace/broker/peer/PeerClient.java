package io.millrace.broker.peer;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.MalformedFrameException;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.RelayRequest;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Sends typed requests to other brokers. Thread-safe and non-blocking. */
public record PeerClient(PeerNetwork network) {

  private static final int RELAYED_PIECE_BYTES = 16 << 10;

  /** A parsed response header and a copy of the payload. */
  public record Response<M>(M header, byte[] payload) {}

  /**
   * Sends one request. The caller must check the response header for an error code.
   *
   * @param payload released by this method; may be null
   * @param timeoutMillis applies only on the control connection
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

  /**
   * Like {@link #call}, but goes through another broker while the direct link is down. The receiver
   * then sees the relay as the sender. The response cannot have a payload. A request with a payload
   * has no timeout.
   */
  public CompletableFuture<Message> callOrRelay(
      int brokerId, ApiKind kind, Message header, @Nullable ByteBuf payload, long timeoutMillis) {
    int relay = network.links().relayTo(brokerId);
    if (relay == 0) {
      return send(brokerId, kind, header, payload, kind.response(), timeoutMillis);
    }
    var request =
        RelayRequest.newBuilder()
            .setToBroker(brokerId)
            .setKind(kind.code())
            .setTimeoutMillis(timeoutMillis);
    ByteString bytes = header.toByteString();
    for (int from = 0; from < bytes.size(); from += RELAYED_PIECE_BYTES) {
      request.addHeader(bytes.substring(from, Math.min(from + RELAYED_PIECE_BYTES, bytes.size())));
    }
    return send(relay, ApiKind.RELAY, request.build(), payload, kind.response(), timeoutMillis);
  }

  /**
   * Passes a request on, over the direct link only, so that it cannot circle. Retains the payload.
   */
  public CompletableFuture<Message> relay(RelayRequest request, ByteBuf payload) {
    ApiKind kind = ApiKind.of(request.getKind());
    if (kind == null) {
      throw new RejectedException(ErrorCode.UNKNOWN_API, "cannot relay kind %d", request.getKind());
    }
    try {
      Message header = kind.request().parseFrom(ByteString.copyFrom(request.getHeaderList()));
      return send(
          request.getToBroker(),
          kind,
          header,
          payload.isReadable() ? payload.retain() : null,
          kind.response(),
          request.getTimeoutMillis());
    } catch (InvalidProtocolBufferException e) {
      throw new RejectedException(
          ErrorCode.MALFORMED_REQUEST, "cannot relay %s: %s", kind, e.getMessage());
    }
  }

  /** Sends a payload on the data connection, so that it does not delay votes and heartbeats. */
  private CompletableFuture<Message> send(
      int brokerId,
      ApiKind kind,
      Message header,
      @Nullable ByteBuf payload,
      Parser<? extends Message> parser,
      long timeoutMillis) {
    PeerChannel channel = payload == null ? PeerChannel.PEER_CONTROL : PeerChannel.PEER_DATA;
    return call(brokerId, channel, kind, header, payload, parser, timeoutMillis)
        .thenApply(Response::header);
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
