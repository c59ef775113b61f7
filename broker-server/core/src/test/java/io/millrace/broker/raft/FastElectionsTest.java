package io.millrace.broker.raft;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.raft.transport.PeerIds;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class FastElectionsTest {

  private static final int PREFERRED = 2;

  @Test
  void preferredLeaderCampaignsFirstInANewPartition() {
    assertThat(firstCandidates(List.of(1, 2, 3), true)).containsOnly(PREFERRED);
    assertThat(firstCandidates(List.of(2, 3), true)).containsOnly(PREFERRED);
  }

  @Test
  void survivorsShareTheNewPartitionsOfAFailedBroker() {
    assertThat(firstCandidates(List.of(1, 3), true)).containsOnly(1, 3);
  }

  @Test
  void laterElectionsAreSpreadOverAllBrokers() {
    assertThat(firstCandidates(List.of(1, 2, 3), false)).containsOnly(1, 2, 3);
  }

  /** Returns the brokers that have rank 0 in any of several partitions. */
  private static Set<Integer> firstCandidates(List<Integer> survivors, boolean isNew) {
    Set<Integer> first = new HashSet<>();
    for (int partition = 0; partition < 6; partition++) {
      String name = "orders-" + partition;
      List<Integer> ranks = new ArrayList<>();
      for (int broker : survivors) {
        var self = PeerIds.of(broker, 0);
        var spec = new ReplicaSpec(name, name, name, null, null, null, self, List.of(), PREFERRED);
        ranks.add(FastElections.rank(spec, survivors, isNew));
      }
      assertThat(ranks).doesNotHaveDuplicates();
      first.add(survivors.get(ranks.indexOf(0)));
    }
    return first;
  }
}
