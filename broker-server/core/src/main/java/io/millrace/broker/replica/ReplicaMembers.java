package io.millrace.broker.replica;

import static java.util.Objects.requireNonNullElse;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.rpc.RpcResponseClosureAdapter;
import com.alipay.sofa.jraft.util.ThreadId;
import com.alipay.sofa.jraft.util.Utils;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Status;
import io.millrace.broker.jraft.PeerIds;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.common.ErrorCode;
import io.millrace.jraft.NodeHooks;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads and changes the membership of a replica's Raft group, and tracks which members are live.
 *
 * <p>The latest configuration entry in the log applies, whether or not it is committed (Raft
 * section 6). The initial voters apply until the log has such an entry.
 *
 * <p>Threading: thread-safe. Only {@link #confirm}, {@link #replicatorOf} and the methods that
 * change membership or leadership take the node lock.
 */
public final class ReplicaMembers {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaMembers.class);

  /**
   * The term increase in an unsafe recovery. It exceeds any plausible number of missed elections,
   * but is far below the 31-bit limit on terms.
   */
  private static final long SKIPPED_TERMS = 1000;

  /** Maximum lag of a transfer target. Under load, some entries are always in flight. */
  static final int MAX_LAG_ENTRIES = 100;

  private final ReplicaSpec spec;
  private final NodeImpl node;
  private final LongSupplier term;
  private final ConfigurationHistory configurations;
  private final PeerNetwork network;
  private final int electionTimeoutMillis;

  @SuppressWarnings("NullAway.Init") // Set by setReplicators.
  private volatile ReplicatorGroup replicators;

  /** The {@code term} supplier avoids the node's own getter, which takes the node lock. */
  ReplicaMembers(
      ReplicaSpec spec,
      NodeImpl node,
      LongSupplier term,
      ConfigurationHistory configurations,
      PeerNetwork network,
      int electionTimeoutMillis) {
    this.electionTimeoutMillis = electionTimeoutMillis;
    this.spec = spec;
    this.node = node;
    this.term = term;
    this.configurations = configurations;
    this.network = network;
  }

  private Collection<PeerId> voters() {
    Collection<PeerId> newest = configurations.newestPeers();
    return newest.isEmpty() ? spec.initialVoters() : newest;
  }

  private Collection<PeerId> learners() {
    return configurations.newestLearners();
  }

  public List<String> voterNames() {
    return voters().stream().map(PeerId::toString).toList();
  }

  public List<String> learnerNames() {
    return learners().stream().map(PeerId::toString).toList();
  }

  /** Returns all replication targets, including learners. */
  Configuration receivers() {
    return new Configuration(voters(), learners());
  }

  public boolean isLearner() {
    return learners().contains(spec.self());
  }

  boolean isVoter() {
    return voters().contains(spec.self());
  }

  /** Returns the broker ids of the voters in ascending order. */
  List<Integer> brokers() {
    return voters().stream().map(PeerIds::brokerOf).sorted().toList();
  }

  /** Supplies JRaft's per-follower state. Called before this replica can become leader. */
  public void setReplicators(ReplicatorGroup group) {
    replicators = group;
  }

  /**
   * See {@link RaftGroup#hasQuorumContact}. Event loops call this, so it avoids the node lock,
   * which is held while hard state is fsynced.
   *
   * @param startedTerm the term in which the state machine became leader. If the node has been
   *     re-elected since, the state machine may lack entries committed in between.
   */
  boolean hasQuorumContact(long startedTerm) {
    // During joint consensus, a majority of the new voters alone proves nothing.
    if (!node.isLeader(false) || term.getAsLong() != startedTerm || configurations.isJoint()) {
      return false;
    }
    Collection<PeerId> voters = voters();
    return voters.stream().filter(inContact()).count() > voters.size() / 2;
  }

  private Predicate<PeerId> inContact() {
    int leaseMillis = node.getOptions().getLeaderLeaseTimeoutMs();
    return peer ->
        peer.equals(spec.self())
            || respondedWithin(leaseMillis, peer) && network.isUp(PeerIds.brokerOf(peer));
  }

  private boolean respondedWithin(long millis, PeerId peer) {
    return Utils.monotonicMs() - replicators.getLastRpcSendTimestamp(peer) <= millis;
  }

  /**
   * Sends a round of heartbeats for {@link RaftGroup#confirmLeadership}. Takes the node's read lock
   * and the replicators' locks.
   *
   * @param startedTerm the term in which the state machine became leader, or 0
   * @param done receives that term if a majority is still in it, or else 0
   */
  void confirm(long startedTerm, LongConsumer done) {
    // JRaft adopts a new configuration before the log has stored it, so ask both.
    Configuration adopted = node.getCurrentConf();
    if (adopted == null || !node.isLeader(false) || term.getAsLong() != startedTerm) {
      done.accept(0);
      return;
    }
    var tally =
        new HeartbeatTally(List.of(adopted.getPeers(), voters(), configurations.newestOldPeers()));
    tally
        .confirmed
        .thenAccept(confirmed -> done.accept(confirmed ? startedTerm : 0))
        .whenComplete(FatalErrorHandler::reportIfError);
    for (PeerId peer : tally.voters()) {
      if (peer.equals(spec.self())) {
        tally.add(peer, true);
      } else if (network.detector().isDown(PeerIds.brokerOf(peer))) {
        tally.add(peer, false);
      } else {
        // A follower whose log does not match yet responds with a failure, but in the same term.
        sendHeartbeat(peer, responseTerm -> tally.add(peer, responseTerm == startedTerm));
      }
    }
  }

  /** Passes the term of the response to {@code done}, or 0 if there is none. */
  private void sendHeartbeat(PeerId peer, LongConsumer done) {
    replicators.sendHeartbeat(
        peer,
        new RpcResponseClosureAdapter<>() {
          @Override
          public void run(com.alipay.sofa.jraft.Status status) {
            done.accept(status.isOk() ? getResponse().getTerm() : 0);
          }
        });
  }

  /** Tells the followers that this replica no longer leads, so that they stop waiting for it. */
  void announceResignation() {
    for (PeerId peer : voters()) {
      if (!peer.equals(spec.self())) {
        NodeHooks.announceResignation(node, peer, term.getAsLong());
      }
    }
  }

  /** See {@link RaftGroup#votersLowOnSpace}. */
  List<Integer> votersLowOnSpace() {
    Set<Integer> low = network.symptoms().peersWith(Symptom.LOW_DISK);
    if (low.isEmpty()) {
      return List.of();
    }
    List<Integer> voters = brokers();
    int self = PeerIds.brokerOf(spec.self());
    // Unreachable voters cannot store records either.
    long writable =
        voters.stream().filter(id -> !low.contains(id) && (id == self || network.isUp(id))).count();
    return writable > voters.size() / 2
        ? List.of()
        : voters.stream().filter(low::contains).toList();
  }

  /** Returns the broker's newest voter, or null. An older one is about to be removed. */
  private @Nullable PeerId voterOn(int brokerId) {
    return voters().stream()
        .filter(peer -> PeerIds.brokerOf(peer) == brokerId)
        .max(Comparator.comparingInt(PeerId::getIdx))
        .orElse(null);
  }

  /** See {@link Replica#canTransferTo}. */
  boolean isCaughtUp(int brokerId, long appliedIndex) {
    PeerId peer = voterOn(brokerId);
    return peer != null
        && respondedWithin(electionTimeoutMillis, peer)
        && appliedIndex - NodeHooks.nextIndex(replicators, peer) < MAX_LAG_ENTRIES;
  }

  /** Returns a member's replicator, or null if it has none. May take the node's read lock. */
  public @Nullable ThreadId replicatorOf(PeerId peer) {
    return NodeHooks.replicatorOf(node, replicators, peer);
  }

  /** Sends extra heartbeats, which carry the commit index. Takes the replicators' locks. */
  public void sendHeartbeats() {
    for (PeerId peer : voters()) {
      sendHeartbeat(peer, responseTerm -> {}); // The periodic heartbeats handle failures.
    }
  }

  /** See {@link Replica#transferLeadership}. */
  boolean transferLeadership(int toBrokerId) {
    PeerId to = voterOn(toBrokerId);
    if (to == null) {
      return false;
    }
    var status = node.transferLeadershipTo(to);
    if (!status.isOk()) {
      LOG.info(
          "{}: cannot transfer leadership to broker {}: {}",
          spec.displayName(),
          toBrokerId,
          status.getErrorMsg());
    }
    return status.isOk();
  }

  /** Returns the configuration, or null if {@code term} is 0 (not the leader). */
  @Nullable RaftGroupMembers leaderView(long term, long appliedIndex) {
    ConfigurationAt newest = configurations.newest();
    if (term == 0 || newest == null) {
      return null;
    }
    return new RaftGroupMembers(
        term,
        newest.getIndex(),
        newest.getTerm(),
        newest.getConfiguration().getOldPeersCount() == 0 && appliedIndex >= newest.getIndex(),
        List.copyOf(voters()),
        List.copyOf(learners()));
  }

  /**
   * Changes the configuration after the new voters have caught up, using joint consensus where
   * needed (Raft section 6).
   *
   * @return completes on any thread. The next leader may still complete a change that has failed.
   */
  public CompletableFuture<Status> change(Collection<PeerId> voters, Collection<PeerId> learners) {
    CompletableFuture<Status> done = new CompletableFuture<>();
    LOG.info("{}: changing voters to {} and learners to {}", spec.displayName(), voters, learners);
    try {
      node.changePeers(
          new Configuration(voters, learners),
          status ->
              done.complete(
                  status.isOk()
                      ? Status.OK
                      : new Failure(
                          ErrorCode.OUTCOME_UNKNOWN,
                          requireNonNullElse(status.getErrorMsg(), status.toString()))));
    } catch (IllegalArgumentException | IllegalStateException e) {
      done.complete(Failure.rejected(String.valueOf(e.getMessage())));
    }
    return done;
  }

  /**
   * Removes all other members without consensus, for unsafe recovery after the loss of a majority.
   * Entries stored only on those members are lost. The change is durable only after this replica
   * becomes leader, so callers repeat it until then.
   */
  void becomeOnlyMember() {
    Configuration alone = new Configuration(List.of(spec.self()));
    if (!alone.equals(node.getCurrentConf())) {
      // Clients and brokers trust the leader with the highest term, so outbid the lost replicas.
      NodeHooks.raiseTerm(node, term.getAsLong() + SKIPPED_TERMS);
    }
    var status = node.resetPeers(alone);
    LOG.warn("{}: forcing {} to be the only member: {}", spec.displayName(), spec.self(), status);
  }
}
