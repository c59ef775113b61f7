package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.io.DiskSpace.Level;
import io.millrace.broker.io.DiskSpace.Limits;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.DeflaterOutputStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class DiskSpaceTest {

  private static final long MIB = 1L << 20;
  private static final Path DIRECTORY = Path.of("/data");
  private static final Path RESERVE = DIRECTORY.resolve(DiskSpace.RESERVE_FILE);
  private static final Path FOREIGN = DIRECTORY.resolve("foreign");

  private final SimulatedDisk disk = new SimulatedDisk(1);
  private final DiskSpace space =
      new DiskSpace(disk, DIRECTORY, new Limits(40 * MIB, 10 * MIB, 4 * MIB));

  @BeforeEach
  void start() throws IOException {
    disk.createDirectory(DIRECTORY);
    disk.capacity(200 * MIB);
    space.check();
  }

  /** Sets the disk's free space. */
  private void leave(long bytes) {
    if (disk.exists(FOREIGN)) {
      disk.lose(FOREIGN);
    }
    disk.put(FOREIGN, new byte[(int) (disk.usableBytes(DIRECTORY) - bytes)]);
    space.check();
  }

  @Test
  void allocatesReserve() throws IOException {
    assertThat(space.level()).isEqualTo(Level.NORMAL);
    assertThat(disk.content(RESERVE)).hasSize((int) (4 * MIB));
    long operations = disk.operations();
    space.check();
    assertThat(disk.operations()).as("once").isEqualTo(operations);
  }

  @Test
  void reserveDoesNotCompress() throws IOException {
    var compressed = new ByteArrayOutputStream();
    try (var out = new DeflaterOutputStream(compressed)) {
      out.write(disk.content(RESERVE));
    }
    assertThat(compressed.size()).isGreaterThanOrEqualTo((int) (4 * MIB));
  }

  @Test
  void notifiesAfterEachLevelChange() {
    List<Level> reported = new ArrayList<>();
    space.onChange(() -> reported.add(space.level()));
    leave(41 * MIB);
    leave(39 * MIB);
    leave(38 * MIB);
    leave(9 * MIB);
    leave(60 * MIB);
    assertThat(reported).containsExactly(Level.LOW, Level.CRITICAL, Level.NORMAL);
  }

  @Test
  void appliesHysteresis() {
    leave(41 * MIB);
    assertThat(space.level()).isEqualTo(Level.NORMAL);
    leave(39 * MIB);
    assertThat(space.level()).isEqualTo(Level.LOW);
    leave(45 * MIB);
    assertThat(space.level()).as("not far enough").isEqualTo(Level.LOW);
    leave(51 * MIB);
    assertThat(space.level()).isEqualTo(Level.NORMAL);
  }

  @Test
  void releasesAndReallocatesReserve() {
    leave(9 * MIB);
    assertThat(space.level()).isEqualTo(Level.CRITICAL);
    assertThat(disk.content(RESERVE)).as("startup reserve").hasSize((int) (2 * MIB));
    assertThat(space.freeBytes()).isEqualTo(11 * MIB);
    space.check();
    assertThat(space.level()).as("level after releasing the reserve").isEqualTo(Level.CRITICAL);
    leave(20 * MIB);
    assertThat(space.level()).isEqualTo(Level.LOW);
    assertThat(disk.content(RESERVE)).hasSize((int) (2 * MIB));
    leave(60 * MIB);
    assertThat(space.level()).isEqualTo(Level.NORMAL);
    assertThat(disk.content(RESERVE)).hasSize((int) (4 * MIB));
  }

  /** The leader cannot commit later entries until followers accept these records. */
  @Test
  void followerAcceptsRecordsUntilQuarterOfReserveIsLeft() {
    leave(12 * MIB);
    assertThat(space.level()).isEqualTo(Level.LOW);
    assertThat(space.admitsReplicated(Long.MAX_VALUE)).isTrue();
    leave(0);
    assertThat(space.level()).isEqualTo(Level.CRITICAL);
    assertThat(space.freeBytes()).as("released").isEqualTo(2 * MIB);
    assertThat(space.admitsReplicated(MIB)).isTrue();
    assertThat(space.admitsReplicated(MIB + 1)).isFalse();
    leave(0);
    assertThat(space.admitsReplicated(1)).isFalse();
  }

  /** Another process uses up the released space, and then the broker crashes. */
  @Test
  void keepsPartOfReserveForStartup() throws IOException {
    leave(0);
    assertThat(space.level()).isEqualTo(Level.CRITICAL);
    leave(0);
    DiskSpace.releaseReserveForStartup(disk, DIRECTORY);
    assertThat(disk.usableBytes(DIRECTORY)).isEqualTo(2 * MIB);
  }

  /** On a small disk the reserve equals the critical threshold. */
  @Test
  void releasingLargeReserveDoesNotImproveLevel() throws IOException {
    disk.lose(RESERVE);
    DiskSpace small = new DiskSpace(disk, DIRECTORY, Limits.withLow(40 * MIB));
    small.check();
    assertThat(disk.content(RESERVE)).hasSize((int) (10 * MIB));
    disk.put(FOREIGN, new byte[(int) (disk.usableBytes(DIRECTORY) - 9 * MIB)]);
    small.check();
    assertThat(small.freeBytes()).isEqualTo(16 * MIB);
    small.check();
    assertThat(small.level()).isEqualTo(Level.CRITICAL);
    disk.lose(FOREIGN);
    small.check();
    assertThat(small.level()).isEqualTo(Level.NORMAL);
  }

  @Test
  void refreshesBeforeHeadroomIsUsedUp() {
    leave(48 * MIB);
    // Another process fills the disk between two checks.
    disk.lose(FOREIGN);
    disk.put(FOREIGN, new byte[(int) (disk.usableBytes(DIRECTORY) - 39 * MIB)]);
    assertThat(space.level()).isEqualTo(Level.NORMAL);
    int admitted = 0;
    while (space.admits(100_000)) {
      admitted++;
    }
    assertThat(admitted * 100_000L).isLessThanOrEqualTo(MIB);
    assertThat(space.level()).isEqualTo(Level.LOW);
  }

  @Test
  void startupReleasesReserveOnFullDisk() throws IOException {
    disk.put(FOREIGN, new byte[(int) (disk.usableBytes(DIRECTORY) - 10)]);
    DiskSpace.releaseReserveForStartup(disk, DIRECTORY);
    assertThat(disk.exists(RESERVE)).isFalse();
    assertThat(disk.usableBytes(DIRECTORY)).isEqualTo(4 * MIB + 10);
  }

  @Test
  void startupKeepsReserveOtherwise() throws IOException {
    DiskSpace.releaseReserveForStartup(disk, DIRECTORY);
    assertThat(disk.exists(RESERVE)).isTrue();
  }

  @Test
  void limitsScaleWithDiskSize() {
    assertThat(Limits.forDiskOf(300 * MIB))
        .isEqualTo(new Limits(30 * MIB, 30 * MIB / 4, 30 * MIB / 4));
    assertThat(Limits.forDiskOf(4000L << 30)).isEqualTo(new Limits(1L << 30, 1L << 28, 64 * MIB));
    assertThatThrownBy(() -> new Limits(5, 10, 0)).hasMessageContaining("Disk limits must satisfy");
  }
}
