package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.raft.message.LastEntry;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.protocol.message.ReplicaStateResponse;
import java.util.ArrayList;
import java.util.List;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.constraints.IntRange;

class ResyncPlannerTest {

  private static final List<Integer> OTHERS = List.of(2, 3);

  private static ResyncPlanner.LocalLog local(boolean intact, long lastIndex, long lastTerm) {
    EpochTable terms = EpochTable.EMPTY.with(lastTerm, 1, 0);
    return new ResyncPlanner.LocalLog(1, intact, 1, lastIndex, lastTerm, terms, null);
  }

  private static PeerLog peer(
      int broker, boolean voting, boolean intact, long leadsInTerm, long lastIndex, long lastTerm) {
    EpochTable terms = EpochTable.EMPTY.with(lastTerm, 1, 0);
    return new PeerLog(
        broker,
        true,
        voting,
        intact,
        Math.max(leadsInTerm, lastTerm),
        leadsInTerm > 0,
        1,
        0,
        lastIndex,
        lastTerm,
        terms,
        List.of(),
        false,
        0,
        CompactedInfo.getDefaultInstance(),
        false);
  }

  private static ResyncPlanner.Choice choose(
      ResyncPlanner.LocalLog local, List<Integer> voters, List<PeerLog> peers) {
    return ResyncPlanner.choose(local, voters, peers, false);
  }

  private static PeerLog absent(int broker) {
    return new PeerLog(
        broker,
        false,
        false,
        false,
        0,
        false,
        0,
        0,
        0,
        0,
        EpochTable.EMPTY,
        List.of(),
        false,
        0,
        CompactedInfo.getDefaultInstance(),
        false);
  }

  @Example
  void prefersLeaderAsSource() {
    ResyncPlanner.Choice choice =
        choose(local(false, 9, 2), OTHERS, List.of(peer(3, true, true, 4, 5, 4)));
    assertThat(choice.source().broker()).isEqualTo(3);
    assertThat(choice.complete()).isFalse();
  }

  @Example
  void prefersLeaderWithHighestTerm() {
    ResyncPlanner.Choice choice =
        choose(
            local(true, 9, 2),
            OTHERS,
            List.of(peer(2, true, true, 4, 90, 4), peer(3, true, true, 5, 50, 5)));
    assertThat(choice.source().broker()).isEqualTo(3);
  }

  @Example
  void rejectsLeaderIfVoterHasSeenLaterTerm() {
    ResyncPlanner.Choice choice =
        choose(
            local(false, 9, 2),
            OTHERS,
            List.of(peer(2, true, true, 5, 90, 5), peer(3, true, true, 0, 80, 6)));
    assertThat(choice.source()).isNull();
    assertThat(choice.complete()).isFalse();
    assertThat(choice.reason()).contains("leads in term 5").contains("has seen term 6");
  }

  @Example
  void waitsWhileOthersCanElectLeader() {
    ResyncPlanner.Choice choice =
        choose(
            local(true, 9, 2),
            OTHERS,
            List.of(peer(2, true, true, 0, 9, 2), peer(3, true, true, 0, 9, 2)));
    assertThat(choice.source()).isNull();
    assertThat(choice.complete()).isFalse();
    assertThat(choice.reason()).contains("no leader yet; 2 of 3");
  }

  @Example
  void onlyVoterDoesNotWaitForAnElectionAmongReplicasThatAreNotMembersYet() {
    var added =
        ReplicaStateResponse.newBuilder()
            .setPresent(true)
            .setVotes(true)
            .setIntact(true)
            .setLastIndex(5)
            .setLastTerm(2)
            .setNeedsEveryVoter(true)
            .build();
    PeerLog second = PeerLog.of(2, added);

    assertThat(choose(local(true, 9, 2), OTHERS, List.of(second, PeerLog.of(3, added))).complete())
        .isTrue();
    assertThat(choose(local(true, 9, 2), OTHERS, List.of(second, peer(3, true, true, 0, 9, 2))))
        .as("broker 3 knows three voters, and may be their leader")
        .extracting(ResyncPlanner.Choice::reason)
        .asString()
        .contains("no leader yet");
  }

  @Example
  void withoutLeaderWaitsForAllReplicas() {
    ResyncPlanner.Choice choice =
        choose(local(true, 9, 2), OTHERS, List.of(peer(2, true, true, 0, 9, 2)));
    assertThat(choice.source()).isNull();
    assertThat(choice.complete()).isFalse();
    assertThat(choice.reason()).contains("no response from broker 3");
  }

  @Example
  void replicaThatWasOnlyBehindCopiesFromAnyVoterThatHasItsLastEntry() {
    LastEntry stoppedAt = LastEntry.newBuilder().setIndex(9).setTerm(2).build();
    // An earlier attempt has already emptied the local log.
    var behind = new ResyncPlanner.LocalLog(1, true, 1, 0, 0, absent(1).terms(), stoppedAt);
    PeerLog ahead = peer(3, true, true, 0, 130, 2);
    PeerLog corrupt = peer(2, false, false, 0, 140, 2);

    assertThat(choose(behind, OTHERS, List.of(ahead)).source()).isEqualTo(ahead);
    assertThat(choose(behind, OTHERS, List.of(peer(2, true, true, 0, 120, 2), ahead)).source())
        .as("the two voters may not reach each other")
        .isEqualTo(ahead);
    assertThat(choose(behind, OTHERS, List.of(corrupt, ahead)).source()).isEqualTo(ahead);
    PeerLog level = peer(3, true, true, 0, 9, 2);
    assertThat(choose(behind, OTHERS, List.of(corrupt, level)).source()).isEqualTo(level);
    assertThat(choose(behind, OTHERS, List.of(corrupt, peer(3, true, true, 0, 8, 2))).source())
        .as("entry 9 may be committed")
        .isNull();
  }

