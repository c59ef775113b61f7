package io.millrace.broker.replica;

import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.broker.raft.election.ElectionPolicy;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.pools.RaftPools;
import io.millrace.protocol.message.ReplicaRole;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * A running member of a Raft group: a {@link RaftNode}, its log and its state machine. {@link
 * ReplicaWiring} starts it. An instance cannot be restarted after {@link #stop}.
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
 * <p>Threading: thread-safe. Stopping blocks on disk I/O.
 */
public final class Replica implements RaftGroup {

  private final RaftContext context;
  private final ReplicaSpec spec;
  private final PartitionLog log;
  private final ReplicaFailure failure;
  private final ConfigurationHistory configurations;
  private final ReplicaMembers members;
  private final QuorumRounds rounds;
  private final ElectionPolicy electionPolicy;
  private final ProposalGate gate = new ProposalGate();
  private final Runnable onStopped;
  private final ElectionHistory elections;
  final RaftNode node;

  @SuppressWarnings("NullAway.Init") // Set before the node starts.
  ReplicaApplier applier;

  @SuppressWarnings("NullAway.Init") // Set before the node starts.
  ReplicaRetention retention;

  private volatile int leader;
  private volatile long leaderTerm;
  private volatile boolean hasLed;
  private volatile boolean caughtUp;

  Replica(
      RaftContext context,
      ReplicaSpec spec,
      ReplicaFiles files,
      ReplicaFailure failure,
      Runnable onStopped) {
    this.context = context;
    this.spec = spec;
    this.log = files.log();
    this.configurations = files.configurations();
    this.failure = failure;
    this.onStopped = onStopped;
    this.node = context.nodes().create(context, spec, files);
    this.elections = new ElectionHistory(context.network().clock()::wallMillis);
    int timeout = context.settings().electionTimeoutMillis();
    this.members = new ReplicaMembers(spec, node, configurations, context.network(), timeout);
    this.rounds =
        new QuorumRounds(
            done -> members.confirm(leaderTerm, done),
            RaftPools.confirmations(),
            context.scheduler());
    this.electionPolicy = ElectionAdapter.newPolicy(this, context);
  }

  @Override
  public void propose(ByteBuffer batch, long expectedTerm, ProposalCallback callback) {
    gate.pass(() -> node.propose(batch, expectedTerm, callback));
  }

  @Override
  public boolean isLeader() {
    return node.isLeader();
  }

  @Override
  public long term() {
    return node.term();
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
  public void reportCorruption(CorruptLogException corruption) {
    storageFailed(corruption);
  }

  /** Fails the replica after a log error. Corruption also marks it for repair. */
  public void storageFailed(Exception cause) {
    failure.storageFailed(cause);
  }

  /** Stops the broker. Raft's shared threads would otherwise swallow the error. */
  void fatalError(Error error) {
    context.executors().fatalErrorHandler().uncaughtException(Thread.currentThread(), error);
  }

  /** Restarts this replica so that another one is elected. Committed entries are unaffected. */
  public void stepDownAndRestart(String reason) {
    failure.restart(reason);
  }

  public ReplicaFailure failure() {
    return failure;
  }

  /** Returns the index of the last applied entry, including configuration entries. */
  public long raftAppliedIndex() {
    return node.appliedIndex();
  }

  /** Writes no further checkpoint, not even a final one. */
  public void stopCheckpoints() {
    applier.checkpointer.stop();
  }

  /** Stops the node, which writes a final checkpoint if it is healthy, and closes the log. */
  public void stop() {
    node.disconnect();
    // The others may be waiting for this replica as their leader or as a candidate.
    if (hasLed || node.hasVotedForItself()) {
      members.announceResignation();
    }
    node.stop();
    retention.stop();
    onStopped.run();
  }

  /** Returns the name used in logs and errors, such as {@code orders-2}. */
  public String name() {
    return spec.displayName();
  }

  boolean isBrokerDown(int brokerId) {
    return context.network().detector().isDown(brokerId);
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
    leaderTerm = failure.hasOccurred() ? 0 : term;
    return leaderTerm != 0;
  }

  void onCaughtUp() {
    caughtUp = true;
  }

  /**
   * Returns whether this replica is a full member, and has caught up with the commit index at least
   * once since it started.
   */
  public boolean hasCaughtUp() {
    return (caughtUp || hasLed)
        && (members.isVoter() || members.isLearner())
        && !configurations.isJoint();
  }

  /** Forgets that this replica is the leader, and returns the term in which it has led. */
  long onLeaderStop() {
    long ended = leaderTerm == 0 ? term() : leaderTerm;
    leader = 0;
    leaderTerm = 0;
    return ended;
  }

  /** Returns the term in which this replica is the leader and has quorum contact, or 0. */
  public long activeLeaderTerm() {
    long term = leaderTerm;
    return term != 0 && members.hasQuorumContact(term) ? term : 0;
  }

  /** Returns the last log index, including entries that are not written yet. */
  public long lastProposedIndex() {
    return node.lastIndex();
  }

  /** Returns the latest configuration entry, or an empty one with index 0. */
  public ConfigurationAt latestConfiguration() {
    return Objects.requireNonNullElse(
        configurations.newest(), ConfigurationAt.getDefaultInstance());
  }

  /** Returns the index of the last applied data entry. */
  public long appliedIndex() {
    return applier.appliedIndex();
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

  /**
   * Keeps new proposals out of the log until the returned action is run, which must happen once.
   */
  public Runnable pauseProposals() {
    gate.pause();
    return gate::release;
  }

  /**
   * Returns the applied state without writing it, or null if the state machine has failed. It waits
   * for the entries that are being applied. The result lists no configurations.
   */
  public @Nullable Checkpoint copyOfState() {
    return applier.copyOfState();
  }

  /** See {@link ReplicaStateMachine#hasWriteBacklog}. */
  public boolean hasWriteBacklog() {
    return applier.stateMachine.hasWriteBacklog();
  }

  public ReplicaMembers members() {
    return members;
  }

  public ElectionPolicy electionPolicy() {
    return electionPolicy;
  }

  public ElectionHistory elections() {
    return elections;
  }

  public ReplicaRetention retention() {
    return retention;
  }

  /** Returns the group's configuration, or null if this replica is not the leader. */
  public @Nullable RaftGroupMembers groupMembers() {
    return members.leaderView(leaderTerm, raftAppliedIndex());
  }

  /** Calls {@link RaftNode#becomeOnlyMember} unless this replica is the leader or has failed. */
  public void becomeOnlyMember() {
    if (!isLeader() && !failure.hasOccurred()) {
      node.becomeOnlyMember();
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

  int brokerId() {
    return spec.self().broker();
  }

  public ReplicaSpec spec() {
    return spec;
  }

  public PartitionLog log() {
    return log;
  }

  public ReplicaRole role() {
    return node.role();
  }
}
