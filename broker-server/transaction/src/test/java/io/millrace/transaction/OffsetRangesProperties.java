package io.millrace.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.BitSet;
import java.util.List;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;

/** Compares the ranges with a bit set. */
class OffsetRangesProperties {

  private static final int TRANSACTIONS = 4;

  /**
   * @param writers the transaction that has written each offset; 0 commits, and the others abort
   */
  @Property(tries = 300)
  void interleavedAbortsMatchABitSet(
      @ForAll @Size(max = 40) List<@IntRange(min = 0, max = TRANSACTIONS - 1) Integer> writers,
      @ForAll @IntRange(min = 0, max = 40) int logStart) {
    OffsetRanges aborted = new OffsetRanges();
    BitSet expected = new BitSet();
    for (int transaction = 1; transaction < TRANSACTIONS; transaction++) {
      OffsetRanges written = new OffsetRanges();
      for (int offset = 0; offset < writers.size(); offset++) {
        if (writers.get(offset) == transaction) {
          written.append(offset, offset + 1);
          expected.set(offset);
        }
      }
      aborted.addAll(written);
      assertSame(aborted, expected);
    }

    aborted.removeBelow(logStart);
    expected.clear(0, logStart);
    assertSame(aborted, expected);

    OffsetRanges restored = new OffsetRanges();
    restored.restore(aborted.toImage());
    assertSame(restored, expected);
  }

  private static void assertSame(OffsetRanges actual, BitSet expected) {
    for (int offset = 0; offset <= expected.length() + 1; offset++) {
      int next = expected.nextSetBit(offset);
      assertThat(actual.next(offset)).isEqualTo(next < 0 ? Long.MAX_VALUE : next);
      assertThat(actual.skip(offset)).isEqualTo(expected.nextClearBit(offset));
      assertThat(actual.trim(offset)).isEqualTo(expected.previousClearBit(offset - 1) + 1);
      assertThat(actual.count(offset, offset + 7))
          .isEqualTo(expected.get(offset, offset + 7).cardinality());
    }
  }
}
