package io.millrace.tools.cli;

import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;

/** Creates background threads that do not keep the process alive. */
public final class Threads {
  private Threads() {}

  /** Returns an executor with a single daemon thread. */
  public static ScheduledExecutorService newDaemonExecutor(String name) {
    return Executors.newSingleThreadScheduledExecutor(
        task -> {
          var thread = new Thread(task, name);
          thread.setDaemon(true);
          return thread;
        });
  }

  /** Runs a task on a new daemon thread. */
  public static <T> Future<T> start(String name, Callable<T> task) {
    ExecutorService executor = newDaemonExecutor(name);
    Future<T> result = executor.submit(task);
    executor.shutdown();
    return result;
  }
}
