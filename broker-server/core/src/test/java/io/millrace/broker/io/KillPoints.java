package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import io.millrace.simulation.platform.SimulatedDisk;
import java.util.Random;
import java.util.function.LongFunction;
import java.util.function.LongSupplier;
import org.slf4j.LoggerFactory;

/**
 * Crashes a scenario at every file operation, by process kill and by power loss, and checks that it
 * recovers. Recovery itself is also crashed. Seed, operation number and crash type reproduce a
 * failure.
 */
public final class KillPoints {

  private static final int MAX_KILLED_STARTS = 3;
  private static final int LATEST_OPERATION_OF_A_START = 30;

  /** A workload on a simulated disk that spans several processes. */
  public interface Scenario {

    SimulatedDisk disk();

    /** Runs the workload. Throws when the simulated process is killed. */
    void work() throws Exception;

    /** Releases the threads of the killed process. */
    void died();

    /** Starts the next process, without operator help. */
    void start() throws Exception;

    /** Checks the state after a completed recovery. */
    void check() throws Exception;
  }

  private KillPoints() {}

  /** Tries every kill point and returns their number. */
  public static long everywhere(String what, long seed, LongFunction<Scenario> scenarios) {
    return quietly(
        () -> {
          long points = operations(what, seed, scenarios);
          for (long at = 1; at <= points; at++) {
            at(what, seed, at, false, scenarios);
            at(what, seed, at, true, scenarios);
          }
          return 2 * points;
        });
  }

  /** Suppresses the thousands of errors that the crashes would log. */
  private static long quietly(LongSupplier points) {
    Logger logger = (Logger) LoggerFactory.getLogger("io.millrace.broker");
    Level before = logger.getLevel();
    logger.setLevel(Level.OFF);
    try {
      return points.getAsLong();
    } finally {
      logger.setLevel(before);
    }
  }

  /** Tries a random sample of kill points and returns its size. */
  public static long somewhere(
      String what, long seed, int count, LongFunction<Scenario> scenarios) {
    return quietly(
        () -> {
          long points = operations(what, seed, scenarios);
          Random random = new Random(seed);
          for (int i = 0; i < count; i++) {
            at(
                what,
                seed,
                1 + (long) (random.nextDouble() * points),
                random.nextBoolean(),
                scenarios);
          }
          return count;
        });
  }

  private static long operations(String what, long seed, LongFunction<Scenario> scenarios) {
    Scenario scenario = scenarios.apply(seed);
    long before = scenario.disk().operations();
    try {
      scenario.work();
      long points = scenario.disk().operations() - before;
      scenario.disk().kill();
      scenario.died();
      scenario.disk().restart();
      scenario.start();
      scenario.check();
      return points;
    } catch (Exception | AssertionError e) {
      throw new AssertionError(what + ", seed " + seed + ", not killed at all: " + e, e);
    } finally {
      scenario.died();
    }
  }

  /** Tries one point. */
  public static void at(
      String what, long seed, long operation, boolean power, LongFunction<Scenario> scenarios) {
    Scenario scenario = scenarios.apply(seed);
    SimulatedDisk disk = scenario.disk();
    Random random = new Random(seed * 1009 + operation * 2 + (power ? 1 : 0));
    try {
      disk.killAfter(operation);
      try {
        scenario.work();
        disk.kill();
      } catch (Exception e) {
        assertThat(disk.isDead()).as("failed without a crash: %s", e).isTrue();
      }
      scenario.died();
      restart(disk, power);
      for (int i = 0; i < MAX_KILLED_STARTS && random.nextInt(3) == 0; i++) {
        disk.killAfter(1 + random.nextInt(LATEST_OPERATION_OF_A_START));
        try {
          scenario.start();
          // Recovery finished before the kill point.
          disk.kill();
        } catch (Exception e) {
          assertThat(disk.isDead()).as("start failed without a crash: %s", e).isTrue();
        }
        scenario.died();
        restart(disk, power && random.nextInt(3) == 0);
      }
      scenario.start();
      scenario.check();
    } catch (Exception | AssertionError e) {
      throw new AssertionError(
          what
              + ", seed "
              + seed
              + ", "
              + (power ? "power loss" : "killed")
              + " at operation "
              + operation
              + ": "
              + e,
          e);
    } finally {
      scenario.died();
    }
  }

  private static void restart(SimulatedDisk disk, boolean power) {
    if (power) {
      disk.powerLoss();
    } else {
      disk.restart();
    }
  }
}
