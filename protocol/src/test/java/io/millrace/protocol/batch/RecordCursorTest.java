package io.millrace.protocol.batch;

import static java.util.Collections.nCopies;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.management.ThreadMXBean;
import io.millrace.common.Compression;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.Header;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class RecordCursorTest {
  private static final Header EMPTY = new Header("", null);

  private static ByteBuffer batch(Compression codec, List<Header> headers) {
    var writer = new BatchWriter(codec, 1000);
    writer.tryAppend(1, new byte[] {1}, new byte[] {2}, headers);
    return writer.build(-1, (short) -1, -1);
  }

  private static Header header(String name, int value) {
    return new Header(name, new byte[] {(byte) value});
  }

  private static void validate(List<Header> headers) throws InvalidBatchException {
    BatchValidator.validate(batch(Compression.ZSTD, headers), 1 << 20, BatchValidator.Limits.at(1));
  }

  @Test
  void findsTheLastHeaderAndCopiesTheOthersInOrder() throws InvalidBatchException {
    var headers = List.of(header("é", 1), EMPTY, header("b", 2), header("é", 3));
    RecordCursor record = new IndexedBatch(batch(Compression.NONE, headers)).record(0);
    assertThat(record.header("é").get()).isEqualTo((byte) 3);
    assertThat(record.header("c")).isNull();

    var writer = new BatchWriter(Compression.NONE, 1000);
    writer.tryAppendCopy(record, Set.of("é"), List.of(header("c", 4)));
    assertThat(writer.build(-1, (short) -1, -1))
        .isEqualTo(batch(Compression.NONE, List.of(EMPTY, header("b", 2), header("c", 4))));
  }

  @Test
  void scansAndCopiesAStoredRecordWithoutAllocatingPerHeader() throws InvalidBatchException {
    ByteBuffer batch = batch(Compression.NONE, nCopies(1_000_000, EMPTY));
    var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    long before = threads.getCurrentThreadAllocatedBytes();
    try (RecordCursor record = RecordCursor.open(batch)) {
      record.next();
      record.header("");
      new BatchWriter(Compression.NONE, 1000).tryAppendCopy(record, Set.of("a"), List.of());
    }
    assertThat(threads.getCurrentThreadAllocatedBytes() - before)
        .isLessThan(3L * batch.remaining());
  }

  @Test
  void headerLimitLeavesRoomForExactlyTheHeadersOfACopy() throws InvalidBatchException {
    List<Header> headers = new ArrayList<>(nCopies(10_000, EMPTY));
    validate(headers);
    assertThatThrownBy(() -> validate(nCopies(10_001, EMPTY)))
        .hasMessageContaining("10001 headers, and the limit is 10000");

    FailureHeaderNames.ALL.forEach(name -> headers.add(header(name, 1)));
    headers.add(header(FailureHeaderNames.REDRIVE_RUN, 1));
    validate(headers);
    assertThat(BatchValidator.hasTooManyHeaders(headers)).isFalse();

    headers.set(headers.size() - 1, header(FailureHeaderNames.REASON, 2));
    assertThatThrownBy(() -> validate(headers)).hasMessageContaining("the limit is 10000");
    assertThat(BatchValidator.hasTooManyHeaders(headers)).isTrue();
  }

  @Test
  void largeBatchHoldsAPermitUntilItIsClosedOrFails() throws InvalidBatchException {
    ByteBuffer large = batch(Compression.ZSTD, List.of(new Header("", new byte[3 << 20])));
    try (RecordCursor record = RecordCursor.open(large)) {
      assertThat(record.next()).isTrue();
      assertThat(holdsPermit()).isTrue();
    }
    assertThat(holdsPermit()).isFalse();

    ByteBuffer tooLarge = batch(Compression.ZSTD, List.of(new Header("", new byte[21 << 20])));
    assertThatThrownBy(() -> RecordCursor.open(tooLarge)).hasMessageContaining("exceed the limit");
    assertThat(holdsPermit()).isFalse();
  }

  private static boolean holdsPermit() {
    try (BatchPermit permit = BatchPermit.acquire(Long.MAX_VALUE)) {
      return permit == BatchPermit.NONE;
    }
  }
}
