package io.millrace.client.internal.util;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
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

  @Test
  void callbackCannotWaitForAFutureOrItsDependents() {
    var callbacks = new CallbackExecutor("waits", new FatalErrorHandler(error -> {}));
    CompletableFuture<String> pending = callbacks.newFuture();
    CompletableFuture<String> done = callbacks.deliver(CompletableFuture.completedFuture("done"));
    List<ThrowingCallable> waits =
        List.of(
            pending::join,
            pending::get,
            () -> pending.get(1, TimeUnit.DAYS),
            () -> pending.thenApply(String::length).join());

    CompletableFuture.runAsync(
            () -> {
              waits.forEach(wait -> assertThatThrownBy(wait).hasMessageContaining("thenCompose"));
              assertThat(done.join()).isEqualTo("done");
            },
            callbacks)
        .join();
    callbacks.close(180_000);
  }

  @Test
  void reportsABlockedCallbackOnce() {
    var callbacks = new CallbackExecutor("blocked", new FatalErrorHandler(error -> {}));
    var started = new CompletableFuture<Void>();
    var release = new CompletableFuture<Void>();
    callbacks.execute(
        () -> {
          started.complete(null);
          release.join();
        });
    started.join();

    assertThat(Stream.generate(callbacks::warnIfStuck).limit(4))
        .containsExactly(false, true, false, false);
    release.complete(null);
    callbacks.close(180_000);
  }
}
