package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.cluster.metadata.RaftMember;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** The groups that this broker leads, as {@link MembershipDriver} changes them. Threads: any. */
public interface LedRaftGroups {

  /**
   * A group that this broker leads.
   *
   * @param term in which it leads and has applied an entry
   * @param index of its newest configuration, and the term of that entry
   * @param committed that configuration is committed and no stage of a longer change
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
   * What another broker says of its replica of a group.
   *
   * @param running it takes part in Raft
   * @param membersIndex of the newest configuration in its log
   */
  record MemberState(RaftMember replica, boolean running, long membersIndex, long membersTerm) {}

  /** Null while this broker does not lead the group. */
  LeaderState leaderState(RaftGroupId key);

  /** The answers of those that answer within a short time; completes always, never with failure. */
  CompletableFuture<List<MemberState>> queryMembers(RaftGroupId key, Collection<Integer> brokers);

  /**
   * @return completed with "" or why it was not done
   */
  CompletableFuture<String> change(
      RaftGroupId key, Collection<RaftMember> voters, Collection<RaftMember> learners);

  /**
   * Appends an entry that changes nothing to a partition's group. JRaft learns that a new member
   * has caught up from an answer to entries. If that answer comes before JRaft waits for it
   * (Replicator.waitForCaughtUp), it waits for the next one, and in an idle group there is none.
   */
  void appendNoOp(RaftGroupId key);

  /** True if a member on that broker could take over at once. */
  boolean couldLead(RaftGroupId key, int broker);

  /**
   * @return completed with "" when it has begun, or why it has not
   */
  CompletableFuture<String> moveLeader(RaftGroupId key, int toBroker);

  /**
   * A majority of the group is lost: the replica of this broker makes itself the only member and
   * stands for election. Does nothing if it is that already; called until it leads.
   */
  void forceSingleVoter(RaftGroupId key, RaftMember self);

  /** What the change of each group does or waits for; replaces what was told before. */
  void reportProgress(Map<RaftGroupId, String> progress);
}
