package io.millrace.client.internal.group.source;

import static java.util.Objects.requireNonNull;

import io.millrace.client.internal.engine.Lane;
import io.millrace.client.internal.util.Ticks;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Orders records by key. Each key has a FIFO queue of which only the first items can be running, in
 * one batch, and different keys never wait for each other.
 *
 * <pre>
 *   READY --takeBatch--&gt; RUNNING --done--&gt; READY, or removed if empty
 *                         ^   |
 *               takeBatch |   | retryAt
 *                         |   v
 *                        WAITING
 * </pre>
 *
 * <p>After each record, a key goes to the back of its partition's queue in a {@link FairQueue}, so
 * a long queue cannot starve other keys. Not thread-safe.
 *
 * @param <T> the type of the queued items
 */
final class KeyQueues<T> {

  private enum State {
    READY,
    RUNNING,
    WAITING
  }

  /** The items of one key. */
  static final class KeyQueue<T> {
    private final OrderingKey key;
    private final ArrayDeque<T> items = new ArrayDeque<>();

    @SuppressWarnings("NullAway.Init") // Set by makeReady.
    private State state;

    private long dueNanos;
    private long sequence;

    /** How many of the first items are running. */
    private int running;

    /** The partition under which this queue was last scheduled. */
    @SuppressWarnings("NullAway.Init") // Set by makeReady.
    private Object partition;

    private KeyQueue(OrderingKey key) {
      this.key = key;
    }

    Collection<T> items() {
      return items;
    }

    /** Extends a running queue's run from its head to so many items, and adds them to a batch. */
    private void runFirst(int count, List<T> batch) {
      running = Math.min(count, items.size());
      Iterator<T> each = items.iterator();
      for (int i = 0; i < running; i++) {
        batch.add(each.next());
      }
    }

    /** Undoes {@link #runFirst}, and returns the items that were running. */
    List<T> runOnlyHead() {
      List<T> before = items.stream().limit(running).toList();
      running = 1;
      return before;
    }

    T first() {
      return items.peekFirst();
    }
  }

  private final Map<OrderingKey, KeyQueue<T>> queues = new HashMap<>();
  private final FairQueue<KeyQueue<T>> ready;
  private final Function<T, ?> partitionOf;

  /** The waiting queues of each lane but {@link Lane#NEW}, whose queues are the ready ones. */
  private final Map<Lane, TreeSet<KeyQueue<T>>> waiting = new EnumMap<>(Lane.class);

  /** The lanes that have been used, beginning with the one whose last turn is longest ago. */
  private final List<Lane> turns = new ArrayList<>(List.of(Lane.NEW));

  private long nextSequence;

  KeyQueues(FairQueue<KeyQueue<T>> ready, Function<T, ?> partitionOf) {
    this.ready = ready;
    this.partitionOf = partitionOf;
  }

  KeyQueue<T> add(OrderingKey key, T item) {
    KeyQueue<T> queue = queues.computeIfAbsent(key, KeyQueue::new);
    queue.items.addLast(item);
    if (queue.items.size() == 1) {
      makeReady(queue);
    }
    return queue;
  }

  /** Returns the newest item of a key, or null. */
  @Nullable T last(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    return queue == null ? null : queue.items.peekLast();
  }

  /**
   * Starts and returns a batch of the items that are due in one lane. The lanes take turns. A retry
   * brings along the items that have waited behind it.
   *
   * @param startNanos returns the time before which a lane must not start
   */
  List<T> takeBatch(int size, ToLongFunction<Lane> startNanos, long nowNanos) {
    List<T> batch = new ArrayList<>();
    for (int i = 0; i < turns.size() && batch.isEmpty(); i++) {
      Lane lane = turns.get(i);
      if (dueNanos(lane) <= nowNanos && startNanos.applyAsLong(lane) <= nowNanos) {
        turns.add(turns.remove(i));
        while (batch.size() < size && dueNanos(lane) <= nowNanos) {
          KeyQueue<T> queue =
              requireNonNull(lane == Lane.NEW ? ready.poll() : waitingIn(lane).pollFirst());
          markRunning(queue);
          queue.runFirst(size - batch.size(), batch);
        }
      }
    }
    return batch;
  }

