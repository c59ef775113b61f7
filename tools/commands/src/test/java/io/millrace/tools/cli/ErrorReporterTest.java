package io.millrace.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ErrorReporterTest {
  @TempDir private Path directory;
  private final ByteArrayOutputStream err = new ByteArrayOutputStream();

  private int report(Throwable failure) {
    var terminal =
        new Terminal(
            InputStream.nullInputStream(),
            new PrintStream(new ByteArrayOutputStream()),
            new PrintStream(err, true),
            false,
            Map.of());
    return new ErrorReporter(new CommandContext(terminal), directory)
        .report(failure, "millrace test");
  }

  @Test
  void logsStackTraceOfUnexpectedExceptionToAFile() throws IOException {
    int code = report(new IllegalStateException("the wheel\nis broken"));

    Path details = directory.resolve("millrace-errors.log");
    assertThat(code).isEqualTo(ExitCodes.FAILED);
    assertThat(err.toString())
        .isEqualToIgnoringNewLines(
            "millrace: unexpected java.lang.IllegalStateException: the wheel is broken; details: "
                + details);
    assertThat(Files.readString(details))
        .contains("millrace test", "is broken", "at io.millrace.tools.cli.ErrorReporterTest");
  }

  @Test
  void reportsUnknownOutcome() {
    report(
        new ExecutionException(
            new MillraceException(ErrorCode.REQUEST_TIMEOUT, "no response in 30000 ms")));

    assertThat(err.toString())
        .isEqualToIgnoringNewLines(
            "millrace: REQUEST_TIMEOUT: no response in 30000 ms (outcome unknown)");
  }

  @Test
  void omitsOutcomeOfRejectedRequest() {
    assertThat(report(new MillraceException(ErrorCode.UNKNOWN_TOPIC, "topic x")))
        .isEqualTo(ExitCodes.FAILED);

    assertThat(err.toString()).isEqualToIgnoringNewLines("millrace: UNKNOWN_TOPIC: topic x");
  }

  @Test
  void suggestsLargerHeapWhenOutOfMemory() {
    assertThat(report(new OutOfMemoryError("Java heap space"))).isEqualTo(ExitCodes.FAILED);

    assertThat(err.toString().lines()).hasSize(1);
    assertThat(err.toString()).contains("out of memory with a heap of ", "MILLRACE_JAVA_OPTIONS");
  }

  @Test
  void signalExitsWith130() {
    assertThat(report(new SignalException("after line 3"))).isEqualTo(130);

    assertThat(err.toString())
        .isEqualToIgnoringNewLines("millrace: stopped by a signal after line 3");
  }

  @Test
  void preservesInterruptFlag() {
    report(new InterruptedException());

    assertThat(Thread.interrupted()).isTrue();
    assertThat(err.toString()).isEqualToIgnoringNewLines("millrace: interrupted");
  }
}
