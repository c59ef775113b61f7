package io.millrace.client.internal.fetch;

import static io.millrace.client.internal.fetch.DecodeBudget.HOLD_NANOS;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.Records;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.fake.FakeCluster;
import io.millrace.common.Compression;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Each of 20 partitions has a backlog of batches of 100 records. Time is a variable. */
class DecodeBudgetTest {

  private static final int PARTITIONS = 20;
  private static final int BATCH_RECORDS = 100;
  private static final int BATCH_BYTES = 100_000;
  private static final int VALUE_BYTES = 920;

  private static FakeCluster cluster;
  private static MillraceClient client;

  private FetchFixture fixture;
  private FetchCollector collector;
  private long now;
  private final long[] delivered = new long[PARTITIONS];
  private final Map<Cursor.Batch, DecodedBatch> lastDecoded = new HashMap<>();
  private int decodes;

  @BeforeAll
  static void connect() {
    cluster = new FakeCluster(1);
    client = MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  }

  @AfterAll
  static void close() {
    client.close();
    cluster.close();
  }

  private void backlog(Prefetch prefetch, Compression compression, int batches) {
    fixture = new FetchFixture(prefetch, PARTITIONS, 1);
    collector = new FetchCollector(fixture.state, ReaderConfig.builder().build());
    // This fetcher only lends the cursors their names and filters. It sends no request.
    var handles = new Fetcher(Records.context(client), ReaderConfig.builder().build(), "", "");
    var writer = new BatchWriter(compression, 1 << 20);
    for (int i = 0; i < BATCH_RECORDS; i++) {
      assertThat(writer.tryAppend(0, null, new byte[VALUE_BYTES], List.of())).isTrue();
    }
    ByteBuffer batch = writer.build(-1, (short) -1, -1);
    for (Cursor cursor : fixture.state.cursors.values()) {
      cursor.handle = handles.add(cursor.partition, OffsetSpec.earliest());
      for (int i = 0; i < batches; i++) {
        ByteBuffer copy = ByteBuffer.allocate(batch.remaining()).put(batch.duplicate()).flip();
        BatchHeader.patch(copy, (long) i * BATCH_RECORDS, 1);
        cursor.add(new Cursor.Batch(copy));
        lastDecoded.put(cursor.batches.getLast(), null);
      }
    }
  }

  private void backlog(int batches) {
    backlog(Prefetch.of(200).withBytes(3 * BATCH_BYTES), Compression.GZIP, batches);
  }

  /** Collects once, and checks the order, the time between decodings and the limit. */
  private List<Fetcher.Delivery> take() {
    var records = fixture.state.withLock(() -> collector.collect(Integer.MAX_VALUE, now));
    for (Fetcher.Delivery each : records) {
      assertThat(each.record().offset()).isEqualTo(delivered[each.record().partition()]++);
    }
    for (var entry : lastDecoded.entrySet()) {
      DecodedBatch decoded = entry.getKey().decoded;
      if (decoded != null && decoded != entry.getValue()) {
        decodes++;
        DecodedBatch before = entry.setValue(decoded);
        assertThat(before == null || now - before.decodedNanos >= HOLD_NANOS).isTrue();
      }
    }
    long bytes = fixture.state.cursors.values().stream().mapToLong(Cursor::decodedBytes).sum();
    assertThat(bytes).isLessThanOrEqualTo(fixture.state.prefetch.bytes() + BATCH_BYTES);
    return records;
  }

  private void acknowledge(Fetcher.Delivery delivery) {
    Cursor cursor = fixture.cursor(delivery.record().partition());
    cursor.unacknowledged--;
    cursor.unacknowledgedBytes -= VALUE_BYTES;
  }

  /** Processes the selected partitions to their end. Time passes only as the collector asks. */
  private void drain(IntPredicate healthy, long nanosPerTake) {
    while (IntStream.range(0, PARTITIONS)
        .filter(healthy)
        .anyMatch(p -> !fixture.cursor(p).batches.isEmpty())) {
      if (!collector.hasDeliverableRecords()) {
        assertThat(collector.nanosUntilRoom(now)).isLessThanOrEqualTo(HOLD_NANOS);
        now += collector.nanosUntilRoom(now);
      }
      take().stream().filter(d -> healthy.test(d.record().partition())).forEach(this::acknowledge);
      now += nanosPerTake;
    }
  }

