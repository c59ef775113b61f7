package io.millrace.broker.partition.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.protocol.topic.ProcessedRanges;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;

/** Compares {@link ProcessedOffsets} with a bit set. */
class ProcessedOffsetsProperties {

  private static final int SPACE = 120;

  /** Generates an offset and ranges above it, some of them adjacent. */
  @Provide
  Arbitrary<ProcessedOffsets> sets() {
    Arbitrary<Integer> offset = Arbitraries.integers().between(0, 40);
    Arbitrary<List<Integer>> steps =
        Arbitraries.integers().between(0, 7).list().ofMinSize(0).ofMaxSize(16);
    return Combinators.combine(offset, steps).as(ProcessedOffsetsProperties::build);
  }

  private static ProcessedOffsets build(int offset, List<Integer> steps) {
    List<Long> ranges = ranges(offset, steps);
    assertThat(ProcessedOffsets.validate(offset, ranges)).isEqualTo(Status.OK);
    return ProcessedOffsets.of(offset, ranges);
  }

  private static List<Long> ranges(int offset, List<Integer> steps) {
    List<Long> ranges = new ArrayList<>();
    long at = offset;
    for (int i = 0; i + 1 < steps.size(); i += 2) {
      long first = at + steps.get(i);
      long end = first + steps.get(i + 1) + 1;
      ranges.add(first);
      ranges.add(end);
      at = end;
    }
    return ranges;
  }

  private static boolean contains(ProcessedOffsets set, long record) {
    return set.countUnprocessed(record, record + 1) == 0;
  }

  private static BitSet bits(ProcessedOffsets set) {
    BitSet bits = new BitSet();
    bits.set(0, (int) set.offset());
    for (int i = 0; i < set.ranges(); i++) {
      bits.set((int) set.first(i), (int) set.end(i));
    }
    return bits;
  }

  @Property
  void representationIsNormalized(@ForAll("sets") ProcessedOffsets set) {
    long last = set.offset();
    for (int i = 0; i < set.ranges(); i++) {
      assertThat(set.first(i)).isGreaterThan(last);
      assertThat(set.end(i)).isGreaterThan(set.first(i));
      last = set.end(i);
    }
    assertThat(set.offset()).isEqualTo(bits(set).nextClearBit(0));
    assertThat(set.end()).isEqualTo(bits(set).length());
  }

  @Property
  void unionMatchesBitSet(
      @ForAll("sets") ProcessedOffsets one, @ForAll("sets") ProcessedOffsets other) {
    BitSet expected = bits(one);
    expected.or(bits(other));
    ProcessedOffsets union = one.union(other);
    assertThat(bits(union)).isEqualTo(expected);
    assertThat(union).isEqualTo(other.union(one));
    assertThat(union.union(one)).isEqualTo(union);
    assertThat(ProcessedOffsets.of(union.offset(), union.bounds())).isEqualTo(union);
  }

  @Property
  void countsUnprocessedOffsets(@ForAll("sets") ProcessedOffsets set) {
    BitSet bits = bits(set);
    for (int record = 0; record < SPACE; record++) {
      assertThat(contains(set, record)).isEqualTo(bits.get(record));
      assertThat(set.firstUnprocessed(record)).isEqualTo(bits.nextClearBit(record));
    }
    for (int from = 0; from < SPACE; from += 3) {
      for (int to = from; to < SPACE; to += 5) {
        long expected = to - from - bits.get(from, to).cardinality();
        assertThat(set.countUnprocessed(from, to)).isEqualTo(expected);
      }
    }
    assertThat(set.countUnprocessed(10, 5)).isZero();
  }

  @Example
  void dropsHighestRangesAboveLimit() {
    long[] even = new long[2 * (ProcessedRanges.MAX_STORED + 5)];
    for (int i = 0; i < even.length / 2; i++) {
      even[2 * i] = 10L + 2 * i;
      even[2 * i + 1] = 11L + 2 * i;
    }
    ProcessedOffsets set = ProcessedOffsets.of(0, Arrays.stream(even).boxed().toList());
    assertThat(set.ranges()).isEqualTo(ProcessedRanges.MAX_STORED);
    assertThat(contains(set, 10)).isTrue();
    assertThat(set.end()).isEqualTo(10 + 2 * ProcessedRanges.MAX_STORED - 1);
    ProcessedOffsets more = set.union(ProcessedOffsets.of(0, List.of(3L, 4L)));
    assertThat(contains(more, 3)).isTrue();
    assertThat(more.ranges()).isEqualTo(ProcessedRanges.MAX_STORED);
    assertThat(contains(more, set.end() - 1)).isFalse();
  }

  @Example
  void pageMayStartInsideARange() {
    var set = ProcessedOffsets.of(0, List.of(1L, 2L, 4L, 8L, 9L, 10L));
    assertThat(set.page(6).bounds()).containsExactly(6L, 8L, 9L, 10L);
  }

  @Example
  void describesInvalidRanges() {
    assertThat(ProcessedOffsets.validate(-1, List.of())).asString().contains("-1", "negative");
    assertThat(ProcessedOffsets.validate(5, List.of(4L, 6L)))
        .asString()
        .contains("4 to 6", "below 5");
    assertThat(ProcessedOffsets.validate(5, List.of(6L, 6L)))
        .asString()
        .contains("6 to 6", "empty");
    assertThat(ProcessedOffsets.validate(5, List.of(6L, 9L, 8L, 10L)))
        .asString()
        .contains("8 to 10", "below 9");
    assertThat(ProcessedOffsets.validate(5, List.of(6L))).isInstanceOf(Failure.class);
    List<Long> many = new ArrayList<>();
    for (long i = 0; i <= ProcessedRanges.MAX_PER_MESSAGE; i++) {
      many.add(10 + 2 * i);
      many.add(11 + 2 * i);
    }
    assertThat(ProcessedOffsets.validate(0, many))
        .asString()
        .contains("1001 processed ranges", "1000");
  }
}
