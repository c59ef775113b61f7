package io.millrace.broker.partition;

import static io.millrace.broker.partition.PartitionFixture.code;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.StringValue;
import com.google.protobuf.UnknownFieldSet;
import io.millrace.broker.common.Failure;
import io.millrace.broker.partition.append.AppendOptions;
import io.millrace.broker.partition.append.AppendResult;
import io.millrace.broker.partition.message.LogStartEntry;
import io.millrace.broker.partition.message.PartitionImage;
import io.millrace.broker.partition.state.Barriers;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.UnknownControlEntryException;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PartitionTest {

  @TempDir private Path directory;

  private PartitionFixture fixture;

  @BeforeEach
  void open() {
    fixture = new PartitionFixture(directory);
  }

  @AfterEach
  void close() {
    fixture.close();
    assertThat(fixture.faults).isEmpty();
    assertThat(fixture.budget.used()).isZero();
  }

  private static ByteBuffer noOp() {
    return ControlBatch.encode(ControlType.NO_OP.code(), new byte[0]);
  }

  @Test
  void offsetsAreDenseAndControlEntriesTakeNone() {
    fixture.raft.lead(1);
    assertThat(fixture.store(3)).isZero();
    fixture.raft.commitForeign(noOp(), ControlBatch.encode(ControlType.CONF.code(), new byte[4]));
    assertThat(fixture.store(2)).isEqualTo(3);
    assertThat(fixture.store(1)).isEqualTo(5);
    assertThat(fixture.partition.highWatermark()).isEqualTo(6);
    assertThat(fixture.log.logEndOffset()).isEqualTo(6);
    assertThat(fixture.partition.readableEnd()).isEqualTo(6);
  }

  @Test
  void ignoresBaseOffsetInProposedBatch() {
    fixture.raft.lead(1);
    ByteBuffer batch = Batches.plain(2, 10);
    BatchHeader.patch(batch, 12345, 99);
    CompletableFuture<AppendResult> result = fixture.produce(batch);
    fixture.raft.commitAll();
    assertThat(result.join().baseOffset()).isZero();
    assertThat(result.join().term()).isEqualTo(1);
  }

  @Test
  void highWatermarkAdvancesBeforeAck() {
    fixture.raft.lead(1);
    CompletableFuture<Long> endAtAck = new CompletableFuture<>();
    fixture
        .produce(Batches.plain(4, 10))
        .thenRun(() -> endAtAck.complete(fixture.partition.highWatermark()));
    fixture.raft.commitAll();
    assertThat(endAtAck).isCompletedWithValue(4L);
  }

  @Test
  void theReadableEndWaitsForTheLocalWrite() {
    fixture.raft.lead(1);
    fixture.raft.writeBeforeApply = false;
    fixture.store(4);
    assertThat(fixture.partition.highWatermark()).isEqualTo(4);
    assertThat(fixture.partition.readableEnd()).isZero();
    fixture.raft.writeLog();
    assertThat(fixture.partition.readableEnd()).isEqualTo(4);
  }

  @Test
  void offsetMismatchWithLogIsFatal() {
    fixture.raft.lead(1);
    fixture.store(4);
    Partition other = fixture.newPartition();
    other.restore(other.checkpoint(), 0, 1);
    assertThatThrownBy(() -> other.entriesApplied(fixture.log.lastIndex()))
        .isInstanceOf(IllegalStateException.class)
        .hasMessageContaining("state machine is at offset 0")
        .hasMessageContaining("the log ends at 4");
    assertThat(fixture.faults).hasSize(1);
    fixture.faults.clear();
  }

  /** A slow disk may still hold entries of an older term at the applied indexes. */
  @Test
  void skipsOffsetCheckForStaleLogEntries() {
    fixture.raft.lead(1);
    fixture.store(4);
    Partition other = fixture.newPartition();
    other.restore(other.checkpoint(), 0, 2);
    other.entriesApplied(fixture.log.lastIndex());
  }

  @Test
  void anUnknownControlEntryStopsTheReplicaAndChangesNothing() {
    fixture.raft.lead(1);
    fixture.store(2);
    ByteString before = fixture.partition.checkpoint();
    for (short type : new short[] {1010, 1001, 1019, 1025, 999}) {
      ByteBuffer entry = ControlBatch.encode(type, new byte[0]);
      assertThatThrownBy(() -> fixture.partition.apply(9, 1, entry, null))
          .isInstanceOf(UnknownControlEntryException.class)
          .hasMessageContaining("upgrade this broker");
    }
    ByteBuffer garbage = ControlBatch.encode(ControlType.TIME.code(), new byte[] {-1, -1});
    assertThatThrownBy(() -> fixture.partition.apply(9, 1, garbage, null))
        .isInstanceOf(UnknownControlEntryException.class);
    assertThat(fixture.partition.checkpoint()).isEqualTo(before);
  }

  @Test
  void ignoresProposalOfAnotherStateMachine() {
    ProposalCallback foreign =
        failure -> {
          throw new AssertionError("not ours");
        };
    fixture.partition.apply(1, 1, Batches.plain(1, 1), foreign);
    fixture.partition.apply(2, 1, noOp(), foreign);
    assertThat(fixture.partition.highWatermark()).isEqualTo(1);
  }

  @Test
  void logStartOffsetNeverDecreases() {
    fixture.raft.lead(1);
    fixture.store(10);
    fixture.raft.commitForeign(logStartOffset(4));
    assertThat(fixture.partition.logStartOffset()).isEqualTo(4);
    fixture.raft.commitForeign(logStartOffset(2));
    assertThat(fixture.partition.logStartOffset()).isEqualTo(4);
    assertThat(fixture.partition.offsets().earliest().offset()).isEqualTo(4);
    assertThatThrownBy(() -> fixture.partition.apply(9, 1, logStartOffset(11), null))
        .hasMessageContaining("exceed the high watermark 10");
  }

  private static ByteBuffer logStartOffset(long offset) {
    return ControlBatch.encode(
        ControlType.LOG_START, LogStartEntry.newBuilder().setLogStartOffset(offset).build());
  }

  @Test
  void stateFromImageAndTailEqualsStateFromTheWholeLog() {
    fixture.raft.lead(1);
    ByteString image = null;
    for (int i = 0; i < 12; i++) {
      fixture.produce(new BatchId(i % 3, (short) 0, i / 3 * 2, i / 3 * 2 + 1));
      fixture.clock.millis += 700;
      fixture.raft.commitAll();
      if (i == 5) {
        image = fixture.partition.checkpoint();
      }
    }
    int imageIndex = indexOfImage(image);
    Partition replayed = fixture.newPartition();
    Partition restored = fixture.newPartition();
    restored.restore(image, imageIndex, 1);
    for (FakeRaft.Entry entry : fixture.raft.committed()) {
      replayed.apply(entry.index(), entry.term(), entry.batch().duplicate(), null);
      if (entry.index() > imageIndex) {
        restored.apply(entry.index(), entry.term(), entry.batch().duplicate(), null);
      }
    }
    restored.entriesApplied(fixture.log.lastIndex());
    assertThat(replayed.checkpoint()).isEqualTo(fixture.partition.checkpoint());
    assertThat(restored.checkpoint()).isEqualTo(fixture.partition.checkpoint());
    assertThat(restored.highWatermark()).isEqualTo(24);
  }

  private int indexOfImage(ByteString image) {
    Partition probe = fixture.newPartition();
    for (FakeRaft.Entry entry : fixture.raft.committed()) {
      probe.apply(entry.index(), entry.term(), entry.batch().duplicate(), null);
      if (probe.checkpoint().equals(image)) {
        return (int) entry.index();
      }
    }
    throw new AssertionError("no prefix of the log has this image");
  }

  @Test
  void restoreKeepsProducersAndLogTime() {
    fixture.raft.lead(1);
    BatchId id = new BatchId(5, (short) 0, 0, 1);
    fixture.produce(id);
    fixture.raft.commitAll();
    Partition restored = fixture.newPartition();
    restored.restore(fixture.partition.checkpoint(), fixture.raft.committed().size(), 1);
    fixture.raft.attach(restored);
    fixture.raft.lead(2);
    CompletableFuture<AppendResult> retry = new CompletableFuture<>();
    ByteBuffer batch = Batches.of(id, 20);
    restored.append(batch, AppendOptions.NONE, retry::complete);
    assertThat(retry.join().duplicate()).isTrue();
    ByteBuffer next = Batches.of(new BatchId(5, (short) 0, 2, 2), 20);
    restored.append(next, AppendOptions.NONE, r -> {});
    assertThat(fixture.raft.inFlight()).as("no TIME entry is due").isEqualTo(1);
    fixture.raft.commitAll();
    assertThat(restored.highWatermark()).isEqualTo(3);
  }

  @Test
  void committedBarrierRejectsOldRoutingButAcknowledgesDuplicates() {
    fixture.raft.lead(1);
    appendRouted(fixture.partition, 0, 6);
    fixture.partition.maintenance().appendBarrier(9);
    assertThat(appendRouted(fixture.partition, 1, 6).getNow(null).status().code())
        .as("the barrier may still be lost")
        .isEqualTo(ErrorCode.NOT_READY);
    fixture.raft.commitAll();

    Partition restored = fixture.newPartition();
    restored.restore(fixture.partition.checkpoint(), fixture.raft.committed().size(), 1);
    fixture.raft.attach(restored);
    fixture.raft.lead(2);
    assertThat(appendRouted(restored, 0, 6).getNow(null).duplicate()).isTrue();
    assertThat(appendRouted(restored, 1, 6).getNow(null).status().code())
        .isEqualTo(ErrorCode.STALE_PARTITION_COUNT);
    appendRouted(restored, 1, 9);
    appendRouted(restored, 2, 0);
    restored.maintenance().appendBarrier(9);
    fixture.raft.commitAll();
    assertThat(restored.highWatermark()).isEqualTo(3);
    assertThat(restored.barrierGates().barriers()).isEqualTo(Barriers.NONE.with(9, 1));
  }

  private static CompletableFuture<AppendResult> appendRouted(
      Partition partition, int sequence, int partitionCount) {
    CompletableFuture<AppendResult> result = new CompletableFuture<>();
    ByteBuffer batch = Batches.of(new BatchId(5, (short) 0, sequence, sequence), 20);
    partition.append(batch, new AppendOptions(0, false, null, partitionCount), result::complete);
    return result;
  }

  @Test
  void restoreRequiresEmptyReplicaAndKnownVersion() {
    fixture.raft.lead(1);
    fixture.store(1);
    ByteString image = fixture.partition.checkpoint();
    assertThatThrownBy(() -> fixture.partition.restore(image, 2, 1))
        .isInstanceOf(IllegalStateException.class);
    ByteString newer = PartitionImage.newBuilder().setVersion(5).build().toByteString();
    assertThatThrownBy(() -> fixture.newPartition().restore(newer, 2, 1))
        .hasMessageContaining("version 5");
    assertThatThrownBy(
            () -> fixture.newPartition().restore(ByteString.copyFromUtf8("garbage"), 2, 1))
        .isInstanceOf(IllegalStateException.class);
  }

  @Test
  void latestOffsetDoesNotWaitForLocalWrite() {
    fixture.raft.lead(3);
    fixture.raft.writeBeforeApply = false;
    fixture.store(4);
    assertThat(fixture.partition.offsets().latest().join().offset()).isEqualTo(4);
    assertThat(fixture.partition.leaderTerm()).isEqualTo(3);
    assertThat(fixture.partition.offsets().earliest().offset()).isZero();
    fixture.raft.writeLog();
  }

  @Test
  void latestOffsetRequiresConfirmedLeader() {
    fixture.raft.lead(1);
    fixture.store(4);
    fixture.raft.quorumContact = false;
    assertThat(code(fixture.partition.offsets().latest().join())).isEqualTo(ErrorCode.NOT_READY);
    assertThat(code(fixture.partition.offsets().atTimestamp(Long.MAX_VALUE, false).join()))
        .isEqualTo(ErrorCode.NOT_READY);
    assertThat(fixture.partition.offsets().earliest().offset()).isZero();
    fixture.raft.quorumContact = true;
    fixture.raft.stepDown(2, 0);
    assertThat(code(fixture.partition.offsets().latest().join())).isEqualTo(ErrorCode.NOT_LEADER);
    assertThat(code(fixture.partition.offsets().earliest())).isEqualTo(ErrorCode.NOT_LEADER);
    fixture.raft.elect(5);
    assertThat(code(fixture.partition.offsets().latest().join())).isEqualTo(ErrorCode.NOT_READY);
    fixture.raft.lead(5);
    assertThat(fixture.partition.offsets().latest().join().offset()).isEqualTo(4);
  }

  @Test
  void latestOffsetWaitsForARoundAlthoughAMajorityAppearsToBeUp() {
    fixture.raft.lead(1);
    fixture.store(4);
    fixture.raft.round = new CompletableFuture<>();
    var latest = fixture.partition.offsets().latest();
    var endOfTerm = fixture.partition.offsets().endOfTerm(1);
    assertThat(latest).isNotDone();
    fixture.raft.round.complete(0L);
    assertThat(code(latest.join())).isEqualTo(ErrorCode.NOT_READY);
    assertThat(code(endOfTerm.join())).isEqualTo(ErrorCode.NOT_READY);
  }

  @Test
  void lookupByTimeDoesNotSkipRecordsThatArriveDuringTheRound() {
    fixture.raft.lead(1);
    fixture.store(4);
    fixture.raft.round = new CompletableFuture<>();
    var found = fixture.partition.offsets().atTimestamp(Long.MAX_VALUE, false);
    fixture.store(2);
    fixture.raft.round.complete(1L);
    assertThat(found.join().offset()).isEqualTo(4);
  }

  /** Otherwise a fetch would wait on the old leader for as long as its disk hangs. */
  @Test
  void rejectsReadsBeforeStateMachineLearnsOfStepDown() {
    fixture.raft.lead(1);
    fixture.store(4);
    fixture.raft.deposed(2);
    assertThat(fixture.check(4, 1).status()).isInstanceOf(Failure.class);
    assertThat(code(fixture.partition.offsets().earliest())).isEqualTo(ErrorCode.NOT_LEADER);
  }

  @Test
  void extensionStateGoesFromItsEntriesThroughItsFieldOfTheCheckpoint() throws Exception {
    fixture.raft.lead(1);
    var entry = StringValue.of("state");
    fixture.raft.commitForeign(ControlBatch.encode(ControlType.TRANSACTION, entry));
    ByteString image = fixture.partition.checkpoint();
    assertThat(UnknownFieldSet.parseFrom(image).getField(17).getLengthDelimitedList())
        .containsExactly(entry.toByteString());

    // The queue module is missing here, which matters only if its field has state.
    Partition restored = fixture.newPartition();
    restored.restore(image, 1, 1);
    assertThat(restored.extension(ControlType.TRANSACTION).checkpoint())
        .isEqualTo(entry.toByteString());

    var leases = UnknownFieldSet.Field.newBuilder().addLengthDelimited(entry.toByteString());
    ByteString queues =
        UnknownFieldSet.newBuilder().addField(15, leases.build()).build().toByteString();
    assertThatThrownBy(() -> fixture.newPartition().restore(image.concat(queues), 1, 1))
        .hasMessageContaining("a module that is missing");
  }

  @Test
  void anOffsetIsFoundByTime() {
    fixture.raft.lead(1);
    fixture.store(4);
    assertThat(fixture.partition.offsets().atTimestamp(Batches.TIMESTAMP, false).join().offset())
        .isZero();
    assertThat(
            fixture
                .partition
                .offsets()
                .atTimestamp(Batches.TIMESTAMP, false)
                .join()
                .timestampMillis())
        .isEqualTo(Batches.TIMESTAMP);
    assertThat(
            fixture.partition.offsets().atTimestamp(Batches.TIMESTAMP + 1, false).join().offset())
        .isEqualTo(4);
    assertThat(
            fixture
                .partition
                .offsets()
                .atTimestamp(Batches.TIMESTAMP + 1, false)
                .join()
                .timestampMillis())
        .isEqualTo(-1);
  }

  @Test
  void failedReplicaReportsStorageError() {
    fixture.raft.lead(1);
    CompletableFuture<AppendResult> inFlight = fixture.produce(Batches.plain(1, 1));
    fixture.partition.failed("disk is gone");
    assertThat(inFlight.join().status().code()).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    AppendResult rejected = fixture.produce(Batches.plain(1, 1)).join();
    assertThat(rejected.status().code()).isEqualTo(ErrorCode.STORAGE_ERROR);
    assertThat(rejected.status().toInfo().getText()).contains("disk is gone");
    assertThat(code(fixture.partition.offsets().earliest())).isEqualTo(ErrorCode.STORAGE_ERROR);
  }
}
