package io.millrace.client.internal.queue;

import static java.util.Objects.requireNonNull;

import io.millrace.protocol.message.QueuePriority;
import io.millrace.protocol.queue.PriorityTurns;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/**
 * The leased records that the application has not taken yet. They leave by priority, or an urgent
 * record would wait behind the whole prefetch. Not thread-safe.
 */
final class DeliveryBuffer {

  /** Has no entry for a priority without records. */
  private final Map<QueuePriority, Deque<Delivery>> byPriority = new EnumMap<>(QueuePriority.class);

  private final PriorityTurns turns = new PriorityTurns();
  private int size;
  private long bytes;

  void add(Delivery delivery) {
    byPriority.computeIfAbsent(delivery.priority, priority -> new ArrayDeque<>()).add(delivery);
    size++;
    bytes += delivery.bytes();
  }

  /** Returns the record to process next. The buffer must not be empty. */
  Delivery peek() {
    return requireNonNull(byPriority.get(turns.peek(byPriority.keySet(), 1).priority())).getFirst();
  }

  /** Like {@link #peek}, and removes the record. */
  Delivery removeNext() {
    Delivery next = peek();
    turns.delivered(next.priority, 1, byPriority.keySet());
    remove(next);
    return next;
  }

  /** Removes a record. This is fast if it is the first of its priority. */
  void remove(Delivery delivery) {
    Deque<Delivery> deliveries = byPriority.get(delivery.priority);
    requireNonNull(deliveries).remove(delivery);
    if (deliveries.isEmpty()) {
      byPriority.remove(delivery.priority);
    }
    size--;
    bytes -= delivery.bytes();
  }

  /** Returns a copy of the records. */
  List<Delivery> all() {
    return byPriority.values().stream().flatMap(Deque::stream).toList();
  }

  boolean isEmpty() {
    return size == 0;
  }

  int size() {
    return size;
  }

  long bytes() {
    return bytes;
  }
}
