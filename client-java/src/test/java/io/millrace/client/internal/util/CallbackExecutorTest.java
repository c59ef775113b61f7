package io.millrace.client.internal.util;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class CallbackExecutorTest {

  private static List<Thread> threads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().equals("millrace-callback-CallbacksTest"))
        .toList();
  }

  /** A thread that is started for a task may not be found, and then the task is lost. */
  @Test
  void theOnlyThreadIsThereBeforeTheFirstTaskAndAfterOneThatFailed() {
    CallbackExecutor callbacks = new CallbackExecutor("CallbacksTest");
    List<Thread> before = threads();
    assertThat(before).hasSize(1);
    callbacks.execute(
        () -> {
          throw new OutOfMemoryError("expected by the test");
        });
    CompletableFuture<Thread> next = new CompletableFuture<>();
    callbacks.execute(() -> next.complete(Thread.currentThread()));
    assertThat(next.join()).isSameAs(before.get(0));
    callbacks.close(10_000);
    assertThat(threads()).isEmpty();
  }
}
