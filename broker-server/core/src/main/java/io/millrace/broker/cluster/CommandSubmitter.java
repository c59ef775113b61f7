package io.millrace.broker.cluster;

import static io.millrace.broker.cluster.metadata.MetadataResults.error;
import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.ProposalOutcome;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/**
 * Commits a metadata command, either locally or by forwarding it to the metadata leader.
 *
 * <p>A command is retried only while it is certain that it had no effect. Once it may be in the log
 * it is never sent again, and a missing response means that the outcome is unknown.
 *
 * <p>Thread-safe and non-blocking. Failures are reported as results, not as exceptions.
 */
final class CommandSubmitter {

  static final long RETRY_MILLIS = 50;

  /** Interval for checking that the leader is still alive while a command is in flight. */
  static final long WATCH_MILLIS = 100;

  /** Time without a leader after which a client is told to try another broker. */
  static final long CLIENT_LEADER_WAIT_MILLIS = 1500;

  /** Time without a leader after which all peers are tried. A removed replica never sees one. */
  static final long TRY_ALL_PEERS_AFTER_MILLIS = 2000;

  private final MetadataRaftGroup metadataGroup;
  private final int self;
  private final BrokerLiveness liveness;
  private final CommandPreparer preparer;
  private final MetadataForwarder forwarder;
  private final Scheduler scheduler;

  CommandSubmitter(
      MetadataRaftGroup metadataGroup,
      int self,
      BrokerLiveness liveness,
      LeaderDirectory leaders,
      MetadataForwarder forwarder,
      Scheduler scheduler) {
    this.metadataGroup = metadataGroup;
    this.self = self;
    this.liveness = liveness;
    this.preparer = new CommandPreparer(metadataGroup, liveness, leaders);
    this.forwarder = forwarder;
    this.scheduler = scheduler;
  }

  /**
   * Submits a command.
   *
   * @param leaderWaitMillis how long to keep trying while no leader is known
   */
  CompletableFuture<MetadataResult> submit(
      MetadataCommand command, long timeoutMillis, long leaderWaitMillis) {
    Submission submission = new Submission(command, timeoutMillis, leaderWaitMillis);
    submission.attempt();
    return submission.future;
  }

  /** Makes a single attempt to commit a command on this broker. */
  CompletableFuture<MetadataResult> proposeLocally(MetadataCommand command, long timeoutMillis) {
    if (!metadataGroup.isReady()) {
      return CompletableFuture.completedFuture(notLeader());
    }
    long term = metadataGroup.readyTerm();
    MetadataCommand prepared;
    try {
      prepared = preparer.prepare(command);
    } catch (MillraceException e) {
      // A rejection bypasses the log, so a deposed leader could base it on stale state.
      return metadataGroup
          .confirmLeader(term)
          .thenApply(confirmed -> confirmed ? error(e.code(), e.text()) : notLeader());
    }
    CompletableFuture<MetadataResult> result =
        metadataGroup
            .propose(prepared)
            .whenComplete((outcome, failure) -> preparer.release(prepared))
            .thenApply(this::toResult);
    return withTimeout(result, timeoutMillis);
  }

  private MetadataResult toResult(ProposalOutcome outcome) {
    if (outcome instanceof ProposalOutcome.Decided decided) {
      return decided.result();
    }
    ProposalFailure failure = ((ProposalOutcome.Failed) outcome).failure();
    return failure.certainlyNotAppended() ? notLeader() : unknown(failure.reason());
  }

  private CompletableFuture<MetadataResult> forward(
      int leader, MetadataCommand command, long timeoutMillis) {
    CompletableFuture<MetadataResult> result =
        forwarder.forward(leader, command, timeoutMillis).exceptionally(e -> toResult(leader, e));
    watch(leader, result);
    return withTimeout(result, timeoutMillis);
  }

  private static MetadataResult toResult(int leader, Throwable failure) {
    FatalErrorHandler.reportIfError(failure);
    Throwable cause =
        failure instanceof CompletionException ? requireNonNull(failure.getCause()) : failure;
    String reason =
        "broker "
            + leader
            + ": "
            + (cause instanceof MillraceException known ? known.text() : cause.getMessage());
    return cause instanceof MillraceException e && e.outcome() == Outcome.NOT_DONE
        ? error(ErrorCode.NO_METADATA_LEADER, reason)
        : unknown(reason);
  }

