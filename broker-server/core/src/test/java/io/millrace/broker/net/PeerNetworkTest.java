package io.millrace.broker.net;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.api.Routes;
import io.millrace.broker.api.TestRoutes;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.config.TestConfigs;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.peer.FailureDetector;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.peer.PeerRequestException;
import io.millrace.broker.time.ClockFile;
import io.millrace.broker.time.ClusterClock;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.NameResolver;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.PeerPingRequest;
import io.millrace.protocol.message.RaftHeader;
import io.millrace.protocol.message.RaftResponseHeader;
import io.millrace.simulation.platform.SimulatedDisk;
import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.Unpooled;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.nio.NioIoHandler;
import io.netty.util.HashedWheelTimer;
import io.netty.util.Timeout;
import io.netty.util.TimerTask;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class PeerNetworkTest {

  private static final InetSocketAddress ANY_PORT =
      new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
  private static final int HOUR_MILLIS = 3_600_000;
  private static final LocalBroker OTHER = new LocalBroker("shop", 1, new UUID(1, 2));

  private final PeerCredentials credentials = new PeerCredentials(ClusterSecret.random(), null);
  private final EventLoopGroup loops =
      new MultiThreadIoEventLoopGroup(1, NioIoHandler.newFactory());

  /** The timeout of a request that may take an hour. A test fires it early. */
  private final AtomicReference<Timeout> requestTimeout = new AtomicReference<>();

  private final HashedWheelTimer timer =
      new HashedWheelTimer() {
        @Override
        public Timeout newTimeout(TimerTask task, long delay, TimeUnit unit) {
          Timeout timeout = super.newTimeout(task, delay, unit);
          if (unit.toMillis(delay) == HOUR_MILLIS) {
            requestTimeout.set(timeout);
          }
          return timeout;
        }
      };

  private NameResolver names = new NameResolver(Thread::new, InetAddress::getAllByName);

  @AfterEach
  void stop() {
    timer.stop();
    loops.shutdownGracefully(0, 1, TimeUnit.SECONDS);
  }

  private static NettyServer server(Routes routes) {
    return new NettyServer(
        NetworkConfig.from(TestConfigs.defaults()),
        routes,
        new NetworkMetrics(new SimpleMeterRegistry()),
        TestExecutors.of(1),
        new NetworkFaults(),
        null,
        ByteBufAllocator.DEFAULT);
  }

  /** Returns the network of broker 2, which finds broker 1 at an address. */
  private PeerNetwork networkTo(InetSocketAddress address, int silenceMillis) {
    return new PeerNetwork(
        new PeerNetwork.LocalIdentity("shop", 2, "here", () -> address, () -> false, () -> 0),
        (id, attempt) -> id == 1 ? address : InetSocketAddress.createUnresolved("removed", 1),
        names,
        (id, incarnation) -> Status.OK,
        credentials,
        loops,
        timer,
        new NetworkFaults(),
        ClusterClock.ofSystem(() -> 0),
        1 << 20,
        silenceMillis);
  }

  /**
   * Simulates a firewall that silently drops an open connection to broker 1. Meanwhile the lookup
   * of broker 3's name hangs, which must not block the only event loop.
   */
  @Test
  void reopensASilentDataConnectionWhileALookupHangs() throws Exception {
    var dnsTimeout = new CompletableFuture<Void>();
    names =
        new NameResolver(
            Thread::new,
            host -> {
              dnsTimeout.join();
              throw new UnknownHostException(host);
            });
    // Three initial connections, plus the reopened data connection.
    CountDownLatch opened = new CountDownLatch(4);
    Routes handlers =
        TestRoutes.handshake(OTHER, 1 << 20, credentials, hello -> opened.countDown())
            .add(ApiKind.RAFT, (request, responder) -> {});
    try (NettyServer server = server(handlers);
        PeerNetwork network = networkTo(server.start(ANY_PORT), 800)) {
      network.addPeer(3);
      network.addPeer(1);
      opened.await();
    } finally {
      dnsTimeout.complete(null);
    }
  }

  @Test
  void requestTimesOutAfterAPartialResponse() throws Exception {
    Routes handlers =
        TestRoutes.handshake(OTHER, 1 << 20, credentials, hello -> {})
            .add(
                ApiKind.RAFT,
                (request, responder) ->
                    responder.respondPartially(
                        RaftResponseHeader.getDefaultInstance(), Unpooled.EMPTY_BUFFER));
    var events = new LinkedBlockingQueue<String>();
    var handler =
        new PeerNetwork.ResponseHandler() {
          @Override
          public void onResponse(Frame frame) {
            frame.release();
            events.add("response");
          }

          @Override
          public boolean expectsMore() {
            return true;
          }

          @Override
          public void onFailure(PeerRequestException failure) {
            events.add(failure.isTimeout() ? "timeout" : failure.text());
          }
        };
    try (NettyServer server = server(handlers);
        PeerNetwork network = networkTo(server.start(ANY_PORT), HOUR_MILLIS)) {
      network.addPeer(1);
      await()
          .ignoreException(PeerRequestException.class)
          .untilAsserted(
              () ->
                  network.request(
                      1,
                      PeerChannel.PEER_CONTROL,
                      ApiKind.RAFT,
                      RaftHeader.getDefaultInstance(),
                      null,
                      HOUR_MILLIS,
                      handler));

      assertThat(events.take()).isEqualTo("response");
      Timeout timeout = requestTimeout.get();
      loops.submit(() -> {}).sync(); // Lets the only event loop finish handling the response.
      assertThat(timeout.isCancelled()).isFalse();
      timeout.task().run(timeout);
      assertThat(events.take()).isEqualTo("timeout");
    }
  }

  @Test
  void restartedBrokerTakesTheTimeFromAnOldPingOnlyOnceTheLinkIsSteady() throws Exception {
    try (var network = networkTo(ANY_PORT, HOUR_MILLIS)) {
      new ClockFile(new SimulatedDisk(1), Path.of("/"), network.clock());
      var oldPing = PeerPingRequest.newBuilder().setClockMillis(1).setClockSynchronized(true);
      BooleanSupplier takesTime =
          () -> {
            network.pinged(1, oldPing.build());
            return network.clock().isSynchronized();
          };
      // A ping that acknowledges none of this broker's may be as old as the broker.
      await().pollDelay(Duration.ofMillis(1100)).until(() -> true);
      assertThat(takesTime.getAsBoolean()).isFalse();

      network.watch(
          new FailureDetector.Listener() {
            @Override
            public void down(int brokerId, String reason) {}

            @Override
            public void up(int brokerId) {}
          });
      await().until(takesTime::getAsBoolean);
    }
  }

  @Test
  void aStoppedPeerIsDownAlthoughItsPortDoesNotRefuse() throws Exception {
    var reports = new LinkedBlockingQueue<Integer>();
    try (var silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
      var address = (InetSocketAddress) silent.getLocalSocketAddress();
      try (var network = networkTo(address, HOUR_MILLIS)) {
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
    }
  }
}
