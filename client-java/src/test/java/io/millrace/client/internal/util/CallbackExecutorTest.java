package io.millrace.client.internal.util;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class CallbackExecutorTest {

  private static List<Thread> threads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().equals("millrace-callback-CallbacksTest"))
        .toList();
  }

  @Test
  void threadSurvivesFailingCallbackAndExitsOnClose() {
    FatalErrorHandler errors = new FatalErrorHandler(error -> {});
    CallbackExecutor callbacks = new CallbackExecutor("CallbacksTest", errors);
    List<Thread> before = threads();
    assertThat(before).hasSize(1);
    callbacks.execute(
        () -> {
          throw new IllegalStateException("expected by the test");
        });
    CompletableFuture<Thread> next = new CompletableFuture<>();
    callbacks.execute(() -> next.complete(Thread.currentThread()));
    assertThat(next.join()).isSameAs(before.get(0));
    callbacks.close(180_000);
    assertThat(before.get(0).isAlive()).isFalse();
    assertThat(errors.hasFailed()).isFalse();
  }
}
