package io.millrace.client.internal.group;

import io.millrace.client.internal.group.Owned.State;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores what is processed: one commit under way per partition, the next one with the newest, at
 * most one per interval; at once where something waits for it.
 *
 * <p>Threads: any; state is guarded by the consumer's lock.
 */
final class Commits {

  private static final Logger LOG = LoggerFactory.getLogger(Commits.class);

  private static final long REFUSED_AGAIN_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final GroupSession core;
  private final LeaderCalls<CommitCall> calls;
  private final long intervalNanos;
  private boolean timerSet;

  Commits(GroupSession core) {
    this.core = core;
    this.calls =
        new LeaderCalls<>(
            core.context, new CommitCall.Transport(core.context, core.config.group(), core.member));
    this.intervalNanos = TimeUnit.MILLISECONDS.toNanos(core.config.times().commitIntervalMillis());
  }

  /** Under the lock: something was processed. */
  void soon(boolean urgent) {
    if (urgent || intervalNanos == 0) {
      pump(urgent);
    } else if (!timerSet) {
      try {
        core.context
            .connections()
            .timer()
            .schedule(
                () ->
                    core.locked(
                        () -> {
                          timerSet = false;
                          pump(false);
                        }),
                intervalNanos,
                TimeUnit.NANOSECONDS);
        timerSet = true;
      } catch (RejectedExecutionException e) {
        LOG.debug("the client is closed: no further commits");
      }
    }
  }

  /**
   * Under the lock.
   *
   * @param urgent without regard to the interval
   */
  void pump(boolean urgent) {
    List<CommitCall> due = new ArrayList<>();
    long now = Ticks.now();
    boolean later = false;
    for (Owned owned : core.partitions.values()) {
      if (!owned.isAlive() || owned.ledger == null || owned.earlier != null) {
        continue;
      }
      if (owned.state == State.RELEASING) {
        release(owned, due);
      } else if (urgent || owned.commitNotBeforeNanos <= now) {
        ProcessedOffsets next = owned.ledger.next();
        if (next != null) {
          due.add(commit(owned, next, false));
          owned.commitNotBeforeNanos = now + intervalNanos;
        }
      } else {
        later |= !owned.ledger.isClean();
      }
    }
    if (!due.isEmpty()) {
      core.afterwards(() -> calls.add(due));
    }
    if (later) {
      soon(false);
    }
  }

  /** The last commit also ends the claim; one before it only when one is needed meanwhile. */
  private void release(Owned owned, List<CommitCall> due) {
    if (owned.releaseSent || owned.ledger.isInFlight()) {
      return;
    }
    ProcessedOffsets next = owned.ledger.next();
    if (owned.withApplication == 0 && owned.awaiting.isEmpty()) {
      owned.releaseSent = true;
      ProcessedOffsets last = next == null ? owned.progress.current() : next;
      due.add(commit(owned, last, true));
    } else if (next != null) {
      due.add(commit(owned, next, false));
    }
  }

  private CommitCall commit(Owned owned, ProcessedOffsets processed, boolean release) {
    boolean rewind = owned.rewind || release && owned.reopened;
    owned.commit = new CommitCall(core, owned, processed, rewind, release);
    return owned.commit;
  }

  boolean isWanted(CommitCall call) {
    core.lock.lock();
    try {
      return call.owned.isAlive() || call.owned.successor != null;
    } finally {
      core.lock.unlock();
    }
  }

  void abandoned(CommitCall call) {
    core.locked(() -> ended(call));
  }

  void stored(CommitCall call) {
    core.locked(
        () -> {
          Owned owned = call.owned;
          core.counters.commits.increment();
          owned.rewind = false;
          if (owned.ledger.isInFlight()) {
            owned.ledger.stored(call.processed);
          }
          ended(call);
          List<Task> handled = owned.nowStored();
          if (!handled.isEmpty()) {
            // At-most-once: they are stored as processed, so now they may be handled.
            core.work().deliver(handled);
            core.feed.wakeup();
          }
          if (call.release) {
            core.released(owned);
          } else if (!owned.ledger.isClean() || owned.state == State.RELEASING) {
            soon(owned.state == State.RELEASING || !owned.awaiting.isEmpty());
          }
          core.changed.signalAll();
        });
  }

  void refused(CommitCall call, MillraceException failure) {
    core.locked(
        () -> {
          Owned owned = call.owned;
          owned.ledger.failed();
          ended(call);
          if (!owned.isAlive()) {
            return;
          }
          if (failure.code() == ErrorCode.CLAIM_FENCED) {
            core.claimAgain(owned, failure.getMessage(), true);
          } else if (call.release) {
            core.released(owned);
          } else if (failure.code() == ErrorCode.NOT_CLAIMED
              || failure.code() == ErrorCode.OFFSET_OUT_OF_RANGE) {
            core.claimAgain(owned, failure.getMessage(), false);
          } else {
            LOG.error("commit of {} is refused: {}", owned.partition, failure.getMessage());
            owned.trouble = "commit refused: " + failure.getMessage();
            owned.commitNotBeforeNanos = Ticks.now() + REFUSED_AGAIN_NANOS;
            soon(false);
          }
          core.changed.signalAll();
        });
  }

  /** A later life of the same claim may commit now. */
  private void ended(CommitCall call) {
    call.owned.commit = null;
    Owned successor = call.owned.successor;
    if (successor != null) {
      successor.earlier = null;
      call.owned.successor = null;
      soon(true);
    }
  }

  void close() {
    calls.close();
  }
}