  @ParameterizedTest
  @EnumSource
  void fastConsumerDecodesEachBatchOnceAndNeverWaits(Compression compression) {
    backlog(Prefetch.of(200).withBytes(3 * BATCH_BYTES), compression, 2);
    drain(p -> true, 0);
    assertThat(delivered).containsOnly(2 * BATCH_RECORDS);
    assertThat(decodes).isEqualTo(2 * PARTITIONS);
    assertThat(now).isZero();
  }

  @Test
  void waitingPartitionsLeaveTheirCreditToTheOthers() {
    backlog(1);
    take().forEach(this::acknowledge);
    assertThat(take()).hasSizeGreaterThan(150);
  }

  @Test
  void everyPartitionIsServedBeforeAnyGetsASecondBatch() {
    backlog(4);
    while (IntStream.range(0, PARTITIONS).anyMatch(p -> delivered[p] == 0)) {
      assertThat(IntStream.range(0, PARTITIONS)).allMatch(p -> delivered[p] <= BATCH_RECORDS);
      take().forEach(this::acknowledge);
    }
  }

  @Test
  void slowConsumerDeliversAtLeastItsEqualPartOfEachDecoding() {
    backlog(Prefetch.of(20).withBytes(3 * BATCH_BYTES), Compression.GZIP, 1);
    drain(p -> true, HOLD_NANOS / 4);
    assertThat(delivered).containsOnly(BATCH_RECORDS);
    // The equal part is 7 records, so 15 decodings are enough for a batch.
    assertThat(decodes).isBetween(PARTITIONS + 1, 15 * PARTITIONS);
  }

  @Test
  void partitionThatMakesRoomKeepsItsEqualPart() {
    backlog(1);
    take();
    fixture.cursor(0).paused = true;
    now += HOLD_NANOS;
    take();
    assertThat(fixture.cursor(0).decodedBytes()).isEqualTo(7_000);
    assertThat(fixture.cursor(0).bufferedRecords()).isEqualTo(BATCH_RECORDS - delivered[0]);
  }

  @Test
  void stuckPartitionsDoNotBlockTheOthers() {
    backlog(2);
    drain(p -> p >= 10, 0);
    assertThat(IntStream.range(10, PARTITIONS)).allMatch(p -> delivered[p] == 2 * BATCH_RECORDS);
    assertThat(IntStream.range(0, 10)).allMatch(p -> delivered[p] > 0);
  }

  @Test
  void pausedPartitionsMakeRoomAndContinueLater() {
    backlog(1);
    take().forEach(this::acknowledge);
    IntStream.range(0, 10).forEach(p -> fixture.cursor(p).paused = true);
    drain(p -> p >= 10, 0);
    IntStream.range(0, 10).forEach(p -> fixture.cursor(p).paused = false);
    drain(p -> true, 0);
    assertThat(delivered).containsOnly(BATCH_RECORDS);
  }

  @Test
  void partitionsWhoseRecordsWaitForARetryMakeRoom() {
    backlog(1);
    for (Fetcher.Delivery parked : take()) {
      Cursor cursor = fixture.cursor(parked.record().partition());
      cursor.unacknowledged--;
      cursor.unacknowledgedBytes += BATCH_BYTES;
    }
    drain(p -> p >= 10, 0);
    assertThat(IntStream.range(10, PARTITIONS)).allMatch(p -> delivered[p] == BATCH_RECORDS);
  }

  @Test
  void batchesLargerThanTheLimitAreDecodedOneAtATime() {
    backlog(Prefetch.of(200).withBytes(100), Compression.GZIP, 1);
    drain(p -> true, 0);
    assertThat(delivered).containsOnly(BATCH_RECORDS);
    assertThat(decodes).isEqualTo(PARTITIONS);
  }

  @Test
  void partitionKeepsItsBatchUntilItHasHadCredit() {
    backlog(Prefetch.of(1).withBytes(100), Compression.GZIP, 1);
    var running = new ArrayDeque<Fetcher.Delivery>();
    for (int record = 0; record < 2 * PARTITIONS; record++) {
      for (int turn = 0; turn < 5; turn++) {
        running.addAll(take());
        now += HOLD_NANOS;
      }
      acknowledge(running.remove());
    }
    assertThat(delivered).doesNotContain(0);
    assertThat(decodes).isLessThanOrEqualTo(2 * PARTITIONS + 1);
  }
}
