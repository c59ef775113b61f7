package io.millrace.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.lang.management.ThreadMXBean;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.platform.launcher.LauncherSession;
import org.junit.platform.launcher.LauncherSessionListener;

/**
 * Sets how long a test may wait and run. The parent POM compiles this class into the tests of every
 * module, and JUnit calls it before the first test.
 *
 * <p>These limits exist only to end a test that hangs. They are far above what a correct run needs
 * on a busy machine, so a test does not set a shorter limit of its own.
 */
public final class TimeLimits implements LauncherSessionListener {

  private static final Duration DEADLOCK_CHECK_INTERVAL = Duration.ofSeconds(30);

  @Override
  public void launcherSessionOpened(LauncherSession session) {
    Awaitility.setDefaultTimeout(Duration.ofMinutes(3));
    Awaitility.setDefaultPollDelay(Duration.ZERO);
    // Most conditions hold almost at once. A slow one is not polled more than ten times a second.
    Awaitility.setDefaultPollInterval(
        (polls, previous) -> Duration.ofMillis(Math.min(5L * polls, 100)));
    setUnlessGiven("junit.jupiter.execution.timeout.default", "30m");
    setUnlessGiven("junit.jupiter.execution.timeout.threaddump.enabled", "true");

    Thread watchdog = new Thread(TimeLimits::haltOnDeadlock, "deadlock-watchdog");
    watchdog.setDaemon(true);
    watchdog.start();
  }

  /**
   * Prints the threads of a deadlock and ends the JVM. JUnit's timeout cannot end such a test,
   * because it only interrupts the test's thread, and it does not apply to jqwik's tests at all.
   */
  private static void haltOnDeadlock() {
    ThreadMXBean threads = ManagementFactory.getThreadMXBean();
    long[] deadlocked = null;
    while (deadlocked == null) {
      LockSupport.parkNanos(DEADLOCK_CHECK_INTERVAL.toNanos());
      deadlocked = threads.findDeadlockedThreads();
    }

    // Maven redirects System.err to a file, but shows this stream in the build's output.
    PrintStream console = new PrintStream(new FileOutputStream(FileDescriptor.err), true, UTF_8);
    for (ThreadInfo thread : threads.getThreadInfo(deadlocked, Integer.MAX_VALUE)) {
      console.printf(
          "Deadlock: %s waits for %s%n", thread.getThreadName(), thread.getLockOwnerName());
      Stream.of(thread.getStackTrace()).forEach(frame -> console.println("\tat " + frame));
    }
    Runtime.getRuntime().halt(1);
  }

  private static void setUnlessGiven(String key, String value) {
    System.getProperties().putIfAbsent(key, value);
  }
}
