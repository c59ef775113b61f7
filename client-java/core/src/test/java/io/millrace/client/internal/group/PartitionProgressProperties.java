package io.millrace.client.internal.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.admin.ProcessedRange;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

/**
 * Checks that a new owner resumes exactly from the last commit, despite offset gaps, a stuck key,
 * out-of-order processing, lost commit responses and crashes.
 */
class PartitionProgressProperties {

  private static final int LOG_END = 120;

  /** The broker's stored progress. */
  private static final class Stored {
    ProcessedOffsets processed = new ProcessedOffsets(0, List.of());
    final Set<Long> done = new HashSet<>();

    void store(ProcessedOffsets committed) {
      assertThat(committed.committed()).isGreaterThanOrEqualTo(processed.committed());
      Set<Long> covered = covered(committed);
      assertThat(covered).containsAll(done);
      processed = committed;
      done.addAll(covered);
    }

    private static Set<Long> covered(ProcessedOffsets committed) {
      Set<Long> offsets = new HashSet<>();
      for (long o = 0; o < committed.committed(); o++) {
        offsets.add(o);
      }
      long last = committed.committed();
      for (ProcessedRange span : committed.above()) {
        assertThat(span.first()).isGreaterThan(last);
        last = span.end();
        for (long o = span.first(); o < span.end(); o++) {
          offsets.add(o);
        }
      }
      return offsets;
    }
  }

  @Property(tries = 400)
  void processesEveryRecordAndNeverRedeliversCommittedOnes(
      @ForAll long seed,
      @ForAll @IntRange(min = 0, max = LOG_END) int offsets,
      @ForAll @IntRange(min = 1, max = 12) int prefetch,
      @ForAll @IntRange(min = 1, max = 8) int maxRanges) {
    Random random = new Random(seed);
    TreeSet<Long> records = new TreeSet<>();
    for (long o = 0; o < offsets; o++) {
      if (random.nextInt(4) > 0) {
        records.add(o);
      }
    }
    Long paused = random.nextBoolean() && !records.isEmpty() ? records.first() : null;
    Stored stored = new Stored();
    Set<Long> processed = new HashSet<>();
    int deaths = random.nextInt(6);
    for (int life = 0; life <= deaths; life++) {
      boolean last = life == deaths;
      live(random, records, last ? null : paused, prefetch, maxRanges, stored, processed, last);
    }
    assertThat(processed).containsAll(records);
    assertThat(stored.processed).isEqualTo(new ProcessedOffsets(LOG_END, List.of()));
  }

  private static void live(
      Random random,
      TreeSet<Long> records,
      Long paused,
      int prefetch,
      int maxRanges,
      Stored stored,
      Set<Long> processed,
      boolean toTheEnd) {
    PartitionProgress progress = new PartitionProgress(stored.processed, maxRanges);
    long committedVersion = progress.version();
    long sentVersion = committedVersion;
    Set<Long> storedBefore = new HashSet<>(stored.done);
    List<Long> open = new ArrayList<>();
    int steps = toTheEnd ? Integer.MAX_VALUE : random.nextInt(300);
    ProcessedOffsets inFlight = null;
    for (int step = 0; step < steps; step++) {
      int what = random.nextInt(4);
      if (what == 0 && open.size() < prefetch && progress.mayTake()) {
        Long next = records.ceiling(progress.position());
        while (next != null && progress.isInherited(next)) {
          next = records.higher(next);
        }
        if (next != null) {
          assertThat(storedBefore).doesNotContain(next);
          progress.take(next);
          open.add(next);
        } else if (open.isEmpty()) {
          progress.skipTo(LOG_END);
        }
      } else if (what == 1 && !open.isEmpty()) {
        Long offset = open.get(random.nextInt(open.size()));
        if (!offset.equals(paused)) {
          open.remove(offset);
          processed.add(offset);
          assertThat(progress.done(offset)).isTrue();
        }
      } else if (what == 2 && inFlight == null && progress.version() != committedVersion) {
        inFlight = progress.current();
        sentVersion = progress.version();
      } else if (what == 3 && inFlight != null) {
        if (random.nextInt(4) == 0) {
          // The response is lost, so the commit may or may not be stored.
          if (random.nextBoolean()) {
            stored.store(inFlight);
          }

        } else {
          stored.store(inFlight);
          committedVersion = sentVersion;
        }
        inFlight = null;
      }
      assertThat(progress.current().above().size()).isLessThanOrEqualTo(maxRanges);
      if (toTheEnd && stored.processed.equals(new ProcessedOffsets(LOG_END, List.of()))) {
        break;
      }
    }
  }
}
