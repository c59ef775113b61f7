package io.millrace.client.internal.produce;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class SequenceStateTest {
  private static final int WINDOW = 5;
  private static final long PRODUCER_ID = 7;
  private static final byte[] VALUE = new byte[600];
  private static final int BATCH_BYTES = 1_000;

  private final PartitionQueue queue =
      new PartitionQueue(
          "t",
          ByteString.EMPTY,
          0,
          1,
          BATCH_BYTES,
          ProducerConfig.builder().linger(Duration.ZERO).batchBytes(BATCH_BYTES).build(),
          new MemoryBudget(Long.MAX_VALUE, /* callbacks= */ null),
          queue -> {});

  /** Each record fills one batch. */
  private void append(int records) {
    for (int i = 0; i < records; i++) {
      queue.append(
          ProducerRecord.of("t", VALUE),
          VALUE.length,
          0,
          Ticks.now(),
          new CompletableFuture<>(),
          true,
          false);
    }
  }

  private ProducerBatch next() {
    ProducerBatch batch = queue.state.next(Ticks.now(), Ticks.now(), WINDOW, PRODUCER_ID);
    if (batch != null) {
      queue.state.sent(batch, new ProduceAttempt(1, List.of(batch), 0, null));
    }
    return batch;
  }

  private List<ProducerBatch> sendAll() {
    var sent = new ArrayList<ProducerBatch>();
    for (ProducerBatch batch = next(); batch != null; batch = next()) {
      sent.add(batch);
    }
    return sent;
  }

  @Test
  void windowStartsAtOldestUnacknowledgedBatch() {
    append(20);
    List<ProducerBatch> sent = sendAll();
    assertThat(sent).hasSize(WINDOW);

    // Another batch would push the first one out of the broker's deduplication window.
    sent.subList(1, WINDOW).forEach(queue.state::acknowledged);
    assertThat(sendAll()).isEmpty();

    queue.state.acknowledged(sent.get(0));
    assertThat(sendAll()).hasSize(WINDOW);
  }

  @Test
  void resumesAfterEachOfSeveralGaps() {
    append(4);
    List<ProducerBatch> sent = sendAll();
    queue.state.failedPermanently(sent.get(0), "rejected");
    queue.state.failed(sent.get(1), false, true, "gap");
    queue.state.failedPermanently(sent.get(2), "rejected");
    queue.state.failed(sent.get(3), false, true, "gap");

    assertThat(next()).isSameAs(sent.get(1));
    assertThat(queue.state.resumes(sent.get(1))).isTrue();
    queue.state.acknowledged(sent.get(1));

    assertThat(next()).isSameAs(sent.get(3));
    queue.state.failed(sent.get(3), false, true, "gap");
    assertThat(next()).isSameAs(sent.get(3));
    assertThat(queue.state.resumes(sent.get(3))).isTrue();
  }

  /** The broker has forgotten the producer and has permanently rejected a later batch. */
  @Test
  void earliestGapTakesPrecedence() {
    append(3);
    List<ProducerBatch> sent = sendAll();
    queue.state.failedPermanently(sent.get(1), "rejected");
    queue.state.failed(sent.get(2), false, true, "gap");
    queue.state.failed(sent.get(0), false, true, "unknown producer");

    assertThat(next()).isSameAs(sent.get(0));
    assertThat(queue.state.resumes(sent.get(0))).isTrue();
  }

  @Test
  void timeoutDoesNotHideLastError() {
    append(2);
    List<ProducerBatch> sent = sendAll();
    sent.forEach(batch -> queue.state.failed(batch, true, false, "connection refused"));

    queue.state.failedPermanently(sent.get(0), "not acknowledged; last: connection refused");

    assertThat(queue.state.lastFailure()).isEqualTo("connection refused");
  }
}
