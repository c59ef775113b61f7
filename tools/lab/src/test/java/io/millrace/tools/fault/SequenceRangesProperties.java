package io.millrace.tools.fault;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

class SequenceRangesProperties {
  private static final int HIGHEST = 30;

  @Property(tries = 500)
  void behavesLikeASet(@ForAll List<@IntRange(min = 0, max = HIGHEST) Integer> steps) {
    var ranges = new SequenceRanges();
    Set<Long> plain = new HashSet<>();
    for (long number : steps) {
      ranges.add(number);
      plain.add(number);
      for (long each = 0; each <= HIGHEST; each++) {
        assertThat(ranges.contains(each))
            .as("%d after %s", each, steps)
            .isEqualTo(plain.contains(each));
      }
    }
  }

  @Example
  void mergesConsecutiveNumbers() {
    var ranges = new SequenceRanges();
    for (long number = 0; number < 100_000; number++) {
      ranges.add(number);
    }

    assertThat(ranges.ranges()).isEqualTo(1);
  }
}
