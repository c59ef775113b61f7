package io.millrace.broker.cluster;

import static io.millrace.protocol.message.PeerPingRequest.Symptom.HUNG_DISK;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.LAG;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.LAG_BEHIND_SEVERAL;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.LOADING;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.SATURATED_UPLINK;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.SLOW_DISK;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.STANDING_QUEUES;

import io.millrace.protocol.message.PeerPingRequest.Symptom;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Decides which brokers should lead, from what this broker knows of them at one moment. Raft
 * accepts any leader that reaches a majority, however badly it serves its clients.
 *
 * <pre>
 * a broker that                            hands over            gets leaders from the balancer
 * is demoted by an operator                everything            no
 * has a hung disk                          everything*           no
 * has a saturated uplink                   its busy partitions*  no*
 * lags behind several leaders              everything*           no*
 * reaches fewer brokers than a peer does   the metadata          yes
 * has a slow disk, or lags behind a leader nothing               no*
 * is loading, or has been up under 10 s    nothing               no
 *
 * * only if that is true of a minority of the brokers
 * </pre>
 *
 * <p>What most brokers suffer from is overload, and moving leaders makes that worse. Without the
 * footnote, a cluster whose load needs all three links would never recover from a short fault:
 *
 * <pre>
 * leaders
 * 4   4   4    the uplink of broker 2 is slow for ten seconds, and it hands over
 * 6   0   6    brokers 1 and 3 are saturated
 * 0  12   0    they hand over too, and one link carries everything
 * </pre>
 *
 * <p>So if every broker looks bad in the same way, the leaders are spread evenly. If each does in
 * its own way, the balancer leaves them where they are.
 *
 * <p>An uplink has two symptoms. STANDING_QUEUES means that it is delaying acks now, and only then
 * does a broker hand over. SATURATED_UPLINK is the memory of that, and decides who is in the
 * minority. In the worst case, one of three brokers has recovered but is still remembered when a
 * second one becomes slow. The second then keeps its share of the leaders until that memory ends.
 *
 * <p>A broker that lags behind several leaders keeps its own if their uplinks are saturated, since
 * they are then the cause. In the worst case it lags only because it is catching up, and hands over
 * leaders that it would have served well. The balancer returns them once the lag has ended.
 *
 * <p>A demoted broker still stands for election, and takes over from a leader that must go and has
 * no other successor. So a demotion never costs availability.
 *
 * @param self this broker
 * @param clusterSize the number of brokers, whether up or down
 * @param brokers the brokers that are up, including this one
 * @param betterConnected the peers that reach every broker that this one does, and one more
 * @param bridgesPeers whether this broker reaches two peers that do not reach each other
 * @param demoted the brokers that an operator has moved the leaders off
 */
public record LeadershipPolicy(
    int self,
    int clusterSize,
    Map<Integer, Broker> brokers,
    List<Integer> betterConnected,
    boolean bridgesPeers,
    Set<Integer> demoted) {

  /** A broker that has just started is still recovering, so a transfer would be slow. */
  private static final long STABLE_AFTER_MILLIS = 10_000;

  public record Broker(long upMillis, Set<Symptom> symptoms) {}

  /** What this broker should hand over. */
  public enum Relief {
    /**
     * All leaderships. Raft would keep a leader whose disk hangs, because heartbeats need no disk.
     */
    EVERYTHING(500, "The disk is hung"),
    /** All leaderships, including those that the broker wins later. */
    DEMOTED(0, "This broker is demoted"),
    BUSY_PARTITIONS(2000, "This broker's outgoing link is saturated"),
    /** All leaderships, because every request waits behind the replication that fills the link. */
    WHILE_LAGGING(2000, "This broker lags behind several leaders"),
    /** Only the metadata group, so that the broker behind a failed link sees its changes. */
    METADATA(4000, "A peer reaches more brokers");

    /**
     * How long it must be needed before the broker acts. Brokers notice a shared disk, an overload
     * or a crash at different times, so the first would seem to be alone with it.
     */
    public final long confirmMillis;

    public final String cause;

    Relief(long confirmMillis, String cause) {
      this.cause = cause;
      this.confirmMillis = confirmMillis;
    }

    /** Returns whether the broker is only slow, so that the balancer must return its leaders. */
    public boolean needsBalancer() {
      return this == BUSY_PARTITIONS || this == WHILE_LAGGING;
    }
  }

  public boolean needs(Relief relief) {
    return switch (relief) {
      case EVERYTHING -> standsOut(self, HUNG_DISK);
      case DEMOTED -> demoted.contains(self);
      case BUSY_PARTITIONS -> has(self, STANDING_QUEUES) && isMinority(SATURATED_UPLINK, HUNG_DISK);
      case WHILE_LAGGING ->
          has(self, LAG_BEHIND_SEVERAL) && isMinority(LAG, SATURATED_UPLINK, HUNG_DISK);
      case METADATA -> !betterConnected.isEmpty();
    };
  }

  /**
   * Returns whether a relief applies to the metadata group. A demoted broker keeps that while it
   * bridges a failed link, because its successor would hand it back.
   */
  public boolean includesMetadata(Relief relief) {
    return relief != Relief.BUSY_PARTITIONS && !(relief == Relief.DEMOTED && bridgesPeers);
  }

  /**
   * Returns the best successors among the voters of a Raft group that have caught up.
   *
   * @param relief {@link Relief#EVERYTHING} also stands for a shutdown
   */
  public List<Integer> successors(List<Integer> caughtUp, Relief relief) {
    List<Integer> able = caughtUp.stream().filter(this::canLead).toList();
    if (relief == Relief.METADATA) {
      return able.stream().filter(betterConnected::contains).toList();
    }
    List<Integer> good = able.stream().filter(this::wouldLeadWell).toList();
    return good.isEmpty() && relief == Relief.EVERYTHING ? able : good;
  }

  /** Returns whether a broker could win an election. Storing a vote needs the disk. */
  public boolean canLead(int broker) {
    return brokers.containsKey(broker) && !has(broker, HUNG_DISK);
  }

  /** Returns whether the balancer may take leaders from a broker. */
  public boolean isStable(int broker) {
    Broker known = brokers.get(broker);
    return known != null && known.upMillis >= STABLE_AFTER_MILLIS && canLead(broker);
  }

  /** Returns whether the balancer may give leaders to a broker. */
  public boolean mayGetLeaders(int broker) {
    return isStable(broker) && wouldLeadWell(broker) && !standsOut(broker, LAG);
  }

  /** Ignores lag, because the leader that hands over has often caused it. */
  private boolean wouldLeadWell(int broker) {
    return !demoted.contains(broker)
        && !has(broker, LOADING)
        && !standsOut(broker, SATURATED_UPLINK)
        && !standsOut(broker, SLOW_DISK);
  }

  public boolean has(int broker, Symptom symptom) {
    Broker known = brokers.get(broker);
    return known != null && known.symptoms.contains(symptom);
  }

  private boolean standsOut(int broker, Symptom symptom) {
    return has(broker, symptom) && isMinority(symptom);
  }

  /** Returns whether fewer than half of the brokers have any of these symptoms. */
  private boolean isMinority(Symptom... symptoms) {
    long affected =
        brokers.values().stream()
            .filter(broker -> !Collections.disjoint(broker.symptoms, List.of(symptoms)))
            .count();
    return 2 * affected < clusterSize;
  }
}
