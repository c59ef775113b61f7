package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.util.Random;
import java.util.function.LongFunction;
import java.util.function.LongSupplier;
import org.slf4j.LoggerFactory;

/** Crashes a scenario at every file operation, by process kill and by power loss, and checks that it recovers. Recovery itself is also crashed. Seed, operation number and crash type reproduce a failure. */
public final class KillPoints {

  private static final int MOST_KILLED_STARTS = 3;
  private static final int LATEST_OPERATION_OF_A_START = 30;

  /** A workload on a simulated disk that spans several processes. */
  public interface Life {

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
  public static long everywhere(String what, long seed, LongFunction<Life> lives) {
    return quietly(
        () -> {
          long points = operations(what, seed, lives);
          for (long at = 1; at <= points; at++) {
            at(what, seed, at, false, lives);
            at(what, seed, at, true, lives);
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
  public static long somewhere(String what, long seed, int count, LongFunction<Life> lives) {
    return quietly(
        () -> {
          long points = operations(what, seed, lives);
          Random random = new Random(seed);
          for (int i = 0; i < count; i++) {
            at(what, seed, 1 + (long) (random.nextDouble() * points), random.nextBoolean(), lives);
          }
          return count;
        });
  }

  private static long operations(String what, long seed, LongFunction<Life> lives) {
    Life life = lives.apply(seed);
    long before = life.disk().operations();
    try {
      life.work();
      long points = life.disk().operations() - before;
      life.disk().kill();
      life.died();
      life.disk().restart();
      life.start();
      life.check();
      return points;
    } catch (Exception | AssertionError e) {
      throw new AssertionError(what + ", seed " + seed + ", not killed at all: " + e, e);
    } finally {
      life.died();
    }
  }

  /** Tries one point. */
  public static void at(
      String what, long seed, long operation, boolean power, LongFunction<Life> lives) {
    Life life = lives.apply(seed);
    SimulatedDisk disk = life.disk();
    Random random = new Random(seed * 1009 + operation * 2 + (power ? 1 : 0));
    try {
      disk.killAfter(operation);
      try {
        life.work();
        disk.kill();
      } catch (Exception e) {
        assertThat(disk.isDead()).as("failed alive: %s", e).isTrue();
      }
      life.died();
      comeBack(disk, power);
      for (int i = 0; i < MOST_KILLED_STARTS && random.nextInt(3) == 0; i++) {
        disk.killAfter(1 + random.nextInt(LATEST_OPERATION_OF_A_START));
        try {
          life.start();
          // Recovery finished before the kill point.
          disk.kill();
        } catch (Exception e) {
          assertThat(disk.isDead()).as("start failed alive: %s", e).isTrue();
        }
        life.died();
        comeBack(disk, power && random.nextInt(3) == 0);
      }
      life.start();
      life.check();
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
      life.died();
    }
  }

  private static void comeBack(SimulatedDisk disk, boolean power) {
    if (power) {
      disk.powerLoss();
    } else {
      disk.restart();
    }
  }
}
