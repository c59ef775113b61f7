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
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.replica.RaftNode;
import java.util.function.Consumer;
import java.util.function.LongConsumer;

/** Translates JRaft's state machine callbacks for a {@link RaftNode.Listener}. */
final class StateMachineBridge extends StateMachineAdapter {

  /** Carries a {@link ProposalCallback} through JRaft. */
  record ProposalClosure(ProposalCallback callback, long startNanos) implements Closure {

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

  private final RaftNode.Listener listener;
  private final PrefixSnapshots snapshots;
  private final Consumer<String> onError;
  private final LongConsumer onCommitted;

  /**
   * {@code onCommitted} receives the start time of each of this leader's proposals that commits.
   */
  StateMachineBridge(
      RaftNode.Listener listener,
      PrefixSnapshots snapshots,
      Consumer<String> onError,
      LongConsumer onCommitted) {
    this.onCommitted = onCommitted;
    this.listener = listener;
    this.snapshots = snapshots;
    this.onError = onError;
  }

  @Override
  public void onApply(Iterator iterator) {
    listener.committed(
        action -> {
          for (; iterator.hasNext(); iterator.next()) {
            action.accept(entryAt(iterator));
          }
        });
  }

  private RaftNode.Entry entryAt(Iterator iterator) {
    ProposalCallback callback = null;
    if (iterator.done() instanceof ProposalClosure proposal) {
      callback = proposal.callback;
      onCommitted.accept(proposal.startNanos);
    }
    return new RaftNode.Entry(
        iterator.getIndex(), iterator.getTerm(), iterator.getData(), callback);
  }

  @Override
  public void onSnapshotSave(SnapshotWriter writer, Closure done) {
    snapshots.save(writer, done);
  }

  /**
   * Does nothing. The state machine is restored before the node starts, because JRaft hangs if this
   * method throws.
   */
  @Override
  public boolean onSnapshotLoad(SnapshotReader reader) {
    return true;
  }

  @Override
  public void onLeaderStart(long term) {
    listener.leaderStarted(term);
  }

  @Override
  public void onLeaderStop(Status status) {
    boolean transferring = status.getRaftError() == RaftError.ETRANSFERLEADERSHIP;
    listener.leaderStopped(transferring, status.getErrorMsg());
  }

  @Override
  public void onStartFollowing(LeaderChangeContext change) {
    listener.followingStarted(PeerIds.brokerOf(change.getLeaderId()), change.getTerm());
  }

  @Override
  public void onStopFollowing(LeaderChangeContext change) {
    int leader = PeerIds.brokerOf(change.getLeaderId());
    boolean timedOut = change.getStatus().getRaftError() == RaftError.ERAFTTIMEDOUT;
    listener.followingStopped(leader, change.getTerm(), timedOut, change.getStatus().getErrorMsg());
  }

  @Override
  public void onError(RaftException error) {
    onError.accept(error.getStatus().getErrorMsg());
  }

  @Override
  public void onShutdown() {
    listener.stopped();
  }
}
