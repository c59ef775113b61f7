package io.millrace.broker.replica;

import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.broker.raft.StateMachineFactory;
import io.millrace.broker.raft.checkpoint.Checkpointer;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.pools.RaftPools;
import io.millrace.protocol.message.ElectionStep.Kind;
import org.jspecify.annotations.Nullable;

/**
 * Runs a replica's state machine. It applies the committed entries, passes on each change of the
 * leader, and triggers a checkpoint when one is due.
 */
final class ReplicaApplier implements RaftNode.Listener {

  final ReplicaStateMachine stateMachine;
  private final Replica replica;
  private final StateMachineFactory observer;
  final Checkpointer checkpointer;
  private volatile long appliedIndex;
  private long appliedTerm;
  private long appliedBytes;

  ReplicaApplier(
      Replica replica,
      ReplicaStateMachine stateMachine,
      StateMachineFactory observer,
      Checkpointer checkpointer) {
    this.replica = replica;
    this.stateMachine = stateMachine;
    this.observer = observer;
    this.checkpointer = checkpointer;
  }

  /** Returns the index of the last applied data entry. */
  long appliedIndex() {
    return appliedIndex;
  }

  @Override
  public synchronized void committed(RaftNode.Entries entries) {
    try {
      long bytesBefore = appliedBytes;
      entries.forEach(this::apply);
      afterEntries(appliedBytes - bytesBefore);
    } catch (RuntimeException | Error e) {
      // Never checkpoint partially updated state. The exception stops the node.
      checkpointer.stop();
      if (e instanceof Error error) {
        replica.fatalError(error);
      }
      throw e;
    }
  }

  private void apply(RaftNode.Entry entry) {
    assert entry.index() > appliedIndex && entry.term() >= appliedTerm
        : "entries are applied once, in the order of the log";
    Probe.current().applies(replica.spec().groupId(), entry.index(), entry.term(), entry.batch());
    stateMachine.apply(entry.index(), entry.term(), entry.batch().duplicate(), entry.callback());
    appliedBytes += entry.batch().remaining();
    appliedTerm = entry.term();
    appliedIndex = entry.index();
  }

  private void afterEntries(long bytes) {
    stateMachine.entriesApplied(appliedIndex);
    Probe.current().hasState(replica.spec().groupId(), appliedIndex, stateMachine::copyOfState);
    observer.entriesApplied();
    announceCommitIndex();
    if (stateMachine.needsCheckpoint()) {
      checkpointer.writeEarly(appliedIndex, appliedTerm);
    } else {
      checkpointer.applied(appliedIndex, appliedTerm, bytes);
    }
  }

  /** Any thread may call this. The monitor keeps it from seeing a partly applied entry. */
  synchronized @Nullable Checkpoint copyOfState() {
    if (checkpointer.isStopped()) {
      return null;
    }
    return Checkpoint.newBuilder()
        .setIndex(appliedIndex)
        .setTerm(appliedTerm)
        .setState(stateMachine.copyOfState())
        .build();
  }

  /** See {@link ReplicaStateMachine#isReadOnFollowers}. Any thread may call this. */
  private void announceCommitIndex() {
    if (stateMachine.isReadOnFollowers() && replica.isLeader()) {
      RaftPools.confirmations().execute(replica.members()::sendHeartbeats);
    }
  }

  /** Restores the state machine from a checkpoint, before the node starts. */
  void restore(Checkpoint checkpoint) {
    stateMachine.restore(checkpoint.getState(), checkpoint.getIndex(), checkpoint.getTerm());
    appliedIndex = checkpoint.getIndex();
    appliedTerm = checkpoint.getTerm();
  }

  @Override
  public void leaderStarted(long term) {
    Probe.mark(Mark.ELECTION);
    Probe.current().leads(replica.spec().groupId(), replica.spec().self().toString(), term);
    replica.electionPolicy().leaderElected(term);
    replica.elections().add(Kind.STARTED_LEADING, term, 0, "");
    if (replica.onLeaderStart(term)) {
      replica.setLeader(replica.brokerId());
      stateMachine.leaderStarted(term);
      observer.leaderStarted(term);
    }
  }

  @Override
  public void leaderStopped(boolean transferring, @Nullable String reason) {
    long term = replica.onLeaderStop();
    replica.elections().add(Kind.STOPPED_LEADING, term, 0, reason);
    stateMachine.leaderStopped(transferring);
    observer.leaderStopped();
  }

  @Override
  public void followingStarted(int leader, long term) {
    replica.setLeader(leader);
    replica.electionPolicy().leaderElected(term);
    replica.elections().add(Kind.STARTED_FOLLOWING, term, leader, "");
    stateMachine.leaderChanged(leader, term);
  }

  @Override
  public void followingStopped(int leader, long term, boolean timedOut, @Nullable String reason) {
    String cause =
        timedOut && replica.isBrokerDown(leader)
            ? "the failure detector has reported that broker as down"
            : reason;
    replica.elections().add(Kind.STOPPED_FOLLOWING, term, leader, cause);
    replica.setLeader(0);
    stateMachine.leaderChanged(0, term);
  }

  @Override
  public void stopped() {
    checkpointer.shutdown(appliedIndex, appliedTerm);
  }

  @Override
  public void logWritten() {
    stateMachine.logWritten(replica.log().lastIndex());
  }

  /**
   * Announces the commit index again. A follower applies only the entries that it has acknowledged,
   * so an announcement from before its response had no effect on the newest ones.
   */
  @Override
  public void followerResponded() {
    announceCommitIndex();
  }

  @Override
  public void caughtUp() {
    replica.onCaughtUp();
  }
}
