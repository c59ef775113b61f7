package io.millrace.broker.partition.append;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.partition.Batches;
import io.millrace.broker.partition.CountingMachine;
import io.millrace.broker.partition.TestClock;
import io.millrace.broker.partition.TestEnvironments;
import io.millrace.broker.partition.common.NoExtension;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.ConsumerGroupTable;
import io.millrace.broker.partition.state.PartitionState;
import io.millrace.broker.partition.state.ProducerMemory;
import io.millrace.broker.partition.state.ProducerOwners;
import io.millrace.broker.partition.state.ProducerTable;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.common.ErrorCode;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** Runs many producer threads and one apply thread against a sequencer. */
class SequencerRaceTest {

  private static final int PRODUCERS = 4;
  private static final int BATCHES = 5000;
  private static final int IN_FLIGHT = 5;

  /** Commits each proposal at once on its own thread. */
  private static final class EagerRaft implements RaftGroup {
    private record Proposed(ByteBuffer batch, ProposalCallback callback) {}

    private final LinkedBlockingQueue<Proposed> queue = new LinkedBlockingQueue<>();
    private volatile boolean stopped;

    void run(CountingMachine machine) {
      long index = 0;
      try {
        while (!stopped || !queue.isEmpty()) {
          Proposed next = queue.poll(10, TimeUnit.MILLISECONDS);
          if (next != null) {
            machine.logWritten(++index);
            machine.apply(index, 1, next.batch, next.callback);
            machine.entriesApplied(index);
          }
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }

    @Override
    public void propose(ByteBuffer batch, long expectedTerm, ProposalCallback callback) {
      queue.add(new Proposed(batch, callback));
    }

    @Override
    public boolean isLeader() {
      return true;
    }

    @Override
    public long term() {
      return 1;
    }

    @Override
    public int leader() {
      return 1;
    }

    @Override
    public CompletableFuture<Long> confirmLeadership() {
      return CompletableFuture.completedFuture(hasQuorumContact() ? term() : 0);
    }

    @Override
    public boolean hasQuorumContact() {
      return true;
    }

    @Override
    public List<Integer> memberBrokers() {
      return List.of(1);
    }

    @Override
    public List<Integer> votersLowOnSpace() {
      return List.of();
    }

    @Override
    public void reportCorruption(CorruptLogException corruption) {
      throw new AssertionError(corruption);
    }
  }

  private final EagerRaft raft = new EagerRaft();
  private final ByteBudget budget = new ByteBudget(10_000);
  private final List<String> faults = new ArrayList<>();
  private final PartitionState<Proposal.OfRecords> state =
      new PartitionState<>(
          new ProducerTable<>(
              new ProducerMemory(
                  new Quota(Limit.PRODUCER_MEMORY, 1 << 20), ProducerOwners.TOPICS, "")),
          new ConsumerGroupTable(new Quota(Limit.OFFSET_MEMORY, 1 << 30)));
  private final Sequencer sequencer =
      new Sequencer(
          SequencerFixture.ID,
          new PartitionSettings(1 << 20, 2_000, 16, 1_000_000, 0),
          TestEnvironments.of(
              new TestClock().cluster,
              budget,
              new PartitionMetrics(new SimpleMeterRegistry()),
              faults::add),
          raft,
          new AppendRules(
              SequencerFixture.ID,
              new TestClock().cluster,
              1 << 20,
              state::barriers,
              new NoExtension(() -> {})),
          state.producers(),
          () -> 0);

  /** Sends all batches, retrying in order after a rejection, and returns their offsets. */
  private List<Long> produce(long producer) throws Exception {
    List<Long> offsets = new ArrayList<>();
    List<CompletableFuture<AppendResult>> flying = new ArrayList<>();
    int acknowledged = 0;
    int next = 0;
    while (acknowledged < BATCHES) {
      while (next < BATCHES && next - acknowledged < IN_FLIGHT) {
        flying.add(send(new BatchId(producer, (short) 0, next, next)));
        next++;
      }
      AppendResult result = flying.remove(0).get();
      if (result.status().isOk()) {
        offsets.add(result.baseOffset());
        acknowledged++;
        continue;
      }
      ErrorCode code = result.status().code();
      assertThat(code).isIn(ErrorCode.THROTTLED, ErrorCode.OUT_OF_ORDER_SEQUENCE);
      for (CompletableFuture<AppendResult> other : flying) {
        other.get(); // Batches after a rejected one are rejected too.
      }
      flying.clear();
      next = acknowledged;
      Thread.onSpinWait();
    }
    return offsets;
  }

  private CompletableFuture<AppendResult> send(BatchId id) {
    ByteBuffer batch = Batches.of(id, 100);
    CompletableFuture<AppendResult> result = new CompletableFuture<>();
    sequencer.append(batch, AppendOptions.NONE, result::complete);
    return result;
  }

  @Test
  void everyBatchIsStoredOnceInOrderUnderContentionAndThrottling() throws Exception {
    ExecutorService threads = Executors.newCachedThreadPool();
    try {
      sequencer.leaderStarted(1);
      Future<?> fsm = threads.submit(() -> raft.run(new CountingMachine(state, sequencer)));
      List<Future<List<Long>>> producers = new ArrayList<>();
      for (int i = 0; i < PRODUCERS; i++) {
        int producer = i;
        producers.add(threads.submit(() -> produce(producer)));
      }
      Set<Long> all = new HashSet<>();
      for (Future<List<Long>> producer : producers) {
        List<Long> offsets = producer.get();
        assertThat(offsets).hasSize(BATCHES).isSorted();
        all.addAll(offsets);
      }
      assertThat(all).hasSize(PRODUCERS * BATCHES);
      raft.stopped = true;
      fsm.get();
      assertThat(state.nextOffset()).isEqualTo((long) PRODUCERS * BATCHES);
      assertThat(budget.used()).isZero();
      assertThat(sequencer.inFlightEntries()).isZero();
      assertThat(faults).isEmpty();
    } finally {
      raft.stopped = true;
      threads.shutdown();
      assertThat(threads.awaitTermination(3, TimeUnit.MINUTES)).isTrue();
    }
  }
}
