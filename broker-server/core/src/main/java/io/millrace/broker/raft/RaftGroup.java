package io.millrace.broker.raft;

import io.millrace.broker.log.segment.CorruptLogException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * The interface through which a state machine uses its Raft group.
 *
 * <p>Threading: all methods are thread-safe and non-blocking.
 */
public interface RaftGroup {

  /**
   * Returns whether this replica is the elected leader. Its state machine is up to date only after
   * {@link ReplicaStateMachine#leaderStarted}.
   */
  boolean isLeader();

  /** Returns the latest term this replica has seen. */
  long term();

  /** Returns the leader's broker id, or 0 if unknown. */
  int leader();

  /**
   * Returns whether this replica is the leader and a majority of the voters appears to be up. This
   * is only a hint for avoiding useless work: a leader that was just isolated or paused has not
   * noticed yet. Use {@link #confirmLeadership} where a stale answer would be wrong.
   */
  boolean hasQuorumContact();

  /**
   * Asks a majority whether it still follows this leader, with heartbeats that are sent after this
   * call. This is the ReadIndex protocol (Raft dissertation, section 6.4), and it uses no clock.
   *
   * <p>Success proves that no later leader had been elected at the time of the call. The state
   * machine has applied all entries of earlier terms, and it applies an entry before acknowledging
   * it. So its state includes every write that was acknowledged before the call.
   *
   * @return the confirmed term, or 0 if this replica is not the leader or no majority responded. It
   *     completes normally within about two seconds, on a thread that must not be blocked.
   */
  CompletableFuture<Long> confirmLeadership();

  /**
   * Proposes a batch as one log entry. Entries are appended in call order, so the caller must
   * serialize calls.
   *
   * @param batch a heap buffer whose contents, position and limit must not change afterwards
   * @param expectedTerm the leader term; the proposal fails in any other term
   */
  void propose(ByteBuffer batch, long expectedTerm, ProposalCallback callback);

  /** Returns the broker ids of the voters in this replica's latest configuration. */
  List<Integer> memberBrokers();

  /**
   * Returns the remote voters that are low on disk space. The list is empty as long as a majority
   * can still store records.
   */
  List<Integer> votersLowOnSpace();

  /** Reports log corruption. The replica stops and is repaired from its peers. */
  void reportCorruption(CorruptLogException corruption);
}
