package io.millrace.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.tools.cli.CommandException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class TrialTest {
  private final Trial trial = new Trial("the fake", ProducerConfig.builder().build(), () -> {});
  private final List<Long> keys = new ArrayList<>();
  private Throwable sendError;
  private Runnable onSend = () -> {};

  private final Driver.Sender sender =
      new Driver.Sender() {
        @Override
        public void send(Integer partition, byte[] key, byte[] value, Driver.Callback callback) {
          keys.add(ByteBuffer.wrap(key).getLong());
          callback.completed(keys.size() / 4, sendError);
          onSend.run();
        }

        @Override
        public void close() {}
      };

  @Test
  void phaseCountsOnlyItsOwnRecords() throws InterruptedException {
    trial.startSending(sender, new Trial.Load(100, true));
    trial.send(2, ThroughputBench.NO_TIME_LIMIT, 0);

    Trial.Phase second = trial.send(3, ThroughputBench.NO_TIME_LIMIT, 0);

    assertThat(second.records()).isEqualTo(3);
    assertThat(second.bytes()).isEqualTo(300);
    assertThat(second.latencyMicros().getTotalCount()).isEqualTo(3);
    assertThat(keys).containsExactly(0L, 1L, 2L, 3L, 4L);
  }

  @Test
  void countsABatchWheneverThePartitionOfTheAcksChanges() throws InterruptedException {
    trial.startSending(sender, new Trial.Load(100, true));

    trial.send(10, ThroughputBench.NO_TIME_LIMIT, 0);

    assertThat(trial.batches()).isEqualTo(3);
  }

  @Test
  void sendsOnlyWhatIsDueWithinTheTime() throws InterruptedException {
    trial.startSending(sender, new Trial.Load(100, true));

    assertThat(trial.send(Long.MAX_VALUE, Duration.ofMillis(50), 100).records()).isBetween(1L, 5L);
  }

  @Test
  void laggingConsumerDoesNotHoldBackTheProducer() throws InterruptedException {
    var config = ProducerConfig.builder().batchBytes(1_000).bufferBytes(1_000);
    var sent = new AtomicInteger();
    Driver.Receiver readsOnlyAtTheEnd = (timeout, action) -> sent.compareAndSet(50, 0) ? 50 : 0;
    try (var small =
        new Trial("the fake", config.deliveryTimeout(Duration.ofSeconds(30)).build(), () -> {})) {
      onSend = sent::incrementAndGet;
      small.startSending(sender, new Trial.Load(100, true));
      small.consumeInBackground(() -> readsOnlyAtTheEnd);

      small.send(50, ThroughputBench.NO_TIME_LIMIT, 0);

      assertThat(small.received()).isEqualTo(50);
    }
  }

  @Test
  void failedSendEndsTheTrial() {
    trial.startSending(sender, new Trial.Load(100, true));
    sendError = new IllegalStateException("the disk is full");

    assertThatThrownBy(() -> trial.send(5, ThroughputBench.NO_TIME_LIMIT, 0))
        .isInstanceOf(CommandException.class)
        .hasMessage("a send to the fake failed: the disk is full");
  }

  @Test
  void readsWholePolls() {
    Driver.Receiver receiver =
        (timeout, action) -> {
          action.accept(new byte[10]);
          action.accept(null);
          return 2;
        };

    Trial.Phase phase = trial.read(receiver, 3, ThroughputBench.NO_TIME_LIMIT);

    assertThat(phase.records()).isEqualTo(4);
    assertThat(phase.bytes()).isEqualTo(20);
    assertThat(phase.latencyMicros().getTotalCount()).isEqualTo(4);
  }
}
