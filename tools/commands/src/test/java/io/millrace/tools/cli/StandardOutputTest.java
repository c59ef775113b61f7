package io.millrace.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.MillraceCommand;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.util.Map;
import org.junit.jupiter.api.Test;

class StandardOutputTest {
  private final ByteArrayOutputStream err = new ByteArrayOutputStream();

  /** Fails once, like a disk that is briefly full. */
  private static final class Failing extends OutputStream {
    final ByteArrayOutputStream taken = new ByteArrayOutputStream();
    private String reason;

    Failing(String reason) {
      this.reason = reason;
    }

    @Override
    public void write(int b) throws IOException {
      if (reason != null) {
        String now = reason;
        reason = null;
        throw new IOException(now);
      }
      taken.write(b);
    }
  }

  private int help(OutputStream target) {
    return MillraceCommand.execute(
        new Terminal(
            InputStream.nullInputStream(),
            new StandardOutput(target),
            new PrintStream(err, true),
            false,
            Map.of()),
        "--help");
  }

  @Test
  void commandFailsIfOutputIsLost() {
    assertThat(help(new Failing("No space left on device"))).isEqualTo(ExitCodes.FAILED);
    assertThat(err.toString())
        .isEqualToIgnoringNewLines(
            "millrace: standard output cannot be written: No space left on device");
  }

  @Test
  void closedPipeIsNotAnError() {
    assertThat(help(new Failing("Broken pipe"))).isEqualTo(ExitCodes.OK);
    assertThat(err.toString()).isEmpty();
  }

  @Test
  void writesNothingAfterAnError() {
    var target = new Failing("No space left on device");
    var out = new StandardOutput(target);

    out.println("lost");
    out.flush();
    out.println("late");
    out.flush();

    assertThat(target.taken.size()).isZero();
    assertThat(out.failure()).hasMessage("No space left on device");
  }
}
