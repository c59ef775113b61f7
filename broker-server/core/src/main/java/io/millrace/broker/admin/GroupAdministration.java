package io.millrace.broker.admin;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.broker.api.Connection;
import io.millrace.broker.api.GroupApis;
import io.millrace.broker.api.Routes;
import io.millrace.broker.api.Scope;
import io.millrace.broker.cluster.CoordinatorRuntime;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.LeaderCaller.Policy;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Futures;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.group.AdminRequest;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResult;
import io.millrace.protocol.message.GroupResetRequest;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.RequestContext;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Deletes and resets consumer groups at the coordinator, for every protocol and for {@link
 * GroupExpiry}. Offsets are stored in their partitions, so both take several steps:
 *
 * <ol>
 *   <li>Read the offsets. If a partition that is needed is unavailable, fail before any change.
 *   <li>Fence the group: start a new group epoch without members, and block joins.
 *   <li>Erase or overwrite the offsets with that epoch, which makes older claims fail.
 *   <li>For a deletion, remove the group's entry. Until then it lists what a retry must erase.
 *   <li>Let members join again.
 * </ol>
 *
 * <p>A failure after step 2 has an unknown outcome, and repeating the request finishes the work.
 * Thread-safe and non-blocking. Futures fail with a {@link MillraceException}.
 *
 * @param local this broker's group coordinator, metadata and access to offsets
 * @param scope the caller, who pays for new state and may not see the names of all topics
 */
