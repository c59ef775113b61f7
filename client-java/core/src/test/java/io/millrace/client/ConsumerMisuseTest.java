package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.PostponedException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests unusual application behavior that a consumer must survive. */
class ConsumerMisuseTest extends ConsumerFixture {

  private static final class Unreadable extends RuntimeException {
    private static final long serialVersionUID = 1L;

    @Override
    public String getMessage() {
      throw new IllegalStateException("no text");
    }
  }

  enum Misuse {
    MESSAGE_THROWS(FailureKind::of, new Unreadable()),
    CAUSE_MESSAGE_THROWS(FailureKind::of, new IllegalStateException("outer", new Unreadable())),
    CLASSIFIER_RETHROWS(Misuse::rethrow, new IllegalStateException("x"));

    private final Function<Throwable, FailureKind> classifier;
    private final RuntimeException failure;

    Misuse(Function<Throwable, FailureKind> classifier, RuntimeException failure) {
      this.classifier = classifier;
      this.failure = failure;
    }

    private static FailureKind rethrow(Throwable failure) {
      throw (RuntimeException) failure;
    }
  }

  @ParameterizedTest
  @EnumSource(Misuse.class)
  void survivesBrokenExceptionsAndClassifiers(Misuse misuse) {
    produce("one", 0, 0, 3);
    for (FailurePolicy.Action last :
        List.of(FailurePolicy.Action.DEAD_LETTER, FailurePolicy.Action.DROP)) {
      ConsumerConfig config =
          ConsumerConfig.builder("g-" + last, "one")
              .failurePolicy(
                  FailurePolicy.builder()
                      .maxAttempts(3)
                      .finalAction(last)
                      .classifier(misuse.classifier)
                      .build())
              .build();
      seen.clear();
      Subscription consumer =
          client.subscribe(
              config,
              record -> {
                if (record.offset() == 1) {
                  throw misuse.failure;
                }
                see(record);
              });
      await().until(() -> cluster.committed(config.group(), "one", 0) == 3);
      assertThat(seen).containsExactly("v0", "v2");
      assertThat(consumer.stats().deadLetters() + consumer.stats().dropped()).isEqualTo(1);
    }
  }

  @Test
  void idleWorkerSurvivesAnInterrupt() {
    AtomicReference<Thread> worker = new AtomicReference<>();
    client.subscribe(
        config("one").build(),
        record -> {
          worker.set(Thread.currentThread());
          see(record);
        });
    produce("one", 0, 0, 1);
    await().until(() -> committed("one", 0) == 1);
    await().until(() -> worker.get().getState() == Thread.State.TIMED_WAITING);
    worker.get().interrupt();
    await().until(() -> !worker.get().isInterrupted());
    produce("one", 0, 1, 2);
    await().until(() -> committed("one", 0) == 3);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void closeFromTheHandlerCommitsItsRecord(boolean closesClient) {
    produce("one", 0, 0, 3);
    CompletableFuture<java.util.function.Consumer<Duration>> close = new CompletableFuture<>();
    Subscription subscription =
        client.subscribe(
            config("one").build(),
            record -> {
              see(record);
              close.get().accept(Duration.ofHours(1));
            });
    close.complete(closesClient ? client::close : subscription::close);
    await().until(() -> !seen.isEmpty()); // The group is also empty before the member joins.
    await().until(() -> !cluster.isHeld("g", "one", 0) && cluster.members("g").isEmpty());
    assertThat(seen).containsExactly("v0");
    assertThat(committed("one", 0)).isEqualTo(1);
  }

  @Test
  @Timeout(110) // Below the fixed delivery timeout of dead letters.
  void closeDoesNotWaitForAnUnavailableDeadLetterTopic() {
    produce("one", 0, 0, 1);
    cluster.createTopic("one.g.dlq", 1);
    cluster.moveLeader("one.g.dlq", 0, 0);
    Subscription consumer =
        client.subscribe(
            config("one").failurePolicy(FailurePolicy.builder().build()).build(),
            record -> {
              see(record);
              throw new PermanentFailureException("poison");
            });
    await().until(() -> consumer.stats().failed() == 1);
    consumer.close(Duration.ofMillis(100));
    assertThat(committed("one", 0)).isZero();
  }

  @Test
  void recreatesADeletedDeadLetterTopic() {
    produce("one", 0, 0, 1);
    Subscription consumer =
        client.subscribe(
            config("one").failurePolicy(FailurePolicy.builder().build()).build(),
            record -> {
              throw new PermanentFailureException("poison");
            });
    await().until(() -> committed("one", 0) == 1);
    cluster.deleteTopic("one.g.dlq");
    produce("one", 0, 1, 1);
    await().until(() -> committed("one", 0) == 2);
    assertThat(cluster.values("one.g.dlq", 0)).containsExactly("v1");
    assertThat(consumer.stats().deadLetters()).isEqualTo(2);
  }

  @Test
  void rejectsConcurrentPolls() throws Exception {
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").build());
    Thread first = new Thread(() -> consumer.poll(Duration.ofHours(1)));
    first.start();
    await().until(() -> first.getState() == Thread.State.TIMED_WAITING);
    await()
        .untilAsserted(
            () ->
                assertThatThrownBy(() -> consumer.poll(Duration.ZERO))
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessageContaining("another thread"));
    consumer.wakeup();
    first.join();
    assertThat(consumer.poll(Duration.ZERO)).isEmpty();
  }

  @Test
  void postponedRecordKeepsKeyOrderAndIsNotAFailure() {
    produceKeyed("one", "a1", "a2", "b1");
    AtomicInteger postponed = new AtomicInteger();
    Subscription consumer =
        client.subscribe(
            config("one")
                .failurePolicy(
                    FailurePolicy.builder()
                        .maxAttempts(1)
                        .backoff(Duration.ofMillis(10), Duration.ofMillis(10))
                        .build())
                .build(),
            record -> {
              if (value(record).equals("a1") && postponed.incrementAndGet() <= 3) {
                throw new PostponedException("not now");
              }
              see(record);
            });
    await().until(() -> committed("one", 0) == 3);
    assertThat(seen).containsExactly("b1", "a1", "a2");
    assertThat(consumer.stats().failed()).isZero();
  }

  @Test
  void postponedRecordMovesToTheNextOwnerImmediately() {
    produceKeyed("one", "a1", "b1");
    Subscription consumer =
        client.subscribe(
            config("one")
                .failurePolicy(
                    FailurePolicy.builder()
                        .backoff(Duration.ofSeconds(3600), Duration.ofSeconds(3600))
                        .build())
                .build(),
            record -> {
              see(record);
              if (value(record).equals("a1")) {
                throw new PostponedException("not here");
              }
            });
    await().until(() -> cluster.processedAbove("g", "one", 0).equals(List.of(1L)));
    consumer.close(Duration.ofHours(1));
    assertThat(cluster.isHeld("g", "one", 0)).isFalse();
    client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 2);
    assertThat(seen).containsExactly("a1", "b1", "a1");
  }
}
