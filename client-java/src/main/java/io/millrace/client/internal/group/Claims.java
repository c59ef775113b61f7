package io.millrace.client.internal.group;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.internal.group.Owned.State;
import io.millrace.client.internal.metadata.OffsetLookup;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.StartPolicy;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Claim before work: nothing is fetched or committed before the partition has said that it is this
 * member's, and where the group stands.
 *
 * <p>Threads: any; state is guarded by the consumer's lock.
 */
final class Claims {

  private static final Logger LOG = LoggerFactory.getLogger(Claims.class);

  private static final long REFUSED_AGAIN_MILLIS = 1_000;

  private final GroupSession core;
  private final LeaderCalls<ClaimCall> calls;
  private final OffsetLookup offsets;

  Claims(GroupSession core) {
    this.core = core;
    this.calls =
        new LeaderCalls<>(
            core.context, new ClaimCall.Transport(core.context, core.config.group(), core.member));
    this.offsets = core.context.offsets();
  }

  /** Under the lock. */
  void begin(Owned owned) {
    OffsetSpec start = core.config.start();
    if (owned.fromStart || owned.stage > 0 || start instanceof OffsetSpec.Earliest) {
      send(owned, StartPolicy.START_EARLIEST, 0);
    } else if (start instanceof OffsetSpec.Latest) {
      send(owned, StartPolicy.START_LATEST, 0);
    } else {
      core.afterwards(() -> lookUp(owned, start));
    }
  }

  private void send(Owned owned, StartPolicy start, long startOffset) {
    owned.claim = new ClaimCall(core, owned, start, startOffset);
    List<ClaimCall> call = List.of(owned.claim);
    core.afterwards(() -> calls.add(call));
  }

  private void lookUp(Owned owned, OffsetSpec start) {
    offsets
        .lookUp(Map.of(owned.partition, start), core.context.config().requestTimeoutMillis())
        .whenComplete(
            (found, failure) ->
                core.locked(
                    () -> {
                      if (owned.state == State.GONE) {
                        return;
                      }
                      if (owned.state == State.RELEASING) {
                        // Nothing was claimed, so there is nothing to give back.
                        core.released(owned);
                      } else if (failure == null) {
                        long offset = found.get(owned.partition).offset();
                        send(owned, StartPolicy.START_OFFSET, offset);
                      } else {
                        owned.trouble = "looking up where to start: " + failure.getMessage();
                        later(() -> lookUp(owned, start));
                      }
                    }));
  }

  private void later(Runnable action) {
    try {
      core.context
          .connections()
          .timer()
          .schedule(action, REFUSED_AGAIN_MILLIS, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      LOG.debug("the client is closed: no further claims");
    }
  }

  /** Something may not be wanted any more. */
  void wakeUp() {
    core.afterwards(calls::pump);
  }

  boolean isWanted(Owned owned) {
    core.lock.lock();
    try {
      return owned.state == State.CLAIMING;
    } finally {
      core.lock.unlock();
    }
  }

  void abandoned(Owned owned) {
    core.locked(() -> core.released(owned));
  }

  void answered(Owned owned, ClaimResult result) {
    core.locked(
        () -> {
          if (owned.state == State.GONE || owned.progress != null) {
            return;
          }
          boolean releasing = owned.state == State.RELEASING;
          List<ProcessedRange> above = new ArrayList<>();
          for (OffsetRange range : result.getProcessedList()) {
            above.add(new ProcessedRange(range.getFirst(), range.getEnd()));
          }
          owned.begin(new ProcessedOffsets(result.getOffset(), above), true);
          LOG.debug(
              "{} is claimed with epoch {}: {}", owned.partition, owned.claimEpoch, owned.progress);
          if (releasing) {
            owned.state = State.RELEASING;
            core.commits().pump(true);
            return;
          }
          passLost(owned, result);
          core.feed(owned);
          // That records were lost is told once: not again to whoever has the partition next.
          core.commits().soon(false);
          if (!owned.told) {
            owned.told = true;
            long offset = owned.progress.position();
            core.tellListener(l -> l.onAssigned(owned.partition, offset));
          }
          core.feed.wakeup();
          core.changed.signalAll();
        });
  }

  private void passLost(Owned owned, ClaimResult result) {
    long lost = result.getRecordsLost();
    if (lost == 0 || core.config.onLost() == DataLossPolicy.FAIL) {
      return;
    }
    LOG.warn(
        "{} records of {} were deleted by retention before group {} had processed them; going on"
            + " at {}",
        lost,
        owned.partition,
        core.config.group(),
        result.getLogStartOffset());
    core.counters.lostBeforeClaim.add(lost);
    owned.progress.skipTo(result.getLogStartOffset());
    core.tellListener(l -> l.onRecordsLost(owned.partition, lost));
  }

  void refused(Owned owned, MillraceException failure, long fenceEpoch) {
    core.locked(
        () -> {
          if (owned.state == State.GONE) {
            return;
          }
          if (failure.code() == ErrorCode.CLAIM_FENCED) {
            LOG.debug("claim of {} is refused: {}", owned.partition, failure.getMessage());
            core.claimRefused(owned, fenceEpoch);
          } else if (owned.state == State.RELEASING) {
            core.released(owned);
          } else {
            owned.trouble = failure.getMessage();
            later(() -> core.locked(() -> begin(owned)));
          }
        });
  }

  void close() {
    calls.close();
  }
}
