package io.millrace.broker.log.repair;

import static io.millrace.broker.log.TestBatches.records;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.common.Status;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogScript;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.repair.SegmentRepair.Plan;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Checks that repair restores a segment byte for byte. */
class SegmentRepairTest {

  private static final Path DIRECTORY = LogScript.DIRECTORY;
  private static final int ENTRIES = 60;

  private final SimulatedDisk disk = new SimulatedDisk(1);
  private final List<ByteBuffer> written = new ArrayList<>();
  private final Map<Path, byte[]> pristine = new TreeMap<>();
  private List<Path> segments;

  @BeforeEach
  void write() throws IOException {
    try (PartitionLog log = open(RecoveryHint.NONE)) {
      for (long index = 1; index <= ENTRIES; index++) {
        ByteBuffer batch =
            index % 5 == 0
                ? TestBatches.time(index * 100)
                : records(1 + (int) index % 3, 90 + (int) index % 50, index, index);
        log.append(List.of(new BatchEntry(index, 1 + index / 14, batch)));
      }
      for (long index = 1; index <= ENTRIES; index++) {
        written.add(log.read(index));
      }
    }
    disk.allContent().keySet().forEach(path -> pristine.put(path, disk.content(path)));
    segments = pristine.keySet().stream().filter(SegmentName::isLog).toList();
    assertThat(segments).hasSizeGreaterThan(3);
  }

  private PartitionLog open(RecoveryHint hint) throws IOException {
    return PartitionLog.open(
        disk,
        DIRECTORY,
        LogScript.IDENTITY,
        new LogConfig(FsyncPolicy.OS, 0, 1500),
        hint,
        new LogScript(1, FsyncPolicy.OS, 1500));
  }

  private SegmentRepair repair() {
    return new SegmentRepair(
        new LogInspector(disk, DIRECTORY, LogScript.IDENTITY, bytes -> {}), 1500);
  }

  private static long firstOf(Path segment) {
    return SegmentName.parse(segment).firstIndex();
  }

  private ByteBuffer entry(long index) {
    return written.get((int) index - 1).duplicate();
  }

  private void restore() throws IOException {
    for (Path path : List.copyOf(disk.allContent().keySet())) {
      disk.lose(path);
    }
    pristine.forEach(disk::put);
  }

  @Test
  void everyByteOfAClosedSegment() throws Exception {
    Path victim = segments.get(1);
    int size = pristine.get(victim).length;
    int asked = 0;
    for (int at = 0; at < size; at++) {
      restore();
      disk.flip(victim, at, at % 8);
      SegmentRepair repair = repair();
      Plan found;
      try {
        found = repair.plan(firstOf(victim) + 2);
      } catch (LogFormatException e) {
        // A bit flip cannot produce a valid header of another log or version.
        throw new AssertionError("byte " + at, e);
      }
      assertThat(found.isIntact()).as("byte %d is noticed", at).isFalse();
      asked += found.gaps().size();
      Status wrong = repair.rebuild(found, this::entry);
      if (!wrong.isOk()) {
        wrong = repair.rebuild(SegmentRepair.refetchAll(found), this::entry);
      }
      assertThat(wrong).as("byte %d", at).isEqualTo(Status.OK);
      byte[] now = disk.content(victim);
      if (found.report().footer() == null) {
        // Recovery rewrites the footer.
        assertThat(pristine.get(victim)).as("byte %d", at).startsWith(now);
      } else {
        assertThat(now).as("byte %d", at).isEqualTo(pristine.get(victim));
      }
      assertThat(disk.allContent().keySet())
          .as("the old file stays")
          .anyMatch(
              path ->
                  path.toString().contains("aside-")
                      && path.getFileName().equals(victim.getFileName()));
    }
    assertThat(asked).as("entries fetched").isGreaterThan(size / 2);
    try (PartitionLog log = open(new RecoveryHint(0, null, false))) {
      assertThat(log.lastIndex()).isEqualTo(ENTRIES);
    }
    assertThat(disk.content(victim)).isEqualTo(pristine.get(victim));
  }

