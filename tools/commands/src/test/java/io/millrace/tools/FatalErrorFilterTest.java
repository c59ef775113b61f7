package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class FatalErrorFilterTest {
  private final Error error = new LinkageError("injected");
  private final LoggerContext loggers = new LoggerContext();
  private final Logger log = loggers.getLogger("io.netty.Library");

  @BeforeEach
  void install() {
    FatalErrorFilter.install(loggers);
    log.setLevel(Level.OFF);
  }

  @Test
  void aLoggedErrorIsFatalEvenIfTheLoggerIsOff() throws InterruptedException {
    assertThat(log.isWarnEnabled()).isTrue();
    assertThat(stopsBroker(() -> log.warn("Failed", error))).isTrue();
    assertThat(stopsBroker(() -> log.error("{} failed", "task", error))).isTrue();
    assertThat(stopsBroker(() -> log.error("Failed", new CompletionException(error)))).isTrue();
  }

  @Test
  void exceptionsProbesAndMissingCodecsAreNotFatal() throws InterruptedException {
    var noCodec = new MillraceException(ErrorCode.UNSUPPORTED_COMPRESSION, "no zstd", error);
    assertThat(stopsBroker(() -> log.error("Failed", new IllegalStateException()))).isFalse();
    assertThat(stopsBroker(() -> log.debug("Unsafe is unavailable", error))).isFalse();
    assertThat(stopsBroker(() -> log.warn("Failed to compact", noCodec))).isFalse();
  }

  @Test
  void survivesAReloadOfTheConfiguration() throws InterruptedException {
    loggers.reset();
    assertThat(stopsBroker(() -> log.warn("Failed", error))).isTrue();
  }

  @Test
  void leavesTheThreadsOfAnApplicationAlone() throws InterruptedException {
    List<Throwable> uncaught = new ArrayList<>();
    run(() -> log.warn("Failed", error), (thread, failure) -> uncaught.add(failure));
    assertThat(uncaught).isEmpty();
  }

  private static boolean stopsBroker(Runnable task) throws InterruptedException {
    List<String> reasons = new ArrayList<>();
    run(task, new FatalErrorHandler(reasons::add));
    return reasons.stream().anyMatch(reason -> reason.contains("injected"));
  }

  private static void run(Runnable task, Thread.UncaughtExceptionHandler handler)
      throws InterruptedException {
    Thread thread = new Thread(task);
    thread.setUncaughtExceptionHandler(handler);
    thread.start();
    thread.join();
  }
}
