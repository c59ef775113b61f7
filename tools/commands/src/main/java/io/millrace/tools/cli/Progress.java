package io.millrace.tools.cli;

import java.io.PrintStream;
import java.util.Locale;
import java.util.function.UnaryOperator;

/**
 * Prints status messages on standard error. On a terminal, the progress line is overwritten in
 * place; elsewhere it is printed every few seconds. Thread-safe.
 */
public final class Progress {
  private static final long TERMINAL_INTERVAL_NANOS = 200_000_000L;
  private static final long LOG_INTERVAL_NANOS = 5_000_000_000L;

  private final PrintStream err;
  private final boolean overwrite;
  private final boolean quiet;
  private final long intervalNanos;
  private final UnaryOperator<String> forThisCluster;
  private long lastNanos;
  private int width;

  public Progress(Terminal terminal, boolean quiet) {
    this(terminal, quiet, UnaryOperator.identity());
  }

  Progress(Terminal terminal, boolean quiet, UnaryOperator<String> forThisCluster) {
    this.forThisCluster = forThisCluster;
    this.err = terminal.err();
    this.overwrite = terminal.errIsTerminal();
    this.quiet = quiet;
    this.intervalNanos = overwrite ? TERMINAL_INTERVAL_NANOS : LOG_INTERVAL_NANOS;
    this.lastNanos = System.nanoTime();
  }

  /** Returns whether it is time to update the progress line. */
  public synchronized boolean due() {
    return !quiet && System.nanoTime() - lastNanos >= intervalNanos;
  }

  /** Replaces the progress line. */
  public void show(String format, Object... arguments) {
    show(String.format(Locale.ROOT, format, arguments));
  }

  public synchronized void show(String message) {
    if (quiet) {
      return;
    }
    String text = Output.printable(message);
    lastNanos = System.nanoTime();
    if (overwrite) {
      err.print("\r" + text + " ".repeat(Math.max(0, width - text.length())));
      err.flush();
      width = text.length();
    } else {
      err.println(text);
    }
  }

  /** Prints a permanent message. */
  public void step(String format, Object... arguments) {
    step(String.format(Locale.ROOT, format, arguments));
  }

  public synchronized void step(String text) {
    if (quiet) {
      return;
    }
    clear();
    err.println(Output.printable(forThisCluster.apply(text)));
    lastNanos = System.nanoTime();
  }

  /** Prints a permanent table, unless it is empty. */
  void table(Output.Rows rows) {
    if (!quiet && !rows.lines().isEmpty()) {
      new Output(Output.Format.table, err).rows(rows);
    }
  }

  /** Erases the progress line. */
  public synchronized void clear() {
    if (overwrite && width > 0) {
      err.print("\r" + " ".repeat(width) + "\r");
      err.flush();
      width = 0;
    }
  }
}
