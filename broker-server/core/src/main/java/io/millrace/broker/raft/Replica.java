package io.millrace.broker.raft;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.core.State;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.Task;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteResponse;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.storage.CheckpointSnapshotStorage;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.broker.raft.storage.HardStateMetaStorage;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.broker.raft.storage.SegmentLogStorage;
import io.millrace.broker.raft.transport.AppendEntriesGuard;
import io.millrace.broker.raft.transport.InstallSnapshotGuard;
import io.millrace.broker.raft.transport.NodeMessages;
import io.millrace.broker.raft.transport.PeerIds;
import io.millrace.broker.raft.transport.RaftNodeOptions;
import io.millrace.jraft.RaftPools;
import io.millrace.protocol.message.ElectionStep.Kind;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A running member of a Raft group: a JRaft node, its log and its state machine. An instance cannot
 * be restarted after {@link #stop}.
 *
 * <p>The way of one entry through the replicas of a group:
 *
 * <pre>
 * leader                                  follower
 * propose(batch)
 *   the log appends it as entry 8   -&gt;    the log appends entry 8 and fsyncs
 *   and fsyncs                      &lt;-    success
 * two of three have it: commit 8
 * the state machine applies 8, and
 *   gets the proposal's callback    -&gt;    the next message says that 8 is committed
 *                                         the state machine applies 8, without a callback
 * </pre>
 *
 * <p>An I/O error, a diverged log or a state machine exception fails the replica. The first failure
 * is reported to the owner, which stops the replica and then restarts or repairs it.
 *
 * <p>Threading: thread-safe. Starting and stopping block on disk I/O.
 */
public final class Replica implements RaftGroup {

  private static final Logger LOG = LoggerFactory.getLogger(Replica.class);

  private final RaftContext context;
  private final ReplicaSpec spec;
  private final PartitionLog log;
  private final ReplicaFailure failure;
  private final ConfigurationHistory configurations;
  private final HardStateMetaStorage metaStorage;
  private final NodeImpl node;
  private final ReplicaMembers members;
  private final FollowerThrottles throttles;
  private final LeaderPatience patience;
  private final QuorumRounds rounds;
  private final StateMachineFactory factory;
  private final ElectionHistory elections;

  @SuppressWarnings("NullAway.Init") // Set by startNode.
  private ReplicaStateMachine stateMachine;

  @SuppressWarnings("NullAway.Init") // Set by startNode.
  private StateMachineBridge bridge;

  @SuppressWarnings("NullAway.Init") // Set by startNode.
  private ReplicaRetention retention;

  private volatile int leader;
  private volatile long leaderTerm;
  private volatile boolean hasLed;
  private volatile boolean stopping;

  private Replica(
      RaftContext context,
      ReplicaSpec spec,
      ReplicaFiles files,
      StateMachineFactory factory,
      Consumer<String> onFailure) {
    this.context = context;
    this.spec = spec;
    this.log = files.log();
    this.configurations = files.configurations();
    this.factory = factory;
    this.elections = new ElectionHistory(context.network().clock()::wallMillis);
    this.failure =
        new ReplicaFailure(
            spec,
            context.hardState(),
            reason -> {
              stateMachine.failed(reason);
              factory.leaderStopped();
              onFailure.accept(reason);
            });
    this.metaStorage = new HardStateMetaStorage(context.hardState(), spec.groupId());
    this.node = new NodeImpl(spec.groupId(), spec.self());
    this.members =
        new ReplicaMembers(
            spec,
            node,
            metaStorage::getTerm,
            configurations,
            context.network(),
            context.settings().electionTimeoutMillis());
    this.throttles =
        new FollowerThrottles(context, members, () -> nodeState() == State.STATE_TRANSFERRING);
    this.patience = new LeaderPatience(context.network().detector(), brokerId());
    this.rounds =
        new QuorumRounds(
            done -> members.confirm(leaderTerm, done), RaftPools.callbacks(), context.scheduler());
  }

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
    Replica replica = new Replica(context, spec, files, factory, onFailure);
    try {
      replica.startNode(files);
      return replica;
    } catch (IOException | RuntimeException e) {
      replica.closeLog();
      throw e;
    }
  }

  private void startNode(ReplicaFiles files) throws IOException {
    JRaftRuntime.ensureStarted();
    JRaftRuntime.registerEndpoint(spec.self().getEndpoint());
    stateMachine = factory.create(this, log);
    Checkpointer checkpointer =
        new Checkpointer(
            files,
            context.settings(),
            context.diskSpace(),
            stateMachine::checkpoint,
            context.scheduler()::nowMillis,
            RaftPools.checkpoints(),
            this::storageFailed);

    SegmentLogStorage storage =
        new SegmentLogStorage(
            files, () -> stateMachine.logWritten(log.lastIndex()), this::storageFailed);
    Checkpoint checkpoint = files.checkpoint();
    CheckpointSnapshotStorage snapshots = new CheckpointSnapshotStorage(checkpoint);
    PrefixTruncator truncator = new PrefixTruncator(files, storage, snapshots, checkpointer);
    retention = new ReplicaRetention(this, node, truncator, stateMachine, context.disk());
    bridge = new StateMachineBridge(this, stateMachine, factory, checkpointer, truncator);
    storage.load();
    if (checkpoint != null) {
      bridge.restore(checkpoint);
    }
    if (!node.init(options(storage, snapshots))) {
      // Do not join: that would hang for a node that failed to initialize.
      node.shutdown();
      throw new IOException("JRaft failed to start; set MILLRACE_RAFT_LOG_LEVEL=INFO for details");
    }
    NodeMessages messages =
        new NodeMessages(
            spec.self(),
            node,
            new AppendEntriesGuard(new GuardView(), failure::diverged),
            new InstallSnapshotGuard(new GuardView()),
            context.diskSpace(),
            this::preVoteRequested,
            this::voteAnswered,
            log::requireFsyncUpTo);
    context.requests().add(spec.groupId(), messages);
    LOG.info(
        "{}: replica {} started at entry {}, {}",
        spec.displayName(),
        spec.self(),
        log.lastIndex(),
        log.recovery().summary());
  }

  private RaftNodeOptions options(SegmentLogStorage storage, CheckpointSnapshotStorage snapshots) {
    RaftNodeOptions.Group group =
        new RaftNodeOptions.Group(
            spec.groupId(),
            context.network(),
            context.requests(),
            // A peer can connect before the node has initialized its replicators.
            () ->
                node.getNodeState() == State.STATE_UNINITIALIZED
                    ? new Configuration()
                    : members.receivers(),
            members::setReplicators,
            this::appendResponseExecutor,
            patience::followerResponded,
            this::campaigned,
            () -> log.config().fsync() == FsyncPolicy.ALWAYS);
    RaftNodeOptions options = new RaftNodeOptions(group);
    NodeOptionsFactory.apply(options, context.settings());
    options.extendTimeoutsTo(this::patienceMillis);
    options.setServiceFactory(new ReplicaStorages(storage, snapshots, metaStorage));
    options.setFsm(bridge);
    // A joining replica reads its configuration from the log it copied from the leader.
    options.setInitialConf(
        spec.isInitialVoter() ? new Configuration(spec.initialVoters()) : new Configuration());
    // JRaft requires non-blank URIs, although the service factory ignores them.
    options.setLogUri("segments");
    options.setRaftMetaUri("votes");
    options.setSnapshotUri("checkpoint");
    return options;
  }

  /** Returns 0 during a leadership transfer, which blocks writes until its timeout. */
  private int patienceMillis() {
    return switch (nodeState()) {
      case STATE_LEADER -> patience.ofLeader(members.brokers());
      case STATE_FOLLOWER -> patience.ofFollower(leader(), term());
      default -> 0;
    };
  }

  /** A leader that campaigns for the next term has stepped down or restarted. */
  private void preVoteRequested(int candidate, long nextTerm) {
    // After a failed transfer, its term may be several ahead of this follower's.
    if (candidate == leader && nextTerm > term()) {
      patience.leaderResigned(term());
    }
  }

  private void campaigned(RequestVoteRequest request) {
    Kind kind = request.getPreVote() ? Kind.ASKED_PRE_VOTES : Kind.ASKED_VOTES;
    elections.add(kind, request.getTerm(), 0, "");
  }

  private void voteAnswered(RequestVoteRequest request, RequestVoteResponse response) {
    Kind kind = request.getPreVote() ? Kind.ANSWERED_PRE_VOTE : Kind.ANSWERED_VOTE;
    int candidate = PeerIds.brokerOf(PeerIds.parse(request.getServerId()));
    elections.add(kind, request.getTerm(), candidate, response.getGranted() ? "" : whyNot(request));
  }

  /** JRaft gives no reason for a rejection, so this names a rule that forbids the vote. */
  private String whyNot(RequestVoteRequest request) {
    LogId candidateLog = new LogId(request.getLastLogIndex(), request.getLastLogTerm());
    int votedFor = PeerIds.brokerOf(metaStorage.getVotedFor());
    if (term() > request.getTerm()) {
      return "it is already in term " + term();
    } else if (NodeLogManager.of(node).getLastLogId(false).compareTo(candidateLog) > 0) {
      return "its own log is more up to date";
    } else if (!request.getPreVote() && votedFor != 0) {
      return "it has already voted for broker " + votedFor;
    }
    return request.getPreVote() && leader != 0 ? "the leader is still broker " + leader : "unknown";
  }

  private Executor appendResponseExecutor(int follower, AppendEntriesRequest request) {
    Executor throttled = throttles.responseExecutor(follower, request, log.lastIndex());
    return handler ->
        throttled.execute(
            () -> {
              handler.run();
              // A heartbeat commits only the entries that its recipient has acknowledged.
              announceCommitIndex();
            });
  }

  /** See {@link ReplicaStateMachine#isReadOnFollowers}. */
  void announceCommitIndex() {
    if (stateMachine.isReadOnFollowers() && isLeader()) {
      RaftPools.callbacks().execute(members::sendHeartbeats);
    }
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
      return NodeLogManager.of(node).getTerm(index);
    }

    @Override
    public long currentTerm() {
      return metaStorage.getTerm();
    }
  }

  @Override
  public void reportCorruption(CorruptLogException corruption) {
    storageFailed(corruption);
  }

  /** Fails the replica after a log error. Corruption also marks it for repair. */
  public void storageFailed(Exception cause) {
    failure.storageFailed(cause);
  }

  /** Stops the broker. JRaft's shared threads would otherwise swallow the error. */
  void fatalError(Error error) {
    context.executors().fatalErrorHandler().uncaughtException(Thread.currentThread(), error);
  }

  /** Restarts this replica so that another one is elected. Committed entries are unaffected. */
  public void stepDownAndRestart(String reason) {
    failure.restart(reason);
  }

  /** Returns the index of the last applied entry, including configuration entries. */
  public long jraftAppliedIndex() {
    try {
      return node.getLastAppliedLogIndex();
    } catch (IllegalStateException e) {
      return 0; // The node is shutting down.
    }
  }

  /** Stops the node, which writes a final checkpoint if it is healthy, and closes the log. */
  public void stop() {
    stopping = true;
    context.requests().remove(spec.groupId());
    if (isLeader() || hasLed) {
      members.announceResignation();
    }
    node.shutdown();
    joinNode();
    retention.stop();
    closeLog();
  }

  private void closeLog() {
    try {
      log.close();
    } catch (IOException e) {
      LOG.warn("{}: failed to close the log: {}", name(), e.getMessage());
    }
    factory.stopped();
  }

  private void joinNode() {
    try {
      node.join();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Returns the name used in logs and errors, such as {@code orders-2}. */
  public String name() {
    return spec.displayName();
  }

  void setLeader(int brokerId) {
    leader = brokerId;
  }

  /**
   * Called when this replica is the leader and has applied all entries of earlier terms.
   *
   * @return false if the replica has failed and must not serve as leader
   */
  boolean onLeaderStart(long term) {
    try {
      retention.compareLogStart();
    } catch (IOException e) {
      storageFailed(e);
    }
    hasLed = true;
    elections.add(Kind.STARTED_LEADING, term, 0, "");
    leaderTerm = failure.hasOccurred() ? 0 : term;
    return leaderTerm != 0;
  }

  void onLeaderStop(String reason) {
    elections.add(Kind.STOPPED_LEADING, leaderTerm == 0 ? term() : leaderTerm, 0, reason);
    leaderTerm = 0;
  }

  /** Returns the term in which this replica is the leader and has quorum contact, or 0. */
  public long activeLeaderTerm() {
    long term = leaderTerm;
    return term != 0 && members.hasQuorumContact(term) ? term : 0;
  }

  /** Returns the last log index, including entries that are not written yet. */
  public long lastProposedIndex() {
    return node.getLastLogIndex();
  }

  /** Returns the latest configuration entry, or an empty one with index 0. */
  public ConfigurationAt latestConfiguration() {
    return Objects.requireNonNullElse(
        configurations.newest(), ConfigurationAt.getDefaultInstance());
  }

  @Override
  public boolean isLeader() {
    return node.isLeader(false);
  }

  @Override
  public long term() {
    return metaStorage.getTerm();
  }

  @Override
  public int leader() {
    int announced = leader;
    // The state machine thread updates the field and may be blocked on the disk.
    return announced == brokerId() && !isLeader() ? 0 : announced;
  }

  @Override
  public boolean hasQuorumContact() {
    return members.hasQuorumContact(leaderTerm);
  }

  @Override
  public CompletableFuture<Long> confirmLeadership() {
    return leaderTerm == 0 ? CompletableFuture.completedFuture(0L) : rounds.join();
  }

  @Override
  public void propose(ByteBuffer batch, long expectedTerm, ProposalCallback callback) {
    Task task = new Task(batch, new StateMachineBridge.ProposalClosure(callback));
    task.setExpectedTerm(expectedTerm);
    try {
      node.apply(task);
    } catch (IllegalStateException e) {
      // The node is shutting down and has already failed the callback.
      LOG.debug("{}: {}", name(), e.getMessage());
    } catch (NullPointerException e) {
      // A thread can decide on a proposal, stall, and make it after stop() has finished. JRaft has
      // then cleared its queue, and also the marker by which it recognizes a shutdown.
      if (!stopping) {
        throw e;
      }
      callback.failed(new ProposalFailure(true, "the replica has stopped"));
    }
  }

  /** Returns the index of the last applied data entry. */
  public long appliedIndex() {
    return bridge.appliedIndex();
  }

  /**
   * Returns whether the broker has a live voter that is nearly caught up. A transfer to a lagging
   * voter would leave the group unavailable while it catches up.
   */
  public boolean canTransferTo(int brokerId) {
    return members.isCaughtUp(brokerId, appliedIndex());
  }

  /**
   * Starts a leadership transfer (Raft dissertation, section 3.10). The state machine's leadership
   * callbacks report the outcome.
   *
   * @return false if the transfer did not start, for example because the target is lagging
   */
  public boolean transferLeadership(int toBrokerId) {
    return canTransferTo(toBrokerId) && members.transferLeadership(toBrokerId);
  }

  public ReplicaMembers members() {
    return members;
  }

  public ElectionHistory elections() {
    return elections;
  }

  public ReplicaRetention retention() {
    return retention;
  }

  /** Returns the group's configuration, or null if this replica is not the leader. */
  public @Nullable RaftGroupMembers groupMembers() {
    return members.leaderView(leaderTerm, jraftAppliedIndex());
  }

  /**
   * Calls {@link ReplicaMembers#becomeOnlyMember} unless this replica is the leader or has failed.
   */
  public void becomeOnlyMember() {
    if (!isLeader() && !failure.hasOccurred()) {
      members.becomeOnlyMember();
    }
  }

  @Override
  public List<Integer> memberBrokers() {
    return members.brokers();
  }

  @Override
  public List<Integer> votersLowOnSpace() {
    return members.votersLowOnSpace();
  }

  /**
   * Shortens the election timeout until {@link #endFastElection}. Takes the node lock.
   *
   * @param timeoutMillis time without leader contact after which this replica grants pre-votes
   * @param firstTryMillis interval at which this replica requests pre-votes itself
   */
  void beginFastElection(int timeoutMillis, int firstTryMillis) {
    node.getRaftOptions().setMaxElectionDelayMs(NodeOptionsFactory.FAST_ELECTION_DELAY_MILLIS);
    node.resetElectionTimeoutMs(firstTryMillis);
    // JRaft has one setting for both timeouts, so overwrite it after arming the timer. Taking the
    // node lock in isLeader publishes the write.
    node.getOptions().setElectionTimeoutMs(timeoutMillis);
    node.isLeader(true);
  }

  void endFastElection() {
    node.getRaftOptions().setMaxElectionDelayMs(NodeOptionsFactory.MAX_ELECTION_DELAY_MILLIS);
    node.resetElectionTimeoutMs(context.settings().electionTimeoutMillis());
  }

  /** Changes the replication limits, which JRaft reads for every request. */
  public void setReplicationWindow(ReplicationWindow window) {
    node.getRaftOptions().setMaxReplicatorInflightMsgs(window.messages());
    node.getRaftOptions().setMaxBodySize(window.bodyBytes());
  }

  boolean isLeaderless() {
    return leader == 0 && !isLeader();
  }

  int brokerId() {
    return PeerIds.brokerOf(spec.self());
  }

  public ReplicaSpec spec() {
    return spec;
  }

  public PartitionLog log() {
    return log;
  }

  public State nodeState() {
    return node.getNodeState();
  }
}
