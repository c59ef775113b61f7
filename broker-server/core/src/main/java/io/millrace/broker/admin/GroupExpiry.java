package io.millrace.broker.admin;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.api.GroupApis;
import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.common.Platform;
import io.millrace.broker.group.GroupCoordinator;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.state.GroupOffsets;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Deletes idle consumer groups while this broker is short of memory for offsets or for groups.
 *
 * <p>A group is idle while it has no members and commits nothing. After the retention time it may
 * expire, but only if its owner uses over half of its share of a {@link Quota}. The longest idle
 * group goes first. Expiring by age alone would take the offsets of a job that runs once a month.
 *
 * <p>Each broker looks after its own memory, which includes the replicas that it follows. Its
 * replicas only suggest the candidates, because a group may still commit in other partitions. The
 * broker asks their leaders, and then has the coordinator delete the group. The request carries
 * conditions, in case the group has returned in between. See {@code docs/inside/groups.md}.
 *
 * <p>Not thread-safe. It waits for responses, so it runs on a thread of its own.
 */
public final class GroupExpiry {

  private static final Logger LOG = LoggerFactory.getLogger(GroupExpiry.class);

  private static final int CHECK_INTERVAL_MILLIS = 250;
  private static final int RETRY_MILLIS = 1000;

  /** The next pass tries again. */
  private static final LeaderCaller.Policy ONE_ATTEMPT = LeaderCaller.Policy.noRetry(30_000);

  /** Delays the next search by one second for every 4 MB that the last one went through. */
  private static final int SEARCHED_BYTES_PER_MILLI = 4000;

  /** The typical size of an empty group, which both coordinators charge if it is Kafka's. */
  private static final long GROUP_BYTES = 2 * GroupCoordinator.EMPTY_GROUP_BYTES;

  /**
   * A group whose deletion would free about {@code bytes} of the owner's share.
   *
   * @param usedMillis the last use that is known so far; another partition may have a later one
   */
  private record Candidate(String group, String owner, long bytes, long usedMillis) {
    Candidate plus(Candidate other) {
      return new Candidate(
          group, owner, bytes + other.bytes, Math.max(usedMillis, other.usedMillis));
    }
  }

  private final GroupApis local;
  private final GroupAdministration administration;

  private final Quota offsetMemory;
  private final long retentionMillis;
  private final DeduplicatingErrorLog failures = new DeduplicatingErrorLog(LOG);

  /** Stands in for the last use of a group whose state has no time at all. */
  private long startMillis;

  /** Uses within the retention time that the leaders have reported, to avoid asking again. */
  private final Map<String, Long> recentUses = new HashMap<>();

  public GroupExpiry(GroupAdministration administration, Quota offsetMemory, long retentionMillis) {
    this.administration = administration;
    this.local = administration.local();
    this.offsetMemory = offsetMemory;
    this.retentionMillis = retentionMillis;
  }

  /** Expires the groups that are due, and returns the delay until the next pass in milliseconds. */
  public long pass() throws InterruptedException {
    if (retentionMillis == 0
        || !local.caughtUp().getAsBoolean()
        || !local.clock().isSynchronized()) {
      return RETRY_MILLIS;
    }
    if (startMillis == 0) {
      startMillis = local.clock().clusterMillis();
    }
    long cutoffMillis = local.clock().clusterMillis() - retentionMillis;
    recentUses.values().removeIf(usedMillis -> usedMillis <= cutoffMillis);
    Quota groupMemory = local.coordinator().memory();
    long pauseMillis =
        (offsetMemory.total().used() + groupMemory.total().used()) / SEARCHED_BYTES_PER_MILLI;
    try {
      // One at a time, because the memory that a deletion frees in the other shows only later.
      if (!drain(offsetMemory::ownersOverHalf, this::localOffsets, cutoffMillis)
          && !drain(offsetMemory::ownersOverHalfAsLeader, this::ledOffsets, cutoffMillis)) {
        drain(groupMemory::ownersOverHalf, this::entries, cutoffMillis);
      }
      return pauseMillis + CHECK_INTERVAL_MILLIS;
    } catch (MillraceException e) {
      if (e.code() == ErrorCode.GROUP_ACTIVE) {
        LOG.debug("An idle group has returned, or another broker is deleting it", e);
      } else {
        failures.recordEvent(
            e.code().name(), "Failed to expire idle groups; will retry: " + e.getMessage());
      }
      return pauseMillis + RETRY_MILLIS;
    }
  }

  private void localOffsets(Consumer<Candidate> found) {
    local.partitions().all().forEach(partition -> offsetsIn(partition, found));
  }

  /**
   * Deleting the offsets in other partitions would free nothing of this broker's share as a leader.
   */
  private void ledOffsets(Consumer<Candidate> found) {
    local.partitions().all().stream()
        .filter(partition -> partition.leaderTerm() != 0)
        .forEach(partition -> offsetsIn(partition, found));
  }

