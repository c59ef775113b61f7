package io.millrace.broker.replica;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Status;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongConsumer;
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
 * <p>Threading: thread-safe. Only {@link #confirm} and the methods that change membership or
 * leadership take the node lock.
 */
public final class ReplicaMembers {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaMembers.class);

  /** Maximum lag of a transfer target. Under load, some entries are always in flight. */
  static final int MAX_LAG_ENTRIES = 100;

  private final ReplicaSpec spec;
  private final RaftNode node;
  private final ConfigurationHistory configurations;
  private final PeerNetwork network;
  private final int electionTimeoutMillis;

  ReplicaMembers(
      ReplicaSpec spec,
      RaftNode node,
      ConfigurationHistory configurations,
      PeerNetwork network,
      int electionTimeoutMillis) {
    this.electionTimeoutMillis = electionTimeoutMillis;
    this.spec = spec;
    this.node = node;
    this.configurations = configurations;
    this.network = network;
  }

  public Collection<RaftMember> voters() {
    Collection<RaftMember> newest = configurations.newestPeers();
    return newest.isEmpty() ? spec.initialVoters() : newest;
  }

  public Collection<RaftMember> learners() {
    return configurations.newestLearners();
  }

  public List<String> voterNames() {
    return voters().stream().map(RaftMember::toString).toList();
  }

  public List<String> learnerNames() {
    return learners().stream().map(RaftMember::toString).toList();
  }

  public boolean isLearner() {
    return learners().contains(spec.self());
  }

  boolean isVoter() {
    return voters().contains(spec.self());
  }

  /** Returns the broker ids of the voters in ascending order. */
  List<Integer> brokers() {
    return voters().stream().map(RaftMember::broker).sorted().toList();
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
    if (!node.isLeader() || node.term() != startedTerm || configurations.isJoint()) {
      return false;
    }
    Collection<RaftMember> voters = voters();
    return voters.stream().filter(inContact()).count() > voters.size() / 2;
  }

  private Predicate<RaftMember> inContact() {
    int leaseMillis = node.leaseMillis();
    return peer ->
        peer.equals(spec.self())
            || node.millisSinceResponse(peer) <= leaseMillis && network.isUp(peer.broker());
  }

  /**
   * Sends a round of heartbeats for {@link RaftGroup#confirmLeadership}. Takes the node lock.
   *
   * @param startedTerm the term in which the state machine became leader, or 0
   * @param done receives that term if a majority is still in it, or else 0
   */
  void confirm(long startedTerm, LongConsumer done) {
    // The node adopts a new configuration before the log has stored it. So require a majority of
    // the adopted voters and of the stored ones. A joint consensus adds the old voters.
    List<RaftMember> adopted = node.adoptedVoters();
    if (adopted == null || !node.isLeader() || node.term() != startedTerm) {
      done.accept(0);
      return;
    }
    var tally = new HeartbeatTally(List.of(adopted, voters(), configurations.newestOldPeers()));
    tally
        .confirmed
        .thenAccept(confirmed -> done.accept(confirmed ? startedTerm : 0))
        .whenComplete(FatalErrorHandler::reportIfError);
    for (RaftMember peer : tally.voters()) {
      if (peer.equals(spec.self())) {
        tally.add(peer, true);
      } else if (network.detector().isDown(peer.broker())) {
        tally.add(peer, false);
      } else {
        // A follower whose log does not match yet responds with a failure, but in the same term.
        node.sendHeartbeat(peer, responseTerm -> tally.add(peer, responseTerm == startedTerm));
      }
    }
  }

  /** Tells the followers that this replica no longer leads, so that they stop waiting for it. */
  void announceResignation() {
    for (RaftMember peer : voters()) {
      if (!peer.equals(spec.self())) {
        node.announceResignation(peer);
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
    int self = spec.self().broker();
    // Unreachable voters cannot store records either.
    long writable =
        voters.stream().filter(id -> !low.contains(id) && (id == self || network.isUp(id))).count();
    return writable > voters.size() / 2
        ? List.of()
        : voters.stream().filter(low::contains).toList();
  }

  /** Returns the broker's newest voter, or null. An older one is about to be removed. */
  private @Nullable RaftMember voterOn(int brokerId) {
    return voters().stream()
        .filter(peer -> peer.broker() == brokerId)
        .max(Comparator.comparingInt(RaftMember::generation))
        .orElse(null);
  }

  /** See {@link Replica#canTransferTo}. */
  boolean isCaughtUp(int brokerId, long appliedIndex) {
    RaftMember peer = voterOn(brokerId);
    return peer != null
        && node.millisSinceResponse(peer) <= electionTimeoutMillis
        && appliedIndex - node.nextIndex(peer) < MAX_LAG_ENTRIES;
  }

  /** Sends extra heartbeats, which carry the commit index. May wait for a read of the log. */
  void sendHeartbeats() {
    for (RaftMember peer : voters()) {
      node.sendHeartbeat(peer, responseTerm -> {}); // The periodic heartbeats handle failures.
    }
  }

  /** See {@link Replica#transferLeadership}. */
  boolean transferLeadership(int toBrokerId) {
    RaftMember to = voterOn(toBrokerId);
    if (to == null) {
      return false;
    }
    Status status = node.transferLeadership(to);
    if (status instanceof Failure failure) {
      LOG.info(
          "{}: cannot transfer leadership to broker {}: {}",
          spec.displayName(),
          toBrokerId,
          failure.message());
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
  public CompletableFuture<Status> change(
      Collection<RaftMember> voters, Collection<RaftMember> learners) {
    LOG.info("{}: changing voters to {} and learners to {}", spec.displayName(), voters, learners);
    return node.changeMembers(voters, learners);
  }
}
