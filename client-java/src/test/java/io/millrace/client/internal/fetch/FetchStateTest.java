package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.internal.util.Ticks;
import io.millrace.common.TopicPartition;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

/** What partitions on hold leave to the others. */
class FetchStateTest {

  private static final int BATCH_BYTES = 100;
  private static final int BATCH_RECORDS = 10;

  private final FetchState state = new FetchState();

  private Cursor cursor(int partition, int batches) {
    Cursor cursor = new Cursor(new TopicPartition("t", partition));
    cursor.seek(0);
    for (int i = 0; i < batches; i++) {
      long base = (long) i * BATCH_RECORDS;
      cursor.add(new Cursor.Batch(ByteBuffer.allocate(BATCH_BYTES), base, base + BATCH_RECORDS));
    }
    cursor.deliverUpTo = cursor.fetchOffset;
    state.cursors.put(cursor.partition, cursor);
    return cursor;
  }

  private Cursor onHold(int partition, int batches) {
    Cursor cursor = cursor(partition, batches);
    cursor.position = 3;
    cursor.pause(Ticks.NEVER);
    cursor.fetch = new InFlightFetch(null, 1, null, null, false, 1, 1, null, 0);
    return cursor;
  }

  private void bound(long bytes) {
    state.trimPausedBuffers(bytes, Ticks.now());
  }

  @Test
  void withinTheBoundNothingIsDropped() {
    Cursor held = onHold(0, 5);
    cursor(1, 50);
    bound(5 * BATCH_BYTES);
    assertThat(held.bufferedBytes).isEqualTo(5 * BATCH_BYTES);
    assertThat(held.fetch).isNotNull();
  }

  @Test
  void beyondTheBoundEachKeepsItsOldestBatchesAndFetchesBehindThem() {
    Cursor large = onHold(0, 8);
    Cursor small = onHold(1, 1);
    Cursor other = cursor(2, 8);
    bound(5 * BATCH_BYTES);
    assertThat(large.bufferedBytes).isEqualTo(2 * BATCH_BYTES);
    assertThat(large.batches).extracting(Cursor.Batch::baseOffset).containsExactly(0L, 10L);
    assertThat(large.fetchOffset).isEqualTo(20);
    assertThat(large.fetch).isNull();
    assertThat(small.fetchOffset).isEqualTo(10);
    assertThat(small.fetch).isNotNull();
    assertThat(other.fetchOffset).isEqualTo(80);
  }

  @Test
  void whereNoBatchFitsAllIsFetchedAgainFromWhatWasHandedOver() {
    Cursor held = onHold(0, 2);
    bound(BATCH_BYTES / 2);
    assertThat(held.batches).isEmpty();
    assertThat(held.bufferedBytes).isZero();
    assertThat(held.fetchOffset).isEqualTo(3);
  }

  @Test
  void aBatchThatIsBeingHandedOverStays() {
    Cursor held = onHold(0, 2);
    state.collecting = held;
    bound(0);
    assertThat(held.batches).hasSize(2);
    state.collecting = null;
    bound(0);
    assertThat(held.batches).isEmpty();
  }
}
