package io.millrace.broker.admin;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.api.GroupApis;
import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.group.GroupCoordinator;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.state.GroupOffsets;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResponse;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.PeerChannel;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.stream.Stream;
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
 * broker asks the leaders of all partitions, and then sends the requests of {@code group delete}.
 * They carry conditions, in case the group has returned in between. See {@code
 * docs/inside/groups.md}.
 *
 * <p>Not thread-safe. It waits for responses, so it runs on a thread of its own.
 */
public final class GroupExpiry {

  private static final Logger LOG = LoggerFactory.getLogger(GroupExpiry.class);

  private static final int CHECK_INTERVAL_MILLIS = 250;
  private static final int RETRY_MILLIS = 1000;
  private static final int TIMEOUT_MILLIS = 5000;
  private static final int HOLD_MILLIS = 30_000;
  private static final int PARTITIONS_PER_REQUEST = 64;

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
  private final PeerClient peers;
  private final IntSupplier coordinator;
  private final Quota offsetMemory;
  private final long retentionMillis;
  private final DeduplicatingErrorLog failures = new DeduplicatingErrorLog(LOG);

  /** Stands in for the last use of a group whose state has no time at all. */
  private long startMillis;

  /** Uses within the retention time that the leaders have reported, to avoid asking again. */
  private final Map<String, Long> recentUses = new HashMap<>();

