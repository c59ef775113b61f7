package io.millrace.broker.admin;

import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.cluster.controller.LedRaftGroups;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.replica.RaftGroupMembers;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.lifecycle.ReplicaManager;
import io.millrace.broker.replica.repair.NetworkRepairPeers;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ReplicaStateResponse;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Gives the membership driver access to the Raft groups on this broker. Thread-safe. */
public final class LocalRaftGroups implements LedRaftGroups {

  private final int brokerId;
  private final ReplicaManager replicas;
  private final PartitionLookup partitions;
  private final PeerClient client;
  private final LeaderMover mover;
  private final IntPredicate canLead;
  private volatile Map<String, String> progress = Map.of();
  private volatile boolean metadataMembersFrozen;

  /**
   * The {@code canLead} predicate tests whether another broker is up and its disk is responsive.
   */
  public LocalRaftGroups(
      int brokerId,
      ReplicaManager replicas,
      PartitionLookup partitions,
      PeerClient client,
      LeaderMover mover,
      IntPredicate canLead) {
    this.brokerId = brokerId;
    this.replicas = replicas;
    this.partitions = partitions;
    this.client = client;
    this.mover = mover;
    this.canLead = canLead;
  }

  /**
   * Suspends membership changes of the metadata group during unsafe recovery, while its assignment
   * still lists the lost replicas.
   */
  public void freezeMetadataMembers(boolean frozen) {
    metadataMembersFrozen = frozen;
  }

  @Override
  public @Nullable LeaderState leaderState(RaftGroupId key) {
    if (key.isMetadata() && metadataMembersFrozen) {
      return null;
    }
    Replica replica = replicas.running(key.raftGroupName());
    RaftGroupMembers members = replica == null ? null : replica.groupMembers();
    // A leader without quorum contact may have been deposed.
    if (replica == null || members == null || members.settled() && !replica.hasQuorumContact()) {
      return null;
    }
    return new LeaderState(
        replica.spec().self(),
        members.term(),
        members.index(),
        members.entryTerm(),
        members.settled(),
        new TreeSet<>(members.voters()),
        new TreeSet<>(members.learners()));
  }

  @Override
  public CompletableFuture<List<MemberState>> queryMembers(
      RaftGroupId key, Collection<Integer> brokers) {
    return queryReplicas(key, brokers)
        .thenApply(states -> states.values().stream().map(LocalRaftGroups::toMemberState).toList());
  }

  /** Returns the state of each reachable replica, in a mutable map ordered by broker id. */
  public CompletableFuture<Map<Integer, ReplicaStateResponse>> queryReplicas(
      RaftGroupId key, Collection<Integer> brokers) {
    return NetworkRepairPeers.queryStates(client, key.raftGroupName(), brokers)
        .thenApply(
            states -> {
              states.values().removeIf(state -> !state.getPresent());
              return states;
            });
  }

  private static MemberState toMemberState(ReplicaStateResponse state) {
    return new MemberState(
        RaftMember.parse(state.getReplica()),
        state.getVotes(),
        state.getMembersIndex(),
        state.getMembersTerm());
  }

  @Override
  public CompletableFuture<Status> change(
      RaftGroupId key, Collection<RaftMember> voters, Collection<RaftMember> learners) {
    Replica replica = replicas.running(key.raftGroupName());
    return replica == null
        ? CompletableFuture.completedFuture(Failure.rejected("the replica has stopped"))
        : replica.members().change(voters, learners);
  }

  @Override
  public void appendNoOp(RaftGroupId key) {
    Partition partition = partitions.find(key.topicId(), key.partition());
    if (partition != null) {
      partition.maintenance().appendNoOp();
    }
  }

  @Override
  public boolean couldLead(RaftGroupId key, int broker) {
    Replica replica = replicas.running(key.raftGroupName());
    return replica != null && replica.canTransferTo(broker) && canLead.test(broker);
  }

  @Override
  public CompletableFuture<Status> moveLeader(RaftGroupId key, int toBroker) {
    if (!key.isMetadata()) {
      return mover
          .move(new LeaderBalancePlanner.Move(key, brokerId, toBroker))
          .exceptionally(e -> new Failure(ErrorCode.OUTCOME_UNKNOWN, String.valueOf(e)));
    }
    Replica replica = replicas.running(key.raftGroupName());
    return CompletableFuture.completedFuture(
        replica != null && replica.transferLeadership(toBroker)
            ? Status.OK
            : Failure.rejected("the metadata group rejected the transfer"));
  }

  @Override
  public void forceSingleVoter(RaftGroupId key, RaftMember self) {
    Replica replica = replicas.running(key.raftGroupName());
    if (replica == null) {
      replicas.forceStart(key.raftGroupName());
    } else if (replica.spec().self().equals(self)) {
      replica.becomeOnlyMember();
    }
  }

  @Override
  public void reportProgress(Map<RaftGroupId, String> newProgress) {
    progress =
        newProgress.entrySet().stream()
            .collect(Collectors.toMap(e -> e.getKey().raftGroupName(), Map.Entry::getValue));
  }

  /** Returns the status of a group's membership change, or an empty string if there is none. */
  public String progress(String raftGroup) {
    return progress.getOrDefault(raftGroup, "");
  }
}
