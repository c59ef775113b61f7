package io.millrace.tools.records;

import static java.util.Objects.requireNonNull;

import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Threads;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import org.jspecify.annotations.Nullable;

/**
 * Splits a byte stream into lines at a delimiter, without decoding it.
 *
 * <p>A blocked read of standard input cannot be interrupted, so reads run on a daemon thread and
 * {@link #stop} abandons them. Only {@code stop} and {@code isStopped} are thread-safe.
 */
final class DelimitedReader implements AutoCloseable {
  private static final int READ_BYTES = 64 * 1024;

  private final InputStream in;
  private final byte @Nullable [] delimiter;
  private final int maxLineBytes;
  private final CompletableFuture<Void> stop = new CompletableFuture<>();
  private final ExecutorService executor = Threads.newDaemonExecutor("millrace-input");
  private byte[] buffer = new byte[2 * READ_BYTES];
  private int start;
  private int end;
  private boolean endOfInput;
  private long lineNumber;

  /** With a null delimiter, the whole stream is one line, even if it is empty. */
  DelimitedReader(InputStream in, byte @Nullable [] delimiter, int maxLineBytes) {
    this.in = in;
    this.delimiter = delimiter;
    this.maxLineBytes = maxLineBytes;
  }

  /** Returns the number of the last line read, starting at 1. */
  long lineNumber() {
    return lineNumber;
  }

  /**
   * Returns the next line without its delimiter, or null at the end or after {@link #stop}. The
   * last line needs no delimiter.
   *
   * @throws CommandException if the line is too long
   */
  byte @Nullable [] next() {
    int scanned = 0;
    while (!isStopped()) {
      int found = delimiter == null ? -1 : indexOf(buffer, start + scanned, end, delimiter);
      if (found >= 0) {
        return take(found - start, requireNonNull(delimiter).length);
      }
      if (endOfInput) {
        return start < end || (delimiter == null && lineNumber == 0) ? take(end - start, 0) : null;
      }
      // The buffer may end with the first bytes of a delimiter.
      scanned = Math.max(0, end - start - (delimiter == null ? 0 : delimiter.length - 1));
      requireWithinLimit(scanned);
      fill();
    }
    return null;
  }

  private byte[] take(int length, int skip) {
    requireWithinLimit(length);
    byte[] line = Arrays.copyOfRange(buffer, start, start + length);
    start += length + skip;
    lineNumber++;
    return line;
  }

  private void requireWithinLimit(int length) {
    if (length > maxLineBytes) {
      throw new CommandException(
          "line %d is longer than %,d bytes; split it", lineNumber + 1, maxLineBytes);
    }
  }

  private void fill() {
    if (buffer.length - end < READ_BYTES) {
      end -= start;
      buffer = Arrays.copyOfRange(buffer, start, start + 2 * Math.max(end, READ_BYTES));
      start = 0;
    }
    CompletableFuture<Integer> read = CompletableFuture.supplyAsync(this::read, executor);
    CompletableFuture.anyOf(read, stop).join();
    int count = read.getNow(0);
    endOfInput = count < 0;
    end += Math.max(0, count);
  }

  private int read() {
    try {
      return in.read(buffer, end, READ_BYTES);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Returns the first position of {@code pattern} within {@code [from, to)}, or -1. */
  static int indexOf(byte[] bytes, int from, int to, byte[] pattern) {
    byte first = pattern[0];
    int last = to - pattern.length;
    for (int i = from; i <= last; i++) {
      if (bytes[i] == first
          && Arrays.equals(bytes, i, i + pattern.length, pattern, 0, pattern.length)) {
        return i;
      }
    }
    return -1;
  }

  /** Ends the input early. An incomplete line is discarded. */
  void stop() {
    stop.complete(null);
  }

  boolean isStopped() {
    return stop.isDone();
  }

  /** Releases the reading thread. The underlying stream stays open. */
  @Override
  public void close() {
    executor.shutdownNow();
  }
}
