package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.raft.election.ElectionPolicy;
import io.millrace.jraft.DynamicTimeouts;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Passes broker-specific objects to a Raft group's RPC client. JRaft creates that client with a
 * process-wide factory, but one process can host several brokers.
 */
public final class RaftNodeOptions extends DynamicTimeouts {

  /** Follows the requests to the followers, in order to limit how much their replicators read. */
  public interface FlowControl {
    /**
     * Called before JRaft handles the outcome of a probe or of InstallSnapshot.
     *
     * @return false if the member's replicator is being stopped, and must not get the outcome
     */
    boolean probeEnded(String member);

    /** Called for each request with entries. Returns an action to run when it has an outcome. */
    Runnable sending(AppendEntriesRequest request);
  }

  /**
   * What the RPC client needs from its broker and its replica.
   *
   * @param members supplies the current configuration
   * @param replicators receives the node's replicator group before the node can become leader
   * @param afterAppend runs after JRaft has handled the outcome of a probe or of entries
   * @param policy learns of the responses to heartbeats and vote requests
   * @param campaigns observes each request for a vote or pre-vote that the replica sends
   * @param requiresFsync whether a leader makes its followers fsync
   */
  public record Group(
      PeerNetwork network,
      RaftTransport transport,
      QuiescentFollowers quiescentFollowers,
      Supplier<Configuration> members,
      Consumer<ReplicatorGroup> replicators,
      FlowControl flowControl,
      Runnable afterAppend,
      ElectionPolicy policy,
      Consumer<RequestVoteRequest> campaigns,
      BooleanSupplier requiresFsync) {}

  final Group group;

  public RaftNodeOptions(Group group) {
    this.group = group;
  }
}
