package io.millrace.broker.raft.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HardStateStoreTest {

  private static final BrokerExecutors EXECUTORS = TestExecutors.of(1);

  @TempDir Path directory;
  private final Disk disk = new LocalDisk();

  @BeforeEach
  void create() throws IOException {
    HardStateStore.create(disk, directory);
  }

  /** Creates an empty store. */
  private SimulatedDisk simulatedDisk() throws IOException {
    SimulatedDisk simulated = new SimulatedDisk(1);
    simulated.createDirectory(directory);
    HardStateStore.create(simulated, directory);
    return simulated;
  }

  @Test
  void stateSurvivesReopen() throws IOException {
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      store.saveVote("g1", 7, "b2:0:0");
      store.damage("g2").lostEntries("truncated below the recovery point");
      store.saveRecoveryPoints(Map.of("g1", new RecoveryPoint(40, 1, 4096)));
      store.saveVote("g3", 1, "b1:0:0");
      store.remove("g3");
      store.damage("g4").syncFailed(new RecoveryPoint(0, 1, 300));
      store.damage("g4").corrupt(12, "a flipped bit");
      store.damage("g5").syncFailed(new RecoveryPoint(7, 1, 300));
      store.damage("g5").clearSyncFailure();
      store.damage("g6").corrupt(3, "a flipped bit");
      store.damage("g6").permitLoss(0);
      store.damage("g6").lostEntries("loss accepted");
      store.damage("g7").lostEntries("a flipped bit");
      store.damage("g7").permitLoss(4711);
      store.damage("g7").clear(new LogEnd(99, 1), true);
      store.damage("g8").permitLoss(4711);
    }
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      assertThat(store.state("g1"))
          .returns(7L, HardState::term)
          .returns("b2:0:0", HardState::votedFor)
          .returns(true, HardState::isHealthy)
          .returns(new RecoveryPoint(40, 1, 4096), HardState::recoveryPoint)
          .returns(false, HardState::syncFailed)
          .returns(false, HardState::lossPermitted);
      assertThat(store.state("g2").health()).isEqualTo(StoredHealth.STORED_NO_VOTE);
      assertThat(store.state("g2").reason()).isEqualTo("truncated below the recovery point");
      assertThat(store.state("g3")).isEqualTo(HardState.NEW);
      assertThat(store.state("g4").syncFailedAfter()).isZero();
      assertThat(store.state("g4").health()).isEqualTo(StoredHealth.STORED_CORRUPT);
      assertThat(store.state("g4").corruptIndex()).isEqualTo(12);
      assertThat(store.state("g5").syncFailed()).isFalse();
      assertThat(store.state("g5").recoveryPoint().index()).isEqualTo(7);
      assertThat(store.state("g6").lossPermittedFrom()).isZero();
      assertThat(store.state("g7").lossPermittedFrom())
          .as("revoked when the replica becomes healthy")
          .isEqualTo(-1);
      assertThat(store.contains("g8")).as("ignored for a healthy replica").isFalse();
    }
  }

  @Test
  void keepsLowestSyncFailure() throws IOException {
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      for (long index : new long[] {20, 10, 30}) {
        store.damage("g").syncFailed(new RecoveryPoint(index, 1, 0));
      }
      assertThat(store.state("g").syncFailedAfter()).isEqualTo(10);
    }
  }

  @Test
  void scrubProgressDoesNotRecreateRemovedReplica() throws IOException {
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      store.saveVote("g", 3, "");
      store.remove("g");
      store.saveScrubProgress("g", 1, 1000);
      assertThat(store.contains("g")).isFalse();
    }
  }

  @Test
  void readsRecoveryPointUnderLock() throws IOException {
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      store.saveRecoveryPoints(
          List.of("g"),
          group -> {
            assertThat(Thread.holdsLock(store)).isTrue();
            return new RecoveryPoint(50, 1, 0);
          });
      assertThat(store.state("g").recoveryPoint()).isEqualTo(new RecoveryPoint(50, 1, 0));
    }
  }

  @Test
  void groupsConcurrentWritesAndCompacts() throws IOException {
    int groups = 20;
    int terms = 400;
    ExecutorService threads = Executors.newFixedThreadPool(groups);
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      List<CompletableFuture<Void>> all = new ArrayList<>();
      for (int g = 0; g < groups; g++) {
        String group = "t-00000000-0000-0000-0000-000000000000-" + g;
        all.add(
            CompletableFuture.runAsync(
                () -> {
                  for (int term = 1; term <= terms; term++) {
                    save(store, group, term);
                  }
                },
                threads));
      }
      all.forEach(CompletableFuture::join);
    } finally {
      threads.shutdown();
    }
    assertThat(Files.size(directory.resolve(HardStateStore.FILE_A)))
        .isEqualTo(HardStateFile.PREALLOCATED_BYTES);
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      for (int g = 0; g < groups; g++) {
        assertThat(store.state("t-00000000-0000-0000-0000-000000000000-" + g).term())
            .isEqualTo(terms);
      }
    }
  }

  @Test
  void rejectsUpdatesUntilCompactionHasSpace() throws IOException {
    SimulatedDisk full = simulatedDisk();
    try (HardStateStore store = HardStateStore.open(full, directory, EXECUTORS)) {
      store.saveVote("g1", 1, "b1:0:0");
      full.capacity(full.usedBytes());
      long term = 2;
      String error = null;
      while (error == null) {
        try {
          store.saveVote("g1", term, "b2:0:0");
          term++;
        } catch (IOException e) {
          error = e.getMessage();
        }
        assertThat(term).isLessThan(100_000);
      }
      assertThat(error).contains("No space left");
      assertThat(store.state("g1").term()).as("persisted state").isEqualTo(term - 1);
      assertThatThrownBy(() -> store.saveVote("new", 5, "")).isInstanceOf(IOException.class);
      assertThat(store.contains("new")).isFalse();

      full.capacity(Long.MAX_VALUE);
      store.saveVote("g1", term, "b3:0:0");
      store.saveVote("new", 6, "");
      assertThat(store.state("g1").term()).isEqualTo(term);
      full.kill();
      full.restart();
      try (HardStateStore again = HardStateStore.open(full, directory, EXECUTORS)) {
        assertThat(again.state("g1").term()).isEqualTo(term);
        assertThat(again.state("new").term()).isEqualTo(6);
      }
    }
  }

  /** Failed updates are rolled back, and later ones go to new files. */
  @Test
  void rewritesFilesAfterFailedWriteOrSync() throws IOException {
    for (String victim : List.of(HardStateStore.FILE_A, HardStateStore.FILE_B)) {
      for (boolean write : new boolean[] {true, false}) {
        SimulatedDisk bad = simulatedDisk();
        try (HardStateStore store = HardStateStore.open(bad, directory, EXECUTORS)) {
          store.saveVote("g", 1, "b1:0:0");
          if (write) {
            bad.failNextWriteTo(file -> file.endsWith(victim));
          } else {
            bad.failSync(victim.equals(HardStateStore.FILE_A) ? 1 : 2);
          }
          assertThatThrownBy(() -> store.saveVote("g", 2, "b2:0:0"))
              .isInstanceOf(IOException.class);
          assertThat(store.state("g").term()).isEqualTo(1);
          store.saveVote("g", 3, "b3:0:0");
          store.saveVote("h", 1, "");
          bad.powerLoss();
          bad.restart();
          try (HardStateStore again = HardStateStore.open(bad, directory, EXECUTORS)) {
            assertThat(again.state("g").term()).isEqualTo(3);
            assertThat(again.state("g").votedFor()).isEqualTo("b3:0:0");
            assertThat(again.state("h").term()).isEqualTo(1);
          }
        }
      }
    }
  }

  /** Otherwise the replica would restart as if it had lost nothing. */
  @Test
  void faultTakesEffectEvenIfNotPersisted() throws IOException {
    SimulatedDisk bad = simulatedDisk();
    try (HardStateStore store = HardStateStore.open(bad, directory, EXECUTORS)) {
      store.saveVote("g", 1, "b1:0:0");
      store.saveRecoveryPoints(Map.of("g", new RecoveryPoint(90, 1, 300)));
      bad.failNextWriteTo(file -> file.endsWith(HardStateStore.FILE_A));
      assertThatThrownBy(() -> store.damage("g").syncFailed(new RecoveryPoint(40, 1, 200)))
          .isInstanceOf(IOException.class);
      bad.failNextWriteTo(file -> file.toString().contains(HardStateStore.FILE_A));
      assertThatThrownBy(() -> store.damage("g").lostTail("a failed fsync"))
          .isInstanceOf(IOException.class);
      assertThat(store.state("g").health()).isEqualTo(StoredHealth.STORED_SUSPECT);
      assertThat(store.state("g").syncFailedAfter()).isEqualTo(40);
      assertThat(store.state("g").term()).isEqualTo(1);
      await()
          .untilAsserted(
              () -> {
                SimulatedDisk later = bad.copy(2);
                later.powerLoss();
                later.restart();
                try (HardStateStore again = HardStateStore.open(later, directory, EXECUTORS)) {
                  assertThat(again.state("g").health()).isEqualTo(StoredHealth.STORED_SUSPECT);
                  assertThat(again.state("g").syncFailedAfter()).isEqualTo(40);
                }
              });
      // A return to health takes effect only if it is persisted.
      bad.failNextWriteTo(file -> file.toString().contains(HardStateStore.FILE_B));
      assertThatThrownBy(() -> store.damage("g").clear(new LogEnd(99, 1), true))
          .isInstanceOf(IOException.class);
      assertThat(store.state("g").health()).isEqualTo(StoredHealth.STORED_SUSPECT);
    }
  }

  /** Even without further updates, the next start must not find the rejected vote. */
  @Test
  void rewritesFailedFilesInBackground() throws IOException {
    SimulatedDisk bad = simulatedDisk();
    try (HardStateStore store = HardStateStore.open(bad, directory, EXECUTORS)) {
      store.saveVote("g", 1, "b1:0:0");
      bad.failNextWriteTo(file -> file.endsWith(HardStateStore.FILE_B));
      assertThatThrownBy(() -> store.saveVote("g", 2, "b2:0:0")).isInstanceOf(IOException.class);
      await()
          .untilAsserted(
              () ->
                  assertThat(bad.content(directory.resolve(HardStateStore.FILE_A)))
                      .isEqualTo(bad.content(directory.resolve(HardStateStore.FILE_B))));
    }
  }

  /** Simulates a crash between the writes to the two copies. */
  @Test
  void reconcilesCopiesOnFullDisk() throws IOException {
    SimulatedDisk full = simulatedDisk();
    byte[] before = full.content(directory.resolve(HardStateStore.FILE_B));
    try (HardStateStore store = HardStateStore.open(full, directory, EXECUTORS)) {
      store.saveVote("g", 1, "b1:0:0");
    }
    full.put(directory.resolve(HardStateStore.FILE_B), before);
    full.capacity(full.usedBytes());
    for (int i = 0; i < 2; i++) {
      try (HardStateStore store = HardStateStore.open(full, directory, EXECUTORS)) {
        assertThat(store.state("g").term()).isEqualTo(1 + i);
        store.saveVote("g", 2 + i, "b1:0:0");
      }
      assertThat(full.content(directory.resolve(HardStateStore.FILE_B)))
          .isEqualTo(full.content(directory.resolve(HardStateStore.FILE_A)));
    }
  }

  private static void save(HardStateStore store, String group, long term) {
    try {
      store.saveVote(group, term, "b1:0:0");
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  @Test
  void eitherCopyAloneIsEnough() throws IOException {
    for (String victim : List.of(HardStateStore.FILE_A, HardStateStore.FILE_B)) {
      try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
        store.saveVote("g", store.state("g").term() + 1, "b3:0:0");
      }
      Files.delete(directory.resolve(victim));
      long expected = HardStateStore.FILE_A.equals(victim) ? 1 : 2;
      try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
        assertThat(store.state("g").term()).isEqualTo(expected);
      }
      assertThat(Files.exists(directory.resolve(victim))).isTrue();
    }
  }

  @Test
  void oneFlippedByteInOneCopyLosesNothing() throws IOException {
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      for (int term = 1; term <= 5; term++) {
        store.saveVote("g", term, "b3:0:0");
      }
    }
    byte[] whole = Files.readAllBytes(directory.resolve(HardStateStore.FILE_A));
    int used = lastUsed(whole) + 1;
    for (int at = 0; at < used; at++) {
      flip(HardStateStore.FILE_A, at);
      try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
        assertThat(store.state("g").term()).as("byte %d", at).isEqualTo(5);
      }
    }
  }

  /** A version with a valid checksum is not corruption. */
  @Test
  void rejectsNewerFormat() throws IOException {
    Path file = directory.resolve(HardStateStore.FILE_B);
    ByteBuffer content = ByteBuffer.wrap(Files.readAllBytes(file));
    FileHeader.put(content, HardStateFile.MAGIC, (short) 3);
    Files.write(file, content.array());
    assertThatThrownBy(() -> HardStateStore.open(disk, directory, EXECUTORS))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("format version 3");
    assertThat(Files.readAllBytes(file)).isEqualTo(content.array());
  }

  @Test
  void dropsTornLastRecord() throws IOException {
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      store.saveVote("g", 1, "b1:0:0");
    }
    byte[] before = Files.readAllBytes(directory.resolve(HardStateStore.FILE_B));
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      store.saveVote("g", 2, "b2:0:0");
    }
    // Simulate a crash while writing copy a. Copy b has the previous state.
    Files.write(directory.resolve(HardStateStore.FILE_B), before);
    byte[] after = Files.readAllBytes(directory.resolve(HardStateStore.FILE_A));
    int torn = lastUsed(after);
    try (RandomAccessFile a =
        new RandomAccessFile(directory.resolve(HardStateStore.FILE_A).toFile(), "rw")) {
      a.seek(torn - 3);
      a.write(new byte[4]);
    }
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      assertThat(store.state("g").term()).isEqualTo(1);
      store.saveVote("g", 3, "b1:0:0");
    }
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      assertThat(store.state("g").term()).isEqualTo(3);
    }
  }

  @Test
  void failsIfBothCopiesAreCorrupt() throws IOException {
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      store.saveVote("g", 1, "b1:0:0");
    }
    flip(HardStateStore.FILE_A, 12);
    flip(HardStateStore.FILE_B, 20);
    byte[] a = Files.readAllBytes(directory.resolve(HardStateStore.FILE_A));
    assertThatThrownBy(() -> HardStateStore.open(disk, directory, EXECUTORS))
        .isInstanceOf(HardStateLostException.class)
        .hasMessageContaining("could vote twice");
    assertThat(Files.readAllBytes(directory.resolve(HardStateStore.FILE_A))).isEqualTo(a);
  }

  private void flip(String name, long at) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(directory.resolve(name).toFile(), "rw")) {
      file.seek(at);
      int value = file.read();
      file.seek(at);
      file.write(value ^ 0x10);
    }
  }

  private static int lastUsed(byte[] content) {
    int at = content.length - 1;
    while (content[at] == 0) {
      at--;
    }
    return at;
  }

  @Test
  void floorIsTheEndOfTheTermInWhichTheReplicaStopped() throws IOException {
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      store.saveVote("g", 7, "b2:0");
      Damage damage = store.damage("g");
      damage.lostTail("a power loss");
      damage.advanceTerm(9);
      damage.lowerFloor(new LogEnd(9, 50));
    }
    try (HardStateStore store = HardStateStore.open(disk, directory, EXECUTORS)) {
      assertThat(store.state("g").floor()).isEqualTo(LogEnd.ofTerm(7));
      assertThatThrownBy(() -> store.damage("g").clear(new LogEnd(7, 1000), true))
          .hasMessageContaining("its floor is the end of term 7");

      store.damage("g").clear(new LogEnd(8, 1), true);
      store.damage("g").lostTail("another power loss");
      assertThat(store.state("g").floor()).isEqualTo(LogEnd.ofTerm(9));
    }
  }
}
