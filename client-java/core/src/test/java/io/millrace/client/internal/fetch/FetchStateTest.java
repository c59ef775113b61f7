package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.Prefetch;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Paused partitions may keep half of the 1,000-byte buffer. */
class FetchStateTest {

  private final FetchFixture fixture = new FetchFixture(Prefetch.of(100).withBytes(1000), 3, 1);

  private Cursor buffered(int partition, int batches, int batchBytes) {
    Cursor cursor = fixture.cursor(partition);
    for (int i = 0; i < batches; i++) {
      cursor.add(FetchFixture.batch(10L * i, 10, batchBytes));
    }
    return cursor;
  }

  private Cursor paused(int partition, int batches, int batchBytes) {
    Cursor cursor = buffered(partition, batches, batchBytes);
    cursor.position = 3;
    cursor.paused = true;
    cursor.fetch = new InFlightFetch(1, List.of(cursor), null, 0, 0);
    return cursor;
  }

  private void trim() {
    fixture.state.trimPausedBuffers();
  }

  @Test
  void keepsEverythingWithinLimit() {
    Cursor paused = paused(0, 5, 100);
    buffered(1, 50, 100);
    trim();
    assertThat(paused.bufferedBytes).isEqualTo(500);
    assertThat(paused.fetch).isNotNull();
  }

  @Test
  void keepsOldestBatchesAboveLimit() {
    Cursor large = paused(0, 8, 100);
    Cursor small = paused(1, 1, 100);
    Cursor active = buffered(2, 8, 100);
    trim();
    assertThat(large.batches).extracting(batch -> batch.baseOffset).containsExactly(0L, 10L);
    assertThat(large.fetchOffset).isEqualTo(20);
    assertThat(large.fetch).isNull();
    assertThat(small.fetchOffset).isEqualTo(10);
    assertThat(small.fetch).isNotNull();
    assertThat(active.fetchOffset).isEqualTo(80);
  }

  @Test
  void refetchesFromPositionWhenNoBatchFits() {
    Cursor paused = paused(0, 2, 600);
    trim();
    assertThat(paused.bufferedBytes).isZero();
    assertThat(paused.fetchOffset).isEqualTo(3);
  }

  @Test
  void keepsBatchThatIsBeingDelivered() {
    fixture.state.collecting = paused(0, 2, 600);
    trim();
    assertThat(fixture.cursor(0).batches).hasSize(2);
  }
}