  /** Returns when {@link #takeBatch} will have items, or {@link Ticks#NEVER}. */
  long nextBatchNanos(ToLongFunction<Lane> startNanos) {
    long next = Ticks.NEVER;
    for (Lane lane : turns) {
      next = Math.min(next, Math.max(dueNanos(lane), startNanos.applyAsLong(lane)));
    }
    return next;
  }

  private long dueNanos(Lane lane) {
    if (lane == Lane.NEW) {
      return hasReady() ? 0 : Ticks.NEVER;
    }
    return waitingIn(lane).isEmpty() ? Ticks.NEVER : waitingIn(lane).first().dueNanos;
  }

  private TreeSet<KeyQueue<T>> waitingIn(Lane lane) {
    return waiting.computeIfAbsent(
        lane,
        unused -> {
          turns.add(0, lane);
          return new TreeSet<>(
              Comparator.<KeyQueue<T>>comparingLong(queue -> queue.dueNanos)
                  .thenComparingLong(queue -> queue.sequence));
        });
  }

  /** Starts the head of a ready queue out of turn. */
  void start(KeyQueue<T> queue) {
    ready.removeIf(queue::equals);
    markRunning(queue);
  }

  private void markRunning(KeyQueue<T> queue) {
    queue.state = State.RUNNING;
    queue.running = 1;
  }

  /** Makes a running queue ready, keeping the queue first in its partition. */
  void putBack(KeyQueue<T> queue) {
    queue.state = State.READY;
    ready.addFirst(queue.partition, queue);
  }

  /** Removes the head of a running queue. */
  void done(KeyQueue<T> queue) {
    queue.items.removeFirst();
    if (queue.items.isEmpty()) {
      queues.remove(queue.key);
    } else if (--queue.running == 0) {
      makeReady(queue);
    }
  }

  /** Suspends a running queue, with its head still in place, until the given time. */
  void retryAt(KeyQueue<T> queue, Lane lane, long dueNanos) {
    queue.state = State.WAITING;
    queue.dueNanos = dueNanos;
    queue.sequence = nextSequence++;
    waitingIn(lane).add(queue);
  }

  private void makeReady(KeyQueue<T> queue) {
    queue.state = State.READY;
    queue.partition = partitionOf.apply(queue.first());
    ready.addLast(queue.partition, queue);
  }

  /**
   * Removes and returns the matching items. A running item stays until {@link #done}, so that its
   * key cannot run twice at once when the partition is assigned again.
   */
  List<T> remove(Predicate<T> filter) {
    List<T> removed = new ArrayList<>();
    for (KeyQueue<T> queue : new ArrayList<>(queues.values())) {
      removeFrom(queue, filter, removed);
    }
    ready.removeIf(queue -> queue.items.isEmpty());
    return removed;
  }

  private void removeFrom(KeyQueue<T> queue, Predicate<T> filter, List<T> removed) {
    Iterator<T> items = queue.items.iterator();
    for (int i = 0; queue.state == State.RUNNING && i < queue.running; i++) {
      items.next();
    }
    T firstBefore = queue.items.peekFirst();
    while (items.hasNext()) {
      T item = items.next();
      if (filter.test(item)) {
        items.remove();
        removed.add(item);
      }
    }
    if (queue.state == State.WAITING && queue.items.peekFirst() != firstBefore) {
      // The backoff belonged to the removed head.
      waiting.values().forEach(lane -> lane.remove(queue));
      if (!queue.items.isEmpty()) {
        makeReady(queue);
      }
    }
    if (queue.items.isEmpty()) {
      queues.remove(queue.key);
    }
  }

  /** Returns the first item of each key. */
  Stream<T> heads() {
    return queues.values().stream().map(KeyQueue::first);
  }

  Stream<T> runningHeads() {
    return queues.values().stream()
        .filter(each -> each.state == State.RUNNING)
        .map(KeyQueue::first);
  }

  boolean contains(Predicate<T> filter) {
    return queues.values().stream().flatMap(queue -> queue.items.stream()).anyMatch(filter);
  }

  boolean hasReady() {
    return !ready.isEmpty();
  }

  boolean isEmpty() {
    return queues.isEmpty();
  }
}
