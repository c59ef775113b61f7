package io.millrace.broker.partition.append;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Failure;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.Batches;
import io.millrace.broker.partition.CountingMachine;
import io.millrace.broker.partition.FakeRaft;
import io.millrace.broker.partition.TestClock;
import io.millrace.broker.partition.TestEnvironments;
import io.millrace.broker.partition.common.NoExtension;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.ConsumerGroupTable;
import io.millrace.broker.partition.state.PartitionState;
import io.millrace.broker.partition.state.ProducerMemory;
import io.millrace.broker.partition.state.ProducerOwners;
import io.millrace.broker.partition.state.ProducerTable;
import io.millrace.broker.partition.state.Sequences;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/** A sequencer over a {@link FakeRaft}, without a log. */
public final class SequencerFixture {

  static final PartitionId ID = new PartitionId(new UUID(1, 2), 3, "orders");

  static final PartitionSettings SETTINGS =
      new PartitionSettings(1024 * 1024, 4096, 16, 3_600_000, 0);

  final TestClock clock = new TestClock();
  public final FakeRaft raft = new FakeRaft();
  final ByteBudget budget;
  final Quota producerMemory;
  final PartitionMetrics metrics = new PartitionMetrics(new SimpleMeterRegistry());
  final List<String> faults = new ArrayList<>();
  public final PartitionState<Proposal.OfRecords> state;
  volatile long heldBytes;

  final Sequencer sequencer;

  public SequencerFixture() {
    this(SETTINGS, 1_000_000);
  }

  SequencerFixture(PartitionSettings settings, long budgetBytes) {
    this(settings, budgetBytes, 1000);
  }

  SequencerFixture(PartitionSettings settings, long budgetBytes, int maxProducers) {
    producerMemory = new Quota(Limit.PRODUCER_MEMORY, maxProducers * ProducerTable.PRODUCER_BYTES);
    budget = new ByteBudget(budgetBytes);
    state =
        new PartitionState<>(
            new ProducerTable<>(
                new ProducerMemory(producerMemory, ProducerOwners.TOPICS, Quota.ANONYMOUS)),
            new ConsumerGroupTable(new Quota(Limit.OFFSET_MEMORY, 1 << 30)));
    sequencer =
        new Sequencer(
            ID,
            settings,
            TestEnvironments.of(clock.cluster, budget, metrics, faults::add),
            raft,
            new AppendRules(
                ID,
                clock.cluster,
                settings.maxRecordBytes(),
                state::barriers,
                new NoExtension(() -> {})),
            state.producers(),
            () -> heldBytes);
    raft.attach(new CountingMachine(state, sequencer));
  }

  public static BatchId batch(long producer, int firstSequence, int records) {
    return new BatchId(
        producer, (short) 0, firstSequence, Sequences.plus(firstSequence, records - 1));
  }

  public CompletableFuture<AppendResult> send(ByteBuffer batch) {
    return send(batch, 0, false);
  }

  CompletableFuture<AppendResult> send(ByteBuffer batch, long expectedTerm, boolean resume) {
    CompletableFuture<AppendResult> result = new CompletableFuture<>();
    sequencer.append(
        batch,
        new AppendOptions(expectedTerm, resume, null, 0),
        r -> {
          if (!result.complete(r)) {
            throw new AssertionError("completed twice: " + r);
          }
        });
    return result;
  }

  public CompletableFuture<AppendResult> send(BatchId id) {
    return send(Batches.of(id, 10));
  }

  CompletableFuture<AppendResult> resume(BatchId id) {
    ByteBuffer batch = Batches.of(id, 10);
    return send(batch, 0, true);
  }

  public static ErrorCode code(CompletableFuture<AppendResult> result) {
    if (!result.isDone()) {
      throw new AssertionError("not completed yet");
    }
    AppendResult done = result.join();
    return done.status() instanceof Failure ? done.status().code() : ErrorCode.NONE;
  }

  /** Identities of the record batches in the log, in order. */
  List<BatchId> stored() {
    List<BatchId> ids = new ArrayList<>();
    for (FakeRaft.Entry entry : raft.committed()) {
      if (!BatchHeader.isControl(entry.batch(), 0)) {
        ids.add(BatchId.of(entry.batch(), 0));
      }
    }
    return ids;
  }

  List<ControlType> storedControl() throws Exception {
    List<ControlType> types = new ArrayList<>();
    for (FakeRaft.Entry entry : raft.committed()) {
      if (BatchHeader.isControl(entry.batch(), 0)) {
        types.add(ControlBatch.decode(entry.batch().duplicate()).type());
      }
    }
    return types;
  }
}