  /**
   * Creates the task.
   *
   * @param coordinator returns the id of the metadata leader, or 0 if it is unknown
   */
  public GroupExpiry(
      GroupApis local,
      PeerClient peers,
      IntSupplier coordinator,
      Quota offsetMemory,
      long retentionMillis) {
    this.local = local;
    this.peers = peers;
    this.coordinator = coordinator;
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
      startMillis = local.clock().elapsedMillis();
    }
    long cutoffMillis = local.clock().elapsedMillis() - retentionMillis;
    recentUses.values().removeIf(usedMillis -> usedMillis <= cutoffMillis);
    Quota groupMemory = local.coordinator().memory();
    long pauseMillis =
        (offsetMemory.total().used() + groupMemory.total().used()) / SEARCHED_BYTES_PER_MILLI;
    try {
      // One at a time, because the memory that a deletion frees in the other shows only later.
      if (!drain(offsetMemory, this::localOffsets, cutoffMillis)) {
        drain(groupMemory, this::entries, cutoffMillis);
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
    for (Partition partition : local.partitions().all()) {
      for (String group : partition.groups().names()) {
        GroupOffsets offsets = partition.groups().offsets(group);
        found.accept(
            new Candidate(
                group, offsets.owner(), offsets.bytes(group), offsets.commitTimeMillis()));
      }
    }
  }

  private void entries(Consumer<Candidate> found) {
    for (ConsumerGroupEntry entry : local.metadata().state().groups().values()) {
      found.accept(new Candidate(entry.name(), entry.owner(), GROUP_BYTES, entry.timeMillis()));
    }
  }

  /** Expires groups until no owner is short of this memory. Returns whether any are gone. */
  private boolean drain(Quota memory, Consumer<Consumer<Candidate>> search, long cutoffMillis)
      throws InterruptedException {
    Set<String> owners = memory.ownersOverHalf(0);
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
          || !memory.ownersOverHalf(freedBytes).contains(next.owner)) {
        continue;
      }
      List<OffsetFetchResult> offsets = readOffsets(next.group);
      long usedMillis = lastUse(entry, offsets);
      if (entry == null && offsets.isEmpty()) {
        freedBytes += next.bytes; // Another broker has deleted it.
      } else if (usedMillis > cutoffMillis) {
        recentUses.put(next.group, usedMillis);
      } else if (usedMillis > next.usedMillis) {
        oldestFirst.add(new Candidate(next.group, next.owner, next.bytes, usedMillis));
      } else {
        delete(next.group, entry == null ? 0 : entry.epoch(), offsets, usedMillis, cutoffMillis);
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

  private long lastUse(@Nullable ConsumerGroupEntry entry, List<OffsetFetchResult> offsets) {
    long last = entry == null ? 0 : entry.timeMillis();
    for (OffsetFetchResult each : offsets) {
      last =
          Math.max(
              last,
              each.getStaged() ? local.clock().elapsedMillis() : each.getCommitLogTimeMillis());
    }
    return last == 0 ? startMillis : last;
  }

  /** Returns the group's committed and staged offsets. Throws unless every partition responds. */
  private List<OffsetFetchResult> readOffsets(String group) throws InterruptedException {
    List<OffsetFetchResult> offsets = new ArrayList<>();
    for (Batch batch :
        byLeader(local.metadata().state().groupKeys().stream().filter(id -> !id.isMetadata()))) {
      var request =
          OffsetFetchRequest.newBuilder()
              .setGroup(group)
              .addAllPartitions(batch.partitions)
              .build();
      var response =
          call(
              batch.leader,
              ApiKind.OFFSET_FETCH,
              request,
              OffsetFetchResponse.parser(),
              local::fetchOffsets);
      for (OffsetFetchResult result : response.getResultsList()) {
        check(result.getError());
        if (result.getCommitted() || result.getStaged()) {
          offsets.add(result);
        }
      }
    }
    return offsets;
  }

  /** Deletes a group. Offsets that a failure leaves behind are candidates in the next pass. */
  private void delete(
      String group, long epoch, List<OffsetFetchResult> offsets, long usedMillis, long cutoffMillis)
      throws InterruptedException {
    var begin = GroupDeleteRequest.newBuilder().setGroup(group).setHoldMillis(HOLD_MILLIS);
    begin
        .getExpiryBuilder()
        .setEpoch(epoch)
        .setIdleMillis(local.clock().elapsedMillis() - usedMillis);
    long fence = callCoordinator(begin.build());
    // A claim with an invented epoch must not keep this group, and all younger ones, from expiring.
    long highest =
        offsets.stream().mapToLong(OffsetFetchResult::getFenceEpoch).reduce(fence, Math::max);
    var erase =
        GroupEraseRequest.newBuilder()
            .setGroup(group)
            .setFenceEpoch(highest)
            .setUnlessCommittedAfterMillis(cutoffMillis);
    try {
      for (Batch batch :
          byLeader(
              offsets.stream()
                  .map(
                      each -> new RaftGroupId(Uuids.of(each.getTopicId()), each.getPartition())))) {
        var request = erase.clone().addAllPartitions(batch.partitions).build();
        call(batch.leader, ApiKind.GROUP_ERASE, request, GroupEraseResponse.parser(), local::erase)
            .getResultsList()
            .forEach(result -> check(result.getError()));
      }
    } finally {
      callCoordinator(GroupDeleteRequest.newBuilder().setGroup(group).setFinished(fence).build());
    }
  }

  /** Returns the fence epoch. */
  private long callCoordinator(GroupDeleteRequest request) throws InterruptedException {
    return call(
            coordinator.getAsInt(),
            ApiKind.GROUP_DELETE,
            request,
            GroupDeleteResponse.parser(),
            same -> local.delete(same, Quota.ANONYMOUS))
        .getFenceEpoch();
  }

  /** The partitions of one request. The leader is 0 if they have none. */
  private record Batch(int leader, List<OffsetFetchPartition> partitions) {}

  /** Splits partitions into requests. Those without a leader come first, to fail early. */
  private List<Batch> byLeader(Stream<RaftGroupId> partitions) {
    Map<Integer, List<OffsetFetchPartition>> led = new TreeMap<>();
    for (RaftGroupId id : partitions.toList()) {
      int leader = local.leaders().leader(id.topicId(), id.partition()).broker();
      led.computeIfAbsent(leader, absent -> new ArrayList<>())
          .add(GroupApis.toWire(id.topicId(), id.partition()));
    }
    List<Batch> batches = new ArrayList<>();
    led.forEach(
        (leader, all) -> {
          for (int from = 0; from < all.size(); from += PARTITIONS_PER_REQUEST) {
            int to = Math.min(from + PARTITIONS_PER_REQUEST, all.size());
            batches.add(new Batch(leader, all.subList(from, to)));
          }
        });
    return batches;
  }

  /** Waits for the response of a broker, which may be this one. Throws if it has an error. */
  private <Q extends Message, R extends Message> R call(
      int broker,
      ApiKind kind,
      Q request,
      Parser<R> parser,
      Function<Q, CompletableFuture<? extends Message>> here)
      throws InterruptedException {
    if (broker == 0) {
      throw new MillraceException(ErrorCode.NOT_READY, "a partition or the metadata has no leader");
    }
    CompletableFuture<? extends Message> pending =
        broker == local.brokerId()
            ? here.apply(request)
            : peers
                .call(broker, PeerChannel.PEER_CONTROL, kind, request, null, parser, TIMEOUT_MILLIS)
                .thenApply(PeerClient.Response::header);
    try {
      ByteString response = pending.get(TIMEOUT_MILLIS, TimeUnit.MILLISECONDS).toByteString();
      check(BareResponse.parseFrom(response).getContext().getError());
      return parser.parseFrom(response);
    } catch (ExecutionException | TimeoutException | InvalidProtocolBufferException e) {
      FatalErrorHandler.reportIfError(e.getCause());
      throw new MillraceException(ErrorCode.UNREACHABLE, kind + " at broker " + broker + ": " + e);
    }
  }

  private static void check(ErrorInfo error) {
    if (error.getCode() != 0) {
      throw Errors.exception(error);
    }
  }
}
