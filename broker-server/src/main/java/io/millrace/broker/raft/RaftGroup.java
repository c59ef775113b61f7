package io.millrace.broker.raft;

import io.millrace.broker.log.segment.CorruptLogException;
import java.nio.ByteBuffer;
import java.util.List;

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
   * Returns whether this replica is the leader and has heard from a majority within its lease. If
   * so, its high watermark is current (Raft dissertation, section 6.4.1).
   */
  boolean hasQuorumContact();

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
