package io.millrace.client.internal.queue;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.message.OffsetRange;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.stream.IntStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

class SettlerProperties {

  @Property
  void rangesCoverExactlyTheOffsetsAndNeverTouch(
      @ForAll List<@IntRange(max = 60) Integer> offsets) {
    List<Integer> covered = new ArrayList<>();
    long previousEnd = -1;
    for (OffsetRange range : Settler.ranges(offsets.stream().mapToLong(offset -> offset))) {
      assertThat(range.getFirst()).isStrictlyBetween(previousEnd, range.getEnd());
      IntStream.range((int) range.getFirst(), (int) range.getEnd()).forEach(covered::add);
      previousEnd = range.getEnd();
    }
    assertThat(covered).containsExactlyElementsOf(new TreeSet<>(offsets));
  }
}
