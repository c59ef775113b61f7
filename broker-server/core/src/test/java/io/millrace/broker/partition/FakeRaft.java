package io.millrace.broker.partition;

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
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * A Raft group whose commits and leadership the test controls. The calling thread acts as the apply
 * thread.
 */
public final class FakeRaft implements RaftGroup {

  final List<CorruptLogException> corruptions = new ArrayList<>();

  /** An entry of the log, committed or not. */
  public record Entry(long index, long term, ByteBuffer batch) {}

  private record Proposed(long term, ByteBuffer batch, ProposalCallback callback) {}

  /** The treatment of new proposals. */
  public enum Mode {
    ACCEPT,
    /** Rejected asynchronously, as JRaft does during a transfer. */
    REJECT_LATER,
    /** Rejected inside the call to propose. */
    REJECT_NOW,
    THROW
  }

  public Mode mode = Mode.ACCEPT;
  public boolean rejectionIsCertain = true;
  public boolean quorumContact = true;

  /** The result of all quorum rounds, or null to let {@link #quorumContact} decide at once. */
  CompletableFuture<Long> round;

  /** Voters whose disks are nearly full. */
  public List<Integer> lowOnSpace = List.of();

  /** The log that committed entries are written to, or null. */
  PartitionLog log;

  /** If false, entries are applied first and written by {@link #writeLog}. */
  public boolean writeBeforeApply = true;

  private final Deque<Proposed> inFlight = new ArrayDeque<>();
  private final List<ProposalCallback> rejected = new ArrayList<>();
  private final List<Entry> committed = new ArrayList<>();
  private final Deque<Entry> unwritten = new ArrayDeque<>();
  private ReplicaStateMachine machine;
  private boolean leader;
  private int leaderId;
  private long term;
  private int proposals;

  public void attach(ReplicaStateMachine stateMachine) {
    machine = stateMachine;
  }

  /** Wins an election without having started yet. */
  public void elect(long newTerm) {
    leader = true;
    leaderId = 1;
    term = newTerm;
  }

  public void lead(long newTerm) {
    elect(newTerm);
    machine.leaderStarted(newTerm);
  }

  /**
   * Loses leadership.
   *
   * @param surviving how many of the entries in flight the next leader commits
   */
  public void stepDown(int nextLeader, int surviving) {
    leader = false;
    leaderId = nextLeader;
    List<Proposed> lost = new ArrayList<>(inFlight);
    inFlight.clear();
    machine.leaderStopped(false);
    lost.forEach(p -> p.callback.failed(new ProposalFailure(false, "leader stepped down")));
    term++;
    lost.subList(0, surviving).forEach(p -> commit(p.batch, p.term, null));
    endRun();
  }

  /** Loses leadership without notifying the state machine, as with a blocked apply thread. */
  void deposed(int nextLeader) {
    leader = false;
    leaderId = nextLeader;
  }

  /** Starts a transfer, during which JRaft rejects proposals. */
  public void beginTransfer() {
    leader = false;
    mode = Mode.REJECT_LATER;
    machine.leaderStopped(true);
  }

  /** Times out the transfer and resumes the same term. */
  public void transferFailed() {
    leader = true;
    mode = Mode.ACCEPT;
    machine.leaderStarted(term);
  }

  @Override
  public void reportCorruption(CorruptLogException corruption) {
    corruptions.add(corruption);
  }

  public boolean transferLeadership(int toBrokerId) {
    beginTransfer();
    return true;
  }

  @Override
  public void propose(ByteBuffer batch, long expectedTerm, ProposalCallback callback) {
    proposals++;
    if (mode == Mode.THROW) {
      throw new IllegalStateException("propose fails");
    }
    boolean accepted = mode == Mode.ACCEPT && leader && expectedTerm == term;
    if (accepted) {
      inFlight.add(new Proposed(expectedTerm, batch, callback));
    } else if (mode == Mode.REJECT_NOW) {
      callback.failed(new ProposalFailure(rejectionIsCertain, "rejected"));
    } else {
      rejected.add(callback);
    }
  }

  /** Reports the rejections in reverse order, because JRaft guarantees no order. */
  public void tellRejected() {
    List<ProposalCallback> all = new ArrayList<>(rejected);
    rejected.clear();
    for (int i = all.size() - 1; i >= 0; i--) {
      all.get(i).failed(new ProposalFailure(rejectionIsCertain, "rejected"));
    }
  }

  /** Fails an accepted entry in flight; it never gets into the log. */
  public void failInFlight(int position, boolean certain) {
    List<Proposed> all = new ArrayList<>(inFlight);
    Proposed failed = all.remove(position);
    inFlight.clear();
    inFlight.addAll(all);
    failed.callback.failed(new ProposalFailure(certain, "failed"));
  }

  /** Commits the first entries in flight as one run. */
  public void commit(int entries) {
    for (int i = 0; i < entries; i++) {
      Proposed next = inFlight.remove();
      commit(next.batch, next.term, next.callback);
    }
    endRun();
  }

  public void commitAll() {
    commit(inFlight.size());
  }

  /** Commits an entry that another broker proposed. */
  public void commitForeign(ByteBuffer... batches) {
    for (ByteBuffer batch : batches) {
      commit(batch, term, null);
    }
    endRun();
  }

  private void commit(ByteBuffer batch, long entryTerm, ProposalCallback callback) {
    Entry entry = new Entry(committed.size() + 1, entryTerm, batch);
    committed.add(entry);
    unwritten.add(entry);
    if (writeBeforeApply) {
      writeLog();
      machine.logWritten(entry.index);
    }
    machine.apply(entry.index, entry.term, batch.asReadOnlyBuffer(), callback);
  }

  private void endRun() {
    if (!committed.isEmpty()) {
      machine.entriesApplied(committed.size());
    }
  }

  /** The local write catches up. */
  void writeLog() {
    List<BatchEntry> entries = new ArrayList<>();
    while (!unwritten.isEmpty()) {
      Entry next = unwritten.remove();
      entries.add(new BatchEntry(next.index, next.term, next.batch));
    }
    if (log != null && !entries.isEmpty()) {
      try {
        log.append(entries);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  public List<Entry> committed() {
    return committed;
  }

  public int inFlight() {
    return inFlight.size();
  }

  public int rejected() {
    return rejected.size();
  }

  /** Returns the number of calls to propose. */
  public int proposals() {
    return proposals;
  }

  @Override
  public boolean isLeader() {
    return leader;
  }

  @Override
  public long term() {
    return term;
  }

  @Override
  public int leader() {
    return leaderId;
  }

  @Override
  public CompletableFuture<Long> confirmLeadership() {
    return round != null
        ? round
        : CompletableFuture.completedFuture(hasQuorumContact() ? term() : 0);
  }

  @Override
  public boolean hasQuorumContact() {
    return leader && quorumContact;
  }

  @Override
  public List<Integer> votersLowOnSpace() {
    return lowOnSpace;
  }

  @Override
  public List<Integer> memberBrokers() {
    return List.of(1);
  }
}
