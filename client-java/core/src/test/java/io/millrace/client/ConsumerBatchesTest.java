package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.BatchHandler;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PartialBatchException;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.serialization.Serdes;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Tests the batch handler of a group. */
class ConsumerBatchesTest extends ConsumerFixture {

  private static final Duration LONG = Duration.ofMinutes(10);

  /** Subscribes with batches that start only when they are full. Each call is added to seen. */
  private Subscription subscribe(
      ConsumerConfig.Builder config,
      int size,
      BatchHandler<ConsumerRecord<byte[], byte[]>> handler) {
    return client.subscribeBatch(
        config.batchSize(size).batchWait(LONG).build(),
        Serdes.bytes(),
        Serdes.bytes(),
        batch -> {
          seen.add(String.join(" ", Records.values(batch)));
          handler.handle(batch);
        });
  }

  @Test
  void batchWaitsToFillAndMayExceedTheDefaultPrefetch() {
    produce("one", 0, 0, 10);
    Subscription subscription = subscribe(config("one"), 2_000, batch -> {});
    await().until(() -> subscription.stats().maxUnacknowledged() == 10);
    produce("one", 0, 10, 1_990);

    await().until(() -> committed("one", 0) == 2_000);
    assertThat(seen).containsExactly(String.join(" ", numbers(0, 2_000)));
  }

  @Test
  void splitFindsTheBadRecordAndHoldsBackItsKey() {
    produceKeyed("one", "a1", "a2", "b1", "a3");
    var policy = FailurePolicy.builder().backoff(LONG, LONG).build();
    Subscription subscription =
        subscribe(
            config("one").failurePolicy(policy),
            4,
            batch -> {
              if (Records.values(batch).contains("a2")) {
                throw new IllegalStateException("bad");
              }
            });

    await().until(() -> subscription.stats().handled() >= 2);
    await().until(() -> subscription.stats().failed() == 1);
    assertThat(seen).startsWith("a1 a2 b1 a3").contains("a1", "b1", "a2").doesNotContain("a3");
    assertThat(subscription.stats().handled()).isEqualTo(2);
  }

  @Test
  void namedFailuresRepeatOnlyThoseRecordsAndTheRestOfTheirKeys() {
    produceKeyed("one", "a1", "a2", "b1", "a3", "c1", "c2");
    subscribe(
        config("one"),
        6,
        batch -> {
          if (seen.size() == 1) {
            throw new PartialBatchException(
                Map.of(
                    batch.get(1), new IllegalStateException("once"),
                    batch.get(5), new PermanentFailureException("bad")));
          }
          batch.forEach(record -> seen.add("attempt " + record.attempt()));
        });

    await().until(() -> committed("one", 0) == 6);
    assertThat(seen).containsExactly("a1 a2 b1 a3 c1 c2", "a2 a3", "attempt 2", "attempt 1");
    assertThat(cluster.values("one.g.dlq", 0)).containsExactly("c2");
  }

  @Test
  void namingAnUnknownObjectAcknowledgesNothing() {
    produceKeyed("one", "a1", "b1");
    subscribe(
        config("one"),
        2,
        batch -> {
          if (batch.size() == 2) {
            var cause = new IllegalStateException("bad");
            throw new PartialBatchException(Map.of(batch.get(0), cause, "b1", cause));
          }
        });

    await().until(() -> committed("one", 0) == 2);
    assertThat(seen).containsExactlyInAnyOrder("a1 b1", "a1", "b1");
  }

  @Test
  void batchIsFullAtTheRecordLimitAndAtTheByteLimit() {
    for (Prefetch limit : List.of(Prefetch.of(10), Prefetch.of(999).withBytes(1_000))) {
      seen.clear();
      produce("one", 0, 0, 600);
      try (var subscription = subscribe(config("one").prefetch(limit), 900, batch -> {})) {
        await().until(() -> subscription.stats().handled() > 0);
      }
    }
  }

  @Test
  void splitLeavesOutWhatTheHandlerHasAcknowledged() {
    var member = new CompletableFuture<Subscription>();
    member.complete(
        subscribe(
            config("one").ackMode(AckMode.MANUAL),
            2,
            batch -> {
              member.join().ack(batch.get(0));
              if (batch.size() > 1) {
                throw new IllegalStateException("too many");
              }
            }));
    produceKeyed("one", "a1", "a2");

    await().until(() -> committed("one", 0) == 2);
    assertThat(seen).containsExactly("a1 a2", "a2");
  }

  @Test
  void closeLeavesAFailedBatchToTheNextOwner() throws InterruptedException {
    var member = new CompletableFuture<Subscription>();
    member.complete(
        subscribe(
            config("one"),
            3,
            batch -> {
              member.join().close(LONG);
              throw new IllegalStateException("down");
            }));
    produceKeyed("one", "a1", "a2", "a3");
    member.join().awaitTermination();

    client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 3);
    assertThat(seen).containsExactly("a1 a2 a3", "a1", "a2", "a3");
  }
}
