package io.millrace.broker.peer;

import java.util.List;
import java.util.function.IntPredicate;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Tells a slow broker from an overloaded cluster. A broker should lose its leaderships for
 * {@linkplain LaggingBrokers lag} or a {@linkplain SaturatedUplinks saturated uplink} only if the
 * others do better. If most uplinks are saturated, the load is the cause, and none of them counts
 * as slow. If most brokers lag as well, their lag does not count either. The balancer then spreads
 * the leaders evenly, which uses every link.
 *
 * <p>Without this rule, a cluster whose load needs all three links never recovers from a short
 * fault:
 *
 * <pre>
 * leaders
 * 4   4   4    the uplink of broker 2 is slow for ten seconds, and it hands over
 * 6   0   6    brokers 1 and 3 are saturated; their followers lag, which stops the balancer
 * 0  12   0    they hand over too, and one link carries everything
 * </pre>
 *
 * <p>Thread-safe.
 */
public final class SlowBrokers {

  private final int self;
  private final Supplier<List<Integer>> livePeers;
  private final LaggingBrokers lagging;
  private final SaturatedUplinks saturated;

  SlowBrokers(
      int self,
      Supplier<List<Integer>> livePeers,
      LaggingBrokers lagging,
      SaturatedUplinks saturated) {
    this.self = self;
    this.livePeers = livePeers;
    this.lagging = lagging;
    this.saturated = saturated;
  }

  /** Returns whether a broker lags, so that it should get no further leaderships. */
  public boolean isBehind(int brokerId) {
    return lagging.lagsBehindAny(brokerId) && !loadCausesLag();
  }

  /**
   * Returns whether a broker lags by its own fault, so that it should lead nothing. That is so if
   * it lags behind several leaders. A lag behind one leader may be that leader's fault, so it
   * counts only while all other brokers keep up. Often one leader is all that a slow broker lags
   * behind, because the others are idle, or because TCP gives them a larger share of its link.
   */
  public boolean isSlowFollower(int brokerId) {
    return isBehind(brokerId) && (lagging.lagsBehindSeveral(brokerId) || othersKeepUp(brokerId));
  }

  /** Returns whether a broker's uplink has lately been saturated, unlike that of most brokers. */
  public boolean hasSlowUplink(int brokerId) {
    return saturated.contains(brokerId) && !holdsForMost(saturated::contains);
  }

  /** Returns whether this broker's slow uplink is delaying the acks of its partitions now. */
  public boolean ownUplinkDelaysAcks() {
    return saturated.shouldHandOver() && hasSlowUplink(self);
  }

  /** Records that this broker has given up partitions because of its uplink. */
  public void uplinkRelieved() {
    saturated.handedOver();
  }

  private boolean othersKeepUp(int brokerId) {
    return Stream.concat(Stream.of(self), livePeers.get().stream())
        .filter(other -> other != brokerId)
        .noneMatch(other -> lagging.lagsBehindAny(other) || saturated.contains(other));
  }

  /** Both conditions are needed, because one slow leader can make all other brokers lag. */
  private boolean loadCausesLag() {
    return holdsForMost(saturated::contains) && holdsForMost(lagging::lagsBehindAny);
  }

  private boolean holdsForMost(IntPredicate symptom) {
    List<Integer> peers = livePeers.get();
    long affected = peers.stream().filter(symptom::test).count() + (symptom.test(self) ? 1 : 0);
    return 2 * affected > peers.size() + 1;
  }
}
