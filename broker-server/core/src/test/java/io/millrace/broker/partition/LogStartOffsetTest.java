package io.millrace.broker.partition;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.api.PartitionMessages;
import io.millrace.broker.log.LogPrefix.SegmentStats;
import io.millrace.broker.partition.read.OffsetLookup;
import io.millrace.broker.partition.read.ReadResult;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.DeleteRecordsPartition;
import io.millrace.protocol.message.DeleteRecordsResult;
import io.millrace.protocol.message.OffsetKind;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests how deletion requests and retention advance the log start offset. */
class LogStartOffsetTest {

  @TempDir Path directory;
  private PartitionFixture fixture;

  @BeforeEach
  void start() {
    fixture = new PartitionFixture(directory);
    fixture.raft.lead(1);
  }

  @AfterEach
  void stop() {
    fixture.close();
  }

  private CompletableFuture<DeleteRecordsResult> delete(long before) {
    CompletableFuture<DeleteRecordsResult> result = new CompletableFuture<>();
    PartitionMessages.deleteRecords(
        fixture.partition,
        DeleteRecordsPartition.newBuilder()
            .setTopicId(fixture.id.topicIdBytes())
            .setPartition(fixture.id.partition())
            .setBefore(before)
            .build(),
        response -> assertThat(result.complete(response)).as("completed once").isTrue());
    return result;
  }

  private static ErrorCode code(CompletableFuture<DeleteRecordsResult> result) {
    assertThat(result).isDone();
    return ErrorCode.of(result.join().getError().getCode());
  }

  private List<ControlType> controls() throws Exception {
    List<ControlType> types = new ArrayList<>();
    for (FakeRaft.Entry entry : fixture.raft.committed()) {
      if (BatchHeader.isControl(entry.batch(), 0)) {
        types.add(ControlBatch.decode(entry.batch().duplicate()).type());
      }
    }
    return types;
  }

  private long offset(OffsetKind kind) {
    OffsetLookup.Result result =
        kind == OffsetKind.OFFSET_EARLIEST
            ? fixture.partition.offsets().earliest()
            : fixture.partition.offsets().latest().join();
    assertThat(PartitionFixture.code(result)).isEqualTo(ErrorCode.NONE);
    return result.offset();
  }

  private ReadResult readAt(long position) {
    return fixture.check(position, 0);
  }

  @Test
  void recordsAreUnreadableOnceDeletionCompletes() {
    fixture.store(5);
    fixture.store(5);
    CompletableFuture<DeleteRecordsResult> deletion = delete(7);
    assertThat(deletion).isNotDone();
    assertThat(fixture.partition.logStartOffset()).isZero();
    fixture.raft.commitAll();

    assertThat(code(deletion)).isEqualTo(ErrorCode.NONE);
    assertThat(deletion.join().getLogStartOffset()).isEqualTo(7);
    assertThat(offset(OffsetKind.OFFSET_EARLIEST)).isEqualTo(7);
    assertThat(offset(OffsetKind.OFFSET_LATEST)).isEqualTo(10);
    assertThat(readAt(2).nextOffset()).isEqualTo(7);
    assertThat(readAt(6).nextOffset()).isEqualTo(7);
    assertThat(readAt(7)).isEqualTo(ReadResult.empty(7, true));
    assertThat(fixture.metrics.recordsRemoved.count()).isEqualTo(7);
  }

  @Test
  void repeatedDeletionCompletesAtOnce() {
    fixture.store(10);
    delete(6);
    fixture.raft.commitAll();
    int proposals = fixture.raft.proposals();
    for (long before : new long[] {0, 3, 6}) {
      CompletableFuture<DeleteRecordsResult> again = delete(before);
      assertThat(code(again)).isEqualTo(ErrorCode.NONE);
      assertThat(again.join().getLogStartOffset()).isEqualTo(6);
    }
    assertThat(fixture.raft.proposals()).isEqualTo(proposals);
  }

  @Test
  void deletesUpToHighWatermark() {
    fixture.store(10);
    delete(10);
    fixture.raft.commitAll();
    assertThat(offset(OffsetKind.OFFSET_EARLIEST)).isEqualTo(10);
    assertThat(offset(OffsetKind.OFFSET_LATEST)).isEqualTo(10);
    assertThat(readAt(10)).isEqualTo(ReadResult.empty(10, false));
    assertThat(fixture.store(1)).isEqualTo(10);
    assertThat(readAt(10)).isEqualTo(ReadResult.empty(10, true));
  }

