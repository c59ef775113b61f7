package io.millrace.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.backup.message.CapturedReplica;
import io.millrace.backup.message.CarriedIds;
import io.millrace.backup.message.RestorePlan;
import io.millrace.backup.message.RestoreProgress;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.partition.message.GroupImage;
import io.millrace.broker.partition.message.PartitionImage;
import io.millrace.broker.partition.message.TimeEntry;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.Decision;
import io.millrace.broker.partition.state.ProducerMemory;
import io.millrace.broker.partition.state.ProducerOwners;
import io.millrace.broker.partition.state.ProducerTable;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.common.Compression;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.RestoreRequest;
import io.millrace.protocol.message.RestoreRequest.Step;
import io.millrace.queue.QueueExtension;
import io.millrace.queue.message.QueueImage;
import io.millrace.queue.message.QueuesImage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class UploadedReplicaTest {

  private final Disk disk = new LocalDisk();
  private final CapturedReplica.Builder original = CapturedReplica.newBuilder().setLeaderTerm(4);
  private final PartitionImage.Builder state =
      original.getStateBuilder().setVersion(4).setLogStartOffset(50).setNextOffset(50);
  private final RestorePlan plan =
      RestorePlan.newBuilder()
          .setId(900)
          .setTimeShiftMillis(7)
          .setMinTerm(70_000)
          .putCarriedIds("queue", CarriedIds.newBuilder().addIds(11).addIds(12).build())
          .build();
  private final RestoredPartition conversion =
      new RestoredPartition(plan, Map.of("queue", new QueueExtension().restorer().orElseThrow()));
  private Path directory;
  private UploadedReplica upload;

  @BeforeEach
  void open(@TempDir Path root) throws IOException {
    directory = root.resolve("replica");
    upload =
        new UploadedReplica(
            disk, directory, new LogIdentity("c", new UUID(1, 1), 0), List.of(1, 5, 6), conversion);
    send(Step.OPEN, 50, ByteBuffer.allocate(0));
  }

  @AfterEach
  void close() throws IOException {
    upload.close();
  }

  @Test
  void checkpointHasTheIdsAndTimesOfTheNewCluster() throws IOException {
    state.setLogTimeMillis(100).addProducersBuilder().setProducerId(1);
    state.addGroupsBuilder().setCommitted(true).setOffset(50).setHeld(true).setFenceEpoch(800);
    var queues = QueuesImage.newBuilder().setMetadataIndex(800);
    queues
        .addQueuesBuilder()
        .setId(12)
        .addDeliveriesBuilder()
        .getDeliveryBuilder()
        .setUntilMillis(200);
    state.setQueues(queues.build().toByteString());

    complete();

    Checkpoint checkpoint = CheckpointStore.open(disk, directory).checkpoints().get(0);
    assertThat(checkpoint.getConfigurations(0).getConfiguration().getPeersList())
        .contains(new RaftMember(6, 0).toString());
    assertThat(checkpoint.getTerm()).isEqualTo(70_000);
    PartitionImage restored = PartitionImage.parseFrom(checkpoint.getState());
    assertThat(restored.getLogTimeMillis()).isEqualTo(107);
    assertThat(restored.getProducers(0).getEpoch()).isEqualTo(BatchId.RESTORED_EPOCH);
    assertThat(restored.getGroupsList())
        .containsExactly(GroupImage.newBuilder().setCommitted(true).setOffset(50).build());
    QueueImage queue = QueuesImage.parseFrom(restored.getQueues()).getQueues(0);
    assertThat(queue.getId()).isEqualTo(899);
    assertThat(queue.getDeliveries(0).getDelivery().getUntilMillis()).isEqualTo(207);
    assertThat(ControlBatch.logTimeOf(conversion.entry(timeEntry(50)))).isEqualTo(107);
  }

  @Test
  void producerIsKnownOnlyByTheContentOfItsRestoredBatches() throws IOException {
    send(Step.WRITE_ENTRIES, 2, batch("saved", 0));
    state
        .setNextOffset(51)
        .addProducersBuilder()
        .setProducerId(7)
        .addBatchesBuilder()
        .setBaseOffset(50)
        .setTerm(1);
    send(Step.WRITE_STATE, 0, ByteBuffer.wrap(original.build().toByteArray()));
    send(Step.COMPLETE, 3, ByteBuffer.allocate(0));

    assertThat(decide(batch("saved", 0))).isEqualTo(new Decision.Duplicate<>(50, 1));
    assertThat(decide(batch("other", 0))).isInstanceOf(Decision.Accept.class);
    assertThat(decide(batch("ahead", 9))).asString().contains("UNKNOWN_PRODUCER");
  }

  private Decision<Object> decide(ByteBuffer batch) throws IOException {
    Checkpoint checkpoint = CheckpointStore.open(disk, directory).checkpoints().get(0);
    var table =
        new ProducerTable<>(
            new ProducerMemory(
                new Quota(Limit.PRODUCER_MEMORY, 1 << 20), ProducerOwners.TOPICS, "t"));
    table.restore(PartitionImage.parseFrom(checkpoint.getState()).getProducersList(), 0);
    return table.decide(BatchId.of(batch, 0), batch, false, Long.MAX_VALUE);
  }

  private static ByteBuffer batch(String value, int sequence) {
    var writer = new BatchWriter(Compression.NONE, 1000);
    writer.tryAppend(1, null, value.getBytes(StandardCharsets.UTF_8), List.of());
    ByteBuffer batch = writer.build(7, (short) 0, sequence);
    BatchHeader.patch(batch, 50, 1);
    return batch;
  }

  @Test
  void repeatedEntriesAreStoredOnce() throws IOException {
    send(Step.WRITE_ENTRIES, 2, timeEntry(50));

    assertThat(send(Step.WRITE_ENTRIES, 2, timeEntry(50)).getNextIndex()).isEqualTo(3);
  }

  @Test
  void rejectsACorruptEntry() {
    assertRejected(
        "checksum",
        () -> send(Step.WRITE_ENTRIES, 2, timeEntry(50).put(BatchHeader.SIZE, (byte) 0)));
  }

  @Test
  void rejectsAGap() {
    assertRejected("gap", () -> send(Step.WRITE_ENTRIES, 2, timeEntry(51)));
  }

  @Test
  void rejectsALogThatEndsTooEarly() {
    state.setNextOffset(51);
    assertRejected("different offsets", this::complete);
  }

  @Test
  void rejectsALogThatStartsTooLate() {
    state.setLogStartOffset(49);
    assertRejected("first records are missing", this::complete);
  }

  @Test
  void rejectsTheStateOfANewerVersion() {
    state.setVersion(99);
    assertRejected("version 99", this::complete);
  }

  private void assertRejected(String problem, ThrowingCallable step) {
    assertThatThrownBy(step).isInstanceOf(RejectedException.class).hasMessageContaining(problem);
    assertThat(directory).doesNotExist();
  }

  private static ByteBuffer timeEntry(long offset) {
    ByteBuffer batch =
        ControlBatch.encode(ControlType.TIME, TimeEntry.newBuilder().setLogTimeMillis(100).build());
    BatchHeader.patch(batch, offset, 3);
    return batch;
  }

  private void complete() throws IOException {
    send(Step.WRITE_STATE, 0, ByteBuffer.wrap(original.build().toByteArray()));
    send(Step.COMPLETE, UploadedReplica.FIRST_INDEX, ByteBuffer.allocate(0));
  }

  private RestoreProgress send(Step step, long position, ByteBuffer payload) throws IOException {
    return upload.handle(
        RestoreRequest.newBuilder().setStep(step).setPosition(position).build(), payload);
  }
}
