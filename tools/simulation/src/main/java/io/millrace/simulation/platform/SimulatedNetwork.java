package io.millrace.simulation.platform;

import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** The links between the hosts, and the sockets that are open. Each direction fails on its own. */
public final class SimulatedNetwork {

  private static final int MAX_HOSTS = 8;
  private static final long MAX_LATENCY_NANOS = TimeUnit.MICROSECONDS.toNanos(500);

  /** The link into one host from some others. */
  private record SlowLink(List<Integer> senders, long bytesPerSecond) {}

  final EventQueue events;
  final Map<SocketAddress, SimulatedServerSocket> listeners = new HashMap<>();
  final Set<SimulatedSocket> sockets = new LinkedHashSet<>();

  private boolean[][] cut = new boolean[MAX_HOSTS][MAX_HOSTS];
  private boolean[][] blocked = new boolean[MAX_HOSTS][MAX_HOSTS];
  private boolean blockRefuses;
  private long[][] maxDelayMillis = new long[MAX_HOSTS][MAX_HOSTS];
  private final Map<Integer, SlowLink> slowLinks = new HashMap<>();
  private final Set<SimulatedSocket> silenced = new LinkedHashSet<>();
  private int firewalled;
  private List<Integer> rejected = List.of();
  private long slowLinkBytes;
  private int nextPort;

  public SimulatedNetwork(EventQueue events) {
    this.events = events;
  }

  /** Holds back the bytes from one host to another, which TCP sends again after {@link #heal}. */
  public void cut(int from, int to) {
    cut[from][to] = true;
  }

  /**
   * Stops the connections that one host opens to another, until {@link #heal}. Those that the other
   * host opens keep working in both directions.
   *
   * @param refuses whether an attempt to connect is refused instead of timing out
   */
  public void block(int from, int to, boolean refuses) {
    blocked[from][to] = true;
    blockRefuses = refuses;
  }

  boolean isBlocked(int from, int to) {
    return blocked[from][to];
  }

  boolean refuses(int from, int to) {
    return isRejected(from, to) || (blocked[from][to] && blockRefuses);
  }

  /** Like {@link #cut}, but for only one random connection, as if a firewall had forgotten it. */
  public void silenceOneConnection(int from, int to) {
    List<SimulatedSocket> open = sockets.stream().filter(each -> each.connects(from, to)).toList();
    if (!open.isEmpty()) {
      silenced.add(open.get(events.random().nextInt(open.size())));
    }
  }

  /**
   * Puts a firewall in front of a host, until {@link #removeFirewall}. The other hosts get a reset
   * and "connection refused", as if its process had died. The host itself only stops hearing from
   * them.
   */
  public void addFirewall(int host, List<Integer> others) {
    firewalled = host;
    rejected = others;
    List.copyOf(sockets).stream()
        .filter(socket -> others.stream().anyMatch(other -> socket.connects(other, host)))
        .forEach(SimulatedSocket::reset);
  }

  public void removeFirewall() {
    rejected = List.of();
  }

  private boolean isRejected(int from, int to) {
    return to == firewalled && rejected.contains(from);
  }

  public void delay(int from, int to, long maxMillis) {
    maxDelayMillis[from][to] = maxMillis;
  }

  /** Limits the bytes that a host receives from all of the senders together. */
  public void limit(List<Integer> senders, int to, long bytesPerSecond) {
    slowLinks.put(to, new SlowLink(senders, bytesPerSecond));
  }

  public boolean hasSlowLink() {
    return !slowLinks.isEmpty();
  }

  /** Returns the bytes that all slow links have carried. */
  public long slowLinkBytes() {
    return slowLinkBytes;
  }

  /** Returns the most bytes that wait in Netty's outbound buffer on any connection of a host. */
  public long maxQueuedBytes(int host) {
    return sockets.stream()
        .filter(socket -> socket.process.host.id() == host)
        .mapToLong(SimulatedSocket::queuedBytes)
        .max()
        .orElse(0);
  }

  /** Resets the connections between two hosts. The bytes on their way are lost. */
  public void reset(int one, int other) {
    List.copyOf(sockets).stream()
        .filter(socket -> socket.connects(one, other) || socket.connects(other, one))
        .forEach(SimulatedSocket::reset);
  }

  public void heal() {
    slowLinks.clear();
    silenced.clear();
    blocked = new boolean[MAX_HOSTS][MAX_HOSTS];
    cut = new boolean[MAX_HOSTS][MAX_HOSTS];
    maxDelayMillis = new long[MAX_HOSTS][MAX_HOSTS];
  }

  /** Returns whether the first host can open a connection to the second. */
  public boolean connects(int from, int to) {
    return !isCut(from, to) && !isCut(to, from) && !blocked[from][to];
  }

  boolean isCut(int from, int to) {
    return cut[from][to] || isRejected(from, to) || isRejected(to, from);
  }

  boolean isSilenced(SimulatedSocket socket) {
    return silenced.contains(socket);
  }

  boolean isSlow(int from, int to) {
    return slowLinks.containsKey(to) && slowLinks.get(to).senders.contains(from);
  }

  /**
   * Sends bytes over the slow link into a host, and returns the nanoseconds that they take. As with
   * TCP, each connection that has something to send gets an equal share of the bandwidth.
   */
  long transmit(int to, int bytes) {
    slowLinkBytes += bytes;
    long sharing = sockets.stream().filter(socket -> socket.usesSlowLinkTo(to)).count();
    return Math.max(1, sharing)
        * TimeUnit.SECONDS.toNanos(bytes)
        / slowLinks.get(to).bytesPerSecond;
  }

  long latency(int from, int to) {
    return 1
        + events
            .random()
            .nextLong(MAX_LATENCY_NANOS + TimeUnit.MILLISECONDS.toNanos(maxDelayMillis[from][to]));
  }

  InetSocketAddress newClientAddress(int host) {
    return new InetSocketAddress(Host.addressOf(host).getAddress(), 30_000 + nextPort++ % 30_000);
  }

  /** Closes the sockets of a process that has died, as its kernel would. */
  void closeAll(SimulatedProcess process) {
    listeners.values().removeIf(listener -> listener.process == process);
    List.copyOf(sockets).stream()
        .filter(socket -> socket.process == process)
        .forEach(SimulatedSocket::doClose);
  }
}
