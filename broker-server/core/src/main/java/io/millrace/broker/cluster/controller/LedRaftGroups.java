package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Status;
import io.millrace.broker.raft.RaftMember;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** The operations that {@link MembershipDriver} performs on local Raft groups. Thread-safe. */
public interface LedRaftGroups {

  /**
   * The state of a Raft group that this broker leads.
   *
   * @param term current term, in which the leader has already applied an entry
   * @param index index of the latest configuration entry
   * @param entryTerm term of that entry
   * @param committed whether that configuration is committed and is not a joint configuration
   */
  record LeaderState(
      RaftMember self,
      long term,
      long index,
      long entryTerm,
      boolean committed,
      Set<RaftMember> voters,
      Set<RaftMember> learners) {}

  /**
   * The state of a replica on another broker.
   *
   * @param running whether its Raft node is running
   * @param membersIndex index of the latest configuration entry in its log
   */
  record MemberState(RaftMember replica, boolean running, long membersIndex, long membersTerm) {}

  /** Returns null unless this broker leads the group. */
  @Nullable LeaderState leaderState(RaftGroupId key);

  /** Queries the brokers' replicas. Brokers that do not respond in time are omitted. */
  CompletableFuture<List<MemberState>> queryMembers(RaftGroupId key, Collection<Integer> brokers);

  /** Changes the configuration. */
  CompletableFuture<Status> change(
      RaftGroupId key, Collection<RaftMember> voters, Collection<RaftMember> learners);

  /**
   * Appends a no-op entry to a partition. JRaft detects that a new member has caught up only from
   * an append response that arrives after {@code Replicator.waitForCaughtUp}, so a configuration
   * change can stall in an idle group.
   */
  void appendNoOp(RaftGroupId key);

  /** Returns whether the broker's replica could take over leadership immediately. */
  boolean couldLead(RaftGroupId key, int broker);

  /** Starts a leadership transfer. */
  CompletableFuture<Status> moveLeader(RaftGroupId key, int toBroker);

  /** Makes the local replica the only voter, during an unsafe recovery. Idempotent. */
  void forceSingleVoter(RaftGroupId key, RaftMember self);

  /** Replaces the descriptions of pending changes that the broker status shows. */
  void reportProgress(Map<RaftGroupId, String> progress);
}
