package io.millrace.client.internal.group;

import io.millrace.client.admin.Admin.OffsetAndTime;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.internal.group.Owned.State;
import io.millrace.client.internal.metadata.OffsetLookup;
import io.millrace.client.internal.util.Checks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;

/**
 * What the application does to partitions that are assigned: pause, resume, seek.
 *
 * <p>Threads: any, without the consumer's lock.
 */
final class AssignedPartitions {

  private final GroupSession core;
  private final OffsetLookup offsets;

  AssignedPartitions(GroupSession core) {
    this.core = core;
    this.offsets = core.context.offsets();
  }

  Set<TopicPartition> list() {
    core.lock.lock();
    try {
      Set<TopicPartition> active = new LinkedHashSet<>();
      core.partitions.forEach(
          (tp, owned) -> {
            if (owned.state == State.ACTIVE) {
              active.add(tp);
            }
          });
      return active;
    } finally {
      core.lock.unlock();
    }
  }

  void pause(Collection<TopicPartition> partitions) {
    core.locked(
        () ->
            all(partitions)
                .forEach(
                    owned -> {
                      owned.paused = true;
                      owned.part.pause();
                    }));
  }

  void resume(Collection<TopicPartition> partitions) {
    core.locked(
        () ->
            all(partitions)
                .forEach(
                    owned -> {
                      owned.paused = false;
                      core.feed.wakeup();
                    }));
  }

  void seek(TopicPartition partition, long offset) {
    core.locked(() -> seek(one(partition), offset));
  }

  /** Waits for the leaders' answers; then all are sought, or none. */
  Map<TopicPartition, Long> seek(Collection<TopicPartition> partitions, OffsetSpec place) {
    Map<TopicPartition, OffsetSpec> wanted = new HashMap<>();
    core.locked(() -> all(partitions).forEach(owned -> wanted.put(owned.partition, place)));
    if (wanted.isEmpty()) {
      return Map.of();
    }
    Map<TopicPartition, OffsetAndTime> found = lookUp(wanted);
    Map<TopicPartition, Long> sought = new LinkedHashMap<>();
    core.locked(
        () -> {
          // Checked again: some may have been taken away meanwhile.
          List<Owned> owned = all(wanted.keySet());
          owned.forEach(
              each -> {
                long offset = found.get(each.partition).offset();
                seek(each, offset);
                sought.put(each.partition, offset);
              });
        });
    return Map.copyOf(sought);
  }

  private Map<TopicPartition, OffsetAndTime> lookUp(Map<TopicPartition, OffsetSpec> wanted) {
    try {
      return offsets.lookUp(wanted, core.context.config().requestTimeoutMillis()).get();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof MillraceException failure) {
        throw failure;
      }
      throw new IllegalStateException(e.getCause());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new MillraceException(
          ErrorCode.INTERRUPTED, "interrupted while looking up offsets; nothing was sought");
    }
  }

  /** Under the lock: another life of the partition begins, with the same claim. */
  private void seek(Owned owned, long offset) {
    Owned earlier = owned.ledger.isInFlight() ? owned : owned.earlier;
    core.gone(owned);
    Owned sought = core.anew(owned);
    sought.rewind = true;
    if (earlier != null) {
      earlier.successor = sought;
      sought.earlier = earlier;
    }
    sought.begin(new ProcessedOffsets(offset, List.of()), false);
    core.feed(sought);
    core.commits().soon(true);
  }

  private List<Owned> all(Collection<TopicPartition> partitions) {
    return Checks.notNull("partitions", partitions).stream().map(this::one).toList();
  }

  private Owned one(TopicPartition partition) {
    Owned owned = core.partitions.get(Checks.notNull("partition", partition));
    if (owned == null || owned.state != State.ACTIVE || owned.part == null) {
      throw new IllegalArgumentException(
          partition + " is not assigned to this consumer; assigned are " + list());
    }
    return owned;
  }
}
