package io.millrace.kafka.group;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.GroupPartition;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.RemoveGroup;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.protocol.Errors;

/**
 * Writes one group's membership and offsets to its {@link GroupStorage}, in order.
 *
 * <p>Each metadata entry is conditional on the previous <em>group epoch</em> and starts a new one.
 * An offset write carries the group epoch as its fence, and a partition rejects fences below the
 * highest that it has seen. Writes with equal fences are unordered, so two rules keep a delayed
 * write from overwriting a later one:
 *
 * <ul>
 *   <li>At most one write per partition is in flight. The writes that wait for it collapse into the
 *       last one.
 *   <li>A new epoch starts before the first write of this object, and after a write with an unknown
 *       outcome.
 * </ul>
 *
 * <p>If a metadata entry fails, the object closes and the group must be loaded again. Not
 * thread-safe.
 */
final class ReplicatedGroup {

  private record Write(Optional<OffsetAndMetadata> offset, CompletableFuture<Errors> result) {}

  private final GroupStorage storage;

  /** The next metadata entry. Its expected epoch is the current group epoch. */
  private final UpdateGroup.Builder update;

  private final Map<GroupPartition, Write> waiting = new HashMap<>();
  private final Map<GroupPartition, Write> inFlight = new HashMap<>();

  /** Completes when the next entry is applied. Null if the membership has not changed. */
  private CompletableFuture<Void> nextStore;

  private boolean appending;
  private boolean needsNewEpoch = true;
  private boolean closed;

  /** Starts from the committed entry, which is null for a new group. */
  ReplicatedGroup(String name, ConsumerGroupEntry entry, GroupStorage storage) {
    this.storage = storage;
    update = entry == null ? UpdateGroup.newBuilder().setGroup(name) : entry.toCommand();
    update.setExpectedEpoch(entry == null ? 0 : entry.epoch());
    update.setClassic(
        entry == null || entry.classic() == null
            ? ClassicGroupImage.getDefaultInstance()
            : entry.classic());
  }

  ClassicGroupImage image() {
    return update.getClassic();
  }

  /** Stores the membership. Images that wait for an earlier entry collapse into the last one. */
  CompletableFuture<Void> store(ClassicGroupImage image) {
    update.setClassic(image);
    CompletableFuture<Void> stored =
        Objects.requireNonNullElseGet(nextStore, CompletableFuture::new);
    nextStore = stored;
    flush();
    return stored;
  }

  /** Overwrites committed offsets, or erases those with an empty value. */
  CompletableFuture<Map<GroupPartition, Errors>> write(
      Map<GroupPartition, Optional<OffsetAndMetadata>> offsets) {
    Map<GroupPartition, CompletableFuture<Errors>> results = new HashMap<>();
    for (var entry : offsets.entrySet()) {
      Write superseded = waiting.get(entry.getKey());
      var write =
          new Write(
              entry.getValue(), superseded == null ? new CompletableFuture<>() : superseded.result);
      waiting.put(entry.getKey(), write);
      results.put(entry.getKey(), write.result);
    }
    flush();
    return Futures.all(results);
  }

  /**
   * Reads offsets once the earlier writes have ended, so that a partition's new owner sees the last
   * commit of the previous one. Partitions without an offset are omitted. If a leader does not
   * respond, the read fails, because a missing offset would make the consumer reset its position.
   */
  CompletableFuture<Map<GroupPartition, OffsetAndMetadata>> read(
      Collection<GroupPartition> partitions) {
    var earlier =
        partitions.stream()
            .map(partition -> waiting.getOrDefault(partition, inFlight.get(partition)))
            .filter(Objects::nonNull)
            .map(Write::result)
            .toList();
    return Futures.all(earlier)
        .thenCompose(ended -> Futures.all(storage.read(partitions)))
        .thenApply(ReplicatedGroup::committed);
  }

  private static Map<GroupPartition, OffsetAndMetadata> committed(
      Map<GroupPartition, OffsetFetchResult> results) {
    Map<GroupPartition, OffsetAndMetadata> offsets = new HashMap<>();
    for (var entry : results.entrySet()) {
      OffsetFetchResult result = entry.getValue();
      if (result.hasError()) {
        throw Errors.COORDINATOR_LOAD_IN_PROGRESS.exception();
      }
      if (result.getCommitted()) {
        offsets.put(
            entry.getKey(), new OffsetAndMetadata(result.getOffset(), result.getMetadata()));
      }
    }
    return offsets;
  }

