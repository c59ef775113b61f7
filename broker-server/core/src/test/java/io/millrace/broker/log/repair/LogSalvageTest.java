package io.millrace.broker.log.repair;

import static io.millrace.broker.log.TestBatches.records;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFailedException;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.LogScript;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class LogSalvageTest {

  private static final Path DIRECTORY = LogScript.DIRECTORY;
  private static final int ENTRIES = 100;

  private SimulatedDisk disk = new SimulatedDisk(1);
  private final List<ByteBuffer> written = new ArrayList<>();

  @BeforeEach
  void write() throws IOException {
    try (PartitionLog log = open()) {
      for (long index = 1; index <= ENTRIES; index++) {
        log.append(List.of(new BatchEntry(index, 1 + index / 40, records(2, 200, index, index))));
      }
      for (long index = 1; index <= ENTRIES; index++) {
        written.add(log.read(index));
      }
      assertThat(log.segmentCount()).isGreaterThan(4);
    }
  }

  private PartitionLog open() throws IOException {
    return PartitionLog.open(
        disk,
        DIRECTORY,
        LogScript.IDENTITY,
        new LogConfig(FsyncPolicy.OS, 0, 4096),
        RecoveryHint.NONE,
        LogFixtures.NO_LISTENER);
  }

  private LogSalvage salvage() throws IOException {
    return salvage(LogScript.IDENTITY);
  }

  private LogSalvage salvage(LogIdentity identity) throws IOException {
    var inspector = new LogInspector(disk, DIRECTORY, identity, Throttler.NONE);
    var repair = new SegmentRepair(inspector, 4096);
    repair.finishInterrupted();
    return new LogSalvage(inspector, repair);
  }

  private List<Path> segments() {
    return disk.allContent().keySet().stream()
        .filter(path -> path.getParent().equals(DIRECTORY) && SegmentName.parse(path) != null)
        .filter(SegmentName::isLog)
        .sorted()
        .toList();
  }

  /** Flips a bit in the fourth entry of a segment, and returns that entry's index. */
  private long corruptFourthEntry(Path segment) {
    ByteBuffer content = ByteBuffer.wrap(disk.content(segment));
    int position = 0;
    for (int batch = 0; batch < 4; batch++) { // The first batch is the segment's header.
      position += (int) BatchHeader.sizeInBytes(content, position);
    }
    disk.flip(segment, position + BatchHeader.SIZE, 3);
    return SegmentName.parse(segment).firstIndex() + 3;
  }

  private void assertKeeps(long last) throws IOException {
    try (PartitionLog log = open()) {
      assertThat(log.lastIndex()).isEqualTo(last);
      for (long index = 1; index <= last; index++) {
        assertThat(log.read(index)).isEqualTo(written.get((int) index - 1));
      }
      long next = last + 1;
      log.append(List.of(new BatchEntry(next, 9, records(1, 100, 1, 1))));
      assertThat(log.lastIndex()).isEqualTo(next);
    }
  }

  @Test
  void keepsIntactLog() throws IOException {
    assertThat(salvage().run(LogSalvage.ALL_SYNCED).status()).isEqualTo(Status.OK);
    assertKeeps(ENTRIES);
  }

  @Test
  void keepsTheEntriesBeforeTheFirstCorruptOne() throws IOException {
    List<Path> segments = segments();
    Path corrupt = segments.get(2);
    long first = corruptFourthEntry(corrupt);
    Map<Path, ByteBuffer> before = disk.allContent();

    LogSalvage.Result result = salvage().run(LogSalvage.ALL_SYNCED);

    assertThat(reasonOf(result)).contains(corrupt.getFileName().toString()).contains("checksum");
    assertThat(result.quarantined()).hasSize(segments.size() - 3);
    assertThat(disk.allContent()).containsValue(before.get(corrupt));
    for (Path moved : result.quarantined()) {
      assertThat(disk.allContent().get(moved))
          .isEqualTo(before.get(DIRECTORY.resolve(moved.getFileName())));
    }
    assertKeeps(first - 1);
  }

  @Test
  void aMissingSegmentEndsTheLog() throws IOException {
    Path missing = segments().get(1);
    disk.lose(missing);
    assertThat(reasonOf(salvage().run(LogSalvage.ALL_SYNCED))).contains("are missing");
    assertKeeps(SegmentName.parse(missing).firstIndex() - 1);
  }

  /** Base offset and term lie outside a batch's checksum; the chain in the footer covers them. */
  @Test
  void aChangedHeaderIsFoundByTheFooter() throws IOException {
    Path corrupt = segments().get(1);
    long first = SegmentName.parse(corrupt).firstIndex();
    ByteBuffer content = ByteBuffer.wrap(disk.content(corrupt));
    int head = content.getInt(8) + 12;
    disk.flip(corrupt, head + 15, 7); // The last byte of the first batch's term: 1 becomes 129.
    LogSalvage.Result result = salvage().run(LogSalvage.ALL_SYNCED);
    assertThat(reasonOf(result)).contains(corrupt.getFileName().toString());
    assertKeeps(first - 1);
  }

  @Test
  void tornTailCostsOnlyItsOwnEntry() throws IOException {
    Path last = segments().get(segments().size() - 1);
    disk.put(last, Arrays.copyOf(disk.content(last), disk.content(last).length - 5));
    assertThat(reasonOf(salvage().run(LogSalvage.ALL_SYNCED)))
        .contains(last.getFileName().toString());
    assertKeeps(ENTRIES - 1);
  }

  /** Such entries may exist only in the page cache. */
  @Test
  void discardsEntriesAfterFailedFsync() throws IOException {
    long synced;
    try (PartitionLog log = open()) {
      synced = log.recoveryPoint().index();
      for (int i = 1; i <= 20; i++) {
        log.append(List.of(new BatchEntry(ENTRIES + i, 9, records(2, 200, i, i))));
      }
      disk.failSync(1);
      assertThatThrownBy(log::sync).isInstanceOf(LogFailedException.class);
    }
    assertThat(synced).isEqualTo(ENTRIES);
    long first = SegmentName.parse(segments().get(0)).firstIndex();
    for (Path segment : segments()) {
      long begin = SegmentName.parse(segment).firstIndex();
      first = begin <= synced ? begin : first;
    }

    assertThat(reasonOf(salvage().run(LogSalvage.ALL_SYNCED)))
        .contains("an fsync failed after entry");
    assertKeeps(first - 1);
  }

  /** The failure flag may not have reached the index. */
  @Test
  void discardsEntriesAfterFsyncFailureReportedByCaller() throws IOException {
    List<Path> segments = segments();
    long first = SegmentName.parse(segments.get(2)).firstIndex();
    LogSalvage.Result result = salvage().run(first + 1);
    assertThat(reasonOf(result)).contains("an fsync failed after entry");
    assertThat(result.quarantined()).hasSize(segments.size() - 2);
    assertKeeps(first - 1);
  }

  @Test
  void quarantinesFromGivenIndex() throws IOException {
    List<Path> segments = segments();
    long first = SegmentName.parse(segments.get(3)).firstIndex();
    assertThat(salvage().quarantineFrom(first + 1)).hasSize(segments.size() - 3);
    assertKeeps(first - 1);
  }

  @Test
  void rejectsForeignLogUnchanged() {
    Map<Path, ByteBuffer> before = disk.allContent();
    LogIdentity other =
        new LogIdentity("other", LogScript.IDENTITY.topicId(), LogScript.IDENTITY.partition());
    assertThatThrownBy(() -> salvage(other).run(LogSalvage.ALL_SYNCED))
        .isInstanceOf(LogFormatException.class);
    assertThat(disk.allContent()).isEqualTo(before);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void canBeRepeatedAfterCrashAtEveryOperation(boolean losesPower) throws IOException {
    Path corrupt = segments().get(2);
    for (int operations = 1; ; operations++) {
      disk = new SimulatedDisk(operations);
      written.clear();
      write();
      long first = corruptFourthEntry(corrupt);
      disk.killAfter(operations);
      try {
        salvage().run(LogSalvage.ALL_SYNCED);
        assertThat(operations).as("operations of a salvage").isGreaterThan(10);
        return;
      } catch (IOException killed) {
        assertThat(disk.isDead()).isTrue();
        if (losesPower) {
          disk.powerLoss();
        } else {
          disk.restart();
        }
        salvage().run(LogSalvage.ALL_SYNCED);
        assertKeeps(first - 1);
      }
    }
  }

  private static String reasonOf(LogSalvage.Result result) {
    return ((Failure) result.status()).message();
  }
}
