package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.ManualScheduler;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class WriteBackTest {
  private static final int HALF = WriteBack.MAX_BYTES / 2;

  private final ManualScheduler time = new ManualScheduler();
  private final List<Runnable> started = new ArrayList<>();
  private final DiskLane lane = new DiskLane(time, started::add);
  private final WriteBack writeBack = new WriteBack(lane, () -> {});

  @BeforeEach
  void occupyLane() {
    lane.submit(() -> {});
    started.clear();
  }

  @Test
  void waitsForItsTurnOnlyBelowTheLimit() {
    writeBack.add(HALF);
    assertThat(started).isEmpty();

    writeBack.add(HALF);
    assertThat(started).hasSize(1);
  }

  @Test
  void slowFsyncTakesOnlyOneThread() {
    writeBack.add(WriteBack.MAX_BYTES);
    writeBack.reset();
    writeBack.add(WriteBack.MAX_BYTES);
    assertThat(started).hasSize(1);

    started.get(0).run();
    writeBack.add(WriteBack.MAX_BYTES);
    assertThat(started).hasSize(2);
  }

  @Test
  void sequentialWriterFsyncsAsItGoes() throws IOException {
    var disk = new SimulatedDisk(1);
    disk.createDirectory(Path.of("/data"));
    List<Path> synced = new ArrayList<>();
    disk.beforeSync(synced::add);
    ByteBuffer batch = ByteBuffer.allocate(100_000);

    try (DiskFile file = disk.open(Path.of("/data/compacted.tmp"), true)) {
      while (file.size() < 3 * WriteBack.MAX_BYTES) {
        WriteBack.write(file, batch, file.size());
      }
    }

    assertThat(synced).hasSize(3);
  }

  @Test
  void startsOverAfterAnotherFsync() {
    writeBack.add(HALF);
    writeBack.reset();
    writeBack.add(HALF - 1);
    time.advance(1_000);
    assertThat(started).isEmpty();

    writeBack.add(1);
    assertThat(started).hasSize(1);
  }
}
