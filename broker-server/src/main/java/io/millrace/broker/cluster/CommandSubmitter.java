package io.millrace.broker.cluster;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.ProposalOutcome;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.IntPredicate;
import java.util.function.IntSupplier;

/**
 * Brings a command into the metadata log, here or through the leader on another broker.
 *
 * <p>While it is certain that nothing was proposed it tries again until the deadline, for clients
 * until they had better ask another broker; once a command may be in the log it is never sent a
 * second time, and without an answer the outcome is unknown. A leader that seems down is not asked,
 * and one that falls silent while it has a command is not waited for: its connection can stay open
 * for long. A replica that was given up hears of no leader any more, so after some time without one
 * all other brokers are asked in turn.
 *
 * <p>Threads: any; nothing blocks. The future completes exactly once and never exceptionally: every
 * failure is a result with an error code of the right outcome class.
 */
final class CommandSubmitter {

  /** Pause between attempts while there is no leader to take the command. */
  static final long RETRY_MILLIS = 50;

  /** So often it is looked whether the broker that has a command still seems to be there. */
  static final long WATCH_MILLIS = 100;

  /**
   * So long a client waits at a broker that knows no leader which it could ask: an election is over
   * sooner, and a broker that is cut off would let it wait to its end.
   */
  static final long CLIENT_PATIENCE_MILLIS = 1500;

  /** Without a leader for so long the others are asked, who may know one. */
  static final long ASK_OTHERS_MILLIS = 2000;

  private final MetadataGroup group;
  private final int self;
  private final CommandPreparer preparer;
  private final MetadataForwarder forwarder;
  private final Scheduler scheduler;
  private volatile IntSupplier anyBroker = () -> 0;
  private volatile IntPredicate seemsDown = broker -> false;

  CommandSubmitter(
      MetadataGroup group,
      int localBrokerId,
      CommandPreparer preparer,
      MetadataForwarder forwarder,
      Scheduler scheduler) {
    this.group = group;
    self = localBrokerId;
    this.preparer = preparer;
    this.forwarder = forwarder;
    this.scheduler = scheduler;
  }

  /**
   * @param broker one that is connected, another at each call, 0 = none is: whom a broker asks
   *     whose replica of the group does not know who leads it, or that has none yet
   */
  void askWithoutLeader(IntSupplier broker) {
    anyBroker = broker;
  }

  /**
   * @param broker whether another broker seems down now, after it was there; must not block
   */
  void giveUpOn(IntPredicate broker) {
    seemsDown = broker;
  }

  CompletableFuture<MetadataResult> submit(MetadataCommand command, long timeoutMillis) {
    return begin(new Submission(command, timeoutMillis, true, timeoutMillis));
  }

  /**
   * For a client, who can ask another broker: ends with NO_METADATA_LEADER, which is certainly not
   * done, as soon as this one has known no leader to ask for {@link #CLIENT_PATIENCE_MILLIS}.
   */
  CompletableFuture<MetadataResult> submitForClient(MetadataCommand command, long timeoutMillis) {
    return begin(new Submission(command, timeoutMillis, true, CLIENT_PATIENCE_MILLIS));
  }

  /** A command that another broker forwarded: it is not passed on a second time. */
  CompletableFuture<MetadataResult> submitForwarded(MetadataCommand command, long timeoutMillis) {
    return begin(new Submission(command, timeoutMillis, false, timeoutMillis));
  }

  private static CompletableFuture<MetadataResult> begin(Submission submission) {
    submission.begin();
    return submission.future;
  }

  private enum Phase {
    WAITING,
    /** Proposed or forwarded: it may be in the log. */
    IN_FLIGHT,
    ENDED
  }

  private final class Submission {
    final CompletableFuture<MetadataResult> future = new CompletableFuture<>();
    private final MetadataCommand command;
    private final long timeoutMillis;
    private final long deadline;
    private final boolean mayForward;
    private final long patienceMillis;
    private Phase phase = Phase.WAITING;
    private String lastReason = "no leader of the metadata group is known";
    private Scheduler.Scheduled timer;
    private Scheduler.Scheduled watch = () -> {}; // Of the broker that has the command.
    private int flights; // Tells this flight from an earlier one.
    private long leaderlessSince = -1;

