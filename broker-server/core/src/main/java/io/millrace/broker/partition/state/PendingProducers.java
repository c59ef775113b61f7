package io.millrace.broker.partition.state;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Producer state that only the leader has: in-flight batches, and any rejected batch that must be
 * retried before later ones are accepted. After a failover, client retries rebuild it.
 *
 * <p>The oldest entries without in-flight batches are evicted. This is safe, because the sequence
 * check still rejects a batch after a gap.
 *
 * @param <H> the handle of an in-flight batch
 */
final class PendingProducers<H> {

  static final int MAX_IDLE_PRODUCERS = 10_000;

  private record Pending<H>(BatchId id, H handle) {}

  static final class PendingState<H> {
    private final ArrayDeque<Pending<H>> pending = new ArrayDeque<>(8);
    private short epoch;
    private int blockedAt = Sequences.NONE;
    private boolean draining;

    short epoch() {
      return epoch;
    }

    /** Returns the sequence that must be retried before later ones are accepted, or NONE. */
    int blockedAt() {
      return blockedAt;
    }

    /** Returns whether new batches must wait because an in-flight proposal may have failed. */
    boolean draining() {
      return draining;
    }

    @Nullable H find(BatchId id) {
      for (Pending<H> batch : pending) {
        if (batch.id.equals(id)) {
          return batch.handle;
        }
      }
      return null;
    }

    /** Returns the last in-flight sequence of the epoch, or NONE. */
    int lastSequence(short ofEpoch) {
      Pending<H> last = pending.peekLast();
      return last == null || last.id.epoch() != ofEpoch ? Sequences.NONE : last.id.lastSequence();
    }

    private void blockAt(BatchId id) {
      if (id.epoch() > epoch) {
        epoch = id.epoch();
        blockedAt = id.firstSequence();
      } else if (id.epoch() == epoch
          && (blockedAt == Sequences.NONE
              || Sequences.distance(blockedAt, id.firstSequence()) < 0)) {
        blockedAt = id.firstSequence();
      }
    }
  }

  private final Map<Long, PendingState<H>> busy = new HashMap<>();
  private final Map<Long, PendingState<H>> idle =
      new LinkedHashMap<>() {
        private static final long serialVersionUID = 1L;

        @Override
        protected boolean removeEldestEntry(Map.Entry<Long, PendingState<H>> eldest) {
          boolean full = size() > MAX_IDLE_PRODUCERS;
          if (full) {
            memory.removed(eldest.getKey());
          }
          return full;
        }
      };

  private final ProducerMemory memory;

  PendingProducers(ProducerMemory memory) {
    this.memory = memory;
  }

  @Nullable PendingState<H> get(long producerId) {
    PendingState<H> state = busy.get(producerId);
    return state != null ? state : idle.get(producerId);
  }

  void accepted(BatchId id, H handle) {
    PendingState<H> state = busy.get(id.producerId());
    if (state == null) {
      state = idle.remove(id.producerId());
      if (state == null) {
        state = new PendingState<>();
        memory.added(id.producerId());
      }
      busy.put(id.producerId(), state);
    }
    state.epoch = id.epoch();
    state.blockedAt = Sequences.NONE;
    state.pending.addLast(new Pending<>(id, handle));
  }

  void rejected(BatchId id) {
    PendingState<H> state = get(id.producerId());
    if (state == null) {
      state = new PendingState<>();
      memory.added(id.producerId());
      state.epoch = id.epoch();
      idle.put(id.producerId(), state);
    }
    state.blockAt(id);
  }

  /** Stops waiting for a sequence that can no longer be accepted. */
  void unblock(BatchId id) {
    PendingState<H> state = get(id.producerId());
    if (state == null || state.epoch != id.epoch() || state.blockedAt != id.firstSequence()) {
      return;
    }
    if (!state.draining) {
      state.blockedAt = Sequences.NONE;
      removeIdle(id.producerId());
    }
  }

  /** Removes an in-flight batch and returns its handle, or returns null. */
  @Nullable H applied(BatchId id) {
    PendingState<H> state = busy.get(id.producerId());
    if (state == null) {
      return null;
    }
    for (Iterator<Pending<H>> oldestFirst = state.pending.iterator(); oldestFirst.hasNext(); ) {
      Pending<H> batch = oldestFirst.next();
      if (batch.id.equals(id)) {
        oldestFirst.remove();
        settle(id.producerId(), state);
        return batch.handle;
      }
    }
    return null;
  }

  void failed(BatchId id, H handle, boolean certainlyNotAppended) {
    PendingState<H> state = busy.get(id.producerId());
    if (state == null) {
      return;
    }
    for (Iterator<Pending<H>> batches = state.pending.iterator(); batches.hasNext(); ) {
      if (batches.next().handle == handle) {
        if (certainlyNotAppended) {
          batches.remove();
          state.blockAt(id);
        }
        state.draining = true;
        settle(id.producerId(), state);
        return;
      }
    }
  }

  /** Handles an aborted leadership transfer, during which Raft may have rejected proposals. */
  void resumed() {
    busy.values().forEach(state -> state.draining = true);
  }

  /** Clears all state and returns the in-flight handles. */
  List<H> clear() {
    List<H> handles = new ArrayList<>();
    for (PendingState<H> state : busy.values()) {
      state.pending.forEach(batch -> handles.add(batch.handle));
    }
    busy.keySet().forEach(memory::removed);
    idle.keySet().forEach(memory::removed);
    busy.clear();
    idle.clear();
    return handles;
  }

  /** Removes the matching producers that have no batch in flight. */
  void forgetIdle(Predicate<Long> producerIds) {
    idle.keySet().stream().filter(producerIds).toList().forEach(this::removeIdle);
  }

  private void removeIdle(long producerId) {
    if (idle.remove(producerId) != null) {
      memory.removed(producerId);
    }
  }

  int size() {
    return busy.size() + idle.size();
  }

  private void settle(long producerId, PendingState<H> state) {
    if (!state.pending.isEmpty()) {
      return;
    }
    state.draining = false;
    busy.remove(producerId);
    if (state.blockedAt != Sequences.NONE) {
      idle.put(producerId, state);
    } else {
      memory.removed(producerId);
    }
  }
}
