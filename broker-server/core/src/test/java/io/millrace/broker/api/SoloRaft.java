package io.millrace.broker.api;

import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.ReplicaStateMachine;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** A fake single-replica Raft group that writes and applies proposals on its own thread. */
public final class SoloRaft implements RaftGroup, AutoCloseable {

  private static final long TERM = 7;

  private final PartitionLog log;
  private final ExecutorService fsm = Executors.newSingleThreadExecutor();
  private ReplicaStateMachine machine;
  private volatile boolean leading;
  private boolean held;
  private long applied;

  public SoloRaft(PartitionLog log) {
    this.log = log;
  }

  public void lead(ReplicaStateMachine stateMachine) throws Exception {
    machine = stateMachine;
    leading = true;
    fsm.submit(() -> machine.leaderStarted(TERM)).get();
  }

  /** Commits nothing until {@link #release}. */
  synchronized void hold() {
    held = true;
  }

  synchronized void release() {
    held = false;
    notifyAll();
  }

  private synchronized void awaitRelease() {
    try {
      while (held) {
        wait();
      }
    } catch (InterruptedException stopped) {
      Thread.currentThread().interrupt();
    }
  }

  @Override
  public void propose(ByteBuffer batch, long expectedTerm, ProposalCallback callback) {
    if (!leading || expectedTerm != TERM) {
      callback.failed(new ProposalFailure(true, "not leading in term " + expectedTerm));
      return;
    }
    fsm.execute(
        () -> {
          awaitRelease();
          try {
            applied++;
            log.append(List.of(new BatchEntry(applied, TERM, batch.duplicate())));
            machine.logWritten(applied);
            machine.apply(applied, TERM, batch.asReadOnlyBuffer(), callback);
            machine.entriesApplied(applied);
          } catch (IOException failed) {
            throw new UncheckedIOException(failed);
          }
        });
  }

  @Override
  public boolean isLeader() {
    return leading;
  }

  @Override
  public long term() {
    return TERM;
  }

  @Override
  public int leader() {
    return leading ? 1 : 2;
  }

  @Override
  public CompletableFuture<Long> confirmLeadership() {
    return CompletableFuture.completedFuture(hasQuorumContact() ? term() : 0);
  }

  @Override
  public boolean hasQuorumContact() {
    return leading;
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

  @Override
  public void close() throws InterruptedException {
    release();
    fsm.shutdown();
    fsm.awaitTermination(3, TimeUnit.MINUTES);
  }
}
