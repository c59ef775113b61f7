package io.millrace.broker.datadir;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.ForwardingDisk;
import io.millrace.broker.io.ForwardingFile;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.protocol.batch.Crc32c;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class DataDirectoryTest {

  @TempDir Path parent;

  private Path dir;
  private TestDisk disk;

  @BeforeEach
  void setUp() {
    dir = parent.resolve("nested").resolve("b1");
    disk = new TestDisk();
  }

  private LocalBroker format() {
    return BrokerStorage.format(disk, dir, "shop", 1, List.of(3, 1, 2));
  }

  private DataDirectory open() {
    return BrokerStorage.open(disk, dir, 1, "");
  }

  private String mode() throws IOException {
    return PosixFilePermissions.toString(Files.getPosixFilePermissions(dir));
  }

  @ParameterizedTest
  @CsvSource({"rwxr-xr-x, rwx------", "rwx--x--x, rwx------", "rwxr-x---, rwxr-x---"})
  void formattingAndOpeningRemoveAccessForEveryone(String before, String after) throws IOException {
    Files.createDirectories(dir);
    Files.setPosixFilePermissions(dir, PosixFilePermissions.fromString(before));
    format();
    assertThat(mode()).isEqualTo(after);

    Files.setPosixFilePermissions(dir, PosixFilePermissions.fromString(before));
    open().close();
    assertThat(mode()).isEqualTo(after);
  }

  @Test
  void noticesThatItWasMovedOrReplaced() throws IOException {
    format();
    try (DataDirectory directory = open()) {
      assertThat(directory.isInPlace()).isTrue();
      Files.move(dir, parent.resolve("moved"));
      assertThat(directory.isInPlace()).isFalse();
      Files.createFile(Files.createDirectory(dir).resolve("lock"));
      assertThat(directory.isInPlace()).isFalse();
    }
  }

  @Test
  void newDirectoryIsClosedToOtherAccounts() throws IOException {
    format();
    assertThat(mode()).endsWith("---");
  }

  private Map<String, String> content() throws IOException {
    Map<String, String> content = new TreeMap<>();
    try (Stream<Path> files = Files.walk(dir)) {
      for (Path file : files.filter(Files::isRegularFile).toList()) {
        content.put(
            dir.relativize(file).toString(), Files.readString(file, StandardCharsets.ISO_8859_1));
      }
    }
    return content;
  }

  private void assertOpenRejected(String message) throws IOException {
    Map<String, String> before = content();
    assertThatThrownBy(this::open)
        .isInstanceOf(DataDirectoryException.class)
        .hasMessageContaining(message);
    assertThat(content()).isEqualTo(before);
  }

  @Test
  void opensFormattedDirectory() {
    LocalBroker formatted = format();
    assertThat(DataDirectory.isFormatted(disk, dir)).isTrue();
    try (DataDirectory opened = open()) {
      assertThat(opened.identity()).isEqualTo(formatted);
      assertThat(opened.identity().clusterId()).isEqualTo("shop");
      assertThat(opened.identity().id()).isEqualTo(1);
      assertThat(opened.bootstrapVoters()).containsExactly(1, 2, 3);
      assertThat(opened.topics()).isEqualTo(dir.resolve("topics"));
      assertThat(opened.raft()).isEqualTo(dir.resolve("raft"));
      assertThat(opened.previousCacheId()).isEmpty();
      assertThat(opened.unsyncedBytesMayBeLost()).isFalse();
    }
  }

  @Test
  void formatsAndOpensFreshVolume() throws IOException {
    Files.createDirectories(dir.resolve("lost+found"));
    assertOpenRejected("is not formatted");
    LocalBroker formatted = format();
    try (DataDirectory opened = open()) {
      assertThat(opened.identity()).isEqualTo(formatted);
    }
    assertThat(dir.resolve("lost+found")).isDirectory();
  }

  @Test
  void eachFormatCreatesNewIncarnation() {
    LocalBroker first = format();
    dir = parent.resolve("other");
    assertThat(format().incarnation()).isNotEqualTo(first.incarnation());
  }

  @Test
  void formatRejectsNonEmptyDirectory() throws IOException {
    Files.createDirectories(dir.resolve("topics"));
    Files.writeString(dir.resolve("a"), "x");
    Files.writeString(dir.resolve("b"), "x");
    Files.writeString(dir.resolve("c"), "x");
    assertThatThrownBy(this::format)
        .isInstanceOf(DataDirectoryException.class)
        .hasMessage(
            "Data directory "
                + dir
                + " is not empty (it contains a). Format a new or empty directory");
    assertThat(content()).containsOnlyKeys("a", "b", "c");
  }

  @Test
  void formatRejectsFormattedDirectory() throws IOException {
    format();
    Map<String, String> before = content();
    assertThatThrownBy(this::format).hasMessageContaining("is not empty (it contains broker.id)");
    assertThat(content()).isEqualTo(before);
  }

  @Test
  void formatChecksItsArguments() {
    assertThatThrownBy(() -> BrokerStorage.format(disk, dir, "a b", 1, List.of(1)))
        .hasMessage("Cluster id \"a b\" must be 1 to 64 letters, digits, '.', '-' or '_'");
    assertThatThrownBy(() -> BrokerStorage.format(disk, dir, "shop", 0, List.of(1)))
        .hasMessage("Broker id 0 is outside 1..65535");
    assertThatThrownBy(() -> BrokerStorage.format(disk, dir, "shop", 1, List.of(1, 2)))
        .hasMessage("Initial voters [1, 2] must be 1, 3 or 5 different broker ids");
    assertThatThrownBy(() -> BrokerStorage.format(disk, dir, "shop", 1, List.of(1, 2, 2)))
        .hasMessageContaining("[1, 2, 2]");
    assertThat(dir).doesNotExist();
  }

  @Test
  void interruptedFormatCanBeRepeated() {
    disk.failRename = true;
    assertThatThrownBy(this::format)
        .hasMessageContaining("Cannot format")
        .hasMessageContaining("rename");
    assertThat(dir.resolve("broker.id.tmp")).exists();
    assertThat(DataDirectory.isFormatted(disk, dir)).isFalse();
    assertThatThrownBy(this::open).hasMessageContaining("is not formatted");
    disk.failRename = false;
    LocalBroker identity = format();
    try (DataDirectory opened = open()) {
      assertThat(opened.identity()).isEqualTo(identity);
    }
  }

  @Test
  void syncsIdentityBeforeRename() {
    format();
    assertThat(disk.events)
        .containsSubsequence(
            "open broker.id.tmp", "sync broker.id.tmp", "rename broker.id", "sync directory b1");
  }

  @Test
  void rejectsUnformattedDirectory() throws IOException {
    assertThatThrownBy(this::open)
        .hasMessageContainingAll(dir + " is not formatted", "broker format", "--join");
    Files.createDirectories(dir);
    assertOpenRejected("Data directory " + dir + " is not formatted");
    assertThat(dir.resolve("lock")).doesNotExist();
  }

  @Test
  void rejectsDataWithoutIdentity() throws IOException {
    format();
    Files.createDirectories(dir.resolve("topics"));
    Files.delete(dir.resolve("broker.id"));
    Files.delete(dir.resolve("broker.id.copy"));
    assertOpenRejected(
        "broker.id and its copy are unusable: the file is missing. Check data.dir. To"
            + " resync this broker from the others, move "
            + dir
            + " away");
  }

  @Test
  void rejectsOtherBrokerOrCluster() throws IOException {
    format();
    Map<String, String> before = content();
    assertThatThrownBy(() -> BrokerStorage.open(disk, dir, 2, ""))
        .hasMessageContaining("belongs to broker 1, not 2");
    assertThatThrownBy(() -> BrokerStorage.open(disk, dir, 1, "bank"))
        .hasMessageContaining("belongs to cluster shop, not bank");
    assertThat(content()).isEqualTo(before);
    BrokerStorage.open(disk, dir, 1, "shop").close();
  }

  @ParameterizedTest
  @ValueSource(strings = {"format=2\nanything=else\n", "format=17\n"})
  void rejectsNewerFormat(String text) throws IOException {
    format();
    open().closeCleanly();
    for (String name : List.of("broker.id", "last-run")) {
      byte[] before = Files.readAllBytes(dir.resolve(name));
      Files.writeString(dir.resolve(name), text + "crc32c=" + crc(text) + "\n");
      assertOpenRejected("but this release supports up to 1");
      Files.write(dir.resolve(name), before);
    }
  }

  @Test
  void lockWithoutPidChangesNothing() throws IOException {
    format();
    Files.writeString(dir.resolve("lock"), "7");
    DirectoryLock.acquireWithoutPid(dir).close();
    assertThat(dir.resolve("lock")).hasContent("7");
  }

  private static String crc(String text) {
    CRC32C crc = new CRC32C();
    crc.update(text.getBytes(StandardCharsets.UTF_8));
    return String.format("%08x", crc.getValue());
  }

  @Test
  void corruptCheckpointVersionDoesNotStopBroker() throws IOException {
    format();
    Path replica = dir.resolve("topics/01234567-89ab-cdef-0123-456789abcdef-0");
    Files.createDirectories(replica);
    Path checkpoint = replica.resolve("checkpoint.0");
    ByteBuffer header = ByteBuffer.allocate(16);
    header.put(new byte[] {'M', 'R', 'C', 'P', 0, 3});
    header.putShort((short) Crc32c.of(header, 0, 6));
    Files.write(checkpoint, header.array());
    assertOpenRejected(checkpoint + " has format version 3, but this release supports up to 1");
    header.put(5, (byte) 7);
    Files.write(checkpoint, header.array());
    open().close();
  }

  @ParameterizedTest
  @ValueSource(strings = {"broker.id", "broker.id.copy"})
  void restoresIdentityFromOtherCopy(String name) throws IOException {
    LocalBroker identity = format();
    byte[] good = Files.readAllBytes(dir.resolve(name));
    byte[] flipped = good.clone();
    flipped[good.length / 2] ^= 4;
    for (byte[] bad : new byte[][] {null, {}, flipped, Arrays.copyOf(good, 20)}) {
      Files.delete(dir.resolve(name));
      if (bad != null) {
        Files.write(dir.resolve(name), bad);
      }
      assertThat(DataDirectory.isFormatted(disk, dir)).isTrue();
      try (DataDirectory opened = open()) {
        assertThat(opened.identity()).isEqualTo(identity);
      }
      assertThat(Files.readAllBytes(dir.resolve(name))).isEqualTo(good);
    }
  }

  @Test
  void rejectsIdentityWhenBothCopiesAreCorrupt() throws IOException {
    format();
    Files.write(dir.resolve("broker.id.copy"), new byte[0]);
    Path id = dir.resolve("broker.id");
    String good = Files.readString(id);
    Files.writeString(id, good.replace("broker=1", "broker=2"));
    assertOpenRejected("broker.id and its copy are unusable: the checksum does not match");
    Files.writeString(id, good.substring(0, good.length() / 2));
    assertOpenRejected("broker.id and its copy are unusable");
    Files.writeString(id, "");
    assertOpenRejected("broker.id and its copy are unusable");
    Files.write(id, new byte[100_000]);
    assertOpenRejected("broker.id and its copy are unusable");
    Files.writeString(id, good);
    open().close();
  }

  @Test
  void lockExcludesSameProcess() {
    format();
    long pid = ProcessHandle.current().pid();
    DataDirectory first = open();
    try (first) {
      assertThatThrownBy(this::open)
          .isInstanceOf(DataDirectoryException.class)
          .hasMessageContaining("is in use by process " + pid + ". Stop that broker");
    }
    assertThatCode(() -> open().close()).doesNotThrowAnyException();
  }

  @Test
  void lockExcludesOtherProcess() throws Exception {
    format();
    DataDirectory first = open();
    try (first) {
      Process second =
          new ProcessBuilder(
                  Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                  "-cp",
                  System.getProperty("java.class.path"),
                  Opener.class.getName(),
                  dir.toString())
              .redirectErrorStream(true)
              .start();
      try {
        second.waitFor();
        assertThat(new String(second.getInputStream().readAllBytes()))
            .contains("is in use by process " + ProcessHandle.current().pid());
        assertThat(second.exitValue()).isEqualTo(1);
      } finally {
        second.destroyForcibly();
      }
      // The lock must survive the rejected attempt.
      assertThatThrownBy(this::open).hasMessageContaining("is in use");
    }
  }

  /** Opens a directory in another process. */
  static final class Opener {
    public static void main(String[] arguments) {
      try {
        BrokerStorage.open(new LocalDisk(), Path.of(arguments[0]), 1, "").close();
      } catch (DataDirectoryException rejected) {
        System.out.println(rejected.getMessage());
        System.exit(1);
      }
    }
  }

  @Test
  void recordsCleanShutdown() {
    format();
    DataDirectory first = open();
    first.markRecovered();
    first.closeCleanly();
    disk.bootId = "boot-2";
    try (DataDirectory second = open()) {
      assertThat(second.previousCacheId()).contains("boot-1");
      assertThat(second.unsyncedBytesMayBeLost()).isFalse();
    }
  }

  @Test
  void processCrashIsNotPowerLoss() {
    format();
    DataDirectory first = open();
    first.markRecovered();
    first.close();
    try (DataDirectory second = open()) {
      assertThat(second.previousCacheId()).contains("boot-1");
      assertThat(second.unsyncedBytesMayBeLost()).isFalse();
    }
  }

  @Test
  void remembersPowerLossUntilRecovered() {
    format();
    DataDirectory first = open();
    first.markRecovered();
    first.close();
    disk.bootId = "boot-2";
    DataDirectory killedWhileRecovering = open();
    assertThat(killedWhileRecovering.unsyncedBytesMayBeLost()).isTrue();
    killedWhileRecovering.close();
    DataDirectory again = open();
    assertThat(again.unsyncedBytesMayBeLost()).isTrue();
    again.markRecovered();
    again.close();
    try (DataDirectory afterwards = open()) {
      assertThat(afterwards.unsyncedBytesMayBeLost()).isFalse();
      assertThat(afterwards.previousCacheId()).contains("boot-2");
    }
  }

  @Test
  void volumeThatWasMountedAgainMayHaveLostUnsyncedBytes() throws IOException {
    var volume = new SimulatedDisk(1);
    Path directory = Path.of("/data");
    volume.createDirectory(directory);
    new LastRunFile(volume, directory).recovered();
    volume.restart();
    assertThat(new LastRunFile(volume, directory).unsyncedBytesMayBeLost()).isFalse();

    volume.remount();
    assertThat(new LastRunFile(volume, directory).unsyncedBytesMayBeLost()).isTrue();
  }

  @Test
  void shutdownBeforeRecoveryIsUnclean() {
    format();
    DataDirectory first = open();
    first.markRecovered();
    first.close();
    disk.bootId = "boot-2";
    open().closeCleanly();
    try (DataDirectory second = open()) {
      assertThat(second.unsyncedBytesMayBeLost()).isTrue();
    }
  }

  @Test
  void earlyShutdownAfterCleanRunStaysClean() {
    format();
    open().closeCleanly();
    disk.bootId = "boot-2";
    open().closeCleanly();
    disk.bootId = "boot-3";
    try (DataDirectory third = open()) {
      assertThat(third.previousCacheId()).contains("boot-2");
      assertThat(third.unsyncedBytesMayBeLost()).isFalse();
    }
  }

  @Test
  void missingLastRunFileMeansPowerLoss() throws IOException {
    format();
    DataDirectory first = open();
    first.markRecovered();
    first.closeCleanly();
    Files.createDirectories(dir.resolve("topics"));
    Files.delete(dir.resolve("last-run"));
    try (DataDirectory second = open()) {
      assertThat(second.unsyncedBytesMayBeLost()).isTrue();
      assertThat(second.previousCacheId()).isEmpty();
    }
  }

  @Test
  void corruptLastRunFileMeansPowerLoss() throws IOException {
    format();
    DataDirectory first = open();
    first.markRecovered();
    first.closeCleanly();
    Path lastRun = dir.resolve("last-run");
    byte[] good = Files.readAllBytes(lastRun);
    int versionDigit = "format=".length();
    for (byte[] bad :
        List.of(
            new byte[0],
            Arrays.copyOf(good, 20),
            Arrays.copyOf(good, good.length - 5),
            flipped(good, versionDigit * 8 + 1), // It would be version 3.
            flipped(good, good.length * 4))) {
      Files.write(lastRun, bad);
      disk.bootId = "boot-1"; // As if only the process had ended.
      DataDirectory second = open();
      assertThat(second.unsyncedBytesMayBeLost()).isTrue();
      assertThat(second.previousCacheId()).isEmpty();
      assertThat(Files.readString(lastRun)).contains("clean=false").contains("boot=\n");
      second.close();
      try (DataDirectory killedWhileRecovering = open()) {
        assertThat(killedWhileRecovering.unsyncedBytesMayBeLost()).isTrue();
        killedWhileRecovering.markRecovered();
      }
      try (DataDirectory afterwards = open()) {
        assertThat(afterwards.unsyncedBytesMayBeLost()).isFalse();
      }
    }
  }

  @Test
  void detectsEveryBitFlipAndTruncationOfLastRunFile() throws IOException {
    SimulatedDisk simulated = new SimulatedDisk(1);
    Path data = Path.of("/data");
    simulated.createDirectory(data);
    new LastRunFile(simulated, data).stopped();
    Path lastRun = data.resolve("last-run");
    byte[] good = simulated.content(lastRun);
    int detected = 0;
    for (int bit = 0; bit < good.length * 8; bit++) {
      simulated.put(lastRun, flipped(good, bit));
      LastRunFile found = new LastRunFile(simulated, data);
      assertThat(found.previousCacheId())
          .as("bit %d", bit)
          .isEqualTo(found.wasClean() ? simulated.bootId() : "");
      detected += found.unsyncedBytesMayBeLost() ? 1 : 0;
    }
    // Only the trailing newline can change unnoticed.
    assertThat(detected).isGreaterThan(good.length * 8 - 8);
    for (int size = 0; size < good.length - 1; size++) {
      simulated.put(lastRun, Arrays.copyOf(good, size));
      assertThat(new LastRunFile(simulated, data).unsyncedBytesMayBeLost())
          .as("truncated to %d bytes", size)
          .isTrue();
    }
  }

  private static byte[] flipped(byte[] content, int bit) {
    byte[] copy = content.clone();
    copy[bit / 8] ^= (byte) (1 << bit % 8);
    return copy;
  }

  /** The local disk with a settable boot id, an event log and injectable rename failures. */
  private static final class TestDisk extends ForwardingDisk {
    private final List<String> events = new java.util.ArrayList<>();
    private String bootId = "boot-1";
    private boolean failRename;

    TestDisk() {
      super(new LocalDisk());
    }

    @Override
    public DiskFile open(Path path, boolean create) throws IOException {
      events.add("open " + path.getFileName());
      return new ForwardingFile(disk.open(path, create)) {
        @Override
        public void sync() throws IOException {
          events.add("sync " + path.getFileName());
          file.sync();
        }
      };
    }

    @Override
    public void rename(Path from, Path to) throws IOException {
      if (failRename) {
        throw new IOException("rename failed");
      }
      events.add("rename " + to.getFileName());
      disk.rename(from, to);
    }

    @Override
    public void syncDirectory(Path directory) throws IOException {
      events.add("sync directory " + directory.getFileName());
      disk.syncDirectory(directory);
    }

    @Override
    public String pageCacheId(Path directory) {
      return bootId;
    }
  }
}
