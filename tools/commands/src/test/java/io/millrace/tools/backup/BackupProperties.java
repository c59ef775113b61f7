package io.millrace.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.ProcessedRange;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.LongStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.LongRange;
import net.jqwik.api.constraints.Size;

/** Compares the offset arithmetic of backup and restore with a check of every single offset. */
class BackupProperties {

  @Property
  void recordIsProcessedAfterTheRestoreExactlyIfItWasBefore(
      @ForAll @Size(max = 30) Set<@LongRange(max = 40) Long> present,
      @ForAll @Size(min = 1, max = 12) Set<@LongRange(max = 45) Long> bounds) {
    List<Long> sorted = List.copyOf(new TreeSet<>(bounds));
    List<ProcessedRange> above = new ArrayList<>();
    for (int i = 1; i + 1 < sorted.size(); i += 2) {
      above.add(new ProcessedRange(sorted.get(i), sorted.get(i + 1)));
    }
    var before = new CommittedOffset(sorted.get(0), above, "");
    var translation =
        new OffsetTranslation(new Snapshot.Positions(0, Map.of("g", before), Map.of()));
    List<Long> originals = List.copyOf(new TreeSet<>(present));
    originals.forEach(translation::add);

    CommittedOffset after = translation.translate(before);

    for (int offset = 0; offset < originals.size(); offset++) {
      assertThat(after.isProcessed(offset)).isEqualTo(before.isProcessed(originals.get(offset)));
    }
    assertThat(after.isProcessed(originals.size())).as("the next new record").isFalse();
    long previousEnd = after.offset();
    for (ProcessedRange range : after.processedAbove()) {
      assertThat(range.first()).isGreaterThan(previousEnd);
      previousEnd = range.end();
    }
  }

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
