package io.millrace.client.internal.group.source;

import static java.util.Objects.requireNonNull;

import java.util.ArrayDeque;
import java.util.ArrayList;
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

  private final class Flow implements Comparable<Flow> {
    final ArrayDeque<E> elements = new ArrayDeque<>();
    int workers;
    long usedNanos;
    long sequence = nextSequence++;

    @Override
    public int compareTo(Flow other) {
      if (workers != other.workers) {
        return Integer.compare(workers, other.workers);
      }
      return usedNanos != other.usedNanos
          ? Long.compare(usedNanos, other.usedNanos)
          : Long.compare(sequence, other.sequence);
    }
  }

  /** Weak keys discard the accounts of partitions that are no longer assigned. */
  private final Map<Object, Flow> flows = new WeakHashMap<>();

  /** The flows that have elements, except for the {@link #current} one. */
  private final TreeSet<Flow> backlogged = new TreeSet<>();

  /**
   * The flow that was used last. Each record changes the rank of its flow three times, so that is
   * sorted in again only when another flow's turn comes.
   */
  private Flow current = new Flow();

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
      if (flow != current) {
        backlogged.add(flow);
      }
    }
    return flow;
  }

  /** Removes and returns the next element, or returns null. */
  @Nullable E poll() {
    if (!backlogged.isEmpty()
        && (current.elements.isEmpty() || backlogged.first().compareTo(current) < 0)) {
      switchTo(requireNonNull(backlogged.pollFirst()));
    }
    if (current.elements.isEmpty()) {
      return null;
    }
    virtualNanos = current.usedNanos;
    current.sequence = nextSequence++;
    return current.elements.poll();
  }

  /** Makes a flow current, which must not be among the backlogged ones. */
  private void switchTo(Flow flow) {
    if (!current.elements.isEmpty()) {
      backlogged.add(current);
    }
    current = flow;
  }

  /** Returns any {@code maxCount} elements, or all if there are fewer. */
  List<E> peek(int maxCount) {
    switchTo(new Flow());
    List<E> found = new ArrayList<>();
    for (Flow flow : backlogged) {
      for (E element : flow.elements) {
        if (found.size() == maxCount) {
          return found;
        }
        found.add(element);
      }
    }
    return found;
  }

  void removeIf(Predicate<E> filter) {
    switchTo(new Flow());
    backlogged.forEach(flow -> flow.elements.removeIf(filter));
    backlogged.removeIf(flow -> flow.elements.isEmpty());
  }

  boolean isEmpty() {
    return backlogged.isEmpty() && current.elements.isEmpty();
  }

  void workerStarted(Object partition) {
    charge(partition, 1, 0);
  }

  void workerFinished(Object partition, long elapsedNanos) {
    charge(partition, -1, Math.min(elapsedNanos, MAX_CHARGE_NANOS));
  }

  private void charge(Object partition, int workers, long nanos) {
    Flow flow = flows.computeIfAbsent(partition, key -> new Flow());
    if (flow != current) {
      backlogged.remove(flow);
      switchTo(flow);
    }
    flow.workers += workers;
    flow.usedNanos += nanos;
  }
}
