package io.millrace.transaction;

import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.limit.Quota;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.transaction.message.TransactionState;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Function;

/**
 * The real coordinator on a simulated metadata log. After an election, the old coordinator keeps
 * running on its stale registry and keeps receiving requests, as a paused or isolated leader does.
 */
final class SimulatedCoordinator {

  private static final long TICK_MILLIS = 1000;

  private record Proposal(TransactionState state, CompletableFuture<Long> index) {}

  private final Schedule schedule;
  private final List<SimulatedPartition> partitions;
  private final Queue<Proposal> uncommitted = new ArrayDeque<>();
  private Term current;
  private Term deposed;
  private long lastIndex;
  private long lastProducerId;
  private long lastConnection;

  SimulatedCoordinator(Schedule schedule, List<SimulatedPartition> partitions) {
    this.schedule = schedule;
    this.partitions = partitions;
    current = new Term(null);
    deposed = current;
  }

  long newConnection() {
    return ++lastConnection;
  }

  TransactionRegistry registry() {
    return current.registry;
  }

  long memoryBytes() {
    return current.memory.total().used();
  }

  /** Handles a request that has arrived. */
  CompletableFuture<TransactionState> handle(
      Function<TransactionCoordinator, CompletableFuture<TransactionState>> request) {
    return request.apply((schedule.fault() ? deposed : current).coordinator);
  }

  /** Elects a new leader, which commits some of the old one's entries and overwrites the rest. */
  void crash() {
    schedule.log("the coordinator changes");
    Term next = new Term(current.registry);
    for (int kept = schedule.random.nextInt(uncommitted.size() + 1); kept > 0; kept--) {
      Proposal proposal = uncommitted.remove();
      next.registry.apply(++lastIndex, proposal.state.toByteString());
      schedule.after(schedule.latency(), () -> proposal.index.complete(0L));
    }
    uncommitted.forEach(lost -> schedule.after(schedule.latency(), () -> lost.index.complete(0L)));
    uncommitted.clear();
    deposed.close();
    deposed = current;
    current = next;
  }

  private void commitOne() {
    Proposal proposal = uncommitted.poll();
    if (proposal != null) {
      TransactionState state = proposal.state;
      long index = ++lastIndex;
      boolean applied = current.registry.apply(index, state.toByteString());
      schedule.log(
          "metadata %s: %s is %s at epoch %s%s",
          index,
          state.getId(),
          state.getPhase(),
          state.getProducer().getEpoch(),
          applied ? "" : " (rejected)");
      schedule.after(schedule.latency(), () -> proposal.index.complete(applied ? index : 0));
    }
  }

  /** Stops a deposed coordinator, so that its retries end. */
  void stopDeposed() {
    if (deposed != current) {
      deposed.close();
    }
  }

  private final class Term implements TransactionCoordinator.Environment {
    final Quota memory = new Quota(TransactionExtension.ID_MEMORY, 1 << 20);
    final TransactionRegistry registry = new TransactionRegistry(memory);
    final TransactionCoordinator coordinator =
        new TransactionCoordinator(registry, memory, this, lastConnection);

    /** Makes some coordinators abort early or late. */
    private final long clockSkewMillis = schedule.random.nextLong(-3000, 3000);

    private boolean closed;

    Term(TransactionRegistry predecessor) {
      if (predecessor != null) {
        registry.restore(lastIndex, predecessor.checkpoint());
      }
      schedule.after(0, this::tick);
    }

    private void tick() {
      if (!closed) {
        coordinator.tick();
        schedule.after(TICK_MILLIS, this::tick);
      }
    }

    void close() {
      if (this != current) {
        closed = true;
        coordinator.close();
      }
    }

    @Override
    public long nowMillis() {
      return 1_000_000 + schedule.nowMillis() + clockSkewMillis;
    }

    @Override
    public CompletableFuture<Void> delay(long millis) {
      return schedule.delay(millis);
    }

    @Override
    public CompletableFuture<Long> append(TransactionState state) {
      CompletableFuture<Long> index = new CompletableFuture<>();
      if (this == current) {
        uncommitted.add(new Proposal(state, index));
        schedule.after(schedule.latency(), SimulatedCoordinator.this::commitOne);
      }
      if (this != current || schedule.fault()) {
        // Raft can report a failure for an entry that commits later.
        schedule.after(1, () -> index.complete(0L));
      }
      return index;
    }

    @Override
    public CompletableFuture<Boolean> confirmLeader() {
      boolean leading = this == current;
      return schedule.delay(schedule.latency()).thenApply(elapsed -> leading);
    }

    @Override
    public CompletableFuture<Long> allocateProducerId() {
      return this == current
          ? schedule.delay(schedule.latency()).thenApply(elapsed -> ++lastProducerId)
          : CompletableFuture.failedFuture(new MillraceException(ErrorCode.NOT_READY, "deposed"));
    }

    @Override
    public void send(
        TransactionMarker marker,
        Collection<PartitionKey> targets,
        BiConsumer<PartitionKey, Boolean> done) {
      for (PartitionKey target : targets) {
        schedule.watch(
            schedule
                .call(() -> partitions.get(target.partition()).end(marker))
                .handle((applied, failure) -> failure == null)
                .thenAccept(applied -> done.accept(target, applied)));
      }
    }

    @Override
    public void decided(TransactionState state) {}
  }
}
