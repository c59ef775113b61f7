package io.millrace.tools.log;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogScript;
import java.io.IOException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Checks that the verifier has no false positives. After a crash, a stale index may cause a
 * warning.
 */
@Tag("faults")
class StorageVerifierSimulationTest {

  private static final int SEEDS = Integer.getInteger("millrace.verifierSeeds", 40);
  private static final int STEPS = 120;

  @ParameterizedTest
  @EnumSource(FsyncPolicy.class)
  void reportsNoCorruptionInAnyReachableState(FsyncPolicy fsync) throws IOException {
    for (int seed = 1; seed <= SEEDS; seed++) {
      LogScript script = new LogScript(seed, fsync, 4096);
      script.open();
      boolean crashed = false;
      for (int step = 0; step < STEPS; step++) {
        script.step(script.random.nextInt(96));
        if (step % 25 == 24) {
          script.crashAndRecover(script.random.nextBoolean());
          crashed = true;
        }
        if (step % 3 == 0) {
          check(script, crashed, "seed " + seed + ", step " + step);
        }
      }
      script.close();
      check(script, true, "seed " + seed + ", closed");
    }
  }

  private static void check(LogScript script, boolean crashed, String where) throws IOException {
    StorageVerifier.Report report =
        new StorageVerifier(script.disk, Throttler.NONE, () -> {})
            .verifyReplica(LogScript.DIRECTORY);
    // The script drops old segments without writing checkpoint files.
    report.problems().removeIf(problem -> problem.text().startsWith("no readable checkpoint"));
    assertThat(report.problems()).as(where).noneMatch(LogProblem::isError);
    if (!crashed) {
      assertThat(report.problems()).as(where).isEmpty();
    }
    if (script.log != null) {
      assertThat(report.firstIndex()).as(where).isEqualTo(script.log.firstIndex());
      assertThat(report.nextIndex()).as(where).isEqualTo(script.log.lastIndex() + 1);
      for (long index = report.firstIndex(); index < report.nextIndex(); index++) {
        assertThat(report.termAt(index)).as(where).isEqualTo(script.log.termAt(index));
      }
    }
  }
}
