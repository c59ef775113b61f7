package io.millrace.simulation.platform;

import io.netty.buffer.AbstractByteBufAllocator;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import io.netty.buffer.UnpooledHeapByteBuf;
import io.netty.channel.AbstractChannel;
import io.netty.channel.Channel;
import io.netty.channel.ChannelConfig;
import io.netty.channel.ChannelMetadata;
import io.netty.channel.ChannelOption;
import io.netty.channel.ChannelOutboundBuffer;
import io.netty.channel.ChannelPromise;
import io.netty.channel.ConnectTimeoutException;
import io.netty.channel.DefaultChannelConfig;
import io.netty.channel.EventLoop;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.TimeUnit;

/**
 * One end of a TCP connection, under the real Netty pipeline. Once the other end has {@link
 * #BUFFER_BYTES} left to read, further writes wait in Netty's outbound buffer.
 */
final class SimulatedSocket extends AbstractChannel {

  private static final ChannelMetadata METADATA = new ChannelMetadata(false);
  private static final byte[] END_OF_STREAM = new byte[0];
  private static final long RETRANSMIT_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

  /** The send buffer and the other end's receive buffer together. */
  private static final int BUFFER_BYTES = 256 << 10;

  /** On a slow link, a large frame arrives in pieces of this size. */
  private static final int SLOW_SEGMENT_BYTES = 8 << 10;

  /** A killed process releases nothing, so the garbage collector must be able to. */
  private static final ByteBufAllocator HEAP =
      new AbstractByteBufAllocator() {
        @Override
        protected ByteBuf newHeapBuffer(int initialCapacity, int maxCapacity) {
          return new UnpooledHeapByteBuf(this, initialCapacity, maxCapacity);
        }

        @Override
        protected ByteBuf newDirectBuffer(int initialCapacity, int maxCapacity) {
          return newHeapBuffer(initialCapacity, maxCapacity);
        }

        @Override
        public boolean isDirectBufferPooled() {
          return false;
        }
      };

  /** Accepts the options of real sockets, and ignores them. */
  static final class Config extends DefaultChannelConfig {
    Config(Channel channel) {
      super(channel);
    }

    @Override
    public <T> boolean setOption(ChannelOption<T> option, T value) {
      super.setOption(option, value);
      return true;
    }

    @Override
    public ByteBufAllocator getAllocator() {
      return HEAP;
    }
  }

  private record Segment(byte[] bytes, long arrival) {}

  final SimulatedProcess process;
  private final SimulatedNetwork network;
  private final int host;
  private final ChannelConfig config = new Config(this);
  private final Queue<Segment> inFlight = new ArrayDeque<>();
  private final Queue<byte[]> received = new ArrayDeque<>();
  private final SocketAddress address;
  private SimulatedSocket peer;
  private boolean open = true;
  private boolean readRequested;

  /** The bytes that this end has sent and the other end has not read. */
  private int unreadBytes;

  /** The listener is null for a client's end. */
  SimulatedSocket(SimulatedProcess process, SimulatedServerSocket listener) {
    super(listener);
    this.process = process;
    this.network = process.network;
    this.host = process.host.id();
    this.address = listener == null ? network.newClientAddress(host) : listener.localAddress();
    network.sockets.add(this);
  }

  // Connecting

  @Override
  protected AbstractUnsafe newUnsafe() {
    return new AbstractUnsafe() {
      @Override
      public void connect(SocketAddress remote, SocketAddress local, ChannelPromise promise) {
        int target = ((InetSocketAddress) remote).getAddress().getAddress()[3];
        if (network.refuses(host, target)) {
          eventLoop().execute(() -> promise.tryFailure(new ConnectException("Connection refused")));
        } else if (network.connects(host, target)) {
          eventLoop()
              .schedule(
                  () -> finishConnect(remote, promise),
                  network.latency(host, target),
                  TimeUnit.NANOSECONDS);
        } else {
          Runnable fail = () -> promise.tryFailure(new ConnectTimeoutException("timed out"));
          eventLoop().schedule(fail, config.getConnectTimeoutMillis(), TimeUnit.MILLISECONDS);
        }
      }
    };
  }

  private void finishConnect(SocketAddress remote, ChannelPromise promise) {
    SimulatedServerSocket listener = network.listeners.get(remote);
    if (listener == null || !open) {
      promise.tryFailure(new ConnectException("Connection refused"));
      return;
    }
    peer = listener.accept();
    peer.peer = this;
    promise.trySuccess();
    pipeline().fireChannelActive();
  }

