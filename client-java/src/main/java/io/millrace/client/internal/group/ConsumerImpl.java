package io.millrace.client.internal.group;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.Ordering;
import io.millrace.client.consumer.PausedKey;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.Producer;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The application's side of a member of a group.
 *
 * <p>Threads: see {@link Consumer}.
 */
public final class ConsumerImpl implements Consumer {

  private static final Logger LOG = LoggerFactory.getLogger(ConsumerImpl.class);

  private static final long DRAIN_MILLIS = 30_000;
  private static final long LEAVE_MILLIS = 3_000;

  private final ConsumerConfig config;
  private final GroupSession core;
  private final AssignedPartitions assigned;
  private final FailureCopies copies;
  private final java.util.function.Consumer<ConsumerImpl> onClose;

  /** With a handler; else null. */
  private HandlerPool pool;

  private LateHandlers late;

  /** In poll style; else null. */
  private PollWork polls;

  private PollLoop loop;
  private boolean closed;

  public ConsumerImpl(
      ClientContext context,
      Admin admin,
      Supplier<Producer<byte[], byte[]>> producers,
      ConsumerConfig config,
      RecordHandler handlerOrNull,
      java.util.function.Consumer<ConsumerImpl> onClose) {
    this.config = config;
    this.onClose = onClose;
    this.copies = new FailureCopies(admin, producers);
    this.core = new GroupSession(context, config, c -> work(c, handlerOrNull));
    this.assigned = new AssignedPartitions(core);
    if (pool != null) {
      late = new LateHandlers(core, pool.running());
      late.start();
      pool.start();
    } else {
      loop = new PollLoop(core, polls);
    }
    core.start();
  }

  private Work work(GroupSession c, RecordHandler handlerOrNull) {
    if (handlerOrNull == null) {
      polls = new PollWork(c, copies, config.ackMode() == AckMode.MANUAL);
      return polls;
    }
    pool = new HandlerPool(c, handlerOrNull, copies);
    return pool;
  }

  private PolicyLanes policy() {
    return pool == null ? polls.policy() : pool.policy();
  }

  // ------------------------------------------------------------------------------ poll style

  @Override
  public List<ConsumerRecord<byte[], byte[]>> poll(long timeoutMillis) {
    Checks.atLeast("timeoutMillis", timeoutMillis, 0);
    checkOpen();
    requirePollStyle("poll");
    return loop.poll(timeoutMillis);
  }

  @Override
  public void wakeup() {
    if (loop != null) {
      loop.wakeup();
    }
  }

  @Override
  public boolean ack(ConsumerRecord<byte[], byte[]> record) {
    if (config.ackMode() != AckMode.MANUAL) {
      throw new IllegalArgumentException(
          "ack is for mode MANUAL and this consumer is " + config.ackMode());
    }
    Checks.notNull("record", record);
    return loop == null ? ackHandled(record) : loop.ack(record);
  }

  private boolean ackHandled(ConsumerRecord<byte[], byte[]> record) {
    boolean[] acked = {false};
    core.locked(
        () -> {
          Owned owned = core.partitions.get(new TopicPartition(record.topic(), record.partition()));
          Task task = owned == null ? null : owned.unacked.get(record.offset());
          if (task != null && owned.isAlive() && task.record == record) {
            acked[0] = true;
            core.completed(task);
          }
        });
    return acked[0];
  }

  @Override
  public boolean fail(ConsumerRecord<byte[], byte[]> record, Throwable cause) {
    requirePollStyle("fail");
    if (config.ackMode() == AckMode.AT_MOST_ONCE) {
      throw new IllegalArgumentException(
          "fail is not for mode AT_MOST_ONCE: the record was stored as processed before poll"
              + " returned it; use AT_LEAST_ONCE or MANUAL");
    }
    Checks.notNull("record", record);
    return loop.fail(record, Checks.notNull("cause", cause));
  }

  @Override
  public boolean isCurrent(ConsumerRecord<byte[], byte[]> record) {
    requirePollStyle("isCurrent");
    return loop.isOut(Checks.notNull("record", record));
  }

  @Override
  public boolean commit(long timeoutMillis) {
    Checks.atLeast("timeoutMillis", timeoutMillis, 0);
    checkOpen();
    if (loop != null) {
      loop.commitBegins();
    }
    core.locked(() -> core.commits().pump(true));
    return await(
        timeoutMillis,
        () ->
            core.partitions.values().stream()
                .allMatch(
                    owned -> !owned.isAlive() || owned.ledger == null || owned.ledger.isClean()));
  }

  private boolean await(long timeoutMillis, BooleanSupplier condition) {
    long deadline = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    core.lock.lock();
    try {
      while (!condition.getAsBoolean()) {
        long left = deadline - Ticks.now();
        if (left <= 0) {
          return false;
        }
        core.changed.awaitNanos(left);
      }
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    } finally {
      core.lock.unlock();
    }
  }

