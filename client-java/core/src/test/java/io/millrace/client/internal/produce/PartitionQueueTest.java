package io.millrace.client.internal.produce;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.client.internal.produce.PartitionQueue.AppendResult;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class PartitionQueueTest {

  private final List<PartitionQueue> registered = new ArrayList<>();
  private final PartitionQueue queue =
      new PartitionQueue(
          "t",
          ByteString.EMPTY,
          0,
          1,
          1_000,
          ProducerConfig.builder().linger(Duration.ZERO).build(),
          new MemoryBudget(Long.MAX_VALUE, /* callbacks= */ null),
          registered::add);

  private long nowMillis;

  private void append() {
    append(true);
  }

  private AppendResult append(boolean mayCreateBatch) {
    return queue.append(
        ProducerRecord.of("t", new byte[10]),
        10,
        nowMillis,
        Ticks.now(),
        new CompletableFuture<>(),
        mayCreateBatch,
        false);
  }

  @Test
  void keylessRecordsStayOnABusyPartitionForSixteenBatches() {
    assertThat(append(false)).as("idle partition").isEqualTo(AppendResult.NEEDS_BATCH);
    append();
    for (int batch = 2; batch <= 16; batch++) {
      queue.pollDue(Ticks.now());
      assertThat(append(false)).isEqualTo(AppendResult.DONE_NEW_BATCH);
    }
    queue.pollDue(Ticks.now());
    assertThat(append(false)).isEqualTo(AppendResult.NEEDS_BATCH);
  }

  /** With one batch for each second, a backlog would never drain behind acks that take five. */
  @Test
  void waitingBatchTakesRecordsForATenthOfTheDeliveryTimeout() {
    append();

    nowMillis = 12_000;
    assertThat(append(true)).isEqualTo(AppendResult.DONE);

    nowMillis++;
    assertThat(append(true)).isEqualTo(AppendResult.DONE_CLOSED_BATCH);
  }

  /** A second thread may append and flush before the thread that created the batch continues. */
  @Test
  void registersWithSenderOnFirstBatch() {
    append();
    assertThat(registered).containsExactly(queue);
    append();
    assertThat(queue.unregisterIfIdle()).isFalse();
    assertThat(registered).hasSize(1);
    assertThat(queue.pollDue(Ticks.now())).isNotNull();
    assertThat(queue.unregisterIfIdle()).isTrue();
    append();
    assertThat(registered).hasSize(2);
  }
}
