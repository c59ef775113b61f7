package io.millrace.broker.net;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.api.Routes;
import io.millrace.broker.api.TestRoutes;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.config.TestConfigs;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.peer.FailureDetector;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.time.ClusterClock;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.NameResolver;
import io.netty.buffer.ByteBufAllocator;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.nio.NioIoHandler;
import io.netty.util.HashedWheelTimer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.UnknownHostException;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class PeerNetworkTest {

  private static final LocalBroker OTHER = new LocalBroker("shop", 1, new UUID(1, 2));

  /**
   * Simulates a firewall that silently drops an open connection to broker 1. Meanwhile the lookup
   * of broker 3's name hangs, which must not block the only event loop.
   */
  @Test
  void reopensASilentDataConnectionWhileALookupHangs() throws Exception {
    var dnsTimeout = new CompletableFuture<Void>();
    var names =
        new NameResolver(
            Thread::new,
            host -> {
              dnsTimeout.join();
              throw new UnknownHostException(host);
            });
    PeerCredentials credentials = new PeerCredentials(ClusterSecret.random(), null);
    // Two initial connections, plus the reopened data connection.
    CountDownLatch opened = new CountDownLatch(3);
    Routes handlers =
        TestRoutes.handshake(OTHER, 1 << 20, credentials, hello -> opened.countDown())
            .add(ApiKind.RAFT, (request, responder) -> {});
    EventLoopGroup loops = new MultiThreadIoEventLoopGroup(1, NioIoHandler.newFactory());
    HashedWheelTimer timer = new HashedWheelTimer();
    NetworkConfig config = NetworkConfig.from(TestConfigs.defaults());
    try (NettyServer server =
        new NettyServer(
            config,
            handlers,
            new NetworkMetrics(new SimpleMeterRegistry()),
            TestExecutors.of(1),
            new NetworkFaults(),
            null,
            ByteBufAllocator.DEFAULT)) {
      InetSocketAddress address =
          server.start(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
      try (PeerNetwork network =
          new PeerNetwork(
              new PeerNetwork.LocalIdentity("shop", 2, "here", () -> address, () -> false, () -> 0),
              (id, attempt) -> id == 1 ? address : InetSocketAddress.createUnresolved("removed", 1),
              names,
              (id, incarnation) -> null,
              credentials,
              loops,
              timer,
              new NetworkFaults(),
              ClusterClock.ofSystem(() -> 0),
              config.maxFrameBytes(),
              800)) {
        network.addPeer(3);
        network.addPeer(1);
        opened.await();
      }
    } finally {
      dnsTimeout.complete(null);
      timer.stop();
      loops.shutdownGracefully(0, 1, TimeUnit.SECONDS);
    }
  }

  @Test
  void aStoppedPeerIsDownAlthoughItsPortDoesNotRefuse() throws Exception {
    EventLoopGroup loops = new MultiThreadIoEventLoopGroup(1, NioIoHandler.newFactory());
    HashedWheelTimer timer = new HashedWheelTimer();
    var reports = new LinkedBlockingQueue<Integer>();
    try (var silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
      var address = (InetSocketAddress) silent.getLocalSocketAddress();
      try (var network =
          new PeerNetwork(
              new PeerNetwork.LocalIdentity("shop", 2, "here", () -> address, () -> false, () -> 0),
              (id, attempt) -> address,
              new NameResolver(Thread::new, InetAddress::getAllByName),
              (id, incarnation) -> null,
              new PeerCredentials(ClusterSecret.random(), null),
              loops,
              timer,
              new NetworkFaults(),
              ClusterClock.ofSystem(() -> 0),
              1 << 20,
              3_600_000)) {
        network.watch(
            new FailureDetector.Listener() {
              @Override
              public void down(int brokerId, String reason) {
                reports.add(brokerId);
              }

              @Override
              public void up(int brokerId) {}
            });
        network.heard(1);
        network.faults().setStopped(1, true);
        network.faults().heal();
        network.addPeer(1);
        assertThat(reports.take()).isOne();

        network.heard(1); // A message that was still on its way revives the peer only briefly.
        assertThat(reports.take()).isOne();
      }
    } finally {
      timer.stop();
      loops.shutdownGracefully(0, 1, TimeUnit.SECONDS);
    }
  }
}
