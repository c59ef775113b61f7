package io.millrace.broker.cluster;

import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.peer.BrokerAddresses;
import io.millrace.broker.peer.KnownPeers;
import io.millrace.broker.peer.PeerNetwork;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;

/**
 * This broker's view of the other brokers. It combines the metadata with the failure detector, and
 * passes registered addresses and incarnations to the peer network. Thread-safe.
 */
public final class ClusterPeers implements BrokerLiveness, AutoCloseable {

  private final int self;
  private final DataDirectory directory;
  private final Set<Integer> configured;
  private final BrokerAddresses addresses;
  private final KnownPeers knownPeers;
  private final PeerNetwork network;
  private final MetadataRaftGroup metadataGroup;
  private final AtomicInteger roundRobin = new AtomicInteger();

  /**
   * Creates the view.
   *
   * @param configured broker ids from the configuration file
   */
  public ClusterPeers(
      DataDirectory directory,
      Set<Integer> configured,
      BrokerAddresses addresses,
      KnownPeers knownPeers,
      PeerNetwork network,
      MetadataRaftGroup metadataGroup) {
    this.self = directory.identity().id();
    this.directory = directory;
    this.configured = configured;
    this.addresses = addresses;
    this.knownPeers = knownPeers;
    this.network = network;
    this.metadataGroup = metadataGroup;
  }

  /** Returns the ids of all other known brokers. */
  public Collection<Integer> all() {
    Collection<Integer> others = new TreeSet<>(directory.bootstrapVoters());
    if (directory.joins()) {
      others.addAll(configured);
    }
    metadataGroup.state().brokers().forEach(broker -> others.add(broker.id()));
    others.remove(self);
    return others;
  }

  public List<Integer> notUp() {
    return all().stream().filter(broker -> !isUp(broker)).toList();
  }

  @Override
  public int nextConnected() {
    List<Integer> connected = network.connectedPeers();
    return connected.isEmpty()
        ? 0
        : connected.get(Math.floorMod(roundRobin.getAndIncrement(), connected.size()));
  }

  /** Returns the generation of a broker's metadata replica, or 0 if unknown. */
  public int metadataGenerationOf(int brokerId) {
    PartitionEntry raftGroup = metadataGroup.state().metadataGroup();
    ReplicaEntry replica = raftGroup == null ? null : raftGroup.onBroker(brokerId);
    return replica == null ? 0 : replica.generation();
  }

  @Override
  public boolean isReachable(int brokerId) {
    return brokerId == self || network.isConnected(brokerId);
  }

  /** Returns the peers that are up, as this broker or one of its live peers sees it. */
  public List<Integer> upAnywhere() {
    return all().stream().filter(network.links()::hasRouteTo).toList();
  }

  /** Returns whether a peer is connected and responsive. A paused broker keeps its connections. */
  boolean isUp(int brokerId) {
    return upMillis(brokerId) >= 0;
  }

  /**
   * Returns false for a peer that is down only because it cannot connect to this broker. A request
   * still gets its response over such a link. A broker with a replaced disk depends on that,
   * because its peers do not connect to it until it has registered.
   */
  @Override
  public boolean isSuspected(int brokerId) {
    return network.detector().isDown(brokerId) && !network.detector().isOneWay(brokerId);
  }

  /** Returns who should lead, as things stand now. It visits all local replicas. */
  public LeadershipPolicy leadershipPolicy() {
    Map<Integer, LeadershipPolicy.Broker> up = new HashMap<>();
    up.put(self, new LeadershipPolicy.Broker(Long.MAX_VALUE, network.symptoms().own()));
    Collection<Integer> peers = all();
    for (int peer : peers) {
      if (isUp(peer)) {
        up.put(peer, new LeadershipPolicy.Broker(upMillis(peer), network.symptoms().of(peer)));
      }
    }
    Set<Integer> demoted =
        metadataGroup.state().brokers().stream()
            .filter(BrokerEntry::demoted)
            .map(BrokerEntry::id)
            .collect(Collectors.toSet());
    var links = network.links();
    return new LeadershipPolicy(
        self, peers.size() + 1, up, links.betterConnected(), links.bridgesPeers(), demoted);
  }

  /** Returns how long a peer has been up, or -1. */
  private long upMillis(int brokerId) {
    return network.isConnected(brokerId) ? network.detector().upMillis(brokerId) : -1;
  }

  /** Records an address learned from a handshake or from the embedding application. */
  public void updateAddress(int brokerId, String host, int port) {
    if (addresses.announced(brokerId, new HostPort(host, port))) {
      network.addressesChanged();
    }
    network.addPeer(brokerId);
  }

  /** Passes the registered brokers to the peer network. May write to disk. */
  public void metadataChanged() {
    MetadataState state = metadataGroup.state();
    Map<Integer, UUID> incarnations = new HashMap<>();
    state.brokers().forEach(broker -> incarnations.put(broker.id(), broker.incarnation()));
    knownPeers.learn(incarnations, state.index());
    for (BrokerEntry broker : state.brokers()) {
      network.addPeer(broker.id());
      if (addresses.registered(broker.id(), new HostPort(broker.host(), broker.port()))) {
        network.addressesChanged();
      }
    }
  }

  @Override
  public void close() {
    network.detector().close();
  }
}