  /** In the active segment, only corruption before a valid batch can be repaired. */
  @Test
  void everyByteOfTheNewestSegment() throws Exception {
    Path victim = segments.get(segments.size() - 1);
    byte[] whole = pristine.get(victim);
    int repaired = 0;
    for (int at = 0; at < whole.length; at++) {
      restore();
      disk.flip(victim, at, at % 8);
      Plan found = repair().plan(firstOf(victim));
      if (!found.isRepairable() || found.header() == null) {
        assertThat(disk.content(victim)).hasSize(whole.length);
        continue;
      }
      assertThat(repair().rebuild(found, this::entry)).as("byte %d", at).isEqualTo(Status.OK);
      byte[] now = disk.content(victim);
      boolean tailIsLeft = !Arrays.equals(now, whole);
      if (tailIsLeft) {
        int begin =
            (int) found.report().corrupt().get(found.report().corrupt().size() - 1).position();
        assertThat(now).as("byte %d", at).hasSize(whole.length);
        assertThat(Arrays.copyOf(now, begin)).isEqualTo(Arrays.copyOf(whole, begin));
      } else {
        repaired++;
      }
    }
    assertThat(repaired).isGreaterThan(whole.length / 3);
  }

  /** Deletes each closed segment, alone and together with later ones. */
  @Test
  void restoresMissingSegments() throws Exception {
    for (int at = 0; at < segments.size() - 1; at++) {
      for (int count = 1; at + count < segments.size(); count++) {
        restore();
        for (Path victim : segments.subList(at, at + count)) {
          disk.lose(victim);
        }
        long next = firstOf(segments.get(at));
        SegmentRepair repair = repair();
        assertThat(at == 0 || repair.plan(next - 1).isIntact()).as("the one before").isTrue();
        for (int i = 0; i < count; i++) {
          long first = next;
          Plan found =
              first == 1 ? repair.planMissingPrefix(new SegmentName(0, 1)) : repair.plan(first);
          assertThat(found.gaps())
              .singleElement()
              .satisfies(
                  gap -> {
                    assertThat(gap.firstIndex()).isEqualTo(first);
                    assertThat(gap.nextIndex()).isEqualTo(found.witnessIndex());
                  });
          assertThat(repair.rebuild(found, this::entry)).isEqualTo(Status.OK);
          Path victim = segments.get(at + i);
          assertThat(disk.content(victim)).isEqualTo(pristine.get(victim));
          next = firstOf(segments.get(at + i + 1));
        }
        try (PartitionLog log = open(new RecoveryHint(0, null, false))) {
          assertThat(log.lastIndex()).isEqualTo(ENTRIES);
          for (long index = 1; index <= ENTRIES; index++) {
            assertThat(log.read(index)).as("entry %d", index).isEqualTo(entry(index));
          }
        }
      }
    }
  }

  /** Another replica supplies the start of the log. */
  @Test
  void restoresMissingPrefix() throws Exception {
    disk.lose(segments.get(0));
    disk.lose(segments.get(1));
    SegmentName begin = SegmentName.parse(segments.get(1));
    assertThat(repair().plan(begin.firstIndex())).isNull();
    assertThat(repair().planMissingPrefix(SegmentName.parse(segments.get(2)))).isNull();
    assertThat(repair().rebuild(repair().planMissingPrefix(begin), this::entry))
        .isEqualTo(Status.OK);
    try (PartitionLog log = open(new RecoveryHint(0, null, false))) {
      assertThat(log.firstIndex()).isEqualTo(begin.firstIndex());
      assertThat(log.logStartOffset()).isEqualTo(begin.baseOffset());
      assertThat(log.lastIndex()).isEqualTo(ENTRIES);
      for (long index = begin.firstIndex(); index <= ENTRIES; index++) {
        assertThat(log.read(index)).as("entry %d", index).isEqualTo(entry(index));
      }
    }
  }