public record GroupAdministration(
    CoordinatorRuntime runtime, GroupApis local, EventLog events, Scope scope) {

  public void register(Routes routes) {
    routes.add(
        ApiKind.GROUP_RESET,
        (request, responder) ->
            responder.respondWhenDone(
                as(request.scope()).reset(request.header(GroupResetRequest.parser()))));
    routes.add(
        ApiKind.GROUP_DELETE,
        (request, responder) -> {
          var header = request.header(GroupDeleteRequest.parser()).toBuilder();
          if (request.connection().role() != Connection.Role.PEER) {
            header.clearExpiry();
          }
          responder.respondWhenDone(as(request.scope()).delete(header.build()));
        });
  }

  private GroupAdministration as(Scope caller) {
    return new GroupAdministration(runtime, local, events, caller);
  }

  /** Deletes a group and its offsets. A group that does not exist counts as deleted. */
  public CompletableFuture<GroupDeleteResponse> delete(GroupDeleteRequest request) {
    local.checkName(request.getGroup());
    if (!request.getTopic().isEmpty()) {
      return runtime
          .submit(() -> deleteTopicOffsets(request))
          .thenApply(deleted -> GroupDeleteResponse.newBuilder().setPartitions(deleted).build());
    }
    return runtime
        .submit(() -> findOffsets(request.getGroup(), readPolicy(request.getContext())))
        .thenCompose(found -> delete(checkIdle(request, found.values()), found));
  }

  private CompletableFuture<GroupDeleteResponse> delete(
      GroupDeleteRequest request, Map<PartitionKey, OffsetFetchResult> found) {
    int stored = (int) found.values().stream().filter(GroupAdministration::hasState).count();
    var response = GroupDeleteResponse.newBuilder().setPartitions(stored).build();
    if (stored == 0 && !state().groups().containsKey(request.getGroup())) {
      return completedFuture(response);
    }
    var idleEpoch =
        request.hasExpiry()
            ? OptionalLong.of(request.getExpiry().getEpoch())
            : OptionalLong.empty();
    var fence = new AdminRequest(request.getGroup(), true, request.getForce(), idleEpoch);
    return whileFrozen(fence, epoch -> erase(request, found, epoch)).thenApply(done -> response);
  }

  private CompletableFuture<Integer> deleteTopicOffsets(GroupDeleteRequest request) {
    TopicEntry topic = state().requireTopic(request.getTopic());
    var partitions = firstPartitions(topic, topic.partitions().size());
    return deleteOffsets(request.getGroup(), topic, partitions, readPolicy(request.getContext()));
  }

  /**
   * Deletes a group's offsets in some partitions of a topic to which no member subscribes, and
   * returns their number. The group keeps running, so it is not frozen. The offsets are read before
   * the subscriptions instead: a member that joins later has a higher epoch, and fences the
   * erasure.
   */
  public CompletableFuture<Integer> deleteOffsets(
      String name, TopicEntry topic, Collection<PartitionKey> partitions, Policy policy) {
    return requireAll(
            local.offsetCalls().read(name, partitions, policy), OffsetFetchResult::getError)
        .thenCompose(
            found ->
                local
                    .coordinator()
                    .isSubscribed(name, topic.name())
                    .thenCompose(
                        subscribed -> {
                          if (subscribed) {
                            throw new RejectedException(
                                ErrorCode.GROUP_ACTIVE,
                                "A member of group %s reads topic %s; stop it or change its subscription",
                                name,
                                topic.name());
                          }
                          return eraseUnsubscribed(name, topic, found);
                        }));
  }

  private CompletableFuture<Integer> eraseUnsubscribed(
      String name, TopicEntry topic, Map<PartitionKey, OffsetFetchResult> found) {
    var stored = new HashMap<>(found);
    stored.values().removeIf(each -> !hasState(each));
    if (stored.isEmpty() && !usedBy(name).topics().contains(topic.id())) {
      return completedFuture(0);
    }
    // An unlisted partition of a used topic counts as lag. So a topic that is dropped as a whole
    // lists every partition that it can ever have.
    var listed =
        found.size() == topic.partitions().size()
            ? firstPartitions(topic, TopicSettingsRules.MAX_PARTITIONS)
            : List.copyOf(found.keySet());
    var erase = GroupEraseRequest.newBuilder().setGroup(name);
    // Registering also has Kafka's coordinator forget the offsets that it remembers.
    return local
        .coordinator()
        .register(name, scope.user(), listed)
        .thenCompose(registered -> eraseAbove(1, erase, stored.keySet(), found))
        .thenCompose(erased -> local.coordinator().register(name, scope.user(), listed))
        .thenApply(registered -> stored.size());
  }

  private static List<PartitionKey> firstPartitions(TopicEntry topic, int count) {
    return IntStream.range(0, count).mapToObj(each -> new PartitionKey(topic.id(), each)).toList();
  }

  /**
   * Checks a request's minimum idle time, and adds the conditions that stop it if the group
   * returns.
   */
  private GroupDeleteRequest checkIdle(
      GroupDeleteRequest request, Collection<OffsetFetchResult> found) {
    if (request.getMinIdleMillis() <= 0) {
      return request;
    }
    ConsumerGroupEntry entry = state().groups().get(request.getGroup());
    long cutoffMillis = local.clock().clusterMillis() - request.getMinIdleMillis();
    if (lastUseMillis(entry, found) > cutoffMillis) {
      throw new RejectedException(
          ErrorCode.GROUP_ACTIVE, "Group %s is no longer idle", request.getGroup());
    }
    var conditional = request.toBuilder();
    conditional
        .getExpiryBuilder()
        .setEpoch(entry == null ? 0 : entry.epoch())
        .setCutoffMillis(cutoffMillis);
    return conditional.build();
  }

  /** Returns the cluster time of a group's last update or commit, or 0 if neither is known. */
  long lastUseMillis(@Nullable ConsumerGroupEntry entry, Collection<OffsetFetchResult> offsets) {
    return offsets.stream()
        .mapToLong(
            each ->
                each.getStaged() ? local.clock().clusterMillis() : each.getCommitLogTimeMillis())
        .reduce(entry == null ? 0 : entry.timeMillis(), Math::max);
  }

  /**
   * Returns a group's offsets, claims and fences. The partitions that it has used must respond. The
   * others are asked if they are available, because a client can make a claim without an
   * assignment.
   */
  CompletableFuture<Map<PartitionKey, OffsetFetchResult>> findOffsets(String name, Policy policy) {
    UsedPartitions used = usedBy(name);
    var isUsed =
        state().partitionKeys().stream().collect(Collectors.partitioningBy(used::mayContain));
    var others =
        requireNonNull(isUsed.get(false)).stream()
            .filter(local.leaderCaller()::isAvailable)
            .toList();
    var required = local.offsetCalls().read(name, requireNonNull(isUsed.get(true)), policy);
    var optional = local.offsetCalls().read(name, others, Policy.noRetry(policy.timeoutMillis()));
    return requireAll(required, OffsetFetchResult::getError)
        .thenCombine(
            Futures.byKey(optional),
            (found, more) -> {
              found.putAll(more);
              found.values().removeIf(each -> !hasState(each) && each.getFenceEpoch() == 0);
              return found;
            });
  }

  /** Returns false for the bare fence that an earlier deletion has left. */
  static boolean hasState(OffsetFetchResult result) {
    return result.getCommitted() || result.getStaged() || !result.getHolder().isEmpty();
  }

  private CompletableFuture<Void> erase(
      GroupDeleteRequest request, Map<PartitionKey, OffsetFetchResult> found, long epoch) {
    String name = request.getGroup();
    ConsumerGroupEntry entry = state().groups().get(name);
    var partitions =
        state().partitionKeys().stream()
            .filter(each -> found.containsKey(each) || mayBeClaimed(entry, each))
            .toList();
    var erase =
        GroupEraseRequest.newBuilder()
            .setGroup(name)
            .setUnlessCommittedAfterMillis(request.getExpiry().getCutoffMillis());
    return eraseAbove(epoch, erase, partitions, found)
        .thenCompose(
            done -> local.coordinator().remove(name, epoch, request.getExpiry().getIdleMillis()));
  }

  /**
   * Erases with the given fence epoch, or with the one found in a partition if that is higher. A
   * client can invent a claim epoch above any that the coordinator hands out.
   */
  private CompletableFuture<?> eraseAbove(
      long epoch,
      GroupEraseRequest.Builder erase,
      Collection<PartitionKey> partitions,
      Map<PartitionKey, OffsetFetchResult> found) {
    Map<Long, List<PartitionKey>> byFence =
        partitions.stream().collect(Collectors.groupingBy(each -> fenceAt(found.get(each), epoch)));
    Map<PartitionKey, CompletableFuture<GroupEraseResult>> erased = new HashMap<>();
    byFence.forEach(
        (fence, some) ->
            erased.putAll(
                local
                    .offsetCalls()
                    .erase(erase.setFenceEpoch(fence).build(), some, Policy.IDEMPOTENT)));
    return requireAll(erased, GroupEraseResult::getError);
  }

  /**
   * Returns whether a member may have been assigned the partition. It then needs the fence even if
   * it has no offset, because a claim may be on its way.
   */
  private static boolean mayBeClaimed(@Nullable ConsumerGroupEntry entry, PartitionKey partition) {
    return entry != null
        && (entry.used().isKnown()
            ? entry.used().mayContain(partition)
            : entry.topics().containsKey(partition.topicId()));
  }

  private static long fenceAt(@Nullable OffsetFetchResult current, long epoch) {
    return current == null ? epoch : Math.max(epoch, current.getFenceEpoch());
  }

  private CompletableFuture<BareResponse> reset(GroupResetRequest request) {
    String name = request.getGroup();
    local.checkName(name);
    var fence = new AdminRequest(name, false, request.getForce(), OptionalLong.empty());
    return runtime
        .submit(() -> checkedTargets(request))
        .thenCompose(targets -> whileFrozen(fence, epoch -> overwrite(name, targets, epoch)))
        .thenApply(done -> BareResponse.getDefaultInstance());
  }

  /** Returns the requested offsets, once their partitions have confirmed that they have them. */
  private CompletableFuture<Map<PartitionKey, GroupResetRequest.Offset>> checkedTargets(
      GroupResetRequest request) {
    Map<PartitionKey, GroupResetRequest.Offset> targets = new HashMap<>();
    request.getOffsetsList().forEach(each -> targets.put(resolve(each), each));
    var read =
        local
            .offsetCalls()
            .read(request.getGroup(), targets.keySet(), readPolicy(request.getContext()));
    return requireAll(read, OffsetFetchResult::getError)
        .thenApply(
            current -> {
              targets.forEach(
                  (partition, target) ->
                      checkOffset(target.getOffset(), requireNonNull(current.get(partition))));
              return targets;
            });
  }

  private PartitionKey resolve(GroupResetRequest.Offset target) {
    TopicEntry topic = state().requireTopic(target.getTopic());
    if (topic.partition(target.getPartition()) == null) {
      throw local.partitions().explainMissing(topic.id(), target.getPartition()).toException();
    }
    return new PartitionKey(topic.id(), target.getPartition());
  }

  private static void checkOffset(long offset, OffsetFetchResult current) {
    if (offset < 0 || offset > current.getHighWatermark()) {
      throw new RejectedException(
          ErrorCode.OFFSET_OUT_OF_RANGE,
          "%s-%d: offset %d is not between 0 and the high watermark %d",
          current.getTopic(),
          current.getPartition(),
          offset,
          current.getHighWatermark());
    }
  }

  private CompletableFuture<?> overwrite(
      String name, Map<PartitionKey, GroupResetRequest.Offset> targets, long epoch) {
    events.add(EventLog.Kind.ADMIN, "Resetting the offsets of group %s", name);
    Map<PartitionKey, CommitPartition> commits = new HashMap<>();
    var commit = CommitPartition.newBuilder().setRewind(true).setFenceEpoch(epoch);
    List<PartitionKey> erased = new ArrayList<>();
    targets.forEach(
        (partition, target) -> {
          if (target.getErase()) {
            erased.add(partition);
          } else {
            commit.setOffset(target.getOffset()).clearProcessed();
            for (int i = 1; i < target.getRangesCount(); i += 2) {
              commit
                  .addProcessedBuilder()
                  .setFirst(target.getRanges(i - 1))
                  .setEnd(target.getRanges(i));
            }
            commits.put(partition, commit.build());
          }
        });
    var erase = GroupEraseRequest.newBuilder().setGroup(name).setFenceEpoch(epoch).build();
    return local
        .coordinator()
        .registerWhileFrozen(name, scope.user(), targets.keySet())
        .thenApply(
            registered ->
                local.offsetCalls().commit(name, scope.user(), commits, Policy.IDEMPOTENT))
        .thenCompose(results -> requireAll(results, CommitResult::getError))
        .thenApply(committed -> local.offsetCalls().erase(erase, erased, Policy.IDEMPOTENT))
        .thenCompose(results -> requireAll(results, GroupEraseResult::getError));
  }

  /** Runs steps 2 to 5. The work gets the fence epoch. */
  private CompletableFuture<?> whileFrozen(
      AdminRequest request, Function<Long, CompletableFuture<?>> work) {
    return local
        .coordinator()
        .fence(request, scope.user())
        .thenCompose(
            epoch ->
                completedFuture(epoch)
                    .thenCompose(work::apply)
                    .whenComplete(
                        (done, failure) -> local.coordinator().release(request.group(), epoch))
                    .exceptionally(
                        failure -> {
                          throw unfinished(request, FatalErrorHandler.toError(failure));
                        }));
  }

  /**
   * The failed step may have done nothing, but the earlier ones have taken effect. A client retries
   * OUTCOME_UNKNOWN by itself, and reports IN_PROGRESS to its caller.
   */
  private static RejectedException unfinished(AdminRequest request, ErrorInfo cause) {
    return new RejectedException(
        ErrorCode.of(cause.getCode()).retriable()
            ? ErrorCode.OUTCOME_UNKNOWN
            : ErrorCode.IN_PROGRESS,
        "Group %s may be partly %s: %s. Repeat the request once that is resolved",
        request.group(),
        request.deletion() ? "deleted" : "reset",
        cause.getText());
  }

  /** Waits for all results, and fails if one has an error. A deleted topic needs no result. */
  private <T> CompletableFuture<Map<PartitionKey, T>> requireAll(
      Map<PartitionKey, CompletableFuture<T>> pending, Function<T, ErrorInfo> errorOf) {
    return Futures.byKey(pending)
        .thenApply(
            results -> {
              results.forEach((partition, result) -> check(partition, errorOf.apply(result)));
              return results;
            });
  }

  private void check(PartitionKey partition, ErrorInfo error) {
    ErrorCode code = ErrorCode.of(error.getCode());
    TopicEntry topic = state().topic(partition.topicId());
    if (code == ErrorCode.NONE || topic == null) {
      return;
    }
    if (!scope.canSeeTopic(topic.name())) {
      throw new RejectedException(
          code.retriable() ? ErrorCode.NOT_READY : code,
          "A partition that may have an offset reports %s; ask an administrator",
          code);
    }
    // The partition's NOT_LEADER must not reach a client, which would look for another coordinator.
    throw code.retriable()
        ? new RejectedException(
            ErrorCode.NOT_READY,
            "%s-%d is unavailable; see `cluster status` (%s)",
            topic.name(),
            partition.partition(),
            error.getText())
        : Errors.exception(error);
  }

  /** Ends in time to tell the client that nothing has changed. */
  private static Policy readPolicy(RequestContext context) {
    long millis = Math.min(Policy.IDEMPOTENT.retryMillis(), Deadlines.millisFor(context) / 2);
    return new Policy(millis, millis, true);
  }

  private UsedPartitions usedBy(String name) {
    ConsumerGroupEntry entry = state().groups().get(name);
    return entry == null ? UsedPartitions.UNKNOWN : entry.used();
  }

  private MetadataState state() {
    return local.metadata().state();
  }
}
