package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.CommitFailedException;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.UnreadableBatchException;
import io.millrace.client.fake.Fault;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.ApiKind;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Failures must reach the application instead of passing silently. */
class ConsumerErrorsTest extends ConsumerFixture {

  private final List<Throwable> errors = new CopyOnWriteArrayList<>();

  /** Fences the member's claim just as its next commit arrives. */
  private void fenceOnCommit() {
    long epoch = cluster.claimEpoch("g", "one", 0);
    AtomicBoolean fenced = new AtomicBoolean();
    cluster.script(
        (broker, kind, request) -> {
          if (kind == ApiKind.COMMIT && !fenced.getAndSet(true)) {
            cluster.fence("g", "one", 0, epoch + 500);
          }
          return Fault.NONE;
        });
  }

  @Test
  void commitThrowsWhenFenced() {
    produce("one", 0, 0, 1);
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").build());
    poll(consumer);
    fenceOnCommit();
    assertThatThrownBy(() -> consumer.commit(Duration.ofMinutes(3)))
        .isInstanceOf(CommitFailedException.class)
        .hasMessageContaining("one-0");
    assertThat(committed("one", 0)).isZero();
  }

  @Test
  void wakeupBeforePollEndsThatPoll() {
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").build());
    await()
        .until(() -> consumer.poll(Duration.ZERO).isEmpty() && consumer.assignment().size() == 1);
    consumer.wakeup();
    assertThat(consumer.poll(Duration.ofHours(1))).isEmpty();
  }

  @Test
  void rejectedFinalCommitReportsThePartitionAsLost() {
    produce("one", 0, 0, 1);
    RebalanceListener listener =
        new RebalanceListener() {
          @Override
          public void onReleased(TopicPartition partition) {
            seen.add("released");
          }

          @Override
          public void onLost(TopicPartition partition) {
            seen.add("lost");
          }
        };
    Subscription consumer =
        client.subscribe(config("one").rebalanceListener(listener).build(), record -> {});
    await().until(() -> committed("one", 0) == 1);
    cluster.script(
        (broker, kind, request) -> {
          if (kind == ApiKind.COMMIT) {
            cluster.truncate("one", 0, 0); // The committed offset is now out of range.
          }
          return Fault.NONE;
        });
    consumer.close();
    await().until(() -> !seen.isEmpty());
    assertThat(seen).containsExactly("lost");
  }

  @Test
  void busyPartitionDoesNotHideAFailedOne() {
    produce("t", 0, 0, 1);
    cluster.corrupt("t", 0, 0);
    produce("t", 1, 0, 400);
    Consumer<byte[], byte[]> consumer =
        client.consumer(config("t").prefetch(Prefetch.of(10_000).withMaxPollRecords(1)).build());
    // Each attempt takes one record, so partition 1 stays busy for 400 attempts.
    await()
        .pollInterval(Duration.ofMillis(100))
        .untilAsserted(
            () ->
                assertThatThrownBy(() -> consumer.poll(Duration.ZERO).forEach(this::see))
                    .isInstanceOf(UnreadableBatchException.class));
    assertThat(seen).hasSizeLessThan(400);
  }

  @Test
  void closeJoinsAnInterruptedHandler() throws Exception {
    produce("one", 0, 0, 1);
    CompletableFuture<Thread> worker = new CompletableFuture<>();
    Subscription consumer =
        client.subscribe(
            config("one").build(),
            record -> {
              worker.complete(Thread.currentThread());
              try {
                new CountDownLatch(1).await();
              } finally {
                produce("t", 0, 0, 1); // Cleaning up takes a while.
                see(record);
              }
            });
    Thread thread = worker.get();
    consumer.close(Duration.ZERO);
    assertThat(seen).hasSize(1);
    assertThat(thread.isAlive()).isFalse();
  }

  @Test
  void commitThrowsOnceIfThePartitionWasLostBeforeTheCall() {
    produce("one", 0, 0, 1);
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").build());
    poll(consumer);
    long epoch = cluster.claimEpoch("g", "one", 0);
    cluster.removeMember("g", cluster.members("g").get(0));
    await().until(() -> cluster.claimEpoch("g", "one", 0) > epoch);
    assertThatThrownBy(() -> consumer.commit(Duration.ofMinutes(3)))
        .isInstanceOf(CommitFailedException.class);

    assertThat(poll(consumer)).hasSize(1);
    consumer.commit(Duration.ofMinutes(3));
    assertThat(committed("one", 0)).isEqualTo(1);
  }

