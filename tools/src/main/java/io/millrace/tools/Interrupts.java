package io.millrace.tools;

import io.millrace.tools.cli.Formats;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Lets a long-running command end well on Ctrl-C or SIGTERM: it is asked to stop, gets a bounded
 * time to end and to print its last line, and its own exit code becomes that of the process.
 *
 * <p>Threads: {@link #close} is called by the command's thread, the hook runs on a thread of the
 * JVM.
 */
public final class Interrupts implements AutoCloseable {
  private final Thread hook;

  public Interrupts(MillraceCommand root, Runnable askToStop, long graceMillis) {
    hook =
        new Thread(
            () -> {
              askToStop.run();
              try {
                Runtime.getRuntime().halt(root.ended().get(graceMillis, TimeUnit.MILLISECONDS));
              } catch (TimeoutException | ExecutionException e) {
                // The process ends all the same, with the code of its signal.
                root.progress().step("did not end in " + Formats.millis(graceMillis));
              } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
              }
            },
            "millrace-interrupt");
    Runtime.getRuntime().addShutdownHook(hook);
  }

  @Override
  public void close() {
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException shuttingDown) {
      // The hook is running already; it waits for the end of the whole command.
    }
  }
}
