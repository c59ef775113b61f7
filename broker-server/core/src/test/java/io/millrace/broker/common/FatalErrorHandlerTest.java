package io.millrace.broker.common;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import io.netty.util.Timer;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class FatalErrorHandlerTest {

  private final BlockingQueue<String> reasons = new LinkedBlockingQueue<>();
  private final FatalErrorHandler handler = new FatalErrorHandler(reasons::add);
  private final BrokerExecutors executors = new BrokerExecutors(7, handler);
  private ExecutorService executor;

  @AfterEach
  void shutDown() {
    if (executor != null) {
      executor.shutdownNow();
    }
  }

  private void create(String type) {
    executor =
        switch (type) {
          case "pool" -> executors.newPool("test", 1);
          case "scheduler" -> executors.newScheduler("test", 1);
          default -> executors.newEventLoops("test", 1);
        };
  }

  private static long exhaustMemory() {
    throw new OutOfMemoryError("injected");
  }

  private void assertStopped() throws InterruptedException {
    assertThat(reasons.take()).startsWith("java.lang.OutOfMemoryError: injected in thread test-7");
  }

  @ParameterizedTest
  @CsvSource({
    "pool,execute",
    "pool,submit",
    "pool,future",
    "scheduler,execute",
    "scheduler,schedule",
    "scheduler,repeat",
    "eventLoop,execute",
    "eventLoop,schedule",
    "eventLoop,repeat"
  })
  void errorInTaskIsFatal(String type, String method) throws InterruptedException {
    create(type);
    Runnable task = FatalErrorHandlerTest::exhaustMemory;
    switch (method) {
      case "execute" -> executor.execute(task);
      case "submit" -> executor.submit(task);
      case "future" ->
          CompletableFuture.runAsync(task, executor)
              .whenCompleteAsync(
                  (result, failure) -> FatalErrorHandler.reportIfError(failure), executor);
      case "schedule" -> ((ScheduledExecutorService) executor).schedule(task, 1, MILLISECONDS);
      default ->
          ((ScheduledExecutorService) executor)
              .scheduleWithFixedDelay(task, 1, 60_000, MILLISECONDS);
    }
    assertStopped();
  }

  @ParameterizedTest
  @ValueSource(strings = {"pool", "scheduler", "eventLoop"})
  void exceptionInTaskIsNotFatal(String type) throws Exception {
    create(type);
    executor.execute(
        () -> {
          throw new IllegalArgumentException("injected");
        });
    executor.submit(() -> {}).get();
    assertThat(reasons).isEmpty();
  }

  @Test
  void errorInTimerTaskIsFatal() throws InterruptedException {
    Timer timer = executors.newTimer("test", 1);
    try {
      timer.newTimeout(timeout -> exhaustMemory(), 1, MILLISECONDS);
      assertStopped();
    } finally {
      timer.stop();
    }
  }

  @Test
  void errorInControlLoopIsFatal() throws InterruptedException {
    try (ControlLoop loop =
        new ControlLoop(executors, "test", FatalErrorHandlerTest::exhaustMemory)) {
      loop.start();
      assertStopped();
    }
  }

  @Test
  void reportsLinkageErrorWithCauseAndRemedy() {
    handler.uncaughtException(
        Thread.currentThread(),
        new ExceptionInInitializerError(new IllegalStateException("old runtime")));
    assertThat(reasons).singleElement().asString().contains("old runtime", "Check the classpath");
  }

  @Test
  void stopsOnlyOnce() {
    handler.fatal("first");
    handler.fatal("second");
    assertThat(reasons).containsExactly("first");
  }

  @Test
  void errorInIgnoredFutureIsFatal() throws InterruptedException {
    CompletableFuture<Void> source = new CompletableFuture<>();
    FatalErrorHandler.watch(source.thenRun(FatalErrorHandlerTest::exhaustMemory));
    executors.newThread("test", () -> source.complete(null)).start();
    assertStopped();
  }
}
