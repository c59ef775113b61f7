package io.millrace.jraft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.closure.SaveSnapshotClosure;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.core.Replicator;
import com.alipay.sofa.jraft.core.State;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.entity.Task;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.storage.LogManager;
import com.alipay.sofa.jraft.util.ThreadId;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import org.jspecify.annotations.Nullable;

/** The operations on a node for which JRaft has no API. Thread-safe. */
public final class NodeHooks {

  /** Unlike the log storage, the log manager knows the appends and truncations in its queue. */
  private static final VarHandle LOG_MANAGER = logManagerField();

  private NodeHooks() {}

  /** Returns the term of an entry that may not be written yet, or 0 if there is no such entry. */
  public static long termAt(NodeImpl node, long index) {
    return ((LogManager) LOG_MANAGER.get(node)).getTerm(index);
  }

  /** Returns the last entry, which may not be written yet. */
  public static LogId lastLogId(NodeImpl node) {
    return ((LogManager) LOG_MANAGER.get(node)).getLastLogId(false);
  }

  /**
   * Like {@link NodeImpl#apply}, but also safe once the node has stopped. A thread can decide on a
   * proposal, stall, and make it only then. JRaft has by then cleared its queue, and also the
   * marker by which it recognizes a shutdown.
   *
   * @return false if the node has stopped, and will not run the task's callback
   */
  public static boolean propose(NodeImpl node, Task task) {
    try {
      node.apply(task);
      return true;
    } catch (IllegalStateException | NullPointerException e) {
      State state = node.getNodeState();
      if (state != State.STATE_SHUTTING && state != State.STATE_SHUTDOWN) {
        throw e;
      }
      // While JRaft still recognizes the shutdown, it fails the callback before it throws.
      return e instanceof IllegalStateException;
    }
  }

  /**
   * Tells a follower that this node no longer leads in a term. Raft has no message for that, so it
   * sends a pre-vote request for the next term, which changes no state. Best effort.
   */
  public static void announceResignation(NodeImpl node, PeerId follower, long term) {
    node.getRpcService()
        .preVote(follower.getEndpoint(), voteRequest(node, follower, term + 1, true), null);
  }

  /**
   * Raises the node's term by handing it a vote request, because a node adopts the higher term of
   * any request (Raft section 5.1). Takes the node lock.
   */
  public static void raiseTerm(NodeImpl node, long term) {
    node.handleRequestVoteRequest(voteRequest(node, node.getServerId(), term, false));
  }

  /** Returns a member's replicator, or null if it has none. May take the node's read lock. */
  public static @Nullable ThreadId replicatorOf(NodeImpl node, ReplicatorGroup group, PeerId peer) {
    State state = node.getNodeState();
    boolean leads = state == State.STATE_LEADER || state == State.STATE_TRANSFERRING;
    if (leads && !group.contains(peer)) {
      // JRaft lists a new replicator only after its first probe has left. It holds the node lock
      // for both steps, so this call waits for the second one.
      node.isLeader(true);
    }
    return group.getReplicator(peer);
  }

  /** Returns the first index that a follower has not acknowledged, or -1. Takes no lock. */
  public static long nextIndex(ReplicatorGroup group, PeerId follower) {
    return Replicator.getNextIndexUnsafe(group.getReplicator(follower));
  }

  /**
   * Moves the snapshot that is being saved to an earlier entry than the last applied one.
   *
   * @param done the closure that JRaft has passed to {@code onSnapshotSave}
   */
  public static void backdateSnapshot(Closure done, SnapshotMeta earlier) {
    ((SaveSnapshotClosure) done).start(earlier);
  }

  /** Returns a request that claims an empty log, so that it wins no vote. */
  private static RequestVoteRequest voteRequest(
      NodeImpl from, PeerId to, long term, boolean preVote) {
    return RequestVoteRequest.newBuilder()
        .setGroupId(from.getGroupId())
        .setServerId(from.getServerId().toString())
        .setPeerId(to.toString())
        .setTerm(term)
        .setLastLogTerm(0)
        .setLastLogIndex(0)
        .setPreVote(preVote)
        .build();
  }

  private static VarHandle logManagerField() {
    try {
      return MethodHandles.privateLookupIn(NodeImpl.class, MethodHandles.lookup())
          .findVarHandle(NodeImpl.class, "logManager", LogManager.class);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("NodeImpl.logManager not found; JRaft 1.4.1 is required", e);
    }
  }
}