  @Example
  void withoutLeaderChoosesMostUpToDateLog() {
    List<PeerLog> peers = List.of(peer(2, false, true, 0, 20, 3), peer(3, true, true, 0, 9, 4));
    assertThat(choose(local(true, 30, 3), OTHERS, peers).source().broker())
        .as("a later term wins over a longer log")
        .isEqualTo(3);
    assertThat(choose(local(true, 9, 4), OTHERS, peers).complete())
        .as("the local log is equally up to date")
        .isTrue();
    assertThat(choose(local(true, 8, 4), OTHERS, peers).source().broker()).isEqualTo(3);
  }

  @Example
  void withoutLeaderRequiresIntactLogs() {
    PeerLog intact = peer(3, true, true, 0, 9, 2);
    ResyncPlanner.Choice other =
        choose(local(true, 9, 2), OTHERS, List.of(peer(2, false, false, 0, 3, 2), intact));
    assertThat(other.complete()).isFalse();
    assertThat(other.source()).isNull();
    assertThat(other.reason()).contains("on broker 2 has lost entries");

    ResyncPlanner.Choice self =
        choose(local(false, 9, 2), OTHERS, List.of(peer(2, false, true, 0, 9, 2), intact));
    assertThat(self.complete()).isFalse();
    assertThat(self.reason()).contains("on broker 1 has lost entries");

    ResyncPlanner.Choice gone = choose(local(true, 9, 2), OTHERS, List.of(absent(2), intact));
    assertThat(gone.complete()).isFalse();
    assertThat(gone.reason()).contains("on broker 2 has lost entries");
  }

  @Example
  void permittedLossStillRequiresEveryReplica() {
    ResyncPlanner.LocalLog local = local(false, 5, 2);
    PeerLog salvaged = peer(2, false, false, 0, 9, 2);
    PeerLog shorter = peer(3, true, true, 0, 3, 2);
    assertThat(ResyncPlanner.choose(local, OTHERS, List.of(salvaged, shorter), true).source())
        .isEqualTo(salvaged);
    assertThat(ResyncPlanner.choose(local, OTHERS, List.of(salvaged), true).reason())
        .contains("no response from broker 3");
    assertThat(ResyncPlanner.choose(local, OTHERS, List.of(salvaged, absent(3)), true).reason())
        .contains("on broker 3 has lost entries");
  }

  @Example
  void singleReplicaIsCompleteOnlyIfIntact() {
    assertThat(choose(local(true, 9, 2), List.of(), List.of()).complete()).isTrue();
    assertThat(choose(local(false, 9, 2), List.of(), List.of()).complete()).isFalse();
  }

  /** Generates two logs with a common prefix and different terms after it. */
  @Property
  void keepsCommonPrefix(
      @ForAll("terms") List<Integer> common,
      @ForAll @IntRange(min = 0, max = 6) int ownMore,
      @ForAll @IntRange(min = 0, max = 6) int sourceMore,
      @ForAll @IntRange(min = 0, max = 12) int ownDropped,
      @ForAll @IntRange(min = 0, max = 12) int sourceDropped) {
    List<Integer> mine = new ArrayList<>(common);
    List<Integer> its = new ArrayList<>(common);
    int top = common.isEmpty() ? 0 : common.get(common.size() - 1);
    for (int i = 0; i < ownMore; i++) {
      mine.add(top + 1 + 2 * (i / 2));
    }
    for (int i = 0; i < sourceMore; i++) {
      its.add(top + 2 + 2 * (i / 2));
    }
    long ownFirst = Math.min(ownDropped, mine.size()) + 1;
    long sourceFirst = Math.min(sourceDropped, its.size()) + 1;
    ResyncPlanner.LocalLog local =
        new ResyncPlanner.LocalLog(
            1, true, ownFirst, mine.size(), lastOf(mine, ownFirst), table(mine, ownFirst), null);
    PeerLog source =
        new PeerLog(
            2,
            true,
            true,
            true,
            99,
            true,
            sourceFirst,
            0,
            its.size(),
            lastOf(its, sourceFirst),
            table(its, sourceFirst),
            List.of(),
            false,
            0,
            CompactedInfo.getDefaultInstance(),
            false);

    long keep = ResyncPlanner.lastCommonIndex(local, source);
    long first = Math.max(ownFirst, sourceFirst);
    boolean overlap = common.size() >= first;
    assertThat(keep).isEqualTo(overlap ? common.size() : first - 1);
    assertThat(ResyncPlanner.needsReset(local, source, keep))
        .isEqualTo(!overlap && !(ownFirst == 1 && sourceFirst == 1));
  }

  private static long lastOf(List<Integer> terms, long first) {
    return terms.size() < first ? 0 : terms.get(terms.size() - 1);
  }

  private static EpochTable table(List<Integer> terms, long first) {
    List<EpochTable.Epoch> starts = new ArrayList<>();
    for (int index = (int) first; index <= terms.size(); index++) {
      long term = terms.get(index - 1);
      if (starts.isEmpty() || starts.get(starts.size() - 1).term() != term) {
        starts.add(new EpochTable.Epoch(term, index, 0));
      }
    }
    return new EpochTable(starts);
  }

  @Provide
  Arbitrary<List<Integer>> terms() {
    return Arbitraries.integers()
        .between(1, 5)
        .list()
        .ofMaxSize(12)
        .map(list -> list.stream().sorted().toList());
  }
}
