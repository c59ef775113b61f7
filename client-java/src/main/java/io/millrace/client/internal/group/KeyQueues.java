package io.millrace.client.internal.group;

import io.millrace.client.internal.util.Ticks;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.function.Predicate;

/**
 * Records that wait for a handler: one lane per key, in which they are handled one after the other
 * in the order in which they came, while lanes do not wait for each other. Any number of workers
 * takes from it, so there may be more of them than partitions.
 *
 * <pre>
 *   lane:  READY --take--&gt; RUNNING --done--&gt; READY, or gone when it is empty
 *            ^                 |
 *            +--&lt;time&gt;-- WAITING &lt;--retryAt    (its first record is tried again)
 *            +-resume--- PAUSED  &lt;--pause       (nothing of it is handled)
 * </pre>
 *
 * <p>Lanes are served in the order in which they became ready; after one record a lane goes to the
 * end, so that a long lane starves nobody.
 *
 * <p>Owns: the records. They are bounded by who adds: by the credit, and those of paused lanes by
 * the spans of their partition. Memory follows the lanes that hold something.
 *
 * <p>Threads: guarded by its owner; time comes from the caller.
 *
 * @param <T> what is handled
 */
final class KeyQueues<T> {

  private enum State {
    READY,
    RUNNING,
    WAITING,
    PAUSED
  }

  /** One lane; only its identity means something outside. */
  static final class KeyQueue<T> {
    private final OrderingKey key;
    private final ArrayDeque<T> items = new ArrayDeque<>();
    private State state = State.READY;
    private boolean paused;
    private long dueNanos;
    private long sequence;

    private KeyQueue(OrderingKey key) {
      this.key = key;
    }

    OrderingKey key() {
      return key;
    }

    int size() {
      return items.size();
    }

    T first() {
      return items.peekFirst();
    }
  }

  private final Map<OrderingKey, KeyQueue<T>> queues = new HashMap<>();
  private final ArrayDeque<KeyQueue<T>> ready = new ArrayDeque<>();
  private final PriorityQueue<KeyQueue<T>> waiting =
      new PriorityQueue<>(
          Comparator.<KeyQueue<T>>comparingLong(l -> l.dueNanos)
              .thenComparingLong(l -> l.sequence));
  private long nextSequence;
  private int size;
  private int running;

  void add(OrderingKey key, T item) {
    size++;
    KeyQueue<T> queue = queues.get(key);
    if (queue == null) {
      queue = new KeyQueue<>(key);
      queues.put(key, queue);
      ready.addLast(queue);
    }
    queue.items.addLast(item);
  }

  /**
   * In front of what waits in a lane that does not run; they are older than it.
   *
   * @param items in their order
   */
  void addFirst(OrderingKey key, List<T> items) {
    if (isRunning(key)) {
      throw new IllegalStateException("the first record of the lane is being handled");
    }
    for (T item : items) {
      // Makes the lane, in which the order is put right below.
      add(key, item);
    }
    KeyQueue<T> queue = queues.get(key);
    for (int i = 0; i < items.size(); i++) {
      queue.items.pollLast();
    }
    for (int i = items.size() - 1; i >= 0; i--) {
      queue.items.addFirst(items.get(i));
    }
  }

  /** This lane now, whatever it waits for; it must hold something and not run. */
  KeyQueue<T> take(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    if (queue == null || queue.items.isEmpty() || queue.state == State.RUNNING) {
      throw new IllegalStateException("the lane is empty, or its first record is being handled");
    }
    ready.remove(queue);
    waiting.remove(queue);
    queue.state = State.RUNNING;
    running++;
    return queue;
  }

  /** Something of this key is here, or nothing of it is handled. */
  boolean contains(OrderingKey key) {
    return queues.containsKey(key);
  }

  /** The first record of this key is being handled. */
  boolean isRunning(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    return queue != null && queue.state == State.RUNNING;
  }

