package io.millrace.tools.cli;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * A buffered stream that remembers its first I/O error. {@link PrintStream} keeps only a flag,
 * which cannot distinguish a full disk from a closed pipe. Thread-safe.
 */
final class StandardOutput extends PrintStream {
  private static final int BUFFER_BYTES = 64 * 1024;

  private final Target target;

  StandardOutput(OutputStream out) {
    this(new Target(out));
  }

  private StandardOutput(Target target) {
    super(new BufferedOutputStream(target, BUFFER_BYTES), false, StandardCharsets.UTF_8);
    this.target = target;
  }

  /** Returns the first error, or null if there was none or the pipe was merely closed. */
  @Nullable IOException failure() {
    IOException failure = target.failure;
    boolean closedPipe =
        failure != null
            && String.valueOf(failure.getMessage()).toLowerCase(Locale.ROOT).contains("pipe");
    return closedPipe ? null : failure;
  }

  private static final class Target extends OutputStream {
    private final OutputStream out;
    private volatile @Nullable IOException failure;

    Target(OutputStream out) {
      this.out = out;
    }

    @Override
    public void write(int b) throws IOException {
      write(new byte[] {(byte) b}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
      if (failure != null) {
        // Keep failing even if the disk has space again, or the output would have a hole.
        throw new IOException(failure);
      }
      try {
        out.write(bytes, offset, length);
      } catch (IOException e) {
        failure = e;
        throw e;
      }
    }
  }
}
