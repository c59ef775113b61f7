package io.millrace.broker.partition;

import static io.millrace.broker.partition.FetchFixture.baseOffsets;
import static io.millrace.broker.partition.FetchFixture.request;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.io.ByteRange;
import io.millrace.broker.io.HeapRange;
import io.millrace.broker.partition.FetchFixture.Fetch;
import io.millrace.broker.partition.message.LogStartEntry;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.OffsetRange;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests fetches that complete on their first attempt. */
class FetchTest {

  @TempDir private Path directory;

  private FetchFixture fixture;
  private final List<Fetch> responded = new ArrayList<>();

  @BeforeEach
  void open() {
    fixture = new FetchFixture(directory, 3);
  }

  @AfterEach
  void close() {
    responded.forEach(fetch -> fetch.response.release());
    assertThat(fixture.budget.used()).isZero();
    assertThat(fixture.coordinator.waiting()).isZero();
    fixture.close();
  }

  private PartitionFixture partition(int i) {
    return fixture.get(i);
  }

  private Fetch completedAtOnce(Fetch fetch) {
    assertThat(fetch.done()).as("completed at once").isTrue();
    responded.add(fetch);
    return fetch;
  }

  @Test
  void committedRecordsAreServedFromThePosition() {
    partition(0).store(3);
    partition(0).store(4);
    partition(0).store(2);
    partition(0).produce(Batches.plain(5, 10)); // not committed
    Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(3)));
    assertThat(baseOffsets(fetch.response.slices().get(0))).containsExactly(3L, 7L);
    assertThat(fetch.result(0).getSize()).isEqualTo(fetch.response.slices().get(0).bytes());
    assertThat(fetch.result(0).getReadableEnd()).isEqualTo(9);
    assertThat(fetch.result(0).getHighWatermark()).isEqualTo(9);
    assertThat(fetch.result(0).getLastStableOffset()).isEqualTo(9);
    assertThat(fetch.result(0).getTerm()).isEqualTo(1);
    assertThat(fetch.result(0).getLogStartOffset()).isZero();
    partition(0).raft.commitAll();
  }

  @Test
  void aPositionInsideABatchGetsTheWholeBatch() {
    partition(0).store(3);
    partition(0).store(4);
    Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(5)));
    assertThat(baseOffsets(fetch.response.slices().get(0))).containsExactly(3L);
  }

  @Test
  void returnsResultsInRequestOrder() {
    partition(0).store(1);
    partition(2).store(2);
    Fetch fetch =
        completedAtOnce(
            fixture.fetch(partition(2).from(0), partition(1).from(0), partition(0).from(0)));
    assertThat(fetch.header.getResultsCount()).isEqualTo(3);
    assertThat(fetch.result(0).getPartition()).isEqualTo(2);
    assertThat(fetch.result(1).getPartition()).isEqualTo(1);
    assertThat(fetch.result(1).getSize()).isZero();
    assertThat(fetch.result(2).getPartition()).isZero();
    assertThat(fetch.response.slices()).hasSize(2);
    assertThat(fetch.response.slices().get(0).nextOffset()).isEqualTo(2);
    assertThat(fetch.bytes())
        .isEqualTo((long) fetch.result(0).getSize() + fetch.result(2).getSize());
    assertThat(fixture.budget.used()).isEqualTo(fetch.bytes());
  }

  @Test
  void onlyFirstBatchMayExceedMaxBytes() {
    for (PartitionFixture each : fixture.partitions) {
      each.store(1, 5000);
      each.store(1, 5000);
    }
    Fetch fetch =
        completedAtOnce(
            fixture.fetch(
                request(partition(0).from(0), partition(1).from(0), partition(2).from(0))
                    .setMaxBytes(100)));
    assertThat(fetch.response.slices()).hasSize(1);
    assertThat(baseOffsets(fetch.response.slices().get(0))).containsExactly(0L);
  }

  @Test
  void rotatesPartitionsWhenOneFillsTheResponse() {
    for (PartitionFixture each : fixture.partitions) {
      each.store(1, 5000);
    }
    int[] served = new int[3];
    for (int i = 0; i < 60; i++) {
      Fetch fetch =
          completedAtOnce(
              fixture.fetch(
                  request(partition(0).from(0), partition(1).from(0), partition(2).from(0))
                      .setMaxBytes(100)));
      for (int p = 0; p < 3; p++) {
        served[p] += fetch.result(p).getSize() > 0 ? 1 : 0;
      }
    }
    assertThat(Arrays.stream(served).sum()).isEqualTo(60);
    assertThat(Arrays.stream(served).boxed()).allSatisfy(n -> assertThat(n).isBetween(15, 25));
  }

  @Test
  void partitionByteLimitDoesNotAffectOthers() {
    partition(0).store(1, 100);
    partition(0).store(1, 100);
    partition(1).store(1, 100);
    Fetch fetch =
        completedAtOnce(fixture.fetch(partition(0).from(0).setMaxBytes(1), partition(1).from(0)));
    assertThat(baseOffsets(fetch.response.slices().get(0))).containsExactly(0L);
    assertThat(fetch.response.slices()).hasSize(2);
  }

  @Test
  void rejectsSecondRelease() {
    partition(0).store(1);
    Fetch fetch = fixture.fetch(partition(0).from(0));
    fetch.response.release();
    assertThatThrownBy(fetch.response::release).isInstanceOf(IllegalStateException.class);
  }

  @Test
  void reportsMissingPartitionsAndServesTheRest() {
    partition(0).store(1);
    Fetch fetch =
        completedAtOnce(
            fixture.fetch(
                partition(0).from(0),
                partition(0).from(0).setPartition(9),
                partition(0).from(0).setTopicId(ByteString.EMPTY)));
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.NONE);
    assertThat(fetch.response.slices()).hasSize(1);
    assertThat(fetch.code(1)).isEqualTo(ErrorCode.UNKNOWN_PARTITION);
    assertThat(fetch.code(2)).isEqualTo(ErrorCode.UNKNOWN_TOPIC);
    assertThat(fixture.metrics.fetchErrors(ErrorCode.UNKNOWN_PARTITION).count()).isEqualTo(2);
  }

  @Test
  void countsRecordsLostBelowLogStartOffset() {
    partition(0).store(10);
    partition(0)
        .raft
        .commitForeign(
            ControlBatch.encode(
                ControlType.LOG_START, LogStartEntry.newBuilder().setLogStartOffset(7).build()));
    Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(2)));
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(fetch.result(0).getRecordsLost()).isEqualTo(5);
    assertThat(fetch.result(0).getLogStartOffset()).isEqualTo(7);
    assertThat(completedAtOnce(fixture.fetch(partition(0).from(-1))).code(0))
        .isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(completedAtOnce(fixture.fetch(partition(0).from(7))).code(0))
        .isEqualTo(ErrorCode.NONE);
  }

  /** The segment is still readable, but nobody knows any more which of its records are aborted. */
  @Test
  void deliversNothingIfRetentionPassesThePositionDuringTheRead() {
    partition(0).store(5);
    partition(0).store(5);
    var logStart = LogStartEntry.newBuilder().setLogStartOffset(5).build();
    var transactions = (FakeTransactions) partition(0).partition.transactions();
    transactions.beforeRead =
        () -> partition(0).raft.commitForeign(ControlBatch.encode(ControlType.LOG_START, logStart));

    Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(0)));

    assertThat(fetch.code(0)).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(fetch.bytes()).isZero();
  }

  @Test
  void reportsTruncatedRangeAfterDivergence() {
    partition(0).store(10); // term 1
    partition(0).raft.stepDown(2, 0);
    partition(0).raft.lead(5);
    partition(0).store(10); // 10..19 in term 5
    // The client read 10..13 in term 1 or 3, but these offsets now hold other records.
    Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(14).setLastFetchedTerm(1)));
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.LOG_TRUNCATED);
    assertThat(fetch.result(0).getTruncated())
        .isEqualTo(OffsetRange.newBuilder().setFirst(10).setEnd(14).build());
    assertThat(completedAtOnce(fixture.fetch(partition(0).from(14).setLastFetchedTerm(3))).code(0))
        .isEqualTo(ErrorCode.LOG_TRUNCATED);
    assertThat(completedAtOnce(fixture.fetch(partition(0).from(10).setLastFetchedTerm(1))).code(0))
        .isEqualTo(ErrorCode.NONE);
    assertThat(completedAtOnce(fixture.fetch(partition(0).from(14).setLastFetchedTerm(5))).code(0))
        .isEqualTo(ErrorCode.NONE);
  }

  @Test
  void reportsTruncationBeyondLogEndWithoutWaiting() {
    partition(0).store(10);
    partition(0).raft.stepDown(2, 0);
    partition(0).raft.lead(5);
    partition(0).raft.quorumContact = false; // Detecting truncation needs no quorum.
    Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(15).setLastFetchedTerm(1)));
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.LOG_TRUNCATED);
    assertThat(fetch.result(0).getTruncated())
        .isEqualTo(OffsetRange.newBuilder().setFirst(10).setEnd(15).build());
  }

  @Test
  void offsetAboveHighWatermarkIsOutOfRangeOnlyWithQuorum() {
    partition(0).store(10);
    partition(0).raft.round = CompletableFuture.completedFuture(0L);
    assertThat(completedAtOnce(fixture.fetch(partition(0).from(11))).code(0))
        .isEqualTo(ErrorCode.NOT_READY);
    partition(0).raft.round = null;
    Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(11)));
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(fetch.result(0).getRecordsLost()).isZero();
  }

  @Test
  void rejectsClientThatHasSeenNewerTerm() {
    partition(0).store(10);
    assertThat(completedAtOnce(fixture.fetch(partition(0).from(5).setLastFetchedTerm(2))).code(0))
        .isEqualTo(ErrorCode.NOT_LEADER);
  }

  @Test
  void onlyAStartedLeaderServes() {
    partition(0).store(10);
    partition(0).raft.stepDown(3, 0);
    Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(0)));
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.NOT_LEADER);
    assertThat(fetch.result(0).getError().getLeader().getBrokerId()).isEqualTo(3);
    partition(0).raft.elect(4);
    assertThat(completedAtOnce(fixture.fetch(partition(0).from(0))).code(0))
        .isEqualTo(ErrorCode.NOT_READY);
  }

  @Test
  void rejectsMalformedRequests() {
    PartitionFixture first = partition(0);
    assertMalformed(request(), "0 partitions; it must have 1 to 4096");
    assertMalformed(request(first.from(0)).setMaxWaitMillis(-1), "max_wait_millis is -1");
    assertMalformed(request(first.from(0)).setMaxBytes(-1), "max_bytes is -1");
    assertMalformed(request(first.from(0).setMaxBytes(-7)), "max_bytes is -7");
    assertMalformed(request(first.from(0).setInFlightRecords(-1)), "in-flight count is -1");
    assertMalformed(request(first.from(0).setClaimEpoch(5)), "claim_epoch is 5");
    assertMalformed(request(first.from(0)).setGroup("g").setMember("m"), "claim_epoch is 0");
    assertMalformed(request(first.from(0).setClaimEpoch(5)).setGroup("g"), "must name its member");
  }

  private void assertMalformed(FetchRequest.Builder request, String message) {
    assertThatThrownBy(() -> fixture.fetch(request))
        .isInstanceOf(RejectedException.class)
        .hasMessageContaining(message);
  }

  @Test
  void clientsThatDoNotReadCannotStopAnotherFetch() {
    fixture.close();
    fixture = new FetchFixture(directory.resolve("full"), 2, 4 << 20, 100);
    partition(0).store(1, 100_000);
    for (int i = 0; i < 100; i++) {
      partition(1).store(1, 500);
      Fetch unread = completedAtOnce(fixture.fetch(partition(0).from(0)));
      assertThat(unread.bytes()).isGreaterThan(100_000);
    }

    Fetch other = completedAtOnce(fixture.fetch(partition(1).from(0)));
    assertThat(other.bytes()).as("several batches, but a short response").isBetween(3000L, 4096L);
  }

  @Test
  void stalledResponsesLeaveBudgetForOthers() {
    fixture.close();
    fixture = new FetchFixture(directory.resolve("shares"), 1, 100_000, 100);
    for (int i = 0; i < 200; i++) {
      partition(0).store(1, 1000);
    }
    for (int i = 0; i < 10; i++) {
      Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(0)));
      assertThat(fetch.requestCode()).isEqualTo(ErrorCode.NONE);
      assertThat(fetch.bytes()).isBetween(1000L, 12_500L);
    }
  }

  @Test
  void copiesOfStalledResponsesStayWithinTheHeapBudget() {
    fixture.close();
    fixture = new FetchFixture(directory.resolve("heap"), 2, 1 << 20, 100);
    for (int i = 0; i < 400; i++) {
      partition(i % 2).store(1, 100);
      partition(i % 2)
          .raft
          .commitForeign(ControlBatch.encode(ControlType.NO_OP.code(), new byte[1]));
    }
    var heap = fixture.coordinator.heapBudget();
    fixture.fetch(request(partition(0).from(190)).setMinBytes(1 << 20)).cancel.run();
    assertThat(heap.used()).as("after an attempt that found too little").isZero();

    List<Fetch> stalled = new ArrayList<>();
    long copied = 0;
    for (int i = 0; i < 100; i++) {
      Fetch fetch = fixture.fetch(partition(0).from(0), partition(1).from(0));
      stalled.add(fetch);
      assertThat(fetch.response.slices()).hasSize(2);
      copied +=
          fetch.response.slices().stream()
              .flatMap(slice -> slice.regions().stream())
              .filter(HeapRange.class::isInstance)
              .mapToLong(ByteRange::length)
              .sum();
    }

    assertThat(heap.used()).isEqualTo(copied).isBetween(heap.limit() / 2, heap.limit());
    stalled.forEach(fetch -> fetch.response.release());
    assertThat(heap.used()).isZero();
  }

  @Test
  void readFailureAffectsOnlyItsPartition() throws Exception {
    partition(0).store(1);
    partition(1).store(1);
    partition(0).store(1);
    // Finding the second batch requires reading the file, which is emptied here.
    try (var files = Files.walk(partition(0).log.directory())) {
      for (Path file : files.filter(f -> f.toString().endsWith(".log")).toList()) {
        Files.write(file, new byte[0]);
      }
    }
    Fetch fetch = completedAtOnce(fixture.fetch(partition(0).from(1), partition(1).from(0)));
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.STORAGE_ERROR);
    assertThat(fetch.code(1)).isEqualTo(ErrorCode.NONE);
    assertThat(fetch.response.slices()).hasSize(1);
  }

  @Test
  void skipsLongRunOfControlBatches() {
    partition(0).store(1);
    ByteBuffer noOp = ControlBatch.encode(ControlType.NO_OP.code(), new byte[10]);
    ByteBuffer[] run = new ByteBuffer[1000];
    Arrays.fill(run, noOp);
    for (int i = 0; i < 20; i++) {
      partition(0).raft.commitForeign(run);
    }
    partition(0).store(1);
    assertThat(partition(0).log.lastIndex()).isGreaterThan(20_000);
    long position = 0;
    int fetches = 0;
    while (position < 2) {
      Fetch fetch =
          fixture.fetch(request(partition(0).from(position)).setMaxBytes(1000).setMaxWaitMillis(0));
      fetches++;
      assertThat(fetch.done()).isTrue();
      assertThat(fetch.response.slices()).hasSize(1);
      assertThat(baseOffsets(fetch.response.slices().get(0))).startsWith(position);
      position = fetch.response.slices().get(0).nextOffset();
      fetch.response.release();
    }
    assertThat(fetches).isLessThanOrEqualTo(2);
  }

  @Test
  void oneRecordOfCreditGetsAWholeBatch() {
    partition(0).store(500);
    partition(0).store(500);
    Fetch fetch =
        completedAtOnce(fixture.fetch(request(partition(0).from(0)).setPrefetchRecords(1)));
    assertThat(baseOffsets(fetch.response.slices().get(0))).containsExactly(0L);
  }

  @Test
  void batchesAreSentWhileCreditIsLeft() {
    for (int i = 0; i < 5; i++) {
      partition(0).store(10);
    }
    Fetch fetch =
        completedAtOnce(
            fixture.fetch(
                request(partition(0).from(0)).setPrefetchRecords(100).setInFlightRecords(75)));
    assertThat(fetch.response.slices().get(0).nextOffset()).isBetween(20L, 30L);
  }

  @Test
  void creditIsSharedByThePartitionsOfARequest() {
    partition(0).store(6);
    partition(1).store(6);
    partition(2).store(6);
    Fetch fetch =
        completedAtOnce(
            fixture.fetch(
                request(partition(0).from(0), partition(1).from(0), partition(2).from(0))
                    .setPrefetchRecords(10)));
    assertThat(fetch.response.slices()).hasSize(2);
  }

  @Test
  void partitionLimitLeavesCreditToOthers() {
    partition(0).store(6);
    partition(1).store(6);
    Fetch fetch =
        completedAtOnce(
            fixture.fetch(
                request(
                        partition(0).from(0).setPrefetchRecords(4).setInFlightRecords(4),
                        partition(1).from(0).setPrefetchRecords(4).setInFlightRecords(1))
                    .setPrefetchRecords(100)
                    .setInFlightRecords(5)));
    assertThat(fetch.result(0).getSize()).isZero();
    assertThat(fetch.result(1).getSize()).isPositive();
  }

  @Test
  void exceedsByteCreditByAtMostOneBatch() {
    partition(0).store(1, 1000);
    partition(0).store(1, 1000);
    partition(0).store(1, 1000);
    Fetch fetch =
        completedAtOnce(
            fixture.fetch(
                request(partition(0).from(0)).setPrefetchBytes(5000).setInFlightBytes(4999)));
    assertThat(baseOffsets(fetch.response.slices().get(0))).containsExactly(0L);
  }
}
