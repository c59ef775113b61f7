package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.protocol.message.CompactedInfo;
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
        0);
  }

  private static PeerLog choose(LogEnd needed, PeerLog... peers) {
    return ResyncPlanner.chooseSource(List.of(peers), needed, false);
  }

  @Example
  void prefersTheLeaderAndThenTheMostUpToDateLog() {
    PeerLog leader = peer(2, true, true, 4, 9, 4);
    PeerLog answeredLater = peer(3, true, true, 0, 10, 4);
    PeerLog longer = peer(4, true, true, 0, 30, 3);

    assertThat(choose(LogEnd.ofTerm(2), leader, answeredLater, longer)).isEqualTo(leader);
    assertThat(choose(LogEnd.ofTerm(2), answeredLater, longer)).isEqualTo(answeredLater);
  }

  @Example
  void sourceMustReachTheFloor() {
    PeerLog level = peer(3, true, true, 0, 9, 2);

    assertThat(choose(new LogEnd(2, 9), level)).isEqualTo(level);
    assertThat(choose(new LogEnd(2, 10), level)).isNull();
    assertThat(choose(LogEnd.ofTerm(2), level)).isNull();
  }

  @Example
  void logThatLostMoreThanItsTailIsASourceOnlyWithPermission() {
    PeerLog salvaged = peer(2, false, false, 0, 9, 2);

    assertThat(choose(LogEnd.EMPTY, salvaged)).isNull();
    assertThat(ResyncPlanner.chooseSource(List.of(salvaged), LogEnd.EMPTY, true))
        .isEqualTo(salvaged);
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
        new ResyncPlanner.LocalLog(true, ownFirst, mine.size(), table(mine, ownFirst));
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
            0);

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
