package io.millrace.broker.net;

import io.millrace.broker.security.PeerTls;
import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;

/**
 * Adds a TLS handler if a connection's first byte starts a TLS handshake, and then removes itself.
 * PEER_HELLO later rejects brokers that connected without TLS.
 */
final class TlsDetector extends ChannelInboundHandlerAdapter {

  private final PeerTls tls;

  TlsDetector(PeerTls tls) {
    this.tls = tls;
  }

  @Override
  public void channelRead(ChannelHandlerContext ctx, Object message) {
    ByteBuf bytes = (ByteBuf) message;
    if (!bytes.isReadable()) {
      bytes.release();
      return;
    }
    if (bytes.getUnsignedByte(bytes.readerIndex()) == PeerTls.FIRST_BYTE) {
      ctx.pipeline().addAfter(ctx.name(), "tls", tls.newServer(ctx.alloc()));
    }
    ctx.pipeline().remove(this);
    ctx.fireChannelRead(message);
  }
}
