package io.millrace.broker.jraft;

import static java.util.Objects.requireNonNullElse;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.Task;
import com.alipay.sofa.jraft.rpc.RpcResponseClosureAdapter;
import com.alipay.sofa.jraft.util.Utils;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.common.Status;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.checkpoint.PrefixTruncator;
import io.millrace.broker.raft.election.ElectionPolicy;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.broker.replica.RaftContext;
import io.millrace.broker.replica.RaftNode;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.common.ErrorCode;
import io.millrace.jraft.DynamicTimeouts;
import io.millrace.jraft.JRaftRuntime;
import io.millrace.jraft.NodeHooks;
import io.millrace.jraft.RaftTimers;
import io.millrace.protocol.message.ReplicaRole;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Implements {@link RaftNode} with a JRaft node, to which it supplies storage and transport. */
public final class JRaftNode implements RaftNode {

  private static final Logger LOG = LoggerFactory.getLogger(JRaftNode.class);

  /**
   * The term increase in an unsafe recovery. It exceeds any plausible number of missed elections,
   * but is far below the 31-bit limit on terms.
   */
  private static final long SKIPPED_TERMS = 1000;

  final RaftTransport transport;
  final QuiescentFollowers quiescentFollowers;
  final RaftContext context;
  final HardStateMetaStorage hardState;
  final NodeImpl impl;
  private final ReplicaSpec spec;
  private final ReplicaFiles files;
  private final PeerId self;

  /** JRaft's state of each follower. Set by {@link PeerRpcClient} before the node can lead. */
  @SuppressWarnings("NullAway.Init")
  volatile ReplicatorGroup replicators;

  @SuppressWarnings("NullAway.Init") // Set by start.
  private volatile PrefixSnapshots prefixSnapshots;

  /** Returns the factory of one broker. All of its nodes share the arguments. */
  public static RaftNode.Factory factory(
      RaftTransport transport, QuiescentFollowers quiescentFollowers) {
    return (context, spec, files) ->
        new JRaftNode(transport, quiescentFollowers, context, spec, files);
  }

  private JRaftNode(
      RaftTransport transport,
      QuiescentFollowers quiescentFollowers,
      RaftContext context,
      ReplicaSpec spec,
      ReplicaFiles files) {
    this.transport = transport;
    this.quiescentFollowers = quiescentFollowers;
    this.context = context;
    this.spec = spec;
    this.files = files;
    this.self = PeerIds.of(spec.self());
    JRaftRuntime.registerEndpoint(self.getEndpoint());
    this.hardState = new HardStateMetaStorage(context.hardState(), spec.groupId());
    this.impl = new NodeImpl(spec.groupId(), self);
  }

  @Override
  public void start(Parts parts, Listener listener) throws IOException {
    var storage =
        new SegmentLogStorage(files, listener::logWritten, parts.failure()::storageFailed);
    var snapshots = new CheckpointSnapshotStorage(files.checkpoint());
    prefixSnapshots = new PrefixSnapshots(impl, files, storage, snapshots, parts.checkpointer());
    var view = new ReplicaView(this, files.log(), parts, listener);
    ElectionPolicy policy = parts.electionPolicy();

    var options = new RaftNodeOptions(view);
    NodeOptionsFactory.apply(options, context.settings());
    options.readTimeoutsFrom(policy::electionTimeoutMillis, policy::stepDownTimeoutMillis);
    options.setServiceFactory(new ReplicaStorages(storage, snapshots, hardState));
    options.setFsm(
        new StateMachineBridge(
            listener, prefixSnapshots, parts.failure()::restart, view::acknowledged));
    // A joining replica reads its configuration from the log it copied from the leader.
    options.setInitialConf(
        new Configuration(PeerIds.of(spec.isInitialVoter() ? spec.initialVoters() : List.of())));
    // JRaft requires non-blank URIs, although the service factory ignores them.
    options.setLogUri("segments");
    options.setRaftMetaUri("votes");
    options.setSnapshotUri("checkpoint");

    String vote = hardState.getVotedFor().toString();
    Probe.current().starts(spec.groupId(), self.toString(), term(), vote, files.log().lastIndex());
    if (!RaftTimers.initNode(view, () -> impl.init(options))) {
      // Do not join: that would hang for a node that failed to initialize.
      impl.shutdown();
      throw new IOException("JRaft failed to start; set MILLRACE_RAFT_LOG_LEVEL=INFO for details");
    }
    var entryGuard = new AppendEntriesGuard(view, parts.failure()::diverged);
    var snapshotGuard = new InstallSnapshotGuard(view);
    var removedVoter =
        new RemovedVoter(
            self.toString(),
            files.configurations(),
            () -> NodeHooks.lastLogId(impl),
            files.log()::termAt);
    transport.add(
        spec.groupId(),
        new RaftRequestHandler(
            self, impl, entryGuard, snapshotGuard, removedVoter, context.diskSpace(), view));
  }

