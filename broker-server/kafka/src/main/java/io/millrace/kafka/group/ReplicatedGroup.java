package io.millrace.kafka.group;

import static io.millrace.broker.common.Futures.byKey;
import static io.millrace.broker.common.Futures.inOrder;
import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.KafkaErrors;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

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
 *       last one, unless they belong to a transaction, which may yet abort.
 *   <li>A new epoch starts before the first write of this object, and after a write with an unknown
 *       outcome.
 * </ul>
 *
 * <p>If a metadata entry fails, the object closes and the group must be loaded again. The exception
 * is a group with {@code group.protocol=consumer}, whose entry the native coordinator writes too:
 * see {@link #followNativeCoordinator}. Not thread-safe.
 */
final class ReplicatedGroup {

  private record Write(Optional<CommittedOffset> offset, CompletableFuture<Errors> result) {

    boolean isStaged() {
      return offset.isPresent() && offset.get().transaction() != null;
    }
  }

  /**
   * The result of a read.
   *
   * @param offsets omits the partitions that have no offset
   * @param unknown the partitions whose leaders did not respond. Reporting "no offset" for them
   *     would make a consumer reset its position.
   * @param staged the partitions whose offset an open transaction may still change
   */
  record Offsets(
      Map<PartitionKey, CommittedOffset> offsets,
      Set<PartitionKey> unknown,
      Set<PartitionKey> staged) {

    /** Returns the offsets, or throws a retriable error if some are unknown. */
    Map<PartitionKey, CommittedOffset> all() {
      if (!unknown.isEmpty()) {
        throw Errors.COORDINATOR_LOAD_IN_PROGRESS.exception();
      }
      return offsets;
    }
  }

  final KnownOffsets known;

  private final GroupStorage storage;

  /** The next metadata entry. Its expected epoch is the current group epoch. */
  private UpdateGroup.Builder update;

  private final Supplier<ConsumerGroupEntry> sharedEntry;

  private final Map<PartitionKey, Deque<Write>> waiting = new HashMap<>();
  private final Map<PartitionKey, Write> inFlight = new HashMap<>();

  /** Completes when the next entry is applied. Null if the membership has not changed. */
  private @Nullable CompletableFuture<Void> nextStore;

  /** The partitions whose first write waits until the entry lists them as used. */
  private final Set<PartitionKey> unlisted = new HashSet<>();

  /** The partitions that somebody else may have written while a write was in flight. */
  private final Set<PartitionKey> overtaken = new HashSet<>();

  private boolean appending;
  private boolean needsNewEpoch = true;
  private boolean renewal;
  private boolean closed;

  /**
   * Starts from the committed entry, which is null for a new group.
   *
   * @param sharedEntry returns the committed entry while the native coordinator keeps the members
   *     of Kafka clients in it, and otherwise null
   */
  ReplicatedGroup(
      String name,
      @Nullable ConsumerGroupEntry entry,
      Supplier<ConsumerGroupEntry> sharedEntry,
      GroupStorage storage,
      ByteBudget memory) {
    this.storage = storage;
    this.sharedEntry = sharedEntry;
    known = new KnownOffsets(entry, memory);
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

  /**
   * Continues from a newer entry in which the native coordinator has changed only the members.
   * Loading the group again instead would fail the commits that wait, in every rebalance. An entry
   * after a reset is not followed, because the reset has changed the offsets too.
   *
   * @return whether there was such an entry
   */
  boolean followNativeCoordinator() {
    ConsumerGroupEntry entry = sharedEntry.get();
    if (closed
        || appending
        || !image().getConsumerProtocol()
        || entry == null
        || entry.epoch() <= epoch()
        || requireNonNull(entry.classic()).getResetAfterEpoch() >= epoch()) {
      return false;
    }
    update =
        entry
            .toCommand()
            .setExpectedEpoch(entry.epoch())
            .setMinEpoch(update.getMinEpoch())
            .setClassic(image());
    return true;
  }

  /** Replaces the native coordinator's members in the entry of the next {@link #store}. */
  void replaceNativeMembers(List<MemberEntry> members) {
    update.clearMembers();
    members.stream()
        .sorted(Comparator.comparing(MemberEntry::id))
        .forEach(member -> update.addMembers(member.toImage()));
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
  CompletableFuture<Map<PartitionKey, Errors>> write(
      Map<PartitionKey, Optional<CommittedOffset>> offsets) {
    Map<PartitionKey, CompletableFuture<Errors>> results = new HashMap<>();
    // Consumers commit all their partitions, whether or not they have moved. An entry in flight
    // leaves the epoch in doubt, so only unavailable partitions are spared then.
    Set<PartitionKey> unchanged = answerable(offsets.keySet(), !renewal && !appending);
    renewal = false;
    unchanged.removeIf(partition -> !known.get(partition).equals(offsets.get(partition)));
    CompletableFuture<Errors> confirmed = confirm(unchanged);
    for (var entry : offsets.entrySet()) {
      if (unchanged.contains(entry.getKey())) {
        results.put(entry.getKey(), confirmed);
        continue;
      }
      if (entry.getValue().isPresent() && known.use(entry.getKey())) {
        unlisted.add(entry.getKey());
      }
      Deque<Write> queue = waiting.computeIfAbsent(entry.getKey(), key -> new ArrayDeque<>(1));
      var write = new Write(entry.getValue(), new CompletableFuture<>());
      if (!queue.isEmpty() && !queue.getLast().isStaged() && !write.isStaged()) {
        write = new Write(entry.getValue(), queue.removeLast().result);
      }
      queue.add(write);
      results.put(entry.getKey(), write.result);
    }
    flush();
    return byKey(results);
  }

  /**
   * Reads offsets once the earlier writes have ended, so that a partition's new owner sees the last
   * commit of the previous one.
   */
  CompletableFuture<Offsets> read(Collection<PartitionKey> partitions) {
    var earlier =
        partitions.stream()
            .map(
                partition ->
                    waiting.containsKey(partition)
                        ? waiting.get(partition).getLast()
                        : inFlight.get(partition))
            .filter(Objects::nonNull)
            .map(Write::result)
            .toList();
    return inOrder(earlier).thenCompose(ended -> readNow(partitions));
  }

  private CompletableFuture<Offsets> readNow(Collection<PartitionKey> partitions) {
    var result = new Offsets(new HashMap<>(), new HashSet<>(), new HashSet<>());
    Set<PartitionKey> answered = answerable(partitions, false);
    answered.forEach(
        partition ->
            known.get(partition).ifPresent(offset -> result.offsets().put(partition, offset)));
    var asked = storage.read(partitions.stream().filter(each -> !answered.contains(each)).toList());
    return byKey(asked)
        .thenCombine(
            confirm(answered),
            (responses, confirmed) -> {
              confirmed.maybeThrow();
              responses.forEach((partition, response) -> add(result, partition, response));
              // A partition that has lost its last entries must get the next commit again.
              responses.keySet().stream()
                  .filter(each -> !result.unknown().contains(each))
                  .filter(
                      each ->
                          !known.get(each).equals(Optional.ofNullable(result.offsets().get(each))))
                  .forEach(known::forget);
              return result;
            });
  }

  /** Returns the partitions whose offsets are known, and are not about to change. */
  private Set<PartitionKey> answerable(Collection<PartitionKey> partitions, boolean alsoAvailable) {
    return partitions.stream()
        .filter(
            each -> known.knows(each) && !waiting.containsKey(each) && !inFlight.containsKey(each))
        .filter(each -> alsoAvailable || !storage.isAvailable(each))
        .collect(Collectors.toCollection(HashSet::new));
  }

  /**
   * Checks that nobody else has written the partitions, as the successor of an isolated coordinator
   * would. A new coordinator, a native member and a reset all change the entry first.
   */
  private CompletableFuture<Errors> confirm(Set<PartitionKey> answered) {
    return answered.isEmpty()
        ? CompletableFuture.completedFuture(Errors.NONE)
        : storage
            .confirm(epoch())
            .thenApply(current -> current ? Errors.NONE : Errors.COORDINATOR_LOAD_IN_PROGRESS);
  }

  private static void add(Offsets result, PartitionKey partition, OffsetFetchResult response) {
    if (response.getStaged()) {
      result.staged().add(partition);
    }
    if (response.hasError()) {
      result.unknown().add(partition);
    } else if (response.getCommitted()) {
      int epoch = CommittedOffset.convertEpoch(response.getLeaderEpoch());
      result
          .offsets()
          .put(partition, new CommittedOffset(response.getOffset(), epoch, response.getMetadata()));
    }
  }

  /** Waits for an entry in flight, such as the one that removes a member who has just expired. */
  CompletableFuture<Void> awaitStored() {
    return appending ? store(image()) : CompletableFuture.completedFuture(null);
  }

  /** Sends the waiting metadata entry and writes, as far as the ordering rules allow. */
  private void flush() {
    if (closed) {
      close(); // Fails the work that was added since the first call.
      return;
    }
    if (!appending
        && (nextStore != null || !unlisted.isEmpty() || (needsNewEpoch && !waiting.isEmpty()))) {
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
    Set<PartitionKey> listed = Set.copyOf(unlisted);
    update.setUsed(UsedPartitions.of(listed).toImage());
    long minEpoch = Math.max(update.getMinEpoch(), epoch() + 1);
    var command = MetadataCommand.newBuilder().setUpdateGroup(update.setMinEpoch(minEpoch)).build();
    FatalErrorHandler.watch(
        storage.append(command).thenAccept(index -> appended(index, minEpoch, listed, stored)));
  }

  /**
   * Continues after a metadata entry. An index of 0 means that it failed or its outcome is unknown.
   */
  private void appended(
      long index, long minEpoch, Set<PartitionKey> listed, CompletableFuture<Void> stored) {
    appending = false;
    if (index == 0 && followNativeCoordinator()) {
      Futures.forward(store(image()), stored);
    } else if (index == 0 || closed) {
      close();
      stored.completeExceptionally(Errors.NOT_COORDINATOR.exception());
    } else {
      unlisted.removeAll(listed);
      update.setExpectedEpoch(Math.max(index, minEpoch));
      needsNewEpoch = false;
      stored.complete(null);
      flush();
    }
  }

  private void sendWrites() {
    Map<PartitionKey, Optional<CommittedOffset>> batch = new HashMap<>();
    waiting.forEach(
        (partition, queue) -> {
          if (!unlisted.contains(partition)
              && inFlight.putIfAbsent(partition, queue.getFirst()) == null) {
            batch.put(partition, queue.removeFirst().offset);
          }
        });
    if (!batch.isEmpty()) {
      waiting.values().removeIf(Deque::isEmpty);
      for (var sent : storage.write(batch, epoch()).entrySet()) {
        FatalErrorHandler.watch(
            sent.getValue().thenAccept(result -> written(sent.getKey(), result)));
      }
    }
  }

  private void written(PartitionKey partition, GroupStorage.WriteResult result) {
    if (result.code() == ErrorCode.CLAIM_FENCED || result.code().outcome() == Outcome.UNKNOWN) {
      update.setMinEpoch(Math.max(update.getMinEpoch(), result.fenceEpoch() + 1));
      needsNewEpoch = true;
    }
    Write write = inFlight.remove(partition);
    boolean wasOvertaken = overtaken.remove(partition);
    if (requireNonNull(write).isStaged() || result.staged() || wasOvertaken) {
      known.forget(partition); // Only the partition learns whether the offset takes effect.
    } else if (result.code() == ErrorCode.NONE && !closed) {
      known.remember(partition, write.offset);
    } else if (result.code() == ErrorCode.CLAIM_FENCED
        || (result.code().outcome() == Outcome.UNKNOWN
            && !write.offset.equals(known.get(partition)))) {
      known.forget(partition);
    }
    write.result.complete(KafkaErrors.ofOffsetCommit(result.code()));
    flush();
  }

  private long epoch() {
    return update.getExpectedEpoch();
  }

  /** Returns whether this object has failed, or a native request has changed the entry. */
  boolean isStale(@Nullable ConsumerGroupEntry entry) {
    return closed || (!appending && epoch() != (entry == null ? 0 : entry.epoch()));
  }

  /**
   * Makes the next write update the entry first. That cancels an expiry of the group which is about
   * to begin, and which would drop offsets that a transaction has just staged.
   */
  void requireNewEpoch() {
    needsNewEpoch = true;
  }

  /** Forgets the offset of a partition that somebody else writes. */
  void forget(PartitionKey partition) {
    known.forget(partition);
    if (inFlight.containsKey(partition)) {
      overtaken.add(partition);
    }
  }

  /** Makes the next write store its unchanged offsets too, which shows that the group is in use. */
  void requireRenewal() {
    renewal = true;
  }

  boolean isIdle() {
    return !appending && waiting.isEmpty() && inFlight.isEmpty();
  }

  /** Fails everything that has not been sent. */
  void close() {
    closed = true;
    known.forgetCommits();
    if (nextStore != null) {
      nextStore.completeExceptionally(Errors.NOT_COORDINATOR.exception());
    }
    List<Write> unsent = waiting.values().stream().flatMap(Deque::stream).toList();
    waiting.clear();
    unsent.forEach(write -> write.result.complete(Errors.NOT_COORDINATOR));
  }
}
