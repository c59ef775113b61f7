package io.millrace.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.LongStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.LongRange;
import net.jqwik.api.constraints.Size;

/** Compares the arithmetic of ranges with a check of every single value. */
class RangeProperties {

  @Property
  void missingRangesAreExactlyTheOffsetsOfNoFile(
      @ForAll @LongRange(max = 30) long first,
      @ForAll @LongRange(max = 30) long length,
      @ForAll @Size(max = 12) List<@LongRange(max = 60) Long> bounds) {
    List<Range> files = new ArrayList<>();
    for (int i = 0; i + 1 < bounds.size(); i += 2) {
      files.add(new Range(bounds.get(i), bounds.get(i) + bounds.get(i + 1) % 10));
    }
    files.sort(Comparator.comparingLong(Range::first));

    List<Range> missing = new Range(first, first + length).without(files);

    assertThat(missing.stream().flatMapToLong(r -> LongStream.range(r.first(), r.end())).toArray())
        .isEqualTo(
            LongStream.range(first, first + length)
                .filter(offset -> files.stream().noneMatch(file -> file.contains(offset)))
                .toArray());
  }
}
