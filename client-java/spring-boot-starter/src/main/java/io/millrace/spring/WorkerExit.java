package io.millrace.spring;

import java.util.Arrays;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ApplicationContext;

/**
 * Ends an application without a web server once its last listener has failed. It has no health
 * endpoint. Left alone, it would exit with 0, or a thread pool would keep it alive without work.
 *
 * @param startedByMain whether the process's main class has called {@code SpringApplication.run}
 *     itself
 */
record WorkerExit(ApplicationContext context, boolean startedByMain) {

  private static final Logger LOG = LoggerFactory.getLogger(WorkerExit.class);
  private static final long CHECK_MILLIS = 200;
  private static final String LAUNCHER_CLASSES =
      "(java|jdk|com.sun|org.springframework.boot.loader)\\..*";

  /** Must be called on the thread that starts the application. */
  WorkerExit(ApplicationContext context) {
    this(context, isCalledByMain());
  }

  private static boolean isCalledByMain() {
    Predicate<StackTraceElement> inSpringApplication =
        frame ->
            frame
                .getClassName()
                .matches("org\\.springframework\\.boot\\..*SpringApplication(Builder)?");
    List<StackTraceElement> callers =
        Arrays.stream(Thread.currentThread().getStackTrace())
            .dropWhile(inSpringApplication.negate())
            .dropWhile(inSpringApplication)
            .filter(frame -> !frame.getClassName().matches(LAUNCHER_CLASSES))
            .toList();
    return callers.stream().map(StackTraceElement::getClassName).distinct().count() == 1
        && callers.get(callers.size() - 1).getMethodName().equals("main");
  }

  /**
   * Exits if the listeners have failed. If other code has started the application, such as a test,
   * the JVM belongs to that code, so this first waits until the main thread has ended.
   */
  synchronized void exitIf(BooleanSupplier failed) throws InterruptedException {
    for (Thread thread : Thread.getAllStackTraces().keySet()) {
      while (!startedByMain
          && thread.getName().equals("main")
          && thread.isAlive()
          && failed.getAsBoolean()) {
        thread.join(CHECK_MILLIS);
      }
    }
    if (failed.getAsBoolean()) {
      LOG.error("Exiting, because the last listener has failed (millrace.exit-on-failure)");
      System.exit(SpringApplication.exit(context, () -> 1));
    }
  }
}