  /** A partly written file must never be installed. */
  @Test
  void deletesUnverifiedFile() throws Exception {
    Path victim = segments.get(1);
    disk.lose(victim);
    SegmentRepair repair = repair();
    Plan found = repair.plan(firstOf(victim));
    Path half = victim.resolveSibling(victim.getFileName() + ".unverified");
    disk.put(half, Arrays.copyOf(pristine.get(victim), 500));
    repair.finishInterrupted();
    assertThat(disk.exists(half)).isFalse();
    assertThat(disk.exists(victim)).isFalse();
    long last = found.nextIndex() - 1;
    assertThatThrownBy(
            () ->
                repair.rebuild(
                    found,
                    index -> {
                      if (index == last) {
                        throw new IOException("no space left");
                      }
                      return entry(index);
                    }))
        .hasMessage("no space left");
    assertThat(disk.exists(half)).isFalse();
  }

  /** The footer determines where the corrupt segment ends. */
  @Test
  void repairsCorruptSegmentBeforeMissingOne() throws Exception {
    Path victim = segments.get(1);
    disk.flip(victim, pristine.get(victim).length / 2, 3);
    disk.lose(segments.get(2));
    SegmentRepair repair = repair();
    assertThat(repair.rebuild(repair.plan(firstOf(victim)), this::entry)).isEqualTo(Status.OK);
    assertThat(disk.content(victim)).isEqualTo(pristine.get(victim));
    assertThat(repair.rebuild(repair.plan(firstOf(segments.get(2))), this::entry))
        .isEqualTo(Status.OK);
    try (PartitionLog log = open(new RecoveryHint(0, null, false))) {
      assertThat(log.lastIndex()).isEqualTo(ENTRIES);
    }
  }

  @Test
  void rejectsEntriesThatDifferFromOriginal() throws Exception {
    Path victim = segments.get(1);
    disk.flip(victim, pristine.get(victim).length / 2, 3);
    Map<Path, ByteBuffer> before = disk.allContent();
    Plan found = repair().plan(firstOf(victim));
    long wrongIndex = found.gaps().get(0).firstIndex();
    assertThat(repair().rebuild(found, index -> index == wrongIndex ? other(index) : entry(index)))
        .asString()
        .contains("chain");
    assertThat(disk.allContent()).isEqualTo(before);
  }

  /** Creates a batch of the same size with different records. */
  private ByteBuffer other(long index) {
    ByteBuffer right = entry(index);
    ByteBuffer other =
        records(
            io.millrace.protocol.batch.BatchHeader.recordCount(right, 0),
            right.remaining(),
            index,
            999);
    return TestBatches.stored(
        other,
        io.millrace.protocol.batch.BatchHeader.baseOffset(right, 0),
        io.millrace.protocol.batch.BatchHeader.partitionLeaderEpoch(right, 0));
  }

  @Test
  void leavesForeignLogUnchanged() {
    LogIdentity other =
        new LogIdentity("other", LogScript.IDENTITY.topicId(), LogScript.IDENTITY.partition());
    SegmentRepair repair =
        new SegmentRepair(new LogInspector(disk, DIRECTORY, other, bytes -> {}), 1500);
    assertThatThrownBy(() -> repair.plan(1)).isInstanceOf(LogFormatException.class);
  }

  @Test
  void corruptLogServesEverythingOutsideGaps() throws IOException {
    disk.flip(segments.get(1), pristine.get(segments.get(1)).length / 2, 3);
    try (CorruptLog log =
        CorruptLog.scan(
            new LogInspector(disk, DIRECTORY, LogScript.IDENTITY, bytes -> {}),
            firstOf(segments.get(1)))) {
      assertThat(log.gaps()).hasSize(1);
      SegmentRepair.Gap gap = log.gaps().get(0);
      assertThat(log.firstIndex()).isEqualTo(1);
      assertThat(log.lastIndex()).isEqualTo(ENTRIES);
      for (long index = ENTRIES; index >= 1; index--) {
        boolean missing = index >= gap.firstIndex() && index < gap.nextIndex();
        assertThat(log.read(index)).as("entry %d", index).isEqualTo(missing ? null : entry(index));
        assertThat(log.termAt(index)).isEqualTo(missing ? 0 : 1 + index / 14);
      }
      assertThat(log.read(ENTRIES + 1)).isNull();
    }
  }
}
