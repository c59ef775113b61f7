package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.Prefetch;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.util.Arrays;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class FetchResponseHandlerTest {

  private final FetchFixture fixture = new FetchFixture(Prefetch.of(100), 1, 1);
  private final Cursor cursor = fixture.cursor(0);

  private void respond(FetchResult.Builder result, byte[] payload) {
    FetchResponse response =
        FetchResponse.newBuilder().addResults(result.setSize(payload.length)).build();
    fixture.responses.onResponse(fixture.plan().get(0), response, Unpooled.wrappedBuffer(payload));
  }

  @ParameterizedTest
  @ValueSource(longs = {0, 5})
  void detectsBacklogFromReadableEnd(long readableEnd) {
    respond(FetchResult.newBuilder().setReadableEnd(readableEnd), new byte[0]);
    assertThat(cursor.mayHaveBacklog).isEqualTo(readableEnd > 0);
  }

  @Test
  void gapsInACompactedBatchUseNoCredit() {
    ByteBuffer batch = FetchFixture.batch(0, 1000, BatchHeader.SIZE).bytes;
    respond(FetchResult.newBuilder(), batch.putInt(BatchHeader.RECORD_COUNT_OFFSET, 3).array());

    assertThat(cursor.fetchOffset).isEqualTo(1000);
    assertThat(cursor.inFlight()).isEqualTo(3);
  }

  private static FetchResult.Builder aborted(long... bounds) {
    FetchResult.Builder result = FetchResult.newBuilder().setTerm(7);
    for (int i = 0; i < bounds.length; i += 2) {
      result.addAbortedBuilder().setFirst(bounds[i]).setEnd(bounds[i + 1]);
    }
    return result;
  }

  /** Returns batches of five records. */
  private static byte[] batchesAt(long... baseOffsets) {
    ByteBuffer payload = ByteBuffer.allocate(baseOffsets.length * BatchHeader.SIZE);
    for (long offset : baseOffsets) {
      payload.put(FetchFixture.batch(offset, 5, BatchHeader.SIZE).bytes);
    }
    return payload.array();
  }

  @Test
  void abortedRecordsAreNeitherCreditNorBacklog() {
    respond(aborted(0, 10, 15, 100, 105, 200).setReadableEnd(200), batchesAt(10, 100));

    assertThat(cursor.lastError).isEmpty();
    assertThat(cursor.position).isEqualTo(10);
    assertThat(cursor.fetchOffset).isEqualTo(200);
    assertThat(cursor.inFlight()).isEqualTo(10);
    assertThat(cursor.mayHaveBacklog).isFalse();
  }

  /** The leader would report a truncation if the position were beyond the end of the given term. */
  @Test
  void abortedRecordsAloneAdvanceThePositionAndTheTerm() {
    cursor.lastFetchedTerm = 3;
    respond(aborted(0, 10), batchesAt());

    assertThat(cursor.position).isEqualTo(10);
    assertThat(fixture.state.woken).isTrue();
    assertThat(fixture.plan().get(0).request().getPartitions(0).getLastFetchedTerm()).isEqualTo(7);
  }

  @ParameterizedTest
  @CsvSource({"5, 9, 9", "6, 10, 5", "20, 30, 5"})
  void aGapThatIsNotListedExactlyIsCorruption(long first, long end, long reached) {
    respond(aborted(first, end), batchesAt(0, 10));

    assertThat(cursor.fetchOffset).isEqualTo(reached);
    assertThat(cursor.lastError).contains("corrupt batch at offset " + reached);
  }

  @Test
  void aMissingBatchBeforeAnAbortedRangeIsCorruption() {
    respond(aborted(10, 20), batchesAt(0));

    assertThat(cursor.fetchOffset).isEqualTo(5);
    assertThat(cursor.lastError).contains("corrupt batch at offset 5");
  }

  /** The second of three batches is overwritten from the given byte to its end. */
  @ParameterizedTest
  @ValueSource(ints = {0, 3, 8, 9, 11, 12, 16, 17, 23})
  void keepsBatchesBeforeCorruptionAndReportsItsOffset(int corruptFrom) {
    ByteBuffer payload = ByteBuffer.allocate(3 * BatchHeader.SIZE);
    for (int i = 0; i < 3; i++) {
      payload.put(FetchFixture.batch(5L * i, 5, BatchHeader.SIZE).bytes);
    }
    Arrays.fill(payload.array(), BatchHeader.SIZE + corruptFrom, 2 * BatchHeader.SIZE, (byte) 0xFF);

    respond(FetchResult.newBuilder(), payload.array());

    assertThat(cursor.fetchOffset).isEqualTo(5);
    assertThat(cursor.unreadableOffset).isEqualTo(5);
    assertThat(cursor.lastError).contains("corrupt batch at offset 5");
  }
}
