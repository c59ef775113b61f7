package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.slf4j.LoggerFactory;

/**
 * Fails each log fsync of a repair in turn, optionally along with the log's failure marker. Later
 * fsyncs succeed and the affected data stays readable until power is lost. The repaired replica
 * votes, so its log must survive that power loss.
 */
class RepairFailedFsyncTest {

  private static final int MAX_FSYNCS = 200;

  private final Logger logger = (Logger) LoggerFactory.getLogger("io.millrace.broker");
  private final Level before = logger.getLevel();

  /** Suppresses the stack traces of the injected failures. */
  @BeforeEach
  void quiet() {
    logger.setLevel(Level.OFF);
  }

  @AfterEach
  void loud() {
    logger.setLevel(before);
  }

  @ParameterizedTest
  @EnumSource(RepairScenario.Kind.class)
  void survivesFsyncFailureWithoutMarker(RepairScenario.Kind kind) throws Exception {
    everyFsync(kind, true);
  }

  @ParameterizedTest
  @EnumSource(RepairScenario.Kind.class)
  void survivesFsyncFailureWithMarker(RepairScenario.Kind kind) throws Exception {
    everyFsync(kind, false);
  }

  private static void everyFsync(RepairScenario.Kind kind, boolean markerFails) throws Exception {
    int failures = 0;
    boolean failed = true;
    for (int nth = 1; failed; nth++) {
      assertThat(nth).as("fsyncs per repair").isLessThan(MAX_FSYNCS);
      failed = false;
      for (long seed = 1; seed <= 3; seed++) {
        failed |= once(kind, seed, nth, markerFails);
      }
      failures += failed ? 1 : 0;
    }
    assertThat(failures).as("failed fsyncs").isPositive();
  }

  /** Runs one repair and returns whether it reached the nth fsync. */
  private static boolean once(RepairScenario.Kind kind, long seed, int nth, boolean markerFails)
      throws Exception {
    RepairScenario scenario = new RepairScenario(kind, seed);
    SimulatedDisk disk = scenario.disk();
    AtomicInteger syncs = new AtomicInteger();
    AtomicBoolean failed = new AtomicBoolean();
    scenario.letFsyncsFail();
    disk.beforeSync(
        path -> {
          if (isLog(path) && syncs.incrementAndGet() == nth) {
            failed.set(true);
            disk.failSync(1);
            if (markerFails) {
              disk.failNextWriteTo(file -> file.toString().endsWith(".idx"));
            }
          }
        });
    try {
      scenario.work();
      scenario.died();
      disk.beforeSync(path -> {});
      disk.powerLoss();
      scenario.start();
      scenario.check();
      return failed.get();
    } catch (Exception | AssertionError e) {
      throw new AssertionError(kind + ", seed " + seed + ", fsync " + nth + " failed: " + e, e);
    } finally {
      scenario.died();
    }
  }

  /** Matches segments and their temporary replacements. */
  private static boolean isLog(Path path) {
    return path.toString().endsWith(".log") || path.toString().endsWith(".log.unverified");
  }
}
