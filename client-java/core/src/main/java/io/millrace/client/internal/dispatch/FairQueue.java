package io.millrace.client.internal.dispatch;

import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.WeakHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A queue that shares workers between partitions. Each partition has its own FIFO queue. The next
 * element comes from the partition that occupies the fewest workers and, among those, has used the
 * least worker time. Fast records therefore do not wait for another partition's slow backlog.
 *
 * <p>Time accounting follows start-time fair queueing (Goyal, Vin and Cheng, 1996): an idle
 * partition resumes at the current virtual time, so it cannot save up a burst. Not thread-safe.
 */
final class FairQueue<E> {

  /** Limits how long one stuck handler call puts its partition at a disadvantage afterwards. */
  private static final long MAX_CHARGE_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final class Flow {
    final ArrayDeque<E> elements = new ArrayDeque<>();
    int workers;
    long usedNanos;
    long sequence = nextSequence++;
  }

  /** Weak keys discard the accounts of partitions that are no longer assigned. */
  private final Map<Object, Flow> flows = new WeakHashMap<>();

  private final TreeSet<Flow> backlogged =
      new TreeSet<>(
          Comparator.<Flow>comparingInt(flow -> flow.workers)
              .thenComparingLong(flow -> flow.usedNanos)
              .thenComparingLong(flow -> flow.sequence));
  private long virtualNanos;
  private long nextSequence;

  void addLast(Object partition, E element) {
    activate(partition).elements.addLast(element);
  }

  void addFirst(Object partition, E element) {
    activate(partition).elements.addFirst(element);
  }

  private Flow activate(Object partition) {
    Flow flow = flows.computeIfAbsent(partition, key -> new Flow());
    if (flow.elements.isEmpty()) {
      flow.usedNanos = Math.max(flow.usedNanos, virtualNanos);
      backlogged.add(flow);
    }
    return flow;
  }

  /** Removes and returns the next element, or returns null. */
  @Nullable E poll() {
    Flow flow = backlogged.pollFirst();
    if (flow == null) {
      return null;
    }
    virtualNanos = flow.usedNanos;
    flow.sequence = nextSequence++;
    E element = flow.elements.poll();
    if (!flow.elements.isEmpty()) {
      backlogged.add(flow);
    }
    return element;
  }

  /** Moves the last element of each partition to its front. */
  void promoteNewest() {
    backlogged.forEach(flow -> flow.elements.addFirst(flow.elements.removeLast()));
  }

  /** Returns any {@code maxCount} elements, or all if there are fewer. */
  List<E> peek(int maxCount) {
    return backlogged.stream().flatMap(flow -> flow.elements.stream()).limit(maxCount).toList();
  }

  void removeIf(Predicate<E> filter) {
    backlogged.forEach(flow -> flow.elements.removeIf(filter));
    backlogged.removeIf(flow -> flow.elements.isEmpty());
  }

  boolean isEmpty() {
    return backlogged.isEmpty();
  }

  void workerStarted(Object partition) {
    charge(partition, 1, 0);
  }

  void workerFinished(Object partition, long elapsedNanos) {
    charge(partition, -1, Math.min(elapsedNanos, MAX_CHARGE_NANOS));
  }

  private void charge(Object partition, int workers, long nanos) {
    Flow flow = flows.computeIfAbsent(partition, key -> new Flow());
    boolean wasBacklogged = backlogged.remove(flow);
    flow.workers += workers;
    flow.usedNanos += nanos;
    if (wasBacklogged) {
      backlogged.add(flow);
    }
  }
}