  @Test
  void rejectsOffsetAboveHighWatermark() {
    fixture.store(10);
    fixture.produce(Batches.plain(5, 20));
    CompletableFuture<DeleteRecordsResult> deletion = delete(11);
    assertThat(code(deletion)).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(deletion.join().getError().getText()).contains("11").contains("10");

    fixture.raft.quorumContact = false;
    assertThat(code(delete(11))).isEqualTo(ErrorCode.NOT_READY);
    assertThat(code(delete(-1))).isEqualTo(ErrorCode.MALFORMED_REQUEST);
  }

  @Test
  void requiresStartedLeader() {
    fixture.store(10);
    fixture.raft.stepDown(2, 0);
    assertThat(code(delete(5))).isEqualTo(ErrorCode.NOT_LEADER);
  }

  @Test
  void stepDownMakesOutcomeUnknown() {
    fixture.store(10);
    CompletableFuture<DeleteRecordsResult> deletion = delete(5);
    fixture.raft.stepDown(2, 0);
    assertThat(code(deletion)).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    assertThat(fixture.partition.logStartOffset()).isZero();
  }

  @Test
  void stopCompletesDeletionInFlight() {
    fixture.store(10);
    CompletableFuture<DeleteRecordsResult> deletion = delete(5);
    fixture.partition.failed("test");
    assertThat(code(deletion)).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    assertThat(code(delete(5))).isEqualTo(ErrorCode.STORAGE_ERROR);
  }