  boolean connects(int from, int to) {
    return host == from && peer != null && peer.host == to;
  }

  // Sending

  @Override
  protected void doWrite(ChannelOutboundBuffer pending) {
    while (pending.current() instanceof ByteBuf buffer) {
      if (!process.isAlive() || !buffer.isReadable()) {
        pending.remove();
      } else if (unreadBytes == BUFFER_BYTES) {
        return;
      } else {
        int length = Math.min(buffer.readableBytes(), BUFFER_BYTES - unreadBytes);
        if (network.isSlow(host, peer.host)) {
          length = Math.min(length, SLOW_SEGMENT_BYTES);
        }
        unreadBytes += length;
        send(ByteBufUtil.getBytes(buffer, buffer.readerIndex(), length));
        pending.removeBytes(length);
      }
    }
  }

  /** Frees buffer space after the other end has read bytes, and resumes the writes that wait. */
  private void free(int bytes) {
    if (open && unreadBytes == BUFFER_BYTES) {
      eventLoop().execute(unsafe()::flush);
    }
    unreadBytes -= bytes;
  }

  long queuedBytes() {
    ChannelOutboundBuffer pending = unsafe().outboundBuffer();
    return pending == null ? 0 : pending.totalPendingWriteBytes();
  }

  boolean usesSlowLinkTo(int to) {
    return !inFlight.isEmpty() && peer.host == to && network.isSlow(host, to) && !isHeldBack();
  }

  private boolean isHeldBack() {
    SimulatedSocket client = parent() == null ? this : peer;
    return network.isCut(host, peer.host)
        || network.isSilenced(this)
        || network.isBlocked(client.host, client.peer.host);
  }

  private void send(byte[] bytes) {
    long latency = network.latency(host, peer.host);

    inFlight.add(new Segment(bytes, network.events.now() + latency));
    if (inFlight.size() == 1) {
      network.events.after(latency, null, this::deliver);
    }
  }

  /** Segments arrive in order, so a late one holds up those behind it. */
  private void deliver() {
    if (isHeldBack()) {
      network.events.after(RETRANSMIT_NANOS, null, this::deliver);
    } else if (network.isSlow(host, peer.host)) {
      long nanos = network.transmit(peer.host, inFlight.element().bytes.length);
      network.events.after(nanos, null, this::arrive);
    } else {
      arrive();
    }
  }

  private void arrive() {
    peer.receive(inFlight.remove().bytes);
    if (!inFlight.isEmpty()) {
      network.events.after(inFlight.element().arrival - network.events.now(), null, this::deliver);
    }
  }

  // Receiving

  private void receive(byte[] bytes) {
    if (open) {
      received.add(bytes);
      if (readRequested) {
        eventLoop().execute(this::readReceived);
      }
    }
  }

  void reset() {
    receive(END_OF_STREAM);
  }

  @Override
  protected void doBeginRead() {
    readRequested = true;
    if (!received.isEmpty()) {
      eventLoop().execute(this::readReceived);
    }
  }

  /** A socket that is moving to another event loop reads again once it is there. */
  private void readReceived() {
    if (!open
        || !readRequested
        || received.isEmpty()
        || !isRegistered()
        || !eventLoop().inEventLoop()) {
      return;
    }
    readRequested = false;
    do {
      byte[] bytes = received.remove();
      if (bytes == END_OF_STREAM) {
        unsafe().close(voidPromise());
      } else {
        peer.free(bytes.length);
        pipeline().fireChannelRead(Unpooled.wrappedBuffer(bytes));
      }
    } while (open && config.isAutoRead() && !received.isEmpty());
    pipeline().fireChannelReadComplete();
  }

  // The rest of a Netty channel

  @Override
  protected void doClose() {
    if (open && peer != null) {
      send(END_OF_STREAM);
    }
    open = false;
    network.sockets.remove(this);
  }

  @Override
  protected void doDisconnect() {
    doClose();
  }

  @Override
  protected void doBind(SocketAddress localAddress) {
    throw new UnsupportedOperationException("the network chooses the address");
  }

  @Override
  protected boolean isCompatible(EventLoop loop) {
    return true;
  }

  @Override
  protected SocketAddress localAddress0() {
    return address;
  }

  @Override
  protected SocketAddress remoteAddress0() {
    return peer == null ? null : peer.address;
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
    return open && peer != null;
  }

  @Override
  public ChannelMetadata metadata() {
    return METADATA;
  }
}
