package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.util.Random;
import java.util.function.LongFunction;
import java.util.function.LongSupplier;
import org.slf4j.LoggerFactory;

/**
 * Ends a life at every single file operation of its work, by a kill and by a power cut, and looks
 * what the next life makes of the files. Starts are killed too, a few times in a row.
 *
 * <p>A point is told from another by seed, number and kind of death, so each can be repeated alone.
 */
public final class KillPoints {

  private static final int MOST_KILLED_STARTS = 3;
  private static final int LATEST_OPERATION_OF_A_START = 30;

  /** What works on a simulated disk, over several processes. */
  public interface Life {

    SimulatedDisk disk();

    /** One process, from its start; throws when the disk dies. */
    void work() throws Exception;

    /** The process is gone; lets go of its threads. */
    void died();

    /** The next process starts. Nobody helps it. */
    void start() throws Exception;

    /** After a start that was not killed: is all there, and does it go on? */
    void check() throws Exception;
  }

  private KillPoints() {}

  /** Tries every point of one life, and returns how many there are. */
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

  /** Each death is an error that would be logged with its cause, thousands of times. */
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

  /** Tries some points of one life, chosen by the seed, and returns how many. */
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
          // It had fewer operations to do.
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
              + (power ? "power cut" : "killed")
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
