package io.millrace.spring;

import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ApplicationContext;

/**
 * Ends an application without a web server once its last listener has failed. It has no health
 * endpoint. Left alone, it would exit with 0, or a thread pool would keep it alive without work.
 */
record WorkerExit(ApplicationContext context) {

  private static final Logger LOG = LoggerFactory.getLogger(WorkerExit.class);
  private static final long CHECK_MILLIS = 200;

  /**
   * Exits if the listeners are still failed when {@code main} has returned. Until then, the JVM
   * belongs to the program that started the application, which may be a test runner.
   */
  synchronized void exitIf(BooleanSupplier failed) throws InterruptedException {
    for (Thread thread : Thread.getAllStackTraces().keySet()) {
      while (thread.getName().equals("main") && thread.isAlive() && failed.getAsBoolean()) {
        thread.join(CHECK_MILLIS);
      }
    }
    if (failed.getAsBoolean()) {
      LOG.error("Exiting, because the last listener has failed (millrace.exit-on-failure)");
      System.exit(SpringApplication.exit(context, () -> 1));
    }
  }
}
