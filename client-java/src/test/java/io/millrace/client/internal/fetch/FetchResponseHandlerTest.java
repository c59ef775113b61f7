package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.buffer.UnpooledHeapByteBuf;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FetchResponseHandlerTest {

  private final FetchState state = new FetchState();

  private Cursor cursor(int partition) {
    Cursor cursor = new Cursor(new TopicPartition("t", partition));
    cursor.seek(0);
    state.cursors.put(cursor.partition, cursor);
    return cursor;
  }

  private FetchResponseHandler answers(Runnable pump) {
    ReaderConfig config = new ReaderConfig();
    return new FetchResponseHandler(state, config, new FetchSizeLimit(config), null, pump);
  }

  @Test
  void withoutMemoryForOnePartitionItIsAskedForAgainAndTheOthersGoOn() {
    AtomicInteger pumped = new AtomicInteger();
    FetchResponseHandler answers = answers(pumped::incrementAndGet);
    List<Cursor> cursors = List.of(cursor(0), cursor(1));
    List<InFlightFetch.Part> parts =
        cursors.stream().map(c -> new InFlightFetch.Part(c, c.generation, 0)).toList();
    InFlightFetch call =
        new InFlightFetch(
            answers, 1, null, parts, false, 1, 1, FetchRequest.getDefaultInstance(), 0);
    cursors.forEach(cursor -> cursor.fetch = call);
    ByteBuf payload =
        new UnpooledHeapByteBuf(UnpooledByteBufAllocator.DEFAULT, 8, 8) {
          @Override
          public ByteBuf getBytes(int index, ByteBuffer target) {
            // The test engine would not survive an OutOfMemoryError that gets through.
            throw new InternalError("as if");
          }
        };
    payload.writeLong(0);

    call.onResponse(
        FetchResponse.newBuilder()
            .addResults(FetchResult.newBuilder().setSize(8))
            .addResults(FetchResult.newBuilder().setDeliverUpTo(7))
            .build(),
        payload);

    assertThat(cursors).extracting(cursor -> cursor.fetch).containsOnlyNulls();
    assertThat(cursors.get(0).lastError).contains("as if");
    assertThat(cursors.get(1).deliverUpTo).isEqualTo(7);
    assertThat(pumped).hasValue(1);
  }

  /** For want of credit, or because only what is kept back was asked for. */
  @ParameterizedTest
  @ValueSource(longs = {0, 5})
  void whereThereIsMoreThanCameTheNextFetchNeedNotWaitForAnother(long readableEnd) {
    FetchResponseHandler answers = answers(() -> {});
    Cursor cursor = cursor(0);
    List<InFlightFetch.Part> parts = List.of(new InFlightFetch.Part(cursor, cursor.generation, 0));
    InFlightFetch call =
        new InFlightFetch(
            answers, 1, null, parts, true, 1, 1, FetchRequest.getDefaultInstance(), 0);
    cursor.fetch = call;
    call.onResponse(
        FetchResponse.newBuilder()
            .addResults(FetchResult.newBuilder().setReadableEnd(readableEnd))
            .build(),
        Unpooled.EMPTY_BUFFER);
    assertThat(cursor.mayHaveBacklog).isEqualTo(readableEnd > 0);
  }

  /** Three batches of five records; of the second one a disk has lost what stands behind a byte. */
  @ParameterizedTest
  @ValueSource(ints = {0, 3, 8, 9, 11, 12, 16, 17, 23})
  void whatIsNoBatchIsNamedWhenItIsAskedForAgain(int lostFrom) {
    FetchResponseHandler answers = answers(() -> {});
    Cursor cursor = cursor(0);
    InFlightFetch call =
        new InFlightFetch(
            answers,
            1,
            null,
            List.of(new InFlightFetch.Part(cursor, cursor.generation, 0)),
            false,
            1,
            1,
            FetchRequest.getDefaultInstance(),
            0);
    cursor.fetch = call;
    ByteBuffer payload = ByteBuffer.allocate(3 * BatchHeader.SIZE);
    for (int i = 0; i < 3; i++) {
      int at = i * BatchHeader.SIZE;
      payload.putLong(at, 5L * i);
      payload.putInt(at + BatchHeader.BATCH_LENGTH_OFFSET, BatchHeader.SIZE - 12);
      payload.putInt(at + BatchHeader.LAST_OFFSET_DELTA_OFFSET, 4);
    }
    for (int at = BatchHeader.SIZE + lostFrom; at < 2 * BatchHeader.SIZE; at++) {
      payload.put(at, (byte) 0xFF);
    }

    call.onResponse(
        FetchResponse.newBuilder()
            .addResults(FetchResult.newBuilder().setSize(payload.capacity()).setDeliverUpTo(15))
            .build(),
        Unpooled.wrappedBuffer(payload));

    assertThat(cursor.fetchOffset).isEqualTo(5);
    assertThat(cursor.deliverUpTo).as("what came before is handed over").isEqualTo(5);
    assertThat(cursor.unreadableOffset).isEqualTo(5);
    assertThat(cursor.lastError).contains("no readable batch at 5");
  }
}
