package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Iterator;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.core.StateMachineAdapter;
import com.alipay.sofa.jraft.entity.LeaderChangeContext;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RaftException;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.broker.raft.StateMachineFactory;
import io.millrace.broker.raft.checkpoint.Checkpointer;
import io.millrace.broker.raft.checkpoint.PrefixTruncator;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.replica.ElectionHistory;
import io.millrace.broker.replica.Replica;
import io.millrace.pools.RaftPools;
import io.millrace.protocol.message.ElectionStep.Kind;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * Adapts JRaft's state machine callbacks to a {@link ReplicaStateMachine} and triggers checkpoints
 * between batches of entries. Runs on the group's state machine thread.
 */
public final class StateMachineBridge extends StateMachineAdapter {

  /** Carries a {@link ProposalCallback} through JRaft. */
  public record ProposalClosure(ProposalCallback callback) implements Closure {

    /**
     * Called only on failure. JRaft reports EBUSY before appending, for a full queue or a
     * leadership transfer. With any other status, a later leader may still commit the entry.
     */
    @Override
    public void run(Status status) {
      boolean certainlyNotAppended = status.getRaftError() == RaftError.EBUSY;
      callback.failed(new ProposalFailure(certainlyNotAppended, status.getErrorMsg()));
    }
  }

  public final ElectionHistory elections;
  public final ReplicaStateMachine stateMachine;
  private final Checkpointer checkpointer;
  private final Replica replica;
  private final StateMachineFactory observer;
  private final PrefixTruncator truncator;
  private volatile long appliedIndex;
  private long appliedTerm;

  public StateMachineBridge(
      Replica replica,
      ReplicaStateMachine stateMachine,
      StateMachineFactory observer,
      Checkpointer checkpointer,
      PrefixTruncator truncator,
      ElectionHistory elections) {
    this.elections = elections;
    this.observer = observer;
    this.truncator = truncator;
    this.replica = replica;
    this.stateMachine = stateMachine;
    this.checkpointer = checkpointer;
  }

  /** Returns the index of the last applied data entry. */
  public long appliedIndex() {
    return appliedIndex;
  }

  @Override
  public synchronized void onApply(Iterator iterator) {
    try {
      applyAll(iterator);
    } catch (RuntimeException | Error e) {
      // Never checkpoint partially updated state. JRaft stops the node.
      checkpointer.stop();
      if (e instanceof Error error) {
        replica.fatalError(error);
      }
      throw e;
    }
  }

  @GuardedBy("this")
  private void applyAll(Iterator iterator) {
    Probe probe = Probe.current();
    String group = replica.spec().groupId();
    long bytes = 0;
    while (iterator.hasNext()) {
      assert iterator.getIndex() > appliedIndex && iterator.getTerm() >= appliedTerm
          : "entries are applied once, in the order of the log";
      ByteBuffer batch = iterator.getData();
      ProposalCallback local =
          iterator.done() instanceof ProposalClosure proposal ? proposal.callback : null;
      bytes += batch.remaining();
      probe.applies(group, iterator.getIndex(), iterator.getTerm(), batch);
      stateMachine.apply(iterator.getIndex(), iterator.getTerm(), batch.duplicate(), local);
      appliedTerm = iterator.getTerm();
      appliedIndex = iterator.getIndex();
      iterator.next();
    }
    stateMachine.applyBatchEnd(appliedIndex);
    probe.hasState(group, appliedIndex, stateMachine::copyOfState);
    observer.entriesApplied();
    announceCommitIndex();
    if (stateMachine.needsCheckpoint()) {
      checkpointer.writeEarly(appliedIndex, appliedTerm);
    } else {
      checkpointer.applied(appliedIndex, appliedTerm, bytes);
    }
  }

  /** Any thread may call this. The monitor keeps it from seeing a partly applied entry. */
  public synchronized @Nullable Checkpoint copyOfState() {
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
  public void announceCommitIndex() {
    if (stateMachine.isReadOnFollowers() && replica.isLeader()) {
      RaftPools.callbacks().execute(replica.members()::sendHeartbeats);
    }
  }

  /**
   * Restores the checkpoint before the node starts, because JRaft hangs if {@link #onSnapshotLoad}
   * throws.
   */
  public void restore(Checkpoint checkpoint) {
    stateMachine.restore(checkpoint.getState(), checkpoint.getIndex(), checkpoint.getTerm());
    appliedIndex = checkpoint.getIndex();
    appliedTerm = checkpoint.getTerm();
  }

  @Override
  public void onSnapshotSave(SnapshotWriter writer, Closure done) {
    truncator.save(writer, done);
  }

  @Override
  public boolean onSnapshotLoad(SnapshotReader reader) {
    return true; // Already restored. JRaft needs only the index, term and configuration.
  }

  @Override
  public void onLeaderStart(long term) {
    Probe.mark(Mark.ELECTION);
    Probe.current().leads(replica.spec().groupId(), replica.spec().self().toString(), term);
    replica.electionPolicy().leaderElected(term);
    elections.add(Kind.STARTED_LEADING, term, 0, "");
    if (replica.onLeaderStart(term)) {
      replica.setLeader(replica.brokerId());
      stateMachine.leaderStarted(term);
      observer.leaderStarted(term);
    }
  }

  @Override
  public void onLeaderStop(Status status) {
    boolean transfer = status.getRaftError() == RaftError.ETRANSFERLEADERSHIP;
    long term = replica.onLeaderStop();
    elections.add(Kind.STOPPED_LEADING, term, 0, status.getErrorMsg());
    stateMachine.leaderStopped(transfer);
    observer.leaderStopped();
  }

  @Override
  public void onStartFollowing(LeaderChangeContext context) {
    int leader = PeerIds.brokerOf(context.getLeaderId());
    replica.setLeader(leader);
    replica.electionPolicy().leaderElected(context.getTerm());
    elections.add(Kind.STARTED_FOLLOWING, context.getTerm(), leader, "");
    stateMachine.leaderChanged(leader, context.getTerm());
  }

  @Override
  public void onStopFollowing(LeaderChangeContext context) {
    int leader = PeerIds.brokerOf(context.getLeaderId());
    boolean timedOut = context.getStatus().getRaftError() == RaftError.ERAFTTIMEDOUT;
    String reason =
        timedOut && replica.isBrokerDown(leader)
            ? "the failure detector has reported that broker as down"
            : context.getStatus().getErrorMsg();
    elections.add(Kind.STOPPED_FOLLOWING, context.getTerm(), leader, reason);
    replica.setLeader(0);
    stateMachine.leaderChanged(0, context.getTerm());
  }

  @Override
  public void onError(RaftException error) {
    replica.stepDownAndRestart(error.getStatus().getErrorMsg());
  }

  @Override
  public void onShutdown() {
    checkpointer.shutdown(appliedIndex, appliedTerm);
  }
}