  /** Stops waiting for a leader that goes silent, since its connection may stay open for long. */
  private void watch(int leader, CompletableFuture<MetadataResult> result) {
    if (liveness.isSuspected(leader)) {
      result.complete(unknown("broker " + leader + " stopped responding"));
    } else if (!result.isDone()) {
      scheduleUnlessDone(result, WATCH_MILLIS, () -> watch(leader, result));
    }
  }

  private CompletableFuture<MetadataResult> withTimeout(
      CompletableFuture<MetadataResult> result, long millis) {
    String text =
        "the metadata command was not committed within "
            + millis
            + " ms and may still be applied; check that most metadata voters are up";
    scheduleUnlessDone(
        result, millis, () -> result.complete(error(ErrorCode.REQUEST_TIMEOUT, text)));
    return result;
  }

  private void scheduleUnlessDone(CompletableFuture<?> future, long delayMillis, Runnable task) {
    future.thenRun(scheduler.schedule(delayMillis, task)::cancel);
  }

  private MetadataResult notLeader() {
    int leader = metadataGroup.leader();
    String hint = leader == 0 || leader == self ? "" : "; try broker " + leader;
    return error(ErrorCode.NOT_LEADER, "broker " + self + " is not the metadata leader" + hint);
  }

  private static MetadataResult unknown(String reason) {
    return error(
        ErrorCode.OUTCOME_UNKNOWN, "the metadata command may have been applied: " + reason);
  }

  /** The retry loop of one command. Attempts are sequential, so it needs no lock. */
  private final class Submission {
    final CompletableFuture<MetadataResult> future = new CompletableFuture<>();
    private final MetadataCommand command;
    private final long leaderWaitMillis;
    private final long startMillis = scheduler.nowMillis();
    private final long deadline;
    private long leaderSeenMillis = startMillis;

    Submission(MetadataCommand command, long timeoutMillis, long leaderWaitMillis) {
      this.command = command;
      this.leaderWaitMillis = leaderWaitMillis;
      this.deadline = startMillis + timeoutMillis;
    }

    void attempt() {
      if (future.isDone()) {
        return; // Cancelled by the caller.
      }
      long remaining = Math.max(1, deadline - scheduler.nowMillis());
      if (metadataGroup.isReady()) {
        FatalErrorHandler.watch(
            proposeLocally(command, remaining).thenAccept(this::completeOrRetry));
        return;
      }
      long leaderlessMillis = scheduler.nowMillis() - leaderSeenMillis;
      boolean tryAnyPeer =
          metadataGroup.isWithoutReplica() || leaderlessMillis >= TRY_ALL_PEERS_AFTER_MILLIS;
      int peer = tryAnyPeer ? liveness.nextConnected() : 0;
      int leader = peer != 0 ? peer : metadataGroup.leader();
      if (leader != 0 && leader != self && !liveness.isSuspected(leader)) {
        FatalErrorHandler.watch(
            forward(leader, command, remaining).thenAccept(this::completeOrRetry));
      } else if (leaderlessMillis < leaderWaitMillis) {
        retry(ErrorCode.NO_METADATA_LEADER, noLeaderReason(leader));
      } else {
        fail(ErrorCode.NO_METADATA_LEADER, noLeaderReason(leader) + "; try another broker");
      }
    }

    private String noLeaderReason(int leader) {
      if (metadataGroup.failure() != null) {
        return "the metadata replica stopped: " + metadataGroup.failure();
      }
      return leader == 0 || leader == self
          ? "no metadata leader is ready"
          : "the metadata leader, broker " + leader + ", is not responding";
    }

    private void completeOrRetry(MetadataResult result) {
      ErrorCode code = MetadataResults.code(result);
      if (code == ErrorCode.NOT_LEADER || code == ErrorCode.NO_METADATA_LEADER) {
        retry(ErrorCode.NO_METADATA_LEADER, result.getErrorText());
      } else if (code.retriable() && code.outcome() == Outcome.NOT_DONE) {
        leaderSeenMillis = scheduler.nowMillis();
        retry(code, result.getErrorText());
      } else {
        future.complete(result);
      }
    }

    /** Skips an attempt just before the deadline, which could only make the outcome unknown. */
    private void retry(ErrorCode code, String reason) {
      long remaining = deadline - scheduler.nowMillis();
      if (remaining >= 2 * RETRY_MILLIS) {
        scheduler.schedule(RETRY_MILLIS, this::attempt);
      } else {
        scheduler.schedule(remaining, () -> fail(code, reason));
      }
    }

    private void fail(ErrorCode code, String reason) {
      long elapsed = scheduler.nowMillis() - startMillis;
      future.complete(error(code, reason + " (broker " + self + " tried for " + elapsed + " ms)"));
    }
  }
}
