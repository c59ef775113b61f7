package io.millrace.broker.replica;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.core.State;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.millrace.broker.common.Probe;
import io.millrace.broker.jraft.AppendEntriesGuard;
import io.millrace.broker.jraft.CheckpointSnapshotStorage;
import io.millrace.broker.jraft.FollowerFlow;
import io.millrace.broker.jraft.FollowerFlows;
import io.millrace.broker.jraft.InstallSnapshotGuard;
import io.millrace.broker.jraft.NodeMessages;
import io.millrace.broker.jraft.NodeOptionsFactory;
import io.millrace.broker.jraft.RaftNodeOptions;
import io.millrace.broker.jraft.ReplicaStorages;
import io.millrace.broker.jraft.SegmentLogStorage;
import io.millrace.broker.jraft.StateMachineBridge;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.peer.LagMonitor;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.broker.raft.StateMachineFactory;
import io.millrace.broker.raft.checkpoint.Checkpointer;
import io.millrace.broker.raft.checkpoint.PrefixTruncator;
import io.millrace.broker.raft.election.ElectionPolicy;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.jraft.JRaftRuntime;
import io.millrace.jraft.NodeHooks;
import io.millrace.jraft.RaftTimers;
import java.io.IOException;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts a {@link Replica}: it connects the JRaft node to the log, the checkpoints, the state
 * machine and the network. A first reader can skip it. Starting blocks on disk I/O.
 */
public final class ReplicaWiring {

  private static final Logger LOG = LoggerFactory.getLogger(Replica.class);

  private final RaftContext context;
  private final ReplicaSpec spec;
  private final PartitionLog log;
  private final StateMachineFactory factory;
  private final ReplicaFailure failure;
  private final Replica replica;
  private final NodeImpl node;
  private final ReplicaStateMachine stateMachine;
  private final ElectionPolicy policy;
  private final ElectionHistory elections;

  /**
   * Restores the state machine and joins the Raft group. Takes ownership of the log, and closes it
   * if the start fails.
   *
   * @param onFailure called at most once, on any thread, with the reason the replica must stop
   * @throws CorruptLogException if the entries after the checkpoint are unreadable
   */
  public static Replica start(
      RaftContext context,
      ReplicaSpec spec,
      ReplicaFiles files,
      StateMachineFactory factory,
      Consumer<String> onFailure)
      throws IOException {
    try {
      JRaftRuntime.ensureStarted();
      JRaftRuntime.registerEndpoint(spec.self().getEndpoint());
      var wiring = new ReplicaWiring(context, spec, files, factory, onFailure);
      wiring.startNode(files);
      return wiring.replica;
    } catch (IOException | RuntimeException e) {
      close(spec, files.log(), factory);
      throw e;
    }
  }

  private ReplicaWiring(
      RaftContext context,
      ReplicaSpec spec,
      ReplicaFiles files,
      StateMachineFactory factory,
      Consumer<String> onFailure) {
    this.context = context;
    this.spec = spec;
    this.log = files.log();
    this.factory = factory;
    this.failure = new ReplicaFailure(spec, context.hardState(), why -> failed(why, onFailure));
    this.replica = new Replica(context, spec, files, failure, () -> close(spec, this.log, factory));
    this.node = replica.node;
    this.stateMachine = factory.create(replica, log);
    this.policy = replica.electionPolicy();
    this.elections = new ElectionHistory(context.network().clock()::wallMillis);
  }