  @Override
  public void disconnect() {
    transport.remove(spec.groupId());
  }

  @Override
  public void stop() {
    impl.shutdown();
    try {
      impl.join();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  @Override
  public void propose(ByteBuffer batch, long expectedTerm, ProposalCallback callback) {
    Task task =
        new Task(
            batch, new StateMachineBridge.ProposalClosure(callback, Platform.current().nanoTime()));
    task.setExpectedTerm(expectedTerm);
    if (!NodeHooks.propose(impl, task)) {
      callback.failed(new ProposalFailure(true, "the replica has stopped"));
    }
  }

  @Override
  public ReplicaRole role() {
    return switch (impl.getNodeState()) {
      case STATE_LEADER, STATE_TRANSFERRING -> ReplicaRole.ROLE_LEADER;
      case STATE_CANDIDATE -> ReplicaRole.ROLE_CANDIDATE;
      case STATE_FOLLOWER -> ReplicaRole.ROLE_FOLLOWER;
      case STATE_ERROR -> ReplicaRole.ROLE_ERROR;
      default -> ReplicaRole.ROLE_NONE;
    };
  }

  @Override
  public boolean isLeader() {
    return impl.isLeader(false);
  }

  /** Avoids JRaft's own getter, which takes the node lock. */
  @Override
  public long term() {
    return hardState.getTerm();
  }

  @Override
  public boolean hasVotedForItself() {
    return hardState.getVotedFor().equals(self);
  }

  @Override
  public long appliedIndex() {
    try {
      return impl.getLastAppliedLogIndex();
    } catch (IllegalStateException e) {
      return 0; // The node is shutting down.
    }
  }

  /** Avoids JRaft's own getter, which takes the node lock and fails once the node has stopped. */
  @Override
  public long lastIndex() {
    return NodeHooks.lastLogId(impl).getIndex();
  }

  @Override
  public PrefixTruncator.RaftLog raftLog() {
    return prefixSnapshots;
  }

  @Override
  public void restartElectionTimer(int intervalMillis, int jitterMillis) {
    DynamicTimeouts.restartElectionTimer(impl, intervalMillis, jitterMillis);
  }

  @Override
  public int leaseMillis() {
    return impl.getOptions().getLeaderLeaseTimeoutMs();
  }

  @Override
  public long millisSinceResponse(RaftMember follower) {
    return Utils.monotonicMs() - replicators.getLastRpcSendTimestamp(PeerIds.of(follower));
  }

  @Override
  public long nextIndex(RaftMember follower) {
    return NodeHooks.nextIndex(replicators, PeerIds.of(follower));
  }

  @Override
  public void sendHeartbeat(RaftMember follower, LongConsumer done) {
    replicators.sendHeartbeat(
        PeerIds.of(follower),
        new RpcResponseClosureAdapter<>() {
          @Override
          public void run(com.alipay.sofa.jraft.Status status) {
            done.accept(status.isOk() ? getResponse().getTerm() : 0);
          }
        });
  }

  @Override
  public void announceResignation(RaftMember voter) {
    NodeHooks.announceResignation(impl, PeerIds.of(voter), term());
  }

  @Override
  public Status transferLeadership(RaftMember target) {
    return statusOf(impl.transferLeadershipTo(PeerIds.of(target)));
  }

  @Override
  public @Nullable List<RaftMember> adoptedVoters() {
    Configuration adopted = impl.getCurrentConf();
    return adopted == null ? null : adopted.getPeers().stream().map(PeerIds::memberOf).toList();
  }

  @Override
  public CompletableFuture<Status> changeMembers(
      Collection<RaftMember> voters, Collection<RaftMember> learners) {
    CompletableFuture<Status> done = new CompletableFuture<>();
    try {
      impl.changePeers(
          new Configuration(PeerIds.of(voters), PeerIds.of(learners)),
          status -> done.complete(statusOf(status)));
    } catch (IllegalArgumentException | IllegalStateException e) {
      done.complete(Failure.rejected(String.valueOf(e.getMessage())));
    }
    return done;
  }

  private static Status statusOf(com.alipay.sofa.jraft.Status status) {
    return status.isOk()
        ? Status.OK
        : new Failure(
            ErrorCode.OUTCOME_UNKNOWN, requireNonNullElse(status.getErrorMsg(), status.toString()));
  }

  @Override
  public void becomeOnlyMember() {
    Configuration alone = new Configuration(List.of(self));
    if (!alone.equals(impl.getCurrentConf())) {
      // Clients and brokers trust the leader with the highest term, so outbid the lost replicas.
      NodeHooks.raiseTerm(impl, term() + SKIPPED_TERMS);
    }
    var status = impl.resetPeers(alone);
    LOG.warn("{}: forcing {} to be the only member: {}", spec.displayName(), self, status);
  }
}
