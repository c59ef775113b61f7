package io.millrace.broker.replica;

import io.millrace.broker.raft.RaftMember;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;

/**
 * Counts the responses to one round of heartbeats. The round needs a majority of each of several
 * sets of voters, as a commit does during a membership change (Raft section 6). Thread-safe.
 */
final class HeartbeatTally {

  /** Completes as soon as the remaining responses cannot change the outcome. */
  final CompletableFuture<Boolean> confirmed = new CompletableFuture<>();

  private final List<Collection<RaftMember>> voterSets;
  private final Set<RaftMember> following = new HashSet<>();
  private final Set<RaftMember> failed = new HashSet<>();

  /** Empty sets of voters are ignored. */
  HeartbeatTally(List<Collection<RaftMember>> voterSets) {
    this.voterSets = voterSets.stream().filter(voters -> !voters.isEmpty()).toList();
  }

  List<RaftMember> voters() {
    return voterSets.stream().flatMap(Collection::stream).distinct().toList();
  }

  void add(RaftMember voter, boolean follows) {
    boolean won;
    boolean lost;
    synchronized (this) {
      (follows ? following : failed).add(voter);
      won = isMajority(following::contains);
      lost = !isMajority(peer -> !failed.contains(peer));
    }
    if (won || lost) {
      confirmed.complete(won);
    }
  }

  private boolean isMajority(Predicate<RaftMember> counts) {
    return voterSets.stream()
        .allMatch(voters -> voters.stream().filter(counts).count() > voters.size() / 2);
  }
}
