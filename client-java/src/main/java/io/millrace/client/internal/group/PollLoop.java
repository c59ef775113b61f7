package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.internal.group.Owned.State;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The application's thread in poll style: takes from the feed what it returns.
 *
 * <p>Threads: {@link #poll} and {@link #commitBegins} one at a time, the rest any; without the
 * consumer's lock.
 */
final class PollLoop {

  private final GroupSession core;
  private final PollWork work;
  private final AtomicBoolean polling = new AtomicBoolean();
  private boolean woken;

  PollLoop(GroupSession core, PollWork work) {
    this.core = core;
    this.work = work;
  }

  List<ConsumerRecord<byte[], byte[]>> poll(long timeoutMillis) {
    if (!polling.compareAndSet(false, true)) {
      throw new IllegalArgumentException(
          "another thread is in poll, and each poll counts the records of the one before as"
              + " processed; give every thread a consumer, or use one with a handler and workers");
    }
    try {
      return pollAlone(timeoutMillis);
    } finally {
      polling.set(false);
    }
  }

  private List<ConsumerRecord<byte[], byte[]>> pollAlone(long timeoutMillis) {
    core.locked(work::nextPollBegins);
    long deadline = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    int most = core.config.prefetch().maxPollRecords();
    while (true) {
      core.intake().take(most);
      List<ConsumerRecord<byte[], byte[]>> records = next(most);
      long left = deadline - Ticks.now();
      if (!records.isEmpty() || left <= 0) {
        return records;
      }
      try {
        core.feed.await(Math.min(left, untilNext()));
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return List.of();
      }
      if (takeWoken()) {
        return next(most);
      }
    }
  }

  /** What is there; throws what needs a decision. */
  private List<ConsumerRecord<byte[], byte[]>> next(int most) {
    core.lock.lock();
    try {
      if (core.isClosing()) {
        throw new ClientClosedException("the consumer is closed", Outcome.NOT_DONE);
      }
      if (core.fatal != null) {
        throw core.fatal;
      }
      List<ConsumerRecord<byte[], byte[]>> records = work.poll(most);
      if (records.isEmpty()) {
        core.deletedTopics().look();
        throwWhatNeedsADecision();
      }
      return records;
    } finally {
      core.unlock();
    }
  }

  private void throwWhatNeedsADecision() {
    for (Owned owned : core.partitions.values()) {
      MillraceException failure = owned.part == null ? null : owned.part.failure();
      if (owned.state == State.ACTIVE && failure != null) {
        throw failure;
      }
    }
  }

  /** How long nothing can become due by time alone. */
  private long untilNext() {
    core.lock.lock();
    try {
      long at = work.nextAt();
      return at == Ticks.NEVER ? Ticks.NEVER : Math.max(1, at - Ticks.now());
    } finally {
      core.lock.unlock();
    }
  }

  private boolean takeWoken() {
    core.lock.lock();
    try {
      boolean was = woken;
      woken = false;
      return was;
    } finally {
      core.lock.unlock();
    }
  }

  void wakeup() {
    core.locked(
        () -> {
          woken = true;
          core.feed.wakeup();
        });
  }

  /** Records of the last poll count as processed from here on, except in mode MANUAL. */
  void commitBegins() {
    core.locked(work::nextPollBegins);
  }

  boolean ack(ConsumerRecord<byte[], byte[]> record) {
    boolean[] acked = {false};
    core.locked(() -> acked[0] = work.ack(record));
    return acked[0];
  }

  boolean fail(ConsumerRecord<byte[], byte[]> record, Throwable cause) {
    FailureKind kind = work.policy().kindOf(cause);
    boolean[] failed = {false};
    core.locked(() -> failed[0] = work.fail(record, cause, kind));
    return failed[0];
  }

  boolean isOut(ConsumerRecord<byte[], byte[]> record) {
    core.lock.lock();
    try {
      return work.isOut(record);
    } finally {
      core.lock.unlock();
    }
  }
}
