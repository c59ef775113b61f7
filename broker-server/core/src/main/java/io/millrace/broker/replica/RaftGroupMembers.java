package io.millrace.broker.replica;

import io.millrace.broker.raft.RaftMember;
import java.util.List;

/**
 * The configuration of a Raft group, as seen by its leader.
 *
 * @param term the leader's term
 * @param index log index of the configuration entry
 * @param entryTerm term of the configuration entry
 * @param settled whether the configuration is committed and not joint. Only then may another change
 *     begin, or an absent replica be treated as removed.
 */
public record RaftGroupMembers(
    long term,
    long index,
    long entryTerm,
    boolean settled,
    List<RaftMember> voters,
    List<RaftMember> learners) {

  public RaftGroupMembers {
    voters = List.copyOf(voters);
    learners = List.copyOf(learners);
  }
}
