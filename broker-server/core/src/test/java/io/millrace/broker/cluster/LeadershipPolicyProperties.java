package io.millrace.broker.cluster;

import static io.millrace.protocol.message.PeerPingRequest.Symptom.HUNG_DISK;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.LAG;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.LOADING;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.SATURATED_UPLINK;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.SLOW_DISK;
import static io.millrace.protocol.message.PeerPingRequest.Symptom.STANDING_QUEUES;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.LeadershipPolicy.Broker;
import io.millrace.broker.cluster.LeadershipPolicy.Relief;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;

class LeadershipPolicyProperties {

  private static final Set<Symptom> WELL = Set.of();
  private static final Set<Symptom> SATURATED = Set.of(STANDING_QUEUES, SATURATED_UPLINK);
  private static final Set<Symptom> BEHIND = Set.of(LAG, Symptom.LAG_BEHIND_SEVERAL);
  private static final Set<Symptom> OVERLOADED =
      Set.of(STANDING_QUEUES, SATURATED_UPLINK, LAG, SLOW_DISK);

  /** Returns the policy of one of the brokers, whose ids start at 1. */
  private static LeadershipPolicy at(int self, List<Set<Symptom>> symptoms) {
    Map<Integer, Broker> brokers = new HashMap<>();
    symptoms.forEach(each -> brokers.put(brokers.size() + 1, new Broker(60_000, each)));
    return new LeadershipPolicy(self, brokers.size(), brokers, List.of(), false, Set.of());
  }

  private static LeadershipPolicy demoting(LeadershipPolicy of, int broker, boolean bridgesPeers) {
    return new LeadershipPolicy(
        of.self(), of.clusterSize(), of.brokers(), List.of(), bridgesPeers, Set.of(broker));
  }

  private static List<Relief> reliefs(LeadershipPolicy policy) {
    return Stream.of(Relief.values()).filter(policy::needs).toList();
  }

  @Provide
  Arbitrary<List<Set<Symptom>>> clusters() {
    return Arbitraries.of(
            WELL, SATURATED, BEHIND, OVERLOADED, Set.of(HUNG_DISK), Set.of(SATURATED_UPLINK))
        .list()
        .ofMinSize(1)
        .ofMaxSize(7);
  }

  @Property(tries = 500)
  void atMostAMinorityIsRelieved(@ForAll("clusters") List<Set<Symptom>> cluster) {
    long relieved =
        IntStream.rangeClosed(1, cluster.size())
            .filter(id -> !reliefs(at(id, cluster)).isEmpty())
            .count();
    assertThat(2 * relieved).isLessThan(cluster.size());
  }

  @Example
  void demotedBrokerHandsOverAndIsOnlyTheLastResort() {
    var healthy = List.of(WELL, WELL, WELL);
    assertThat(reliefs(demoting(at(2, healthy), 2, false))).containsExactly(Relief.DEMOTED);

    var peer = demoting(at(1, healthy), 2, false);
    assertThat(reliefs(peer)).isEmpty();
    assertThat(peer.mayGetLeaders(2)).isFalse();
    assertThat(peer.successors(List.of(2, 3), Relief.EVERYTHING)).containsExactly(3);
    assertThat(peer.successors(List.of(2), Relief.EVERYTHING)).containsExactly(2);
    assertThat(peer.successors(List.of(2), Relief.DEMOTED)).isEmpty();
  }

  @Example
  void demotedBrokerKeepsTheMetadataOnlyWhileItBridgesAFailedLink() {
    var policy = at(2, List.of(WELL, WELL, WELL));
    assertThat(demoting(policy, 2, false).includesMetadata(Relief.DEMOTED)).isTrue();
    assertThat(demoting(policy, 2, true).includesMetadata(Relief.DEMOTED)).isFalse();
  }

  @Example
  void overloadRelievesNobodyAndExcludesNobody() {
    var policy = at(1, List.of(OVERLOADED, OVERLOADED, WELL));
    assertThat(reliefs(policy)).isEmpty();
    assertThat(List.of(1, 2, 3)).allMatch(policy::mayGetLeaders);
  }

  @Example
  void brokerThatAloneHasASymptomGetsNoLeaders() {
    for (Symptom symptom : List.of(HUNG_DISK, SLOW_DISK, SATURATED_UPLINK, LAG, LOADING)) {
      var policy = at(1, List.of(Set.of(symptom), WELL, WELL));
      assertThat(policy.mayGetLeaders(1)).as("%s", symptom).isFalse();
      assertThat(reliefs(policy))
          .isEqualTo(symptom == HUNG_DISK ? List.of(Relief.EVERYTHING) : List.of());
    }
  }

  @Example
  void saturatedLeaderAlsoHandsOverToTheFollowerThatItHasMadeLag() {
    var policy = at(1, List.of(SATURATED, Set.of(LAG), WELL));
    assertThat(reliefs(policy)).containsExactly(Relief.BUSY_PARTITIONS);
    assertThat(policy.successors(List.of(2, 3), Relief.BUSY_PARTITIONS)).containsExactly(2, 3);
  }

  @Example
  void badSuccessorIsTheLastResortOfALeaderThatMustGo() {
    var policy = at(1, List.of(WELL, Set.of(LOADING), Set.of(HUNG_DISK), WELL));
    assertThat(policy.successors(List.of(2, 3, 4), Relief.EVERYTHING)).containsExactly(4);
    assertThat(policy.successors(List.of(2, 3), Relief.EVERYTHING)).containsExactly(2);
    assertThat(policy.successors(List.of(2, 3), Relief.BUSY_PARTITIONS)).isEmpty();
  }

  @Example
  void brokerThatLagsBehindSeveralHandsOverUnlessTheyAreTheCause() {
    assertThat(reliefs(at(1, List.of(BEHIND, WELL, WELL)))).containsExactly(Relief.WHILE_LAGGING);
    assertThat(reliefs(at(1, List.of(BEHIND, SATURATED, SATURATED)))).isEmpty();
    assertThat(reliefs(at(1, List.of(BEHIND, BEHIND, WELL)))).isEmpty();
  }
}
