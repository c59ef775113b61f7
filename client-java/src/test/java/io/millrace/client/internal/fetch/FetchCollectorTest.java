package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.Compression;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchWriter;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class FetchCollectorTest {

  private final FetchState state = new FetchState();
  private final FetchCollector handover = new FetchCollector(new ReaderConfig(), state, () -> {});

  private Cursor cursor(int partition, Cursor.Batch chunk) {
    Cursor cursor = new Cursor(new TopicPartition("t", partition));
    cursor.seek(0);
    cursor.batches.add(chunk);
    cursor.fetchOffset = chunk.nextOffset();
    cursor.deliverUpTo = chunk.nextOffset();
    state.cursors.put(cursor.partition, cursor);
    return cursor;
  }

  private static Cursor.Batch batch(int records) {
    BatchWriter writer = new BatchWriter(Compression.NONE, 1_000);
    for (int i = 0; i < records; i++) {
      writer.tryAppend(i, null, new byte[] {1}, List.of());
    }
    return Cursor.Batch.of(writer.build(0, (short) 0, 0));
  }

  private List<Integer> partitionsOfWhatIsTaken() {
    List<Integer> taken = new ArrayList<>();
    handover.collect(100, (cursor, record) -> taken.add(record.partition()));
    return taken;
  }

  @Test
  void whatWasTakenBeforeABatchThatFailsIsHandedOverAndTheBatchIsTriedAgain() {
    cursor(0, batch(3));
    // There is nothing to decode: stands for memory that is short.
    Cursor failing = cursor(1, new Cursor.Batch(null, 0, 2));
    cursor(2, batch(1));

    assertThat(partitionsOfWhatIsTaken()).containsExactly(0, 0, 0, 2);
    assertThatThrownBy(this::partitionsOfWhatIsTaken).isInstanceOf(NullPointerException.class);
    assertThatThrownBy(this::partitionsOfWhatIsTaken).isInstanceOf(NullPointerException.class);

    failing.batches.clear();
    failing.batches.add(batch(2));
    assertThat(partitionsOfWhatIsTaken()).containsExactly(1, 1);
    assertThat(partitionsOfWhatIsTaken()).isEmpty();
  }
}
