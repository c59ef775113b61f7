package io.millrace.tools.cli;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Locale;

/**
 * A buffered stream that remembers why it failed: a {@link PrintStream} only knows that it did, and
 * a full disk must not pass for a pipe whose reader has seen enough.
 *
 * <p>Threads: any.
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

  /** The first failure; null if there was none, or if the reader of a pipe has gone. */
  IOException failure() {
    IOException failure = target.failure;
    boolean closedPipe =
        failure != null
            && String.valueOf(failure.getMessage()).toLowerCase(Locale.ROOT).contains("pipe");
    return closedPipe ? null : failure;
  }

  private static final class Target extends OutputStream {
    private final OutputStream out;
    private volatile IOException failure;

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
        // What was lost leaves a hole; nothing may stand behind it once there is room again.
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
