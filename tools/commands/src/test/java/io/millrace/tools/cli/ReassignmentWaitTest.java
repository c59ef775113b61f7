package io.millrace.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import picocli.CommandLine.Command;

class ReassignmentWaitTest {
  private static final PrintStream NOWHERE = new PrintStream(OutputStream.nullOutputStream());
  private static final Progress PROGRESS =
      new Progress(
          new Terminal(InputStream.nullInputStream(), NOWHERE, NOWHERE, false, Map.of()), true);

  @Command
  private static final class Any {
    @CommandLine.Mixin private ReassignmentWait wait;
  }

  private static ReassignmentWait parsed(String... args) {
    var any = new Any();
    new CommandLine(any).registerConverter(Duration.class, Quantities::duration).parseArgs(args);
    return any.wait;
  }

  @Test
  void waitsUntilNoWorkRemains() throws InterruptedException {
    Iterator<String> polls = List.of("2 partitions move", "").iterator();

    assertThat(parsed().await(polls::next, PROGRESS)).isTrue();
    assertThat(polls.hasNext()).isFalse();
  }

  @Test
  void doesNotPollWithNoWait() throws InterruptedException {
    ReassignmentWait wait = parsed("--no-wait");

    assertThat(wait.await(() -> "never ends", PROGRESS)).isFalse();
  }

  @Test
  void reportsRemainingWorkOnTimeout() {
    ReassignmentWait wait = parsed("--timeout", "1ms");

    assertThatThrownBy(() -> wait.await(() -> "broker 1 still has 2 replicas", PROGRESS))
        .isInstanceOf(CommandException.class)
        .hasMessageStartingWith(
            "broker 1 still has 2 replicas after 1 ms; the reassignment continues");
  }
}