  private void startNode(ReplicaFiles files) throws IOException {
    Checkpointer checkpointer =
        new Checkpointer(
            files,
            context.settings(),
            context.diskSpace(),
            stateMachine::checkpoint,
            context.scheduler()::nowMillis,
            context.diskLane(),
            failure::storageFailed);

    SegmentLogStorage storage =
        new SegmentLogStorage(
            files, () -> stateMachine.logWritten(log.lastIndex()), failure::storageFailed);
    Checkpoint checkpoint = files.checkpoint();
    CheckpointSnapshotStorage snapshots = new CheckpointSnapshotStorage(checkpoint);
    PrefixTruncator truncator =
        new PrefixTruncator(files, storage, snapshots, checkpointer, context.diskLane());
    replica.retention =
        new ReplicaRetention(replica, node, truncator, stateMachine, context.disk());
    replica.bridge =
        new StateMachineBridge(replica, stateMachine, factory, checkpointer, truncator, elections);
    storage.load();
    if (checkpoint != null) {
      replica.bridge.restore(checkpoint);
    }
    String vote = replica.metaStorage.getVotedFor().toString();
    Probe.current()
        .starts(spec.groupId(), spec.self().toString(), replica.term(), vote, log.lastIndex());
    var campaigns = new ElectionAdapter(replica, context.network());
    if (!RaftTimers.initNode(campaigns, () -> node.init(options(storage, snapshots)))) {
      // Do not join: that would hang for a node that failed to initialize.
      node.shutdown();
      throw new IOException("JRaft failed to start; set MILLRACE_RAFT_LOG_LEVEL=INFO for details");
    }
    LagMonitor.ReplicaLag lag = context.network().lag().newReplica();
    NodeMessages messages =
        new NodeMessages(
            spec.self(),
            node,
            new AppendEntriesGuard(new GuardView(), failure::diverged),
            new InstallSnapshotGuard(new GuardView()),
            context.diskSpace(),
            this::voteRequested,
            (request, response) -> elections.voteAnswered(replica, request, response),
            log::requireFsyncUpTo,
            committed -> lag.observe(log.lastIndex(), committed),
            replica::onCaughtUp);
    context.requests().add(spec.groupId(), messages);
    LOG.info(
        "{}: replica {} started at entry {}, {}",
        spec.displayName(),
        spec.self(),
        log.lastIndex(),
        log.recovery().summary());
  }

  private RaftNodeOptions options(SegmentLogStorage storage, CheckpointSnapshotStorage snapshots) {
    var leader =
        new FollowerFlow.Leader(
            log::lastIndex,
            () -> replica.nodeState() == State.STATE_TRANSFERRING,
            stateMachine.isReadOnFollowers());
    RaftNodeOptions.Group group =
        new RaftNodeOptions.Group(
            context.network(),
            context.requests(),
            context.quiescentFollowers(),
            // A peer can connect before the node has initialized its replicators.
            () ->
                node.getNodeState() == State.STATE_UNINITIALIZED
                    ? new Configuration()
                    : replica.members().receivers(),
            replica.members()::setReplicators,
            new FollowerFlows(context, replica.members(), leader),
            // A heartbeat commits only the entries that its recipient has acknowledged.
            replica.bridge::announceCommitIndex,
            policy,
            elections::campaigned,
            () -> log.config().fsync() == FsyncPolicy.ALWAYS);
    RaftNodeOptions options = new RaftNodeOptions(group);
    NodeOptionsFactory.apply(options, context.settings());
    options.readTimeoutsFrom(policy::electionTimeoutMillis, policy::stepDownTimeoutMillis);
    options.setServiceFactory(new ReplicaStorages(storage, snapshots, replica.metaStorage));
    options.setFsm(replica.bridge);
    // A joining replica reads its configuration from the log it copied from the leader.
    options.setInitialConf(
        spec.isInitialVoter() ? new Configuration(spec.initialVoters()) : new Configuration());
    // JRaft requires non-blank URIs, although the service factory ignores them.
    options.setLogUri("segments");
    options.setRaftMetaUri("votes");
    options.setSnapshotUri("checkpoint");
    return options;
  }

  private void voteRequested(int candidate, RequestVoteRequest request) {
    if (request.getPreVote()) {
      context.quiescentFollowers().campaigned(spec.groupId());
      policy.preVoteRequested(candidate, request.getTerm());
    } else {
      policy.voteRequested(candidate, request.getTerm());
    }
  }

  private void failed(String reason, Consumer<String> owner) {
    stateMachine.failed(reason);
    factory.leaderStopped();
    owner.accept(reason);
  }

  private static void close(ReplicaSpec spec, PartitionLog log, StateMachineFactory factory) {
    try {
      log.close();
    } catch (IOException e) {
      LOG.warn("{}: failed to close the log: {}", spec.displayName(), e.getMessage());
    }
    factory.stopped();
  }

  private final class GuardView implements AppendEntriesGuard.Applied, InstallSnapshotGuard.Log {
    @Override
    public boolean has(long index, long term) {
      // Only committed entries are removed from the start of the log.
      return index < log.firstIndex() || log.termAt(index) == term;
    }

    @Override
    public void tooFarBehind(String reason) {
      failure.tooFarBehind(reason);
    }

    @Override
    public long appliedIndex() {
      return node.getLastAppliedLogIndex();
    }

    @Override
    public long termAt(long index) {
      return log.termAt(index);
    }

    @Override
    public long newestTermAt(long index) {
      return NodeHooks.termAt(node, index);
    }

    @Override
    public long currentTerm() {
      return replica.term();
    }
  }
}
