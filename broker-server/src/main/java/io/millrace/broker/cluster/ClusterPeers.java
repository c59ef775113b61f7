package io.millrace.broker.cluster;

import io.millrace.broker.cluster.metadata.BrokerEntry;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.PartitionEntry;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.cluster.metadata.ReplicaEntry;
import io.millrace.broker.cluster.metadata.ReplicaId;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.peer.BrokerAddresses;
import io.millrace.broker.peer.FailureDetector;
import io.millrace.broker.peer.KnownPeers;
import io.millrace.broker.peer.PeerNetwork;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Who the other brokers are, where they listen and whether they are up, as far as this one knows.
 *
 * <p>Owns: the failure detector, from {@link #watch} on.
 *
 * <p>Threads: any; nothing blocks.
 */
public final class ClusterPeers implements AutoCloseable {

  /** No leader is moved to a broker before it has been up for so long. */
  private static final long STABLE_AFTER_MILLIS = 10_000;

  private final int self;
  private final DataDirectory directory;
  private final Set<Integer> configured;
  private final BrokerAddresses addresses;
  private final KnownPeers knownPeers;
  private final PeerNetwork network;
  private final MetadataGroup metadataGroup;
  private final AtomicInteger roundRobin = new AtomicInteger();
  private volatile FailureDetector detector;

  /**
   * @param configured those of the configuration file, with or without this one
   */
  public ClusterPeers(
      DataDirectory directory,
      Set<Integer> configured,
      BrokerAddresses addresses,
      KnownPeers knownPeers,
      PeerNetwork network,
      MetadataGroup metadataGroup) {
    this.self = directory.identity().id();
    this.directory = directory;
    this.configured = configured;
    this.addresses = addresses;
    this.knownPeers = knownPeers;
    this.network = network;
    this.metadataGroup = metadataGroup;
  }

  /** Tells the listener from now on who goes down and who comes up. */
  public void watch(FailureDetector.Listener listener) {
    detector = FailureDetector.start(network, listener);
  }

  /** Everybody that this broker has heard of. */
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

  /** Another one at each call, so that the one that can answer is found; 0 = none. */
  public int nextConnected() {
    List<Integer> connected = network.connectedPeers();
    return connected.isEmpty()
        ? 0
        : connected.get(Math.floorMod(roundRobin.getAndIncrement(), connected.size()));
  }

  /**
   * Who has a replica of a group, or shall have one.
   *
   * @param id of the group; null: it is no partition that is known here
   */
  public Collection<Integer> holdersOf(String groupName, ReplicaId id) {
    RaftGroupId key =
        groupName.equals(MetadataGroup.NAME)
            ? RaftGroupId.METADATA
            : id == null ? null : new RaftGroupId(id.topicId(), id.partition());
    PartitionEntry group = key == null ? null : metadataGroup.state().group(key);
    if (group == null && key != null && key.isMetadata()) {
      return network.connectedPeers(); // It joins, and knows nobody but those.
    }
    return group == null
        ? List.of()
        : group.replicas().stream().map(ReplicaEntry::broker).distinct().toList();
  }

  /** Which replica of the metadata group a broker shall have; 0 = a founder, or not known. */
  public int metadataIdxOf(int brokerId) {
    PartitionEntry group = metadataGroup.state().metadataGroup();
    ReplicaEntry replica = group == null ? null : group.onBroker(brokerId);
    return replica == null ? 0 : replica.idx();
  }

  public boolean isReachable(int brokerId) {
    return brokerId == self || network.isConnected(brokerId);
  }

  /** Connected, and not silent: a frozen broker keeps its connections. */
  boolean isUp(int brokerId) {
    return upMillis(brokerId) >= 0;
  }

  /** It was there, and is silent or refuses connections. One that was never there is not down. */
  public boolean isSuspected(int brokerId) {
    FailureDetector watching = detector;
    return watching != null && watching.isDown(brokerId);
  }

  /** Up, and its disk answers: a vote needs it. */
  public boolean canLead(int brokerId) {
    return isUp(brokerId) && !network.disks().hanging().contains(brokerId);
  }

  /**
   * Fit to be given more to lead. A broker that has just started still recovers, and its code is
   * not compiled yet: a partition that moves there is without a leader for seconds.
   */
  public boolean isStable(int brokerId) {
    return brokerId == self
        ? !network.disks().ownHangs()
        : canLead(brokerId) && upMillis(brokerId) >= STABLE_AFTER_MILLIS;
  }

  /** For how long another broker has been up; -1 = it is not, or nobody has looked yet. */
  private long upMillis(int brokerId) {
    FailureDetector watching = detector;
    return watching != null && network.isConnected(brokerId) ? watching.upMillis(brokerId) : -1;
  }

  /** A broker listens at this address now: it said so itself, or whoever started it says so. */
  public void updateAddress(int brokerId, String host, int port) {
    if (addresses.saidBy(brokerId, host, port)) {
      network.addressesChanged();
    }
    network.addPeer(brokerId);
  }

  /** The metadata may name new brokers and new addresses. FSM thread of the metadata group. */
  public void metadataChanged() {
    Collection<BrokerEntry> registered = metadataGroup.state().brokers();
    knownPeers.learn(registered);
    for (BrokerEntry broker : registered) {
      if (broker.id() != self) {
        network.addPeer(broker.id());
        if (addresses.registered(broker)) {
          network.addressesChanged();
        }
      }
    }
  }

  /** Nobody is watched any more. */
  @Override
  public void close() {
    FailureDetector watching = detector;
    if (watching != null) {
      watching.close();
    }
  }
}