  /** Erases the offsets, and then the metadata entry, so that a failed deletion can be repeated. */
  CompletableFuture<Void> delete(Set<GroupPartition> withOffsets) {
    Map<GroupPartition, Optional<OffsetAndMetadata>> erasures = new HashMap<>();
    withOffsets.forEach(partition -> erasures.put(partition, Optional.empty()));
    var removal = RemoveGroup.newBuilder().setGroup(update.getGroup());
    return write(erasures)
        .thenAccept(results -> results.values().forEach(Errors::maybeThrow))
        .thenApply(
            erased ->
                MetadataCommand.newBuilder()
                    .setRemoveGroup(removal.setExpectedEpoch(epoch()))
                    .build())
        .thenCompose(storage::append)
        .thenAccept(
            index -> {
              if (index == 0) {
                throw Errors.NOT_COORDINATOR.exception();
              }
            });
  }

  /** Sends the waiting metadata entry and writes, as far as the ordering rules allow. */
  private void flush() {
    if (closed) {
      close(); // Fails the work that was added since the first call.
      return;
    }
    if (!appending && (nextStore != null || (needsNewEpoch && !waiting.isEmpty()))) {
      append();
    }
    if (!needsNewEpoch) {
      sendWrites();
    }
  }

  private void append() {
    CompletableFuture<Void> stored =
        Objects.requireNonNullElseGet(nextStore, CompletableFuture::new);
    nextStore = null;
    appending = true;
    long minEpoch = Math.max(update.getMinEpoch(), epoch() + 1);
    var command = MetadataCommand.newBuilder().setUpdateGroup(update.setMinEpoch(minEpoch)).build();
    FatalErrorHandler.watch(
        storage.append(command).thenAccept(index -> appended(index, minEpoch, stored)));
  }

  /**
   * Continues after a metadata entry. An index of 0 means that it failed or its outcome is unknown.
   */
  private void appended(long index, long minEpoch, CompletableFuture<Void> stored) {
    appending = false;
    if (index == 0 || closed) {
      close();
      stored.completeExceptionally(Errors.NOT_COORDINATOR.exception());
    } else {
      update.setExpectedEpoch(Math.max(index, minEpoch));
      needsNewEpoch = false;
      stored.complete(null);
      flush();
    }
  }

  private void sendWrites() {
    Map<GroupPartition, Optional<OffsetAndMetadata>> batch = new HashMap<>();
    waiting.forEach(
        (partition, write) -> {
          if (inFlight.putIfAbsent(partition, write) == null) {
            batch.put(partition, write.offset);
          }
        });
    if (!batch.isEmpty()) {
      waiting.keySet().removeAll(batch.keySet());
      for (var sent : storage.write(batch, epoch()).entrySet()) {
        FatalErrorHandler.watch(
            sent.getValue().thenAccept(result -> written(sent.getKey(), result)));
      }
    }
  }

  private void written(GroupPartition partition, GroupStorage.WriteResult result) {
    if (result.code() == ErrorCode.CLAIM_FENCED || result.code().outcome() == Outcome.UNKNOWN) {
      update.setMinEpoch(Math.max(update.getMinEpoch(), result.fenceEpoch() + 1));
      needsNewEpoch = true;
    }
    inFlight.remove(partition).result.complete(toKafka(result.code()));
    flush();
  }

  private static Errors toKafka(ErrorCode code) {
    return switch (code) {
      case NONE -> Errors.NONE;
      case OFFSET_OUT_OF_RANGE -> Errors.OFFSET_OUT_OF_RANGE;
      case LIMIT_EXCEEDED -> Errors.POLICY_VIOLATION;
      default -> Errors.COORDINATOR_LOAD_IN_PROGRESS; // Retriable.
    };
  }

  /** A group with native members must only be read. */
  boolean hasNativeMembers() {
    return update.getMembersCount() > 0;
  }

  private long epoch() {
    return update.getExpectedEpoch();
  }

  /** Returns whether this object has failed, or a native request has changed the entry. */
  boolean isStale(ConsumerGroupEntry entry) {
    return closed || (!appending && epoch() != (entry == null ? 0 : entry.epoch()));
  }

  boolean isIdle() {
    return !appending && waiting.isEmpty() && inFlight.isEmpty();
  }

  /** Fails everything that has not been sent. */
  void close() {
    closed = true;
    if (nextStore != null) {
      nextStore.completeExceptionally(Errors.NOT_COORDINATOR.exception());
    }
    List<Write> unsent = List.copyOf(waiting.values());
    waiting.clear();
    unsent.forEach(write -> write.result.complete(Errors.NOT_COORDINATOR));
  }
}
