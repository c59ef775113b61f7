package io.millrace.client.internal.dispatch;

import io.millrace.client.internal.util.Ticks;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * Orders records by key. Each key has a FIFO queue of which only the head can be running, and
 * different keys never wait for each other.
 *
 * <pre>
 *   READY --take--&gt; RUNNING --done--&gt; READY, or removed if empty
 *     ^                |
 *     +--due-- WAITING &lt;--retryAt
 *     +-resume- PAUSED &lt;--pause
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
    WAITING,
    PAUSED
  }

  /** The items of one key. */
  static final class KeyQueue<T> {
    private final OrderingKey key;
    private final ArrayDeque<T> items = new ArrayDeque<>();
    private State state = State.PAUSED;
    private boolean paused;
    private long dueNanos;
    private long sequence;

    /** The partition under which this queue was last scheduled. */
    private Object partition;

    private KeyQueue(OrderingKey key) {
      this.key = key;
    }

    T first() {
      return items.peekFirst();
    }
  }

  private final Map<OrderingKey, KeyQueue<T>> queues = new HashMap<>();
  private final FairQueue<KeyQueue<T>> ready;
  private final Function<T, ?> partitionOf;
  private final PriorityQueue<KeyQueue<T>> waiting =
      new PriorityQueue<>(
          Comparator.<KeyQueue<T>>comparingLong(l -> l.dueNanos)
              .thenComparingLong(l -> l.sequence));
  private long nextSequence;

  KeyQueues(FairQueue<KeyQueue<T>> ready, Function<T, ?> partitionOf) {
    this.ready = ready;
    this.partitionOf = partitionOf;
  }

  void add(OrderingKey key, T item) {
    KeyQueue<T> queue = queues.computeIfAbsent(key, KeyQueue::new);
    queue.items.addLast(item);
    if (queue.items.size() == 1 && !queue.paused) {
      makeReady(queue);
    }
  }

  /** Inserts older items, in their order, at the front of a queue that is not running. */
  void addFirst(OrderingKey key, List<T> items) {
    if (isRunning(key)) {
      throw new IllegalStateException("the key queue is running");
    }
    KeyQueue<T> queue = queues.computeIfAbsent(key, KeyQueue::new);
    for (int i = items.size() - 1; i >= 0; i--) {
      queue.items.addFirst(items.get(i));
    }
    if (queue.items.size() == items.size() && !queue.paused) {
      makeReady(queue);
    }
  }

  /** Starts a key's queue even if it is waiting or paused. */
  KeyQueue<T> take(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    if (queue == null || queue.items.isEmpty() || queue.state == State.RUNNING) {
      throw new IllegalStateException("the key queue is empty or already running");
    }
    ready.remove(queue.partition, queue);
    waiting.remove(queue);
    queue.state = State.RUNNING;
    return queue;
  }

  /** Returns whether the key has items or is paused. */
  boolean contains(OrderingKey key) {
    return queues.containsKey(key);
  }

  boolean isRunning(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    return queue != null && queue.state == State.RUNNING;
  }

  /** Starts the next ready queue and returns it, or returns null. */
  KeyQueue<T> take(long nowNanos) {
    while (!waiting.isEmpty() && waiting.peek().dueNanos <= nowNanos) {
      makeReady(waiting.poll());
    }
    KeyQueue<T> queue = ready.poll();
    if (queue != null) {
      queue.state = State.RUNNING;
    }
    return queue;
  }

  /** Undoes {@link #take(long)}, keeping the queue first in its partition. */
  void putBack(KeyQueue<T> queue) {
    if (!retireOrPause(queue)) {
      queue.state = State.READY;
      ready.addFirst(queue.partition, queue);
    }
  }

  /** Removes the head of a running queue. */
  void done(KeyQueue<T> queue) {
    queue.items.removeFirst();
    if (!retireOrPause(queue)) {
      makeReady(queue);
    }
  }

  /** Suspends a running queue, with its head still in place, until the given time. */
  void retryAt(KeyQueue<T> queue, long dueNanos) {
    if (!retireOrPause(queue)) {
      queue.state = State.WAITING;
      queue.dueNanos = dueNanos;
      queue.sequence = nextSequence++;
      waiting.add(queue);
    }
  }

  private void makeReady(KeyQueue<T> queue) {
    queue.state = State.READY;
    queue.partition = partitionOf.apply(queue.first());
    ready.addLast(queue.partition, queue);
  }

  private boolean retireOrPause(KeyQueue<T> queue) {
    if (queue.items.isEmpty()) {
      forget(queue);
      return true;
    }
    if (queue.paused) {
      queue.state = State.PAUSED;
      return true;
    }
    return false;
  }

  private void forget(KeyQueue<T> queue) {
    if (queue.paused) {
      // Keep the empty queue, because it records the pause.
      queue.state = State.PAUSED;
    } else {
      queues.remove(queue.key);
    }
  }

  /** Pauses a key. A running item is allowed to finish. */
  void pause(OrderingKey key) {
    KeyQueue<T> queue = queues.computeIfAbsent(key, KeyQueue::new);
    queue.paused = true;
    if (queue.state == State.READY) {
      ready.remove(queue.partition, queue);
      queue.state = State.PAUSED;
    } else if (queue.state == State.WAITING) {
      waiting.remove(queue);
      queue.state = State.PAUSED;
    }
  }

  /** Returns false if the key was not paused. */
  boolean resume(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    if (queue == null || !queue.paused) {
      return false;
    }
    queue.paused = false;
    if (queue.state == State.PAUSED) {
      if (queue.items.isEmpty()) {
        queues.remove(key);
      } else {
        makeReady(queue);
      }
    }
    return true;
  }

  boolean isPaused(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    return queue != null && queue.paused;
  }

  /** Returns the key's newest item, or null. */
  T last(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    return queue == null ? null : queue.items.peekLast();
  }

  /** Returns the heads of all ready and waiting queues. */
  List<T> heads() {
    return queues.values().stream()
        .filter(queue -> queue.state == State.READY || queue.state == State.WAITING)
        .map(KeyQueue::first)
        .toList();
  }

  /** Returns the key's items in order, including a running one. */
  List<T> items(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    return queue == null ? List.of() : List.copyOf(queue.items);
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
    return removed;
  }

  private void removeFrom(KeyQueue<T> queue, Predicate<T> filter, List<T> removed) {
    Iterator<T> items = queue.items.iterator();
    if (queue.state == State.RUNNING && items.hasNext()) {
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
    if (queue.items.isEmpty() && queue.state != State.RUNNING) {
      ready.remove(queue.partition, queue);
      waiting.remove(queue);
      forget(queue);
    } else if (queue.state == State.WAITING && queue.items.peekFirst() != firstBefore) {
      // The backoff belonged to the removed head.
      waiting.remove(queue);
      makeReady(queue);
    }
  }

  /** Returns when the next waiting queue becomes ready, or {@link Ticks#NEVER}. */
  long nextDueNanos() {
    return waiting.isEmpty() ? Ticks.NEVER : waiting.peek().dueNanos;
  }

  boolean hasReady() {
    return !ready.isEmpty();
  }
}
