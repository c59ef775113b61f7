package io.millrace.queue.engine;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Status;
import io.millrace.queue.message.Change;
import io.millrace.queue.message.QueueEntry;
import io.millrace.queue.state.QueueState;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** Each scenario is one task of the dispatcher's thread, so no timer can fire in the middle. */
class ChangeBatcherTest {
  private static final Change ACK = QueueState.change(List.of(7L)).build();
  private static final Change LEASE = QueueState.change(List.of(8L)).build();

  @AutoClose
  private final QueueThread thread =
      new QueueThread(new BrokerExecutors(1, new FatalErrorHandler(reason -> {})));

  private final BlockingQueue<QueueEntry> log = new LinkedBlockingQueue<>();
  private final ChangeBatcher batcher =
      new ChangeBatcher((entry, done) -> log.add(entry), 1, thread, error -> {});

  @Test
  void aLingeringAckSharesItsEntryWithTheNextLease() throws InterruptedException {
    thread.execute(
        () -> {
          batcher.linger();
          batcher.add(ACK);
          batcher.flush();
          batcher.add(LEASE);
          batcher.stopLingering();
          batcher.flush();
          log.add(QueueEntry.getDefaultInstance()); // Comes first if the lease waits for the timer.
        });

    assertThat(log.poll(30, SECONDS).getChangesList()).containsExactly(ACK, LEASE);
  }

  @Test
  void aLingeringAckIsProposedAloneIfNothingFollows() throws InterruptedException {
    thread.execute(
        () -> {
          batcher.linger();
          batcher.add(ACK);
          batcher.flush();
        });

    assertThat(log.poll(30, SECONDS).getChangesList()).containsExactly(ACK);
  }

  @Test
  void ackDoesNotLingerAfterALingerInVain() throws InterruptedException {
    var committing =
        new ChangeBatcher(
            (entry, done) -> done.accept(Status.OK),
            1,
            thread,
            status -> log.add(QueueEntry.getDefaultInstance()));
    Runnable ack =
        () -> {
          committing.linger();
          committing.add(ACK);
          committing.flush();
        };
    thread.execute(ack);
    assertThat(log.poll(30, SECONDS)).isNotNull();
    thread.execute(
        () -> {
          ack.run();
          thread.execute(() -> log.add(QueueEntry.newBuilder().setQueueId(2).build()));
        });
    assertThat(log.poll(30, SECONDS).getQueueId())
        .as("the commit comes before a later task")
        .isZero();
  }

  @Test
  void anAckDoesNotDelayAnEarlierLease() throws InterruptedException {
    thread.execute(
        () -> {
          batcher.add(LEASE);
          batcher.linger();
          batcher.flush();
          batcher.add(ACK);
        });

    assertThat(log.poll(30, SECONDS).getChangesList()).containsExactly(LEASE);
  }
}
