package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;

/** The notice that a member gets before it gives up a partition. */
class ConsumerRevocationTest extends ConsumerFixture {

  private static final Duration HOUR = Duration.ofHours(1);

  private final List<ConsumerRecord<byte[], byte[]>> buffer = new CopyOnWriteArrayList<>();
  private final List<String> events = new CopyOnWriteArrayList<>();
  private final List<Thread> noticeThreads = new CopyOnWriteArrayList<>();
  private volatile GroupMember member;

  /** Acknowledges and commits the buffered records of a revoked partition. */
  private class Sink implements RebalanceListener {
    @Override
    public void onAssigned(TopicPartition partition, long offset) {
      events.add("assigned " + partition);
    }

    @Override
    public void onRevoked(TopicPartition partition) {
      noticeThreads.add(Thread.currentThread());
      buffer.stream().filter(each -> each.topicPartition().equals(partition)).forEach(member::ack);
      member.commit(HOUR);
      events.add("revoked " + partition);
    }

    @Override
    public void onReleased(TopicPartition partition) {
      events.add("released " + partition);
    }
  }

  private static ConsumerConfig manual(String topic, RebalanceListener listener) {
    return config(topic)
        .ackMode(AckMode.MANUAL)
        .releaseTimeout(HOUR)
        .rebalanceListener(listener)
        .build();
  }

  @Test
  void pollLoopFlushesOnItsOwnThreadAndNothingIsRedelivered() {
    for (int partition = 0; partition < 6; partition++) {
      produce("t", partition, 0, 2);
    }
    var first = client.consumer(manual("t", new Sink()));
    member = first;
    while (buffer.size() < 12) {
      buffer.addAll(poll(first));
    }

    var second = other().subscribe(config("t").build(), this::see);
    while (second.assignment().size() < 3) {
      first.poll(Duration.ofMillis(10));
    }

    assertThat(noticeThreads).hasSize(3).containsOnly(Thread.currentThread());
    for (TopicPartition moved : second.assignment()) {
      assertThat(committed("t", moved.partition())).isEqualTo(2);
      await().until(() -> events.contains("released " + moved));
      assertThat(events)
          .containsSubsequence("assigned " + moved, "revoked " + moved, "released " + moved);
    }
    assertThat(seen).isEmpty();
  }

  @Test
  void closeGivesNoticeWhileTheLastPollCanBeAcknowledged() {
    produce("one", 0, 0, 1);
    var consumer = client.consumer(manual("one", new Sink()));
    member = consumer;
    buffer.addAll(poll(consumer));

    consumer.close(HOUR);

    assertThat(events).contains("revoked one-0");
    assertThat(committed("one", 0)).isEqualTo(1);
  }

  @Test
  void pollLoopMayCloseWithinTheNotice() {
    var listener =
        new Sink() {
          @Override
          public void onRevoked(TopicPartition partition) {
            super.onRevoked(partition);
            member.close(HOUR);
          }
        };
    var first = client.consumer(manual("t", listener));
    member = first;
    while (first.assignment().size() < 6) {
      first.poll(Duration.ofMillis(10));
    }

    var second = other().subscribe(config("t").build(), this::see);
    while (noticeThreads.isEmpty()) {
      first.poll(Duration.ofMillis(10));
    }

    assertThat(noticeThreads).hasSize(6).containsOnly(Thread.currentThread());
    await().until(() -> second.assignment().size() == 6);
  }

  @Test
  void noRecordPrecedesTheEndOfOnAssigned() {
    produce("one", 0, 0, 5);
    var consumer = new CompletableFuture<GroupMember>();
    var loaded = new CompletableFuture<Void>();
    var listener =
        new RebalanceListener() {
          @Override
          public void onAssigned(TopicPartition partition, long offset) {
            loaded.join();
            consumer.join().seek(partition, 4);
          }
        };
    var polled = client.consumer(config("one").rebalanceListener(listener).build());
    consumer.complete(polled);
    try {
      await().until(() -> !polled.assignment().isEmpty());
      assertThat(polled.poll(Duration.ofMillis(200))).isEmpty();
    } finally {
      loaded.complete(null);
    }

    assertThat(poll(polled)).extracting(ConsumerRecord::offset).containsExactly(4L);
  }

  @Test
  void noticeWaitsForARunningHandler() throws Exception {
    produce("one", 0, 0, 1);
    var inHandler = new CountDownLatch(1);
    var goOn = new CountDownLatch(1);
    member =
        client.subscribe(
            manual("one", new Sink()),
            record -> {
              inHandler.countDown();
              goOn.await();
              buffer.add(record);
            });
    inHandler.await();
    var closed = CompletableFuture.runAsync(() -> member.close(HOUR));
    await().until(() -> member.health().contains("releasing"));

    goOn.countDown();
    closed.join();

    assertThat(committed("one", 0)).isEqualTo(1);
  }

  @Test
  void releaseWaitsUntilTheNoticeHasReturned() throws Exception {
    var inNotice = new CountDownLatch(1);
    var flushed = new CompletableFuture<Void>();
    var listener =
        new RebalanceListener() {
          @Override
          public void onRevoked(TopicPartition partition) {
            inNotice.countDown();
            flushed.join();
          }
        };
    member = client.subscribe(config("one").rebalanceListener(listener).build(), this::see);
    await().until(() -> !member.assignment().isEmpty());
    var closed = CompletableFuture.runAsync(() -> member.close(HOUR));

    inNotice.await();
    assertThat(member.health()).contains("before the end of onRevoked");
    assertThat(cluster.isHeld("g", "one", 0)).isTrue();
    flushed.complete(null);
    closed.join();
    assertThat(cluster.isHeld("g", "one", 0)).isFalse();
  }

  @Test
  void failedFlushLeavesTheRecordsToTheNextOwnerAtOnce() {
    produce("one", 0, 0, 1);
    var listener =
        new RebalanceListener() {
          @Override
          public void onRevoked(TopicPartition partition) {
            throw new IllegalStateException("the disk is full");
          }
        };
    member = client.subscribe(manual("one", listener), buffer::add);
    await().until(() -> buffer.size() == 1);

    member.close(HOUR);

    client.subscribe(config("one").build(), this::see);
    await().until(() -> seen.equals(List.of("v0")));
  }

  @Test
  void listenerWithoutANoticeDoesNotMakeAReleaseWaitForAPoll() {
    var idle = client.consumer(manual("t", new RebalanceListener() {}));
    await().until(() -> idle.assignment().size() == 6);

    var second = other().subscribe(config("t").build(), this::see);

    await().until(() -> second.assignment().size() == 3);
  }
}
