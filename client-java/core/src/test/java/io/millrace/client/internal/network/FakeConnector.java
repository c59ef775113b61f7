package io.millrace.client.internal.network;

import io.millrace.protocol.frame.FrameDecoder;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandler;
import io.netty.channel.EventLoop;
import io.netty.util.NetUtil;
import io.netty.util.concurrent.Future;
import java.net.ConnectException;
import java.net.InetAddress;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;

/** Gives every host name one IP address for each channel. A closed channel refuses connections. */
final class FakeConnector implements BrokerConnection.Connector {

  private final Map<InetAddress, Channel> channels = new LinkedHashMap<>();

  FakeConnector(Channel... targets) {
    for (int i = 0; i < targets.length; i++) {
      channels.put(NetUtil.createInetAddressFromIpAddressString("127.0.1." + i), targets[i]);
    }
  }

  @Override
  public void resolve(
      String host, EventLoop loop, BiConsumer<List<InetAddress>, Throwable> callback) {
    callback.accept(List.copyOf(channels.keySet()), null);
  }

  @Override
  public Future<Channel> connect(
      BrokerAddress address, InetAddress ip, EventLoop loop, ChannelHandler handler) {
    Channel channel = channels.get(ip);
    if (!channel.isOpen()) {
      return loop.newFailedFuture(new ConnectException());
    }
    channel.pipeline().addLast(new FrameDecoder(() -> 1 << 20)).addLast(handler);
    return loop.newSucceededFuture(channel);
  }
}