  // ------------------------------------------------------------------------------ partitions, keys

  @Override
  public Set<TopicPartition> assignment() {
    return assigned.list();
  }

  @Override
  public void pause(Collection<TopicPartition> partitions) {
    checkOpen();
    assigned.pause(partitions);
  }

  @Override
  public void resume(Collection<TopicPartition> partitions) {
    checkOpen();
    assigned.resume(partitions);
  }

  @Override
  public void seek(TopicPartition partition, long offset) {
    Checks.atLeast("offset", offset, 0);
    checkOpen();
    assigned.seek(partition, offset);
  }

  @Override
  public Map<TopicPartition, Long> seek(Collection<TopicPartition> partitions, OffsetSpec place) {
    Checks.notNull("place", place);
    checkOpen();
    return assigned.seek(partitions, place);
  }

  @Override
  public void pauseKey(String topic, byte[] key) {
    checkOpen();
    if (config.ordering() != Ordering.KEY) {
      throw new IllegalArgumentException(
          "a key can be paused where keys have an order; this consumer has ordering "
              + config.ordering());
    }
    Checks.notNull("key", key);
    core.locked(
        () -> {
          if (polls != null) {
            polls.separate(new OrderingKey(topic, key));
          }
          policy().paused().pause(topic, key);
        });
  }

  @Override
  public boolean resumeKey(String topic, byte[] key) {
    checkOpen();
    boolean[] was = {false};
    core.locked(
        () -> {
          was[0] = policy().paused().resume(topic, key);
          core.work().lookAgain();
        });
    return was[0];
  }

  @Override
  public List<PausedKey> pausedKeys() {
    core.lock.lock();
    try {
      return policy().paused().list();
    } finally {
      core.lock.unlock();
    }
  }

  private void requirePollStyle(String what) {
    if (polls == null) {
      throw new IllegalArgumentException(
          what + " is for consumers without a handler; this one calls its handler by itself");
    }
  }

  // ------------------------------------------------------------------------------ the rest

  @Override
  public String health() {
    core.lock.lock();
    try {
      return ConsumerHealth.text(core, policy(), pool, late, closed);
    } finally {
      core.lock.unlock();
    }
  }

  @Override
  public ConsumerStats stats() {
    Counters c = core.counters;
    core.lock.lock();
    try {
      return new ConsumerStats(
          c.handled.sum(),
          c.failed.sum(),
          c.retriedInPlace.sum(),
          c.toRetryTopics.sum(),
          c.deadLetters.sum(),
          c.dropped.sum(),
          c.lostBeforeClaim.sum() + core.feed.recordsLost(),
          c.staleResults.sum(),
          core.feed.unacknowledged(),
          core.feed.maxUnacknowledged(),
          c.commits.sum(),
          policy().circuit().openCount());
    } finally {
      core.lock.unlock();
    }
  }

  private void checkOpen() {
    core.lock.lock();
    try {
      if (closed) {
        throw new ClientClosedException("the consumer is closed", Outcome.NOT_DONE);
      }
    } finally {
      core.lock.unlock();
    }
  }

  @Override
  public void close() {
    close(DRAIN_MILLIS);
  }

  @Override
  public void close(long drainMillis) {
    Checks.atLeast("drainMillis", drainMillis, 0);
    boolean[] first = {false};
    core.locked(
        () -> {
          first[0] = !closed;
          closed = true;
          if (first[0]) {
            core.feed.wakeup();
            if (polls != null) {
              polls.giveUpLastPoll();
            }
            core.beginClose();
            // Of partitions that were being given back already: nothing is out any more.
            core.commits().pump(true);
          }
        });
    if (!first[0]) {
      return;
    }
    if (pool != null && pool.isWorker(Thread.currentThread())) {
      // The handler that closes would wait for itself.
      Thread closer = new Thread(() -> drainAndEnd(drainMillis), "millrace-close");
      closer.setDaemon(true);
      closer.start();
    } else {
      drainAndEnd(drainMillis);
    }
  }

  private void drainAndEnd(long drainMillis) {
    boolean drained = await(drainMillis, core.partitions::isEmpty);
    if (!drained) {
      LOG.warn(
          "the consumer of group {} is closed with {} partitions not given back: others wait for"
              + " them no longer than the claim takes",
          config.group(),
          core.partitions.size());
    }
    end();
    onClose.accept(this);
  }

  private void end() {
    core.locked(
        () -> {
          core.giveUpAll();
          if (pool != null) {
            pool.stop();
          }
        });
    if (pool != null) {
      pool.join();
    }
    core.talk().heartbeats().close();
    if (config.instance().isEmpty()) {
      try {
        core.talk().leave().get(LEAVE_MILLIS, TimeUnit.MILLISECONDS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      } catch (ExecutionException | TimeoutException e) {
        LOG.info("leaving group {}: {}", config.group(), e.toString());
      }
    }
    core.stop();
    copies.close();
  }
}