  @Test
  void reportsSynchronousRejection() {
    fixture.store(10);
    fixture.raft.mode = FakeRaft.Mode.REJECT_NOW;
    assertThat(code(delete(5))).isEqualTo(ErrorCode.NOT_READY);
    fixture.raft.mode = FakeRaft.Mode.ACCEPT;
    CompletableFuture<DeleteRecordsResult> again = delete(5);
    fixture.raft.commitAll();
    assertThat(code(again)).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void checkpointContainsLogStartOffset() {
    fixture.store(10);
    delete(4);
    fixture.raft.commitAll();
    Partition restored = fixture.newPartition();
    restored.restore(fixture.partition.checkpoint(), 3, 1);
    assertThat(restored.logStartOffset()).isEqualTo(4);
    assertThat(restored.highWatermark()).isEqualTo(10);
  }

  @Test
  void anIdleTopicIsEmptiedInLogTime() throws Exception {
    fixture.store(10);
    RetentionPolicy retention = new RetentionPolicy(10_000, 0, 0);
    fixture.clock.millis += 10_999;
    fixture.partition.maintenance().applyRetention(retention);
    assertThat(fixture.raft.inFlight()).isZero();

    fixture.clock.millis += 1;
    fixture.partition.maintenance().applyRetention(retention);
    fixture.partition.maintenance().applyRetention(retention);
    assertThat(fixture.raft.inFlight()).as("one move at a time").isEqualTo(2);
    fixture.raft.commitAll();
    assertThat(controls())
        .containsExactly(ControlType.TIME, ControlType.TIME, ControlType.LOG_START);
    assertThat(fixture.partition.logStartOffset()).isEqualTo(10);

    fixture.clock.millis += 100_000;
    fixture.partition.maintenance().applyRetention(retention);
    assertThat(fixture.raft.inFlight()).as("an empty topic needs nothing").isZero();
  }

  @Test
  void retriesFailedRetention() throws Exception {
    fixture.store(10);
    fixture.clock.millis += 60_000;
    RetentionPolicy retention = new RetentionPolicy(10_000, 0, 0);
    fixture.partition.maintenance().applyRetention(retention);
    fixture.raft.failInFlight(1, false);
    fixture.raft.commitAll();
    assertThat(fixture.partition.logStartOffset()).isZero();
    // Log time has advanced, and this log does not roll segments by age.
    fixture.clock.millis += 11_000;
    fixture.partition.maintenance().applyRetention(retention);
    fixture.raft.commitAll();
    assertThat(fixture.partition.logStartOffset()).isEqualTo(10);
  }

  @Test
  void followerDoesNotApplyRetention() throws Exception {
    fixture.store(10);
    fixture.raft.stepDown(2, 0);
    fixture.clock.millis += 60_000;
    fixture.partition.maintenance().applyRetention(new RetentionPolicy(10_000, 0, 0));
    assertThat(fixture.raft.inFlight()).isZero();
  }

  @Test
  void aClockThatWentBackKeepsRecordsLonger() throws Exception {
    fixture.clock.millis += 100_000;
    fixture.store(10);
    fixture.clock.millis += -90_000;
    fixture.partition.maintenance().applyRetention(new RetentionPolicy(1000, 0, 0));
    assertThat(fixture.raft.inFlight()).isZero();
  }

  @Test
  void clockJumpDoesNotExpireRecords() throws Exception {
    fixture.store(10);
    RetentionPolicy retention = new RetentionPolicy(100_000, 0, 0);
    fixture.clock.step(Duration.ofDays(365).toMillis());
    fixture.partition.maintenance().applyRetention(retention);
    assertThat(fixture.raft.inFlight()).isZero();

    fixture.store(5);
    fixture.clock.millis += 99_999;
    fixture.partition.maintenance().applyRetention(retention);
    assertThat(fixture.raft.inFlight()).isZero();
    fixture.clock.millis += 1001;
    fixture.partition.maintenance().applyRetention(retention);
    fixture.raft.commitAll();
    assertThat(fixture.partition.logStartOffset()).isEqualTo(15);
  }

  @Test
  void leaderWithoutQuorumContactDeletesNothing() throws Exception {
    fixture.store(10);
    fixture.clock.millis += 60_000;
    fixture.raft.quorumContact = false;
    fixture.partition.maintenance().applyRetention(new RetentionPolicy(10_000, 0, 0));
    assertThat(fixture.raft.inFlight()).isZero();
  }

  @Test
  void deletesOldestSegmentsAboveSizeLimit() throws Exception {
    for (int i = 0; i < 40; i++) {
      fixture.store(1, 200_000);
    }
    List<SegmentStats> segments = fixture.log.prefix().segments();
    assertThat(segments).hasSizeGreaterThan(5);
    long limit = 6_000_000; // Its last fifth has room for a segment.
    fixture.partition.maintenance().applyRetention(new RetentionPolicy(0, limit, 0));
    fixture.raft.commitAll();

    long start = fixture.partition.logStartOffset();
    assertThat(segments).extracting(SegmentStats::baseOffset).contains(start);
    long left =
        segments.stream().filter(s -> s.baseOffset() >= start).mapToLong(SegmentStats::bytes).sum();
    assertThat(left).isBetween(limit * 4 / 5, limit * 81 / 100 + (1 << 20));
  }

  @Test
  void sizeLimitAppliesWithinALargeSegmentAndMakesRoom() throws Exception {
    for (int i = 0; i < 90; i++) {
      fixture.store(1, 10_000);
    }
    assertThat(fixture.log.segmentCount()).isOne();
    fixture.partition.setMaxBytes(200_000);
    RetentionPolicy retention = new RetentionPolicy(0, 100_000, 0);

    fixture.partition.maintenance().applyRetention(retention);
    fixture.raft.commitAll();
    fixture.partition.maintenance().applyRetention(retention);

    assertThat(fixture.raft.inFlight()).as("it has settled").isZero();
    assertThat(fixture.partition.logStartOffset()).as("81 kB remain").isEqualTo(81);
    assertThat(fixture.store(1, 10_000)).isEqualTo(90);
  }

  @Test
  void timeLimitAppliesWithinALongSegment() throws Exception {
    for (int second = 0; second < 200; second++) {
      fixture.store(1);
      fixture.clock.millis += 1000;
    }
    RetentionPolicy retention = new RetentionPolicy(80_000, 0, 0);

    fixture.partition.maintenance().applyRetention(retention);
    fixture.raft.commitAll();
    assertThat(fixture.partition.logStartOffset()).isEqualTo(120);

    fixture.clock.millis += 8_000;
    fixture.partition.maintenance().applyRetention(retention);
    assertThat(fixture.raft.inFlight()).as("within a tenth of the limit").isZero();
    fixture.clock.millis += 1_000;
    fixture.partition.maintenance().applyRetention(retention);
    fixture.raft.commitAll();
    assertThat(fixture.partition.logStartOffset()).isEqualTo(129);
  }
}