    /**
     * @param patienceMillis without a leader that could be asked
     */
    Submission(
        MetadataCommand command, long timeoutMillis, boolean mayForward, long patienceMillis) {
      this.command = command;
      this.timeoutMillis = timeoutMillis;
      this.mayForward = mayForward;
      this.patienceMillis = patienceMillis;
      deadline = scheduler.nowMillis() + timeoutMillis;
    }

    void begin() {
      timer = scheduler.schedule(timeoutMillis, this::expire);
      attempt();
    }

    private void attempt() {
      if (group.isReady()) {
        proposeHere();
        return;
      }
      int leader = mayForward ? whomToAsk() : group.leader();
      if (!mayForward) {
        end(notLeader(leader));
      } else if (leader == 0 || leader == self || seemsDown.test(leader)) {
        awaitLeader(noLeaderReason(leader));
      } else if (enterFlight()) {
        forward(leader);
      }
    }

    private int whomToAsk() {
      boolean leaderless =
          leaderlessSince >= 0 && scheduler.nowMillis() - leaderlessSince >= ASK_OTHERS_MILLIS;
      int other = group.isWithoutReplica() || leaderless ? anyBroker.getAsInt() : 0;
      return other == 0 ? group.leader() : other;
    }

    /** Attempts come one after the other, so this is called by one thread at a time. */
    private void hasLeader(boolean any) {
      leaderlessSince = any ? -1 : leaderlessSince < 0 ? scheduler.nowMillis() : leaderlessSince;
    }

    private void awaitLeader(String reason) {
      hasLeader(false);
      long now = scheduler.nowMillis();
      if (now - leaderlessSince < patienceMillis) {
        retryLater(reason);
        return;
      }
      end(
          MetadataResults.error(
              ErrorCode.NO_METADATA_LEADER,
              "broker "
                  + self
                  + " has had no leader of the metadata group to ask for "
                  + (now - leaderlessSince)
                  + " ms, and the command is certainly not done: "
                  + reason
                  + "; ask another broker"));
    }

    private String noLeaderReason(int leader) {
      if (group.failure() != null) {
        return "the metadata replica of broker " + self + " stopped: " + group.failure();
      }
      if (leader == 0) {
        return "no leader of the metadata group is known";
      }
      return leader == self
          ? "this broker is about to lead the metadata group"
          : "broker " + leader + ", which led the metadata group, does not answer";
    }

    private MetadataResult notLeader(int leader) {
      return MetadataResults.error(
          ErrorCode.NOT_LEADER,
          "broker "
              + self
              + " does not lead the metadata group"
              + (leader == 0 || leader == self ? "" : ", broker " + leader + " does"));
    }

    private void proposeHere() {
      CommandPreparer.Prepared prepared = preparer.prepare(command);
      if (prepared.refusal() != null) {
        end(prepared.refusal());
        return;
      }
      if (!enterFlight()) {
        preparer.ended(prepared.command());
        return;
      }
      group
          .propose(prepared.command())
          .whenComplete(
              (outcome, failure) -> {
                preparer.ended(prepared.command());
                if (outcome instanceof ProposalOutcome.Applied applied) {
                  answered(applied.result());
                } else if (outcome instanceof ProposalOutcome.Failed failed) {
                  failed(failed.failure());
                } else {
                  failed(new ProposalFailure(false, String.valueOf(failure)));
                }
              });
    }

    private void forward(int leader) {
      long remaining = Math.max(1, deadline - scheduler.nowMillis());
      watchLater(leader, flight());
      forwarder
          .forward(leader, command, remaining)
          .whenComplete(
              (result, failure) -> {
                if (failure == null) {
                  answered(result);
                } else {
                  failed(toProposalFailure(leader, failure));
                }
              });
    }

