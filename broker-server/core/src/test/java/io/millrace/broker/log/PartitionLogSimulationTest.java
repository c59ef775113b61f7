package io.millrace.broker.log;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Checks that random crashes lose no durable entry and leave no offset gap. */
@Tag("faults")
class PartitionLogSimulationTest {

  private static final int ALWAYS_SEEDS = 1200;
  private static final int OTHER_SEEDS = 300;
  private static final int CRASHES = 5;
  private static final int STEPS = 12;

  @ParameterizedTest
  @EnumSource(FsyncPolicy.class)
  void survivesCrashes(FsyncPolicy fsync) {
    int seeds = fsync == FsyncPolicy.ALWAYS ? ALWAYS_SEEDS : OTHER_SEEDS;
    for (long seed = 1; seed <= seeds; seed++) {
      run(fsync, seed);
    }
  }

  @ParameterizedTest
  @EnumSource(FsyncPolicy.class)
  void survivesCrashesDuringSegmentDeletion(FsyncPolicy fsync) {
    for (long seed = 1; seed <= OTHER_SEEDS; seed++) {
      run(fsync, seed, true);
    }
  }

  private static void run(FsyncPolicy fsync, long seed) {
    run(fsync, seed, false);
  }

  /**
   * Runs one seed. Drops use a separate random source, so that regression seeds keep their meaning.
   */
  private static void run(FsyncPolicy fsync, long seed, boolean drops) {
    Random dropChoice = new Random(seed);
    try {
      LogScript script = new LogScript(seed, fsync, 1024 << (seed % 4));
      script.open();
      for (int crash = 0; crash < CRASHES; crash++) {
        switch (script.random.nextInt(6)) {
          case 0 -> script.disk.failSync(1 + script.random.nextInt(12));
          case 1 -> script.disk.failWrite(1 + script.random.nextInt(40));
          case 2 -> {}
          default -> script.disk.killAfter(1 + script.random.nextInt(60));
        }
        try {
          for (int i = 0; i < STEPS; i++) {
            script.step(script.random.nextInt(100));
            if (drops && dropChoice.nextInt(4) == 0) {
              script.checkpoint();
              script.drop(dropChoice);
            }
          }
        } catch (IOException e) {
          boolean planned = script.disk.isDead() || String.valueOf(e).contains("simulated");
          assertThat(planned).as("failed without a crash: %s", e).isTrue();
        }
        script.crashAndRecover(script.random.nextBoolean());
      }
      script.reopen();
      script.model.check(script.log, script.random);
      script.close();
    } catch (IOException | RuntimeException | AssertionError e) {
      throw new AssertionError("seed " + seed + ", fsync " + fsync + ": " + e.getMessage(), e);
    }
  }

  /** Seeds that once failed in longer runs. */
  @ParameterizedTest
  @CsvSource({
    "ALWAYS, 2963, crash between truncation and discarding later segments",
    "OS, 2668, a truncation whose fsync failed and whose new size was never written",
    "ALWAYS, 3459, fsync failure flag reappeared after power loss",
    "ALWAYS, 2964, the same in a rebuilt index",
    "OS, 640, recovery point stayed low after power loss",
    "INTERVAL, 20558, index entries of torn batches reappeared after power loss",
    "OS, 39663, a reset that was killed before its last rename was durable",
    "ALWAYS, 55713, discarded index reappeared with its recovery point",
    "OS, 56436, truncation to exactly the recovery point was not synced",
    "OS, 15018, recovery points lowered in the wrong order",
  })
  void namedRegressions(FsyncPolicy fsync, long seed, String what) {
    assertThat(what).isNotBlank();
    run(fsync, seed);
  }
}
