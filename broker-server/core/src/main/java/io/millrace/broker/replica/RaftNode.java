package io.millrace.broker.replica;

import io.millrace.broker.common.Status;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.checkpoint.Checkpointer;
import io.millrace.broker.raft.checkpoint.PrefixTruncator;
import io.millrace.broker.raft.election.ElectionPolicy;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.protocol.message.ReplicaRole;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The Raft algorithm of one replica. The broker calls it only through this interface, and gets its
 * results through the {@link Listener}. The package {@code jraft} implements it with the JRaft
 * library, and also carries the messages between the nodes of a group.
 *
 * <p>A node uses the replica's {@link PartitionLog} as its Raft log. Each record batch is one
 * entry, so data is written only once. The node appends with {@link PartitionLog#write}, and then
 * fsyncs if the topic's policy requires it, alone or through the journal. <b>Only after that does
 * the replica count towards the majority that commits an entry.</b>
 *
 * <p>For example, on a follower whose last two entries came from a leader that has failed:
 *
 * <pre>
 * the node calls      the log
 * termAt(7)           answers 2, as the new leader expects, so 1 to 7 match
 * termAt(8)           answers 2, but the leader's entry 8 has term 3
 * truncateSuffix(7)   removes 8 and 9, which were never committed
 * write([8, 9, 10])   appends the leader's entries
 * sync()              fsyncs them; only now does the node tell the leader that it has them
 * </pre>
 *
 * <p>Threading: thread-safe. A method that <i>takes the node lock</i> may wait for an fsync of the
 * term and vote, so an event loop must not call it.
 */
public interface RaftNode {

  /** Creates the node of a replica, without starting it. */
  interface Factory {
    RaftNode create(RaftContext context, ReplicaSpec spec, ReplicaFiles files);
  }

  /**
   * A committed record batch.
   *
   * @param callback the one given to {@link #propose}, or null if another replica proposed it
   */
  record Entry(long index, long term, ByteBuffer batch, @Nullable ProposalCallback callback) {}

  /** Consecutive committed entries. Those that are not in memory are read one at a time. */
  interface Entries {
    void forEach(Consumer<Entry> action);
  }

  /** What a node tells its replica. Calls run on the state machine thread unless noted. */
  interface Listener {
    /**
     * Passes on each committed entry once, in the order of the log. An exception stops the node.
     */
    void committed(Entries entries);

    /** This replica leads, and has applied all entries of earlier terms. */
    void leaderStarted(long term);

    void leaderStopped(boolean transferring, @Nullable String reason);

    void followingStarted(int leader, long term);

    void followingStopped(int leader, long term, boolean timedOut, @Nullable String reason);

    /** The node has stopped, and commits nothing more. */
    void stopped();

    /** Called on the log's thread after each append and truncation. */
    void logWritten();

    /** Called on any thread when a request that may extend a follower's log has ended. */
    void followerResponded();

    /** Called on any thread when this follower has all entries that its leader has committed. */
    void caughtUp();
  }

  /**
   * The parts of a replica that its node consults or informs.
   *
   * @param elections receives each step of an election, for the console
   * @param failure stops the replica
   * @param leader returns the broker that the replica follows, or 0
   * @param readOnFollowers see {@code ReplicaStateMachine#isReadOnFollowers}
   */
  record Parts(
      ReplicaMembers members,
      ElectionPolicy electionPolicy,
      ElectionHistory elections,
      ReplicaFailure failure,
      Checkpointer checkpointer,
      IntSupplier leader,
      boolean readOnFollowers) {}

  /** Joins the group. The state machine must have been restored. Blocks on disk I/O. */
  void start(Parts parts, Listener listener) throws IOException;

  /** Rejects all further requests of other members. The first step of a stop. */
  void disconnect();

  /** Waits until the node has stopped. */
  void stop();

  /** See {@link RaftGroup#propose}. */
  void propose(ByteBuffer batch, long expectedTerm, ProposalCallback callback);

  /** Returns the role in Raft section 5.1. A leader that is transferring its role still has it. */
  ReplicaRole role();

  /**
   * Returns whether this is the leader and takes proposals, which it does not during a transfer.
   */
  boolean isLeader();

  long term();

  /** Returns whether this replica has been a candidate in the current term. */
  boolean hasVotedForItself();

  /** Returns the last applied entry, including configuration entries, or 0 during a stop. */
  long appliedIndex();

  /** Returns the last log index, including entries that are not written yet. */
  long lastIndex();

  PrefixTruncator.RaftLog raftLog();

  /** Makes the next check for an election after the interval, plus a random part of the jitter. */
  void restartElectionTimer(int intervalMillis, int jitterMillis);

  /** Returns how long a leader goes on without a response from a majority, in milliseconds. */
  int leaseMillis();

  /** Returns the age of the latest request that a follower has answered, in milliseconds. */
  long millisSinceResponse(RaftMember follower);

  /** Returns the next entry that this leader will send to a follower (Raft figure 2). */
  long nextIndex(RaftMember follower);

  /**
   * Sends a heartbeat now. May wait for a read of the log.
   *
   * @param done receives the term of the response, or 0 if there is none
   */
  void sendHeartbeat(RaftMember follower, LongConsumer done);

  /** Tells another voter not to wait for this replica as a leader or a candidate. */
  void announceResignation(RaftMember voter);

  /** Starts a leadership transfer (Raft dissertation, section 3.10). Takes the node lock. */
  Status transferLeadership(RaftMember target);

  /**
   * Returns the voters that the node goes by, which the log may not have stored yet, or null if it
   * knows none. Takes the node lock.
   */
  @Nullable List<RaftMember> adoptedVoters();

  /** See {@link ReplicaMembers#change}. Takes the node lock. */
  CompletableFuture<Status> changeMembers(
      Collection<RaftMember> voters, Collection<RaftMember> learners);

  /**
   * Removes all other members without consensus, for unsafe recovery after the loss of a majority.
   * Entries stored only on those members are lost. The change is durable only after this replica
   * becomes leader, so callers repeat it until then. Takes the node lock.
   */
  void becomeOnlyMember();
}
