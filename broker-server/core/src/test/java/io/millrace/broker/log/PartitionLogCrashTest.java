package io.millrace.broker.log;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Crashes fixed scenarios at every file operation. */
class PartitionLogCrashTest {

  private static final int SEGMENT_BYTES = 1500;

  private interface Step {
    void run(LogScript script) throws IOException;
  }

  private static final Step[] SCENARIO = {
    script -> script.append(3),
    script -> script.append(12),
    script -> script.storeMark(),
    script -> script.append(6),
    script -> script.truncate(script.model.lastIndex() - 2),
    script -> script.append(9),
    script -> script.checkpoint(),
    script -> script.append(20),
    script -> script.truncate(script.model.lastIndex() - 15),
    script -> script.append(4),
    script -> script.close(),
    script -> script.open(),
    script -> script.append(5),
    script -> script.reset(script.model.lastIndex() + 10, script.model.logEndOffset() + 5),
    script -> script.append(7),
    script -> script.reset(script.model.firstIndex, script.model.firstOffset),
    script -> script.append(3),
    script -> script.truncate(script.model.firstIndex - 1),
    script -> script.append(2),
    script -> script.close(),
  };

  private static final Step[] DROPS = {
    script -> script.append(20),
    script -> script.checkpoint(),
    script -> script.drop(new Random(1)),
    script -> script.append(15),
    script -> script.checkpoint(),
    script -> script.drop(new Random(2)),
    script -> script.append(3),
    script -> script.truncate(script.model.lastIndex() - 2),
    script -> script.reopen(),
    script -> script.append(9),
    script -> script.checkpoint(),
    script -> script.drop(new Random(3)),
    script -> script.append(12),
    script -> script.checkpoint(),
    script -> script.drop(new Random(5)),
    script -> script.reset(script.model.lastIndex() + 3, script.model.logEndOffset() + 2),
    script -> script.append(14),
    script -> script.checkpoint(),
    script -> script.drop(new Random(6)),
    script -> script.reopen(),
  };

  private static LogScript run(Step[] scenario, long seed, long killAt) {
    LogScript script = new LogScript(seed, FsyncPolicy.ALWAYS, SEGMENT_BYTES);
    if (killAt > 0) {
      script.disk.killAfter(killAt);
    }
    try {
      script.open();
      for (Step step : scenario) {
        step.run(script);
      }
    } catch (IOException e) {
      assertThat(script.disk.isDead()).as("failed without a crash: %s", e).isTrue();
    }
    return script;
  }

  @Test
  void recoversFromCrashAtEveryOperation() {
    crashAtEveryOperation(SCENARIO, 1);
  }

  /** Dropped segments may reappear, but without a gap. */
  @Test
  void recoversFromCrashDuringSegmentDeletion() {
    crashAtEveryOperation(DROPS, 1);
  }

  @Tag("faults")
  @ParameterizedTest
  @ValueSource(longs = {2, 3, 4})
  void recoversWithOtherSizesAndTornWrites(long seed) {
    crashAtEveryOperation(SCENARIO, seed);
    crashAtEveryOperation(DROPS, seed);
  }

  private static void crashAtEveryOperation(Step[] scenario, long seed) {
    long operations = run(scenario, seed, 0).disk.operations();
    assertThat(operations).isGreaterThan(150);
    for (long killAt = 1; killAt <= operations; killAt++) {
      crash(scenario, seed, killAt, false);
      crash(scenario, seed, killAt, true);
    }
  }

  private static void crash(Step[] scenario, long seed, long killAt, boolean power) {
    LogScript script = run(scenario, seed, killAt);
    try {
      assertThat(script.disk.isDead()).isTrue();
      script.crashAndRecover(power);
      script.append(3);
      script.model.check(script.log, script.random);
      script.close();
    } catch (IOException | RuntimeException | AssertionError e) {
      throw new AssertionError(
          "seed " + seed + ", killed at " + killAt + ", power loss " + power + ": " + e, e);
    }
  }

  @Test
  void recoversFromCrashDuringRecovery() {
    for (int killAt = 1; killAt <= 40; killAt++) {
      LogScript script = new LogScript(4, FsyncPolicy.OS, SEGMENT_BYTES);
      try {
        script.open();
        script.append(8);
        script.sync();
        script.append(30);
        script.disk.kill();
        script.disk.powerLoss();
        script.disk.killAfter(killAt);
        try {
          script.open();
        } catch (IOException e) {
          assertThat(script.disk.isDead()).as("failed without a crash: %s", e).isTrue();
        }
        script.disk.restart();
        script.open();
        script.adopt(true);
      } catch (IOException | RuntimeException | AssertionError e) {
        throw new AssertionError("recovery killed at " + killAt + ": " + e, e);
      }
    }
  }
}
