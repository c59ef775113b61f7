package io.millrace.client.internal.group;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.errors.RecordsLostException;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.group.Owned.Awaiting;
import io.millrace.client.internal.group.Owned.State;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.ArrayList;
import java.util.List;

/**
 * Takes records from the feed, and sees there what has become of partitions: held, lost to
 * retention, stopped.
 *
 * <p>Threads: one at a time, the pool's own or the one that polls; state is guarded by the
 * consumer's lock.
 */
final class Intake {

  private final GroupSession core;

  Intake(GroupSession core) {
    this.core = core;
  }

  /** Fetches what may be handed over now. */
  void take(int most) {
    List<Fetcher.Delivery> fed = core.feed.take(most);
    core.locked(
        () -> {
          List<Task> tasks = new ArrayList<>(fed.size());
          boolean waitForCommit = false;
          for (Fetcher.Delivery each : fed) {
            Owned owned = (Owned) each.handle().filter();
            if (owned.state != State.ACTIVE) {
              each.handle().release(1, 0);
              continue;
            }
            Task task = task(owned, each);
            owned.withApplication++;
            if (core.config.ackMode() == AckMode.AT_MOST_ONCE) {
              owned.progress.done(task.record.offset());
              owned.awaiting.addLast(new Awaiting(task, owned.progress.version()));
              waitForCommit = true;
            } else {
              if (core.config.ackMode() == AckMode.MANUAL) {
                owned.unacked.put(task.record.offset(), task);
              }
              tasks.add(task);
            }
          }
          core.work().deliver(tasks);
          checkPartitions();
          if (waitForCommit) {
            core.commits().pump(true);
          }
        });
  }

  private Task task(Owned owned, Fetcher.Delivery fed) {
    ConsumerRecord<byte[], byte[]> record = fed.record();
    OrderingKey lane = OrderingKey.of(core.config.ordering(), owned.baseTopic, record);
    return new Task(owned, fed.handle(), record, lane);
  }

  /**
   * Under the lock, after every take and by the same thread: holds that can end, partitions that
   * need a decision. A gate that stops a partition and what ends its hold would pass each other
   * elsewhere.
   */
  private void checkPartitions() {
    for (Owned owned : List.copyOf(core.partitions.values())) {
      if (owned.state != State.ACTIVE || owned.part == null) {
        continue;
      }
      if (owned.full && owned.progress.mayTake()) {
        owned.full = false;
      }
      if (!owned.full && !owned.paused) {
        owned.part.resume();
      }
      owned.progress.skipTo(owned.part.position());
      if (owned.passedOver) {
        owned.passedOver = false;
        core.commits().soon(false);
      }
      long lost = owned.part.recordsLost();
      if (lost > owned.lostTold) {
        long more = lost - owned.lostTold;
        owned.lostTold = lost;
        core.tellListener(l -> l.onRecordsLost(owned.partition, more));
        core.commits().soon(false);
      }
      MillraceException failure = owned.part.failure();
      if (failure != null) {
        decide(owned, failure);
      }
    }
  }

  private void decide(Owned owned, MillraceException failure) {
    ErrorCode code = failure.code();
    boolean retentionTookThem =
        failure instanceof RecordsLostException && core.config.onLost() == DataLossPolicy.FAIL;
    switch (code) {
      case CLAIM_FENCED -> core.claimAgain(owned, failure.getMessage(), true);
      case NOT_CLAIMED, LOG_TRUNCATED -> core.claimAgain(owned, failure.getMessage(), false);
      case OFFSET_OUT_OF_RANGE -> {
        if (retentionTookThem) {
          owned.trouble = failure.getMessage();
        } else {
          core.claimAgain(owned, failure.getMessage(), false);
        }
      }
      default -> owned.trouble = failure.getMessage();
    }
  }
}
