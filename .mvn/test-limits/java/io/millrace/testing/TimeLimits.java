package io.millrace.testing;

import java.time.Duration;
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

  @Override
  public void launcherSessionOpened(LauncherSession session) {
    Awaitility.setDefaultTimeout(Duration.ofMinutes(3));
    setUnlessGiven("junit.jupiter.execution.timeout.default", "10m");
    setUnlessGiven("junit.jupiter.execution.timeout.threaddump.enabled", "true");
  }

  private static void setUnlessGiven(String key, String value) {
    System.getProperties().putIfAbsent(key, value);
  }
}
