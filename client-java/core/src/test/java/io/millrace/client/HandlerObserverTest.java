package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.HandlerObserver;
import io.millrace.client.serialization.Serdes;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

/** An observer sees every end of a handler's call, and cannot change it. */
class HandlerObserverTest extends ConsumerFixture {

  @Test
  void timeoutCancelsTheHandlersStageAndEndsTheMeasurement() {
    produce("one", 0, 0, 1);
    var stage = new CompletableFuture<Void>();
    List<Throwable> failures = new CopyOnWriteArrayList<>();
    var config = config("one").handlerTimeout(Duration.ofMillis(100));

    client.subscribeAsync(
        config.observer(call -> failures::add).build(),
        Serdes.bytes(),
        Serdes.bytes(),
        record -> stage);

    await().until(() -> !failures.isEmpty());
    assertThat(stage).isCancelled();
    assertThat(failures.get(0)).isInstanceOf(CancellationException.class);
  }

  @Test
  void observerThatThrowsAfterTheCallFailsNoRecordAndNoOtherObserver() {
    produce("one", 0, 0, 1);
    var broken =
        new HandlerObserver.Measurement() {
          @Override
          public void leaveThread() {
            throw new IllegalStateException("the scope is already closed");
          }

          @Override
          public void end(Throwable failure) {}
        };
    var config =
        config("one")
            .observer(call -> broken)
            .observer(call -> failure -> seen.add(call.group() + " failed with " + failure));

    client.subscribe(config.build(), this::see);

    await().until(() -> seen.size() >= 2);
    assertThat(List.copyOf(seen)).startsWith("v0", "g failed with null");
  }
}