    private synchronized int flight() {
      return flights;
    }

    private void watchLater(int leader, int flight) {
      Scheduler.Scheduled next =
          scheduler.schedule(WATCH_MILLIS, () -> endIfSilent(leader, flight));
      synchronized (this) {
        if (phase == Phase.IN_FLIGHT && flights == flight) {
          watch = next;
          return;
        }
      }
      next.cancel();
    }

    private void endIfSilent(int leader, int flight) {
      synchronized (this) {
        if (phase != Phase.IN_FLIGHT || flights != flight) {
          return;
        }
      }
      if (seemsDown.test(leader)) {
        failed(
            new ProposalFailure(
                false, "broker " + leader + " was given it and does not answer any more"));
      } else {
        watchLater(leader, flight);
      }
    }

    private ProposalFailure toProposalFailure(int leader, Throwable failure) {
      Throwable cause =
          failure instanceof CompletionException && failure.getCause() != null
              ? failure.getCause()
              : failure;
      boolean certain = cause instanceof MillraceException e && e.outcome() == Outcome.NOT_DONE;
      return new ProposalFailure(certain, "broker " + leader + ": " + cause.getMessage());
    }

    private void answered(MetadataResult result) {
      ErrorCode code = MetadataResults.code(result);
      if (mayForward && code.retriable() && code.outcome() == Outcome.NOT_DONE) {
        hasLeader(code != ErrorCode.NOT_LEADER);
        leaveFlight(result.getErrorText());
      } else {
        end(result);
      }
    }

    private void failed(ProposalFailure failure) {
      if (!failure.certainlyNotAppended()) {
        end(
            MetadataResults.error(
                ErrorCode.OUTCOME_UNKNOWN,
                "the metadata command may or may not be done: " + failure.reason()));
      } else if (mayForward) {
        leaveFlight(failure.reason());
      } else {
        end(notLeader(group.leader()));
      }
    }

    private synchronized boolean enterFlight() {
      if (phase != Phase.WAITING) {
        return false;
      }
      phase = Phase.IN_FLIGHT;
      flights++;
      return true;
    }

    private void leaveFlight(String reason) {
      synchronized (this) {
        if (phase != Phase.IN_FLIGHT) {
          return;
        }
        phase = Phase.WAITING;
        watch.cancel();
      }
      retryLater(reason);
    }

    private void retryLater(String reason) {
      synchronized (this) {
        if (phase != Phase.WAITING) {
          return;
        }
        lastReason = reason;
      }
      scheduler.schedule(RETRY_MILLIS, this::attemptUnlessEnded);
    }

    private void attemptUnlessEnded() {
      synchronized (this) {
        if (phase != Phase.WAITING) {
          return;
        }
      }
      attempt();
    }

    private void expire() {
      Phase at;
      String reason;
      synchronized (this) {
        at = phase;
        reason = lastReason;
        phase = Phase.ENDED;
        watch.cancel();
      }
      switch (at) {
        case WAITING ->
            future.complete(
                MetadataResults.error(
                    ErrorCode.NO_METADATA_LEADER,
                    "no leader of the metadata group took the command within "
                        + timeoutMillis
                        + " ms and it is certainly not done: "
                        + reason));
        case IN_FLIGHT ->
            future.complete(
                MetadataResults.error(
                    ErrorCode.REQUEST_TIMEOUT,
                    "the metadata command was proposed but not committed within "
                        + timeoutMillis
                        + " ms; it may still happen: check that most metadata voters are up"));
        case ENDED -> {}
      }
    }

    private void end(MetadataResult result) {
      Scheduler.Scheduled deadlineTimer;
      synchronized (this) {
        if (phase == Phase.ENDED) {
          return;
        }
        phase = Phase.ENDED;
        deadlineTimer = timer;
        watch.cancel();
      }
      deadlineTimer.cancel();
      future.complete(result);
    }
  }
}
