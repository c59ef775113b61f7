package io.millrace.simulation.platform;

import io.netty.channel.AbstractServerChannel;
import io.netty.channel.ChannelConfig;
import io.netty.channel.EventLoop;
import java.net.SocketAddress;

/** A listening port. */
final class SimulatedServerSocket extends AbstractServerChannel {

  final SimulatedProcess process;
  private final ChannelConfig config = new SimulatedSocket.Config(this);
  private SocketAddress address;
  private boolean open = true;

  SimulatedServerSocket(SimulatedProcess process) {
    this.process = process;
  }

  /** Returns the server's end of a new connection. It exists even while the process is paused. */
  SimulatedSocket accept() {
    var accepted = new SimulatedSocket(process, this);
    eventLoop().execute(() -> pipeline().fireChannelRead(accepted).fireChannelReadComplete());
    return accepted;
  }

  @Override
  protected void doBind(SocketAddress localAddress) {
    address = localAddress;
    process.network.listeners.put(address, this);
  }

  @Override
  protected void doClose() {
    open = false;
    process.network.listeners.remove(address, this);
  }

  @Override
  protected void doBeginRead() {}

  @Override
  protected boolean isCompatible(EventLoop loop) {
    return true;
  }

  @Override
  protected SocketAddress localAddress0() {
    return address;
  }

  @Override
  public ChannelConfig config() {
    return config;
  }

  @Override
  public boolean isOpen() {
    return open;
  }

  @Override
  public boolean isActive() {
    return open && address != null;
  }
}
