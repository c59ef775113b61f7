package io.millrace.broker.growth;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.partition.state.Barriers;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;

class KeyMovesProperties {

  private record Update(int key, int version) {}

  private static final class Log {
    final List<Update> updates = new ArrayList<>();
    Barriers barriers = Barriers.NONE;
    int position;
  }

  /** Consumes in any order that the holds allow. Few records leave many partitions idle. */
  @Property
  void everyAllowedOrderKeepsKeyOrderAndFinishes(
      @ForAll @Size(min = 2, max = 5) Set<@IntRange(min = 1, max = 12) Integer> counts,
      @ForAll long seed) {
    Random random = new Random(seed);
    KeyMoves moves = new KeyMoves(counts.stream().sorted().toList());
    List<Log> logs = produce(moves.counts(), random);
    Map<Integer, Integer> seen = new HashMap<>();
    for (var ready = ready(logs, moves); !ready.isEmpty(); ready = ready(logs, moves)) {
      Log log = ready.get(random.nextInt(ready.size()));
      Update update = log.updates.get(log.position++);
      assertThat(update.version()).isEqualTo(seen.merge(update.key(), 1, Integer::sum));
    }
    assertThat(logs).allMatch(log -> log.position == log.updates.size());
  }

  @Example
  void waitsOnlyForPartitionsThatKeysCameFrom() {
    assertThat(new KeyMoves(List.of(6, 12)).check(1, Map.of()).awaited()).isEmpty();
    assertThat(new KeyMoves(List.of(6, 12)).check(7, Map.of()).awaited()).containsExactly(1);
    assertThat(new KeyMoves(List.of(6, 9)).check(1, Map.of()).awaited()).containsExactly(4);
    assertThat(new KeyMoves(List.of(6, 9)).check(7, Map.of()).awaited()).containsExactly(1, 4);
  }

  private static List<Log> produce(List<Integer> counts, Random random) {
    List<Log> logs = new ArrayList<>();
    Map<Integer, Integer> versions = new HashMap<>();
    for (int count : counts) {
      while (logs.size() < count) {
        logs.add(new Log());
      }
      if (count > counts.get(0)) {
        logs.forEach(log -> log.barriers = log.barriers.with(count, log.updates.size()));
      }
      for (int key : random.ints(random.nextInt(20), 0, 30).toArray()) {
        logs.get(key % count).updates.add(new Update(key, versions.merge(key, 1, Integer::sum)));
      }
    }
    return logs;
  }

  private static List<Log> ready(List<Log> logs, KeyMoves moves) {
    Map<Integer, Integer> reached = new HashMap<>();
    logs.forEach(log -> reached.put(reached.size(), log.barriers.reachedAt(log.position)));
    List<Log> ready = new ArrayList<>();
    for (int p = 0; p < logs.size(); p++) {
      Log log = logs.get(p);
      long limit = log.barriers.nextOffset(moves.check(p, reached).openCount());
      if (log.position < Math.min(limit, log.updates.size())) {
        ready.add(log);
      }
    }
    return ready;
  }
}
