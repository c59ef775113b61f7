package io.millrace.broker.peer;

import com.google.protobuf.Message;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Status;
import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.time.ClusterClock;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.NameResolver;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.PeerPingRequest;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import io.netty.buffer.ByteBuf;
import io.netty.channel.EventLoop;
import io.netty.channel.EventLoopGroup;
import io.netty.util.ReferenceCountUtil;
import io.netty.util.Timer;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.IntConsumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This broker's outbound connections. Each peer gets three, so that nothing urgent queues behind
 * bulk data:
 *
 * <ul>
 *   <li>The control connection carries votes, heartbeats and commands. Each request has a timeout.
 *   <li>The data connection carries log entries and dead letters to the peer.
 *   <li>The repair connection fetches logs and checkpoints from the peer.
 * </ul>
 *
 * <p>A request on the last two fails only with its connection; see {@link ProgressMonitor}. Their
 * senders limit how much they have in flight.
 *
 * <p>Thread-safe and non-blocking. Connections are opened in the background, and requests to a
 * disconnected peer fail immediately. Every request completes exactly once.
 */
public final class PeerNetwork implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(PeerNetwork.class);

  /** Looks up where a broker listens. */
  public interface AddressBook {
    /**
     * Returns the address to try after the given number of failures, or null if none is known. It
     * must not block, so the address may be unresolved.
     */
    @Nullable InetSocketAddress addressOf(int brokerId, int attempt);
  }

  /**
   * The identity that this broker presents in a handshake.
   *
   * @param advertised its address, which may not be known until the server is bound
   * @param joins whether its data directory is new and has not registered yet
   * @param registrationIndex see {@link KnownPeers#registrationIndex}
   */
  public record LocalIdentity(
      String clusterId,
      int brokerId,
      String incarnation,
      Supplier<InetSocketAddress> advertised,
      BooleanSupplier joins,
      LongSupplier registrationIndex) {}

  /** Verifies the data directory of an authenticated peer. */
  @FunctionalInterface
  public interface PeerCheck {
    Status checkIncarnation(int brokerId, String incarnation);

    /** Returns the incarnation with which a broker is registered, or "" if that is unknown. */
    default String incarnationOf(int brokerId) {
      return "";
    }

    /** Returns whether the registration of any broker is known. */
    default boolean knowsCluster() {
      return true;
    }
  }

  /**
   * Receives the outcome of a request. Exactly one method is called, on an event loop or the timer
   * thread.
   */
  public interface ResponseHandler {
    /** Takes ownership of the frame. */
    void onResponse(Frame frame);

    /** Called when no response will arrive. The peer may have received the request. */
    void onFailure(PeerRequestException failure);

    /** Returns whether the last response was partial, so that another outcome is to follow. */
    default boolean expectsMore() {
      return false;
    }
  }

  private final PeerConnection.Context context;
  private final EventLoopGroup eventLoops;
  private final EventLoop controlLoop;

  private final PeerSymptoms symptoms = new PeerSymptoms();
  private final PeerLinks links;
  private final LagMonitor lag;
  private final ClusterClock clock;
  private final Map<Integer, Peer> peers = new ConcurrentHashMap<>();
  private final List<IntConsumer> connectListeners = new CopyOnWriteArrayList<>();
  private final FailureDetector detector;
  private volatile boolean closed;

  private record Peer(PeerConnection control, PeerConnection data, PeerConnection repair) {
    PeerConnection get(PeerChannel channel) {
      return switch (channel) {
        case PEER_DATA -> data;
        case PEER_REPAIR -> repair;
        default -> control;
      };
    }

    List<PeerConnection> all() {
      return List.of(control, data, repair);
    }
  }

  public PeerNetwork(
      LocalIdentity identity,
      AddressBook addresses,
      NameResolver names,
      PeerCheck check,
      PeerCredentials credentials,
      EventLoopGroup eventLoops,
      Timer timer,
      NetworkFaults faults,
      ClusterClock clock,
      int maxFrameBytes,
      int silenceMillis) {
    this.detector = new FailureDetector(new Pinger(), Platform.current()::nanoTime, silenceMillis);
    LongSupplier nowMillis = () -> TimeUnit.NANOSECONDS.toMillis(Platform.current().nanoTime());
    this.context =
        new PeerConnection.Context(
            identity,
            addresses,
            names,
            check,
            credentials,
            timer,
            faults,
            maxFrameBytes,
            detector,
            new UplinkMonitor(nowMillis));
    this.eventLoops = eventLoops;
    this.controlLoop = eventLoops.next();
    this.clock = clock;
    this.links = new PeerLinks(identity.brokerId(), this::isUp);
    this.lag = new LagMonitor(nowMillis);
    symptoms.reportWhile(Symptom.LAG, lag::lags);
    symptoms.reportWhile(Symptom.LAG_BEHIND_SEVERAL, lag::lagsBehindSeveral);
    symptoms.reportWhile(Symptom.STANDING_QUEUES, context.uplink()::hasStandingQueues);
    symptoms.reportWhile(Symptom.SATURATED_UPLINK, context.uplink()::isSaturated);
  }

  public LocalIdentity identity() {
    return context.identity();
  }

  public NetworkFaults faults() {
    return context.faults();
  }

  /** Returns whether the broker was added as a peer. */
  public boolean hasPeer(int brokerId) {
    return peers.containsKey(brokerId);
  }

  /** Returns all peers, in no particular order. */
  public List<Integer> peers() {
    return List.copyOf(peers.keySet());
  }

  /** Returns the connected peers, in no particular order. */
  public List<Integer> connectedPeers() {
    return peers.keySet().stream().filter(this::isConnected).toList();
  }

  /** Returns whether the last handshake with some peer has failed a check of either side. */
  public boolean hasRejectedHandshake() {
    return peers.values().stream().anyMatch(peer -> peer.control().wasRejected());
  }

  /** Starts maintaining connections to a broker. Idempotent, and ignored for this broker. */
  public void addPeer(int brokerId) {
    if (brokerId != identity().brokerId() && !closed) {
      peers.computeIfAbsent(brokerId, this::newPeer);
    }
  }

  private Peer newPeer(int id) {
    // Control connections share an event loop, so that a round of pings wakes only one thread.
    var control =
        new PeerConnection(context, id, PeerChannel.PEER_CONTROL, controlLoop, this::connected);
    EventLoop bulkLoop = eventLoops.next();
    var data = new PeerConnection(context, id, PeerChannel.PEER_DATA, bulkLoop, this::connected);
    var repair = new PeerConnection(context, id, PeerChannel.PEER_REPAIR, bulkLoop, ready -> {});
    var peer = new Peer(control, data, repair);
    peer.all().forEach(PeerConnection::start);
    return peer;
  }

  private void connected(int brokerId) {
    if (isConnected(brokerId)) {
      pingNow(); // A peer that has just started is waiting for the time.
      connectListeners.forEach(listener -> listener.accept(brokerId));
    }
  }

  /** Returns the event loop shared by all control connections. */
  public ScheduledExecutorService controlLoop() {
    return controlLoop;
  }

  /** Starts sending pings and reporting failures. Call this before adding peers. */
  public void watch(FailureDetector.Listener listener) {
    detector.setListener(listener);
    long interval = FailureDetector.PING_INTERVAL_MILLIS;
    controlLoop.scheduleWithFixedDelay(detector::tick, interval, interval, TimeUnit.MILLISECONDS);
  }

  public FailureDetector detector() {
    return detector;
  }

  /** Pings all peers immediately, to publish a change in disk health. */
  public void pingNow() {
    detector.pingNow();
  }

  public PeerSymptoms symptoms() {
    return symptoms;
  }

  public LagMonitor lag() {
    return lag;
  }

  public UplinkMonitor uplink() {
    return context.uplink();
  }

  public PeerLinks links() {
    return links;
  }

  public ClusterClock clock() {
    return clock;
  }

  /** Handles a ping from a peer. */
  public void pinged(int brokerId, PeerPingRequest ping) {
    symptoms.update(brokerId, ping.getSymptomsList());
    links.update(brokerId, ping.getReachableList());
    // A broker that needs the time would take that of an old ping for the present, and pass it on.
    boolean awaitsNewerPing =
        !clock.isSynchronized()
            && detector.mayBeHeldUp(brokerId, ping.getSeenProcessEpoch(), ping.getSeenNanos());
    if (ping.getClockMillis() != 0 && !awaitsNewerPing) {
      clock.updatePeer(
          brokerId,
          new ClusterClock.Reading(
              ping.getClockMillis(),
              ping.getClusterMillis(),
              ping.getPendingDowntimeMillis(),
              ping.getClockSynchronized()));
    }
    detector.pinged(
        brokerId,
        ping.getProcessEpoch(),
        ping.getSentNanos(),
        ping.getSeenProcessEpoch(),
        ping.getSeenNanos());
  }

  /** Returns whether the peer is connected and the failure detector does not suspect it. */
  public boolean isUp(int brokerId) {
    return isConnected(brokerId) && !detector.isDown(brokerId);
  }

  /** Records that a message arrived from the peer. */
  public void heard(int brokerId) {
    detector.heard(brokerId);
  }

  /** Adds a listener that runs on an event loop whenever a peer becomes connected. */
  public void addConnectListener(IntConsumer listener) {
    connectListeners.add(listener);
  }

  public void removeConnectListener(IntConsumer listener) {
    connectListeners.remove(listener);
  }

  /** Returns whether the control and data connections to the peer are established. */
  public boolean isConnected(int brokerId) {
    Peer peer = peers.get(brokerId);
    return peer != null && peer.control().isReady() && peer.data().isReady();
  }

  /**
   * Sends a request. See {@link PeerClient} for a typed interface.
   *
   * @param payload released by this method; may be null
   * @param timeoutMillis applies only on the control connection
   * @throws PeerRequestException if the request was not sent, in which case the handler is not
   *     called
   */
  public void request(
      int brokerId,
      PeerChannel channel,
      ApiKind kind,
      Message header,
      @Nullable ByteBuf payload,
      long timeoutMillis,
      ResponseHandler handler)
      throws PeerRequestException {
    Peer peer = peers.get(brokerId);
    if (peer == null) {
      ReferenceCountUtil.release(payload);
      throw PeerRequestException.notSent("broker " + brokerId + " is not a known peer");
    }
    peer.get(channel)
        .send(kind, header, payload, TimeUnit.MILLISECONDS.toNanos(timeoutMillis), handler);
  }

  /** Retries disconnected peers immediately. */
  public void addressesChanged() {
    for (Peer peer : peers.values()) {
      peer.all().forEach(PeerConnection::reconnectNow);
    }
  }

  /** Closes all connections and fails in-flight requests. The caller shuts down the event loops. */
  @Override
  public void close() {
    closed = true;
    for (Peer peer : peers.values()) {
      peer.all().forEach(PeerConnection::close);
    }
  }

  private final class Pinger implements FailureDetector.Pinger {
    @Override
    public void ping(int brokerId, long epoch, long sentNanos, long seenEpoch, long seenNanos) {
      Peer peer = peers.get(brokerId);
      if (peer != null) {
        ClusterClock.Reading time = clock.read();
        PeerPingRequest ping =
            PeerPingRequest.newBuilder()
                .setProcessEpoch(epoch)
                .setSentNanos(sentNanos)
                .setSeenProcessEpoch(seenEpoch)
                .setSeenNanos(seenNanos)
                .addAllSymptoms(symptoms.own())
                .addAllReachable(links.reachable())
                .setClockMillis(time.localWallMillis())
                .setClusterMillis(time.clusterMillis())
                .setPendingDowntimeMillis(time.pendingDowntimeMillis())
                .setClockSynchronized(time.isSynchronized())
                .build();
        peer.control().sendOneWay(ApiKind.PEER_PING, ping);
      }
    }

    @Override
    public void reconnect(int brokerId) {
      Peer peer = peers.get(brokerId);
      if (peer != null && peer.control().isReady()) {
        LOG.warn("Broker {} does not acknowledge pings; reconnecting", brokerId);
        peer.all().forEach(PeerConnection::reopen);
      }
    }
  }
}
