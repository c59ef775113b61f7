package io.millrace.broker.net;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.credentials.PeerTls;
import io.millrace.broker.credentials.ServerTls;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.codec.DecoderException;
import io.netty.handler.ssl.SniHandler;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslHandshakeCompletionEvent;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Adds the TLS handlers if a connection's first byte starts a TLS handshake, and then removes
 * itself. Plaintext is rejected later, by the dispatcher, because brokers and clients share a port
 * and TLS may be required of only one of them.
 */
final class TlsDetector extends ChannelInboundHandlerAdapter {

  private static final int MAX_CLIENT_HELLO_BYTES = 16 * 1024;

  /** Unlike a silent close, a reply that is not TLS shows the client that retrying is pointless. */
  private static final String NO_TLS = "This port does not use TLS\n";

  private final NettyConnection connection;
  private final @Nullable PeerTls peerTls;
  private final @Nullable ServerTls clientTls;
  private final Executor readPool;

  TlsDetector(
      NettyConnection connection,
      @Nullable PeerTls peerTls,
      @Nullable ServerTls clientTls,
      Executor readPool) {
    this.connection = connection;
    this.peerTls = peerTls;
    this.clientTls = clientTls;
    this.readPool = readPool;
  }

  @Override
  public void channelRead(ChannelHandlerContext ctx, Object message) {
    ByteBuf bytes = (ByteBuf) message;
    if (!bytes.isReadable()) {
      bytes.release();
      return;
    }
    if (bytes.getUnsignedByte(bytes.readerIndex()) != PeerTls.FIRST_BYTE) {
      connection.setTransport(clientTls == null ? Transport.PLAINTEXT : Transport.MISSING_TLS);
    } else if (peerTls == null && clientTls == null) {
      ctx.writeAndFlush(Unpooled.copiedBuffer(NO_TLS, UTF_8)); // The decoder then closes.
    } else {
      // Each handler is inserted in front of the previous one. The connection has its own timeout.
      ctx.pipeline()
          .addAfter(ctx.name(), null, new ChunkedSliceWriter(ctx.channel(), readPool))
          .addAfter(ctx.name(), null, new FailureHandler())
          .addAfter(ctx.name(), null, new SniHandler(this::select, MAX_CLIENT_HELLO_BYTES, 0));
    }
    ctx.pipeline().remove(this);
    ctx.fireChannelRead(message);
  }

  private SslContext select(@Nullable String serverName) {
    if (peerTls != null && (clientTls == null || PeerTls.SERVER_NAME.equals(serverName))) {
      connection.setTransport(Transport.PEER_TLS);
      return peerTls.serverContext();
    }
    connection.setTransport(Transport.CLIENT_TLS);
    return requireNonNull(clientTls).context(); // Without either, no handshake starts.
  }

  /** Logs a failed handshake or an invalid record, and closes the connection. */
  private final class FailureHandler extends ChannelInboundHandlerAdapter {

    @Override
    public void userEventTriggered(ChannelHandlerContext ctx, Object event) {
      if (event instanceof SslHandshakeCompletionEvent ended && !ended.isSuccess()) {
        close(ended.cause());
      }
      ctx.fireUserEventTriggered(event);
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
      if (cause instanceof DecoderException) {
        close(cause);
      } else {
        ctx.fireExceptionCaught(cause);
      }
    }

    private void close(Throwable cause) {
      FatalErrorHandler.reportIfError(cause);
      // Netty appends a hex dump of input that is not TLS, which could contain a secret.
      connection.closeTls(PeerTls.rootCause(cause).replaceFirst(": \\p{XDigit}+$", ""));
    }
  }
}