  /** The lane whose first record is to be handled now; null = none. */
  KeyQueue<T> take(long nowNanos) {
    while (!waiting.isEmpty() && waiting.peek().dueNanos <= nowNanos) {
      makeReady(waiting.poll());
    }
    KeyQueue<T> queue = ready.pollFirst();
    if (queue != null) {
      queue.state = State.RUNNING;
      running++;
    }
    return queue;
  }

  /** It was not handled after all, and is the next again. */
  void putBack(KeyQueue<T> queue) {
    running--;
    if (!retireOrPause(queue)) {
      queue.state = State.READY;
      ready.addFirst(queue);
    }
  }

  /** The first record of a running lane is dealt with. */
  void done(KeyQueue<T> queue) {
    running--;
    if (queue.items.pollFirst() != null) {
      size--;
    }
    if (!retireOrPause(queue)) {
      makeReady(queue);
    }
  }

  /** The first record of a running lane is handled again at that time; the others wait for it. */
  void retryAt(KeyQueue<T> queue, long dueNanos) {
    running--;
    if (!retireOrPause(queue)) {
      queue.state = State.WAITING;
      queue.dueNanos = dueNanos;
      queue.sequence = nextSequence++;
      waiting.add(queue);
    }
  }

  private void makeReady(KeyQueue<T> queue) {
    queue.state = State.READY;
    ready.addLast(queue);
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
      // A paused key stays known, though nothing of it is here now.
      queue.state = State.PAUSED;
    } else {
      queues.remove(queue.key);
    }
  }

  /** From now on nothing of this key is handled; what runs now is finished. */
  void pause(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    if (queue == null) {
      queue = new KeyQueue<>(key);
      queue.state = State.PAUSED;
      queues.put(key, queue);
    }
    queue.paused = true;
    if (queue.state == State.READY) {
      ready.remove(queue);
      queue.state = State.PAUSED;
    } else if (queue.state == State.WAITING) {
      waiting.remove(queue);
      queue.state = State.PAUSED;
    }
  }

  /** False when it was not paused. */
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

  /** The youngest record of a key; null = none is here. */
  T last(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    return queue == null ? null : queue.items.peekLast();
  }

  /** Of each lane that goes on by itself and does not run what is handled next. */
  List<T> heads() {
    List<T> heads = new ArrayList<>(ready.size() + waiting.size());
    ready.forEach(queue -> heads.add(queue.first()));
    waiting.forEach(queue -> heads.add(queue.first()));
    return heads;
  }

  /** Waiting records of a key, the running one included; the first of them is handled next. */
  List<T> items(OrderingKey key) {
    KeyQueue<T> queue = queues.get(key);
    return queue == null ? List.of() : List.copyOf(queue.items);
  }

  /**
   * Takes out what nobody may handle any more. A record that is being handled stays the first of
   * its lane until {@link #done}: whoever handles it must not be overtaken by a later owner's.
   */
  List<T> remove(Predicate<T> filter) {
    List<T> removed = new ArrayList<>();
    for (KeyQueue<T> queue : new ArrayList<>(queues.values())) {
      removeFrom(queue, filter, removed);
    }
    size -= removed.size();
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
      ready.remove(queue);
      waiting.remove(queue);
      forget(queue);
    } else if (queue.state == State.WAITING && queue.items.peekFirst() != firstBefore) {
      // What waited for its next try is gone; the one behind it need not wait.
      waiting.remove(queue);
      makeReady(queue);
    }
  }

  /** When a waiting lane becomes ready; {@link Ticks#NEVER} = none waits. */
  long nextDueNanos() {
    return waiting.isEmpty() ? Ticks.NEVER : waiting.peek().dueNanos;
  }

  boolean hasReady() {
    return !ready.isEmpty();
  }

  /** Records here, those being handled and those of paused lanes included. */
  int size() {
    return size;
  }

  int running() {
    return running;
  }

  int queueCount() {
    return queues.size();
  }
}
