package io.millrace.queue.state;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.NavigableSet;
import java.util.Random;
import java.util.TreeSet;
import java.util.stream.LongStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;

class OffsetSetProperties {

  /** The offsets straddle 2^32, which is also the boundary of a chunk. */
  @Property(tries = 40)
  void behavesLikeASortedSetAndHasOneImage(@ForAll long seed) {
    Random random = new Random(seed);
    OffsetSet set = new OffsetSet();
    NavigableSet<Long> model = new TreeSet<>();
    for (int step = 0; step < 30; step++) {
      long from = (1L << 32) + random.nextInt(-10_000, 5000);
      int stride = 1 + random.nextInt(2);
      boolean add = random.nextInt(3) > 0;
      for (long offset = from + random.nextInt(5000); offset >= from; offset -= stride) {
        if (add && model.add(offset)) {
          set.add(offset);
        } else if (!add && model.remove(offset)) {
          set.remove(offset);
        }
      }
      if (random.nextInt(8) == 0) {
        set.compress();
        assertThat(set.removeBelow(from)).isEqualTo(model.headSet(from).size());
        model.headSet(from).clear();
      }
      assertThat(set.countFrom(from)).isEqualTo(model.tailSet(from).size());
      assertThat(set.nextAbsent(from) - from)
          .isEqualTo(LongStream.iterate(from, model::contains, offset -> offset + 1).count());
    }
    OffsetSet rebuilt = new OffsetSet();
    model.forEach(rebuilt::add);
    assertThat(set.toImage()).isEqualTo(rebuilt.toImage());
    assertThat(OffsetSet.of(set.toImage()).first(set.size())).isEqualTo(List.copyOf(model));
  }
}
