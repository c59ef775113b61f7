package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.dispatch.TaskScheduler.Failure;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.serialization.Serde;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;

/**
 * Implements {@link Consumer} on the application's thread.
 *
 * <p>Records normally bypass the key queues, so one poll can return many records with the same key.
 * When a record fails, it moves to a key queue together with the later records of its key. Polls
 * then return that key's records one at a time until the queue is empty.
 *
 * <p>State is guarded by the session lock. Serdes and the failure classifier run without it.
 */
public final class PollingConsumer<K, V> extends AbstractGroupMember<K, V>
    implements Consumer<K, V> {

  private final AtomicBoolean polling = new AtomicBoolean();
  private final AtomicBoolean wakeupRequested = new AtomicBoolean();

  /** Undelivered records whose keys have no key queue. */
  private final ArrayDeque<Task> ready = new ArrayDeque<>();

  /** Records that are neither acknowledged nor failed, in the order in which they were polled. */
  private final Set<Task> inFlight = new LinkedHashSet<>();

  /** The in-flight records by the instance that the application holds. */
  private final Map<ConsumerRecord<?, ?>, Task> returned = new IdentityHashMap<>();

  private List<Task> lastPoll = List.of();

  public PollingConsumer(
      ClientContext context,
      ConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      FailurePublisher publisher) {
    super(context, config, keySerde, valueSerde, publisher);
  }

  @Override
  public List<ConsumerRecord<K, V>> poll(Duration timeout) {
    long timeoutNanos = TimeUnit.MILLISECONDS.toNanos(Checks.millis("timeout", timeout, 0));
    if (!polling.compareAndSet(false, true)) {
      throw new IllegalStateException(
          "another thread is polling; use one Consumer per thread, or a Subscription with workers");
    }
    try {
      lock.run(this::finishLastPoll);
      return pollUntil(Ticks.now() + timeoutNanos);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return List.of();
    } catch (Error e) {
      // Records may be in flight without having been returned. They must never be acknowledged.
      lock.run(() -> session.fail(e));
      throw e;
    } finally {
      polling.set(false);
    }
  }

  private List<ConsumerRecord<K, V>> pollUntil(long deadlineNanos) throws InterruptedException {
    while (true) {
      session.takeRecords(config.prefetch().maxPollRecords());
      List<Task> batch = lock.get(this::startBatch);
      Map<Task, Failure> failures = deserializeAll(batch);
      List<ConsumerRecord<K, V>> records = lock.get(() -> deliver(batch, failures));
      if (wakeupRequested.getAndSet(false) || !records.isEmpty() || Ticks.now() >= deadlineNanos) {
        return records;
      }
      if (batch.isEmpty()) {
        session
            .fetcher()
            .await(Math.min(deadlineNanos, lock.get(this::nextDueNanos)) - Ticks.now());
      }
    }
  }

  private void finishLastPoll() {
    session.checkOpen();
    if (config.ackMode() != AckMode.MANUAL) {
      lastPoll.stream().filter(inFlight::contains).forEach(this::succeeded);
    }
    lastPoll = List.of();
    scheduler.unparkResumedKeys();
  }

  private List<Task> startBatch() {
    session.checkOpen();
    session.throwReadError(false, this::hasReadyRecords);
    List<Task> batch = new ArrayList<>();
    while (batch.size() < config.prefetch().maxPollRecords()) {
      Task task = scheduler.next();
      if (task != null) {
        batch.add(task);
      } else if (!ready.isEmpty() && scheduler.tryStart(ready.peek())) {
        batch.add(ready.poll());
      } else {
        break;
      }
    }
    if (batch.isEmpty()) {
      session.throwReadError(true, this::hasReadyRecords);
    }
    inFlight.addAll(batch);
    lastPoll = batch;
    return batch;
  }

  private boolean hasReadyRecords(AssignedPartition partition) {
    return ready.stream().anyMatch(task -> task.partition() == partition);
  }

  private Map<Task, Failure> deserializeAll(List<Task> batch) {
    Map<Task, Failure> failures = new HashMap<>();
    for (Task task : batch) {
      try {
        deserialize(task);
      } catch (Exception e) {
        failures.put(task, scheduler.classify(e));
      }
    }
    return failures;
  }

  private List<ConsumerRecord<K, V>> deliver(List<Task> batch, Map<Task, Failure> failures) {
    List<ConsumerRecord<K, V>> records = new ArrayList<>(batch.size());
    for (Task task : batch) {
      if (!task.inFlight) {
        continue; // Recalled, for example because an earlier record with its key has just failed.
      }
      if (failures.containsKey(task)) {
        failed(task, failures.get(task));
      } else {
        ConsumerRecord<K, V> record = deserialize(task); // Cached: the serdes do not run again.
        returned.put(record, task);
        records.add(record);
      }
    }
    return records;
  }

  private long nextDueNanos() {
    long circuitRetry = ready.isEmpty() ? Ticks.NEVER : scheduler.circuit.retryNanos();
    return Math.min(scheduler.nextDueNanos(), circuitRetry);
  }

  @Override
  public void wakeup() {
    wakeupRequested.set(true);
    session.fetcher().wakeup();
  }

  @Override
  void signalWork() {
    session.fetcher().wakeup();
  }

  @Override
  public void enqueue(List<PendingRecord> records) {
    for (PendingRecord record : records) {
      Task task = new Task(record, config.ordering());
      if (scheduler.queues.contains(task.key) || scheduler.pausedKeys.isQuarantined(task.key)) {
        scheduler.add(task);
      } else {
        ready.add(task);
      }
    }
  }

  @Override
  public List<PendingRecord> withdraw(AssignedPartition partition) {
    Predicate<Task> inPartition = task -> task.partition() == partition;
    List<PendingRecord> withdrawn = new ArrayList<>(scheduler.withdraw(partition));
    removeReady(inPartition).forEach(task -> withdrawn.add(task.pending));
    if (config.ackMode() == AckMode.MANUAL && !partition.isClaimed()) {
      // These records can no longer be acknowledged, so no key queue may wait for them.
      inFlight.stream().filter(inPartition).toList().forEach(this::recall);
    }
    return withdrawn;
  }

  private List<Task> removeReady(Predicate<Task> filter) {
    List<Task> removed = ready.stream().filter(filter).toList();
    ready.removeIf(filter);
    return removed;
  }

  @Override
  public boolean isCurrent(ConsumerRecord<K, V> record) {
    return lock.get(() -> currentTask(record) != null);
  }

  private Task currentTask(ConsumerRecord<?, ?> record) {
    Task task = returned.get(Checks.notNull("record", record));
    return task == null || task.pending.isStale() ? null : task;
  }

  @Override
  boolean acknowledge(ConsumerRecord<?, ?> record) {
    Task task = currentTask(record);
    if (task != null) {
      succeeded(task);
    }
    return task != null;
  }

  @Override
  public boolean fail(ConsumerRecord<K, V> record, Exception cause) {
    if (config.ackMode() == AckMode.AT_MOST_ONCE) {
      throw new IllegalStateException(
          "an AT_MOST_ONCE record is already committed; fail requires AT_LEAST_ONCE or MANUAL");
    }
    Failure failure = scheduler.classify(Checks.notNull("cause", cause));
    return lock.get(
        () -> {
          Task task = currentTask(record);
          if (task != null) {
            failed(task, failure);
          }
          return task != null;
        });
  }

  private void succeeded(Task task) {
    boolean mayUnblock =
        task.queue != null || scheduler.circuit.state() != CircuitState.State.CLOSED;
    untrack(task);
    scheduler.succeeded(task);
    session.acknowledge(task.pending);
    if (mayUnblock) {
      signalWork();
    }
  }

  private void failed(Task task, Failure failure) {
    if (task.queue == null) {
      moveToKeyQueue(task);
    }
    untrack(task);
    scheduler.failed(task, failure);
    signalWork();
  }

  /** Puts a failed task at the head of its key queue, followed by the key's later records. */
  private void moveToKeyQueue(Task failed) {
    KeyQueues<Task> queues = scheduler.queues;
    if (queues.isRunning(failed.key) || config.ackMode() == AckMode.AT_MOST_ONCE) {
      // There is no order to protect: a later record failed first, or there will be no retry.
      failed.key = OrderingKey.unordered(failed.record());
    }
    Predicate<Task> sameKey = task -> task.key.equals(failed.key);
    List<Task> later =
        inFlight.stream().dropWhile(task -> task != failed).skip(1).filter(sameKey).toList();
    List<Task> front = new ArrayList<>(List.of(failed));
    for (Task task : later) {
      recall(task);
      if (!task.partition().isActive()) {
        session.abandon(task.pending); // It must not overtake the next owner's retry.
        continue;
      }
      front.add(task);
      if (queues.isPaused(failed.key)) {
        task.pending.park();
      }
    }
    queues.addFirst(failed.key, front);
    removeReady(sameKey).forEach(scheduler::add);
    failed.queue = queues.take(failed.key);
  }

  private void recall(Task task) {
    untrack(task);
    scheduler.cancelled(task);
  }

  private void untrack(Task task) {
    inFlight.remove(task);
    returned.remove(task.pending.deserialized());
  }

  @Override
  public void pauseKey(String topic, byte[] key) {
    lock.run(
        () -> {
          super.pauseKey(topic, key);
          removeReady(task -> task.key.equals(new OrderingKey(topic, key))).forEach(scheduler::add);
        });
  }

  @Override
  public void commit(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    lock.run(this::finishLastPoll);
    session.commit(timeoutMillis);
  }

  @Override
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    lock.run(
        () -> {
          session.beginClose();
          for (Task task : lastPoll) {
            if (task.inFlight) {
              recall(task);
              session.abandon(task.pending);
            }
          }
        });
    session.finishClose(timeoutMillis);
    releaseResources();
  }
}
