package io.millrace.tools.records;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Terminal;
import java.io.InputStream;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The queue is empty, and the timeout has passed by the first check. */
class QueueConsumeRunTest {
  private static final MillraceException NO_LEADER =
      new MillraceException(ErrorCode.NOT_LEADER, "no leader is known");

  private final PrintingHandler handler =
      new PrintingHandler(
          new RecordFormat("value", "", "\n", ""),
          System.out,
          new PrintingHandler.Behaviour(0, 0, 0, Duration.ofMillis(1)));
  private final Terminal terminal =
      new Terminal(InputStream.nullInputStream(), System.out, System.err, false, Map.of());
  private final QueueConsumeRun run = new QueueConsumeRun(handler, new Progress(terminal, true));

  @Test
  void aLeaderChangeAtTheTimeoutDoesNotFailTheRun() throws InterruptedException {
    var errors = new ArrayDeque<>(List.of(NO_LEADER));
    run.monitor(() -> Optional.ofNullable(errors.poll()));

    assertThatCode(handler::checkNotFailed).doesNotThrowAnyException();
  }

  @Test
  void anOutageDoesNotLookLikeAnEmptyQueue() throws InterruptedException {
    run.monitor(() -> Optional.of(NO_LEADER));

    assertThatThrownBy(handler::checkNotFailed).hasMessageContaining("no leader is known");
  }
}