  private static void offsetsIn(Partition partition, Consumer<Candidate> found) {
    for (String group : partition.groups().names()) {
      GroupOffsets offsets = partition.groups().offsets(group);
      found.accept(
          new Candidate(group, offsets.owner(), offsets.bytes(group), offsets.commitTimeMillis()));
    }
  }

  private void entries(Consumer<Candidate> found) {
    for (ConsumerGroupEntry entry : local.metadata().state().groups().values()) {
      found.accept(new Candidate(entry.name(), entry.owner(), GROUP_BYTES, entry.timeMillis()));
    }
  }

  /**
   * Expires groups until no owner is short of this memory. Returns whether any are gone.
   *
   * @param shortOwners returns the owners that would still be short after freeing some bytes
   */
  private boolean drain(
      LongFunction<Set<String>> shortOwners,
      Consumer<Consumer<Candidate>> search,
      long cutoffMillis)
      throws InterruptedException {
    Set<String> owners = shortOwners.apply(0);
    if (owners.isEmpty()) {
      return false;
    }
    Map<String, Candidate> byGroup = new HashMap<>();
    search.accept(
        each -> {
          if (owners.contains(each.owner)) {
            byGroup.merge(each.group, each, Candidate::plus);
          }
        });
    Queue<Candidate> oldestFirst =
        new PriorityQueue<>(Comparator.comparingLong(Candidate::usedMillis));
    oldestFirst.addAll(byGroup.values());

    // Count the freed bytes here. The quota has them only once the local replicas have caught up.
    long freedBytes = 0;
    while (!oldestFirst.isEmpty() && oldestFirst.element().usedMillis <= cutoffMillis) {
      Candidate next = oldestFirst.remove();
      ConsumerGroupEntry entry = local.metadata().state().groups().get(next.group);
      if (!mayExpire(next.group, entry, cutoffMillis)
          || !shortOwners.apply(freedBytes).contains(next.owner)
          || hasUnavailableOffsets(entry)) {
        continue;
      }
      var offsets = await(administration.findOffsets(next.group, ONE_ATTEMPT)).values();
      offsets.removeIf(each -> !GroupAdministration.hasState(each));
      long usedMillis = lastUse(entry, offsets);
      if (entry == null && offsets.isEmpty()) {
        freedBytes += next.bytes; // Another broker has deleted it.
      } else if (usedMillis > cutoffMillis) {
        recentUses.put(next.group, usedMillis);
      } else if (usedMillis > next.usedMillis) {
        oldestFirst.add(new Candidate(next.group, next.owner, next.bytes, usedMillis));
      } else {
        delete(next.group, entry == null ? 0 : entry.epoch(), usedMillis, cutoffMillis);
        freedBytes += next.bytes;
      }
    }
    return freedBytes > 0;
  }

  /** Excludes groups in use, queues, and the marks without which dead letters would reopen. */
  private boolean mayExpire(String group, @Nullable ConsumerGroupEntry entry, long cutoffMillis) {
    return (entry == null || (!entry.hasMembers() && entry.timeMillis() <= cutoffMillis))
        && !recentUses.containsKey(group)
        && local.metadata().state().parts().group(group).isEmpty()
        && !group.equals(DeadLetterNames.PROGRESS_GROUP);
  }

  /** Such a group may have committed recently. It is skipped, so that the others still expire. */
  private boolean hasUnavailableOffsets(@Nullable ConsumerGroupEntry entry) {
    return !local.metadata().state().partitionKeys().stream()
        .filter(each -> entry == null || entry.used().mayContain(each))
        .allMatch(local.leaderCaller()::isAvailable);
  }

  private long lastUse(@Nullable ConsumerGroupEntry entry, Collection<OffsetFetchResult> offsets) {
    long last = administration.lastUseMillis(entry, offsets);
    return last == 0 ? startMillis : last;
  }

  private void delete(String group, long epoch, long usedMillis, long cutoffMillis)
      throws InterruptedException {
    var header = GroupDeleteRequest.newBuilder().setGroup(group);
    header
        .getExpiryBuilder()
        .setEpoch(epoch)
        .setIdleMillis(local.clock().clusterMillis() - usedMillis)
        .setCutoffMillis(cutoffMillis);
    var request =
        LeaderCaller.Request.of(ApiKind.GROUP_DELETE, header.build(), administration::delete);
    await(local.leaderCaller().callCoordinator(request, ONE_ATTEMPT));
  }

  private static <T> T await(CompletableFuture<T> future) throws InterruptedException {
    try {
      return Platform.current().get(future);
    } catch (ExecutionException e) {
      throw Errors.exception(Errors.info(requireNonNull(e.getCause())));
    }
  }
}