  @Test
  void commitTimesOutAndCompletesInTheBackground() {
    produce("one", 0, 0, 1);
    Consumer<byte[], byte[]> consumer =
        client.consumer(config("one").commitInterval(Duration.ZERO).build());
    poll(consumer);
    reject(ApiKind.COMMIT, ErrorCode.REJECTED);
    assertThatThrownBy(() -> consumer.commit(Duration.ZERO))
        .hasMessageContaining("REQUEST_TIMEOUT");
    await().until(() -> consumer.health().contains("cannot commit"));
    cluster.script((broker, kind, request) -> Fault.NONE);
    await().until(() -> committed("one", 0) == 1);
  }

  private void reject(ApiKind api, ErrorCode code) {
    cluster.script((broker, kind, request) -> kind == api ? Fault.reject(code) : Fault.NONE);
  }

  @ParameterizedTest
  @EnumSource(names = {"GROUP_HEARTBEAT", "CLAIM", "COMMIT", "PRODUCE"})
  void requestThatCanNeverSucceedTerminatesTheSubscription(ApiKind api) {
    produce("one", 0, 0, 1);
    reject(api, ErrorCode.MALFORMED_REQUEST);
    Subscription subscription =
        client.subscribe(
            config("one").errorListener(errors::add).build(),
            record -> {
              throw new PermanentFailureException("poison");
            });
    assertThatThrownBy(subscription::awaitTermination).hasMessageContaining("MALFORMED_REQUEST");
    await().untilAsserted(() -> assertThat(errors).hasSize(1));
    assertThat(committed("one", 0)).isNotPositive();
  }

  @Test
  void errorInTheHandlerTerminatesWithoutADeadLetter() {
    produce("one", 0, 0, 1);
    Error error = new OutOfMemoryError("simulated");
    Subscription subscription =
        client.subscribe(
            config("one").errorListener(errors::add).build(),
            record -> {
              throw error;
            });
    assertThatThrownBy(subscription::awaitTermination).hasCause(error);
    await().untilAsserted(() -> assertThat(errors).hasSize(1));
    assertThat(subscription.stats().deadLetters()).isZero();
    assertThat(cluster.members("g")).isEmpty();

    client.subscribe(config("one").build(), this::see);
    await().until(() -> seen.contains("v0"));
  }

  @Test
  void errorInASerdeStopsTheConsumerWithoutCommitting() {
    produce("one", 0, 0, 1);
    Error error = new NoClassDefFoundError("simulated");
    Serde<byte[]> broken =
        Serdes.of(
            bytes -> bytes,
            bytes -> {
              throw error;
            });
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").build(), broken, broken);
    assertThatThrownBy(() -> consumer.poll(Duration.ofHours(1))).isSameAs(error);
    assertThatThrownBy(() -> consumer.poll(Duration.ZERO)).hasCause(error);
    consumer.close();
    assertThat(committed("one", 0)).isZero();
  }

  @Test
  void fatalClientErrorTerminatesTheSubscription() {
    Error error = new OutOfMemoryError("simulated");
    Subscription subscription = client.subscribe(config("one").build(), this::see);
    client.consumer(
        config("missing")
            .errorListener(
                missing -> {
                  throw error;
                })
            .build());
    assertThatThrownBy(subscription::awaitTermination).hasCause(error);
  }

  @Test
  void unreadablePartitionIsReportedAndASeekResumesIt() throws Exception {
    produce("one", 0, 0, 1);
    produce("one", 0, 1, 1);
    cluster.corrupt("one", 0, 0);
    Subscription subscription =
        client.subscribe(config("one").errorListener(errors::add).build(), this::see);
    await().until(() -> !errors.isEmpty());
    assertThat(errors).singleElement().isInstanceOf(UnreadableBatchException.class);
    assertThat(subscription.awaitTermination(Duration.ZERO)).isFalse();
    subscription.seek(new TopicPartition("one", 0), 1);
    await().until(() -> seen.contains("v1"));
    subscription.close();
    assertThat(subscription.awaitTermination(Duration.ZERO)).isTrue();
  }
}
