package io.millrace.client.internal.admin;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.admin.LeaderSurvey.Responses;
import io.millrace.client.internal.metadata.GroupFormats;
import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupDescribeRequest;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupListRequest;
import io.millrace.protocol.message.GroupListResponse;
import io.millrace.protocol.message.GroupListing;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.GroupResetRequest;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.StartPolicy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * Implements {@link GroupAdmin}. The coordinator knows a group's members and each partition leader
 * stores its offsets, so listings and descriptions combine several requests. They share one {@link
 * Deadline}.
 */
public final class GroupAdminImpl implements GroupAdmin {

  private static final Comparator<OffsetFetchResult> BY_PARTITION =
      Comparator.comparing(OffsetFetchResult::getTopic)
          .thenComparing(
              OffsetFetchResult::getTopicId, ByteString.unsignedLexicographicalComparator())
          .thenComparingInt(OffsetFetchResult::getPartition);

  private final ClientContext context;
  private final RequestDriver requests;

  GroupAdminImpl(ClientContext context) {
    this.context = context;
    this.requests = context.requests();
  }

  @Override
  public CompletableFuture<Listing> list() {
    Deadline deadline = context.newDeadline();
    var survey =
        new LeaderSurvey<>(
            requests,
            () -> describeCluster(deadline),
            Api.GROUP_LIST,
            ctx -> GroupListRequest.newBuilder().setContext(ctx).build(),
            each -> each.hasCoverage() ? Optional.of(each.getCoverage()) : Optional.empty(),
            responses -> responses.stream().anyMatch(GroupListResponse::getCoordinator));
    return context.callbacks().deliver(survey.run(deadline).thenApply(GroupAdminImpl::listing));
  }

  private static Listing listing(Responses<GroupListResponse> responses) {
    Map<String, List<GroupListing>> byName = new TreeMap<>();
    for (GroupListResponse response : responses.results()) {
      for (GroupListing part : response.getGroupsList()) {
        byName.computeIfAbsent(part.getGroup(), name -> new ArrayList<>()).add(part);
      }
    }
    return new Listing(
        byName.values().stream().map(Conversions::group).toList(), responses.errorsOrGap());
  }

  @Override
  public CompletableFuture<Description> describe(String group) {
    return context.callbacks().deliver(details(group).thenApply(Conversions::description));
  }

  /** Returns everything that the brokers report about a group. Completes on the event loop. */
  public CompletableFuture<GroupDetails> details(String group) {
    var request = GroupDescribeRequest.newBuilder().setGroup(Checks.anyGroupName(group));
    Deadline deadline = context.newDeadline();
    return requests
        .toCoordinator(Api.GROUP_DESCRIBE, deadline, ctx -> request.setContext(ctx).build())
        .exceptionally(
            failure -> {
              if (failure instanceof MillraceException e && e.code() == ErrorCode.UNKNOWN_GROUP) {
                return null;
              }
              throw new CompletionException(failure);
            })
        .thenCombine(
            allOffsets(group, deadline), (members, offsets) -> merge(group, members, offsets));
  }

  private static GroupDetails merge(
      String group, GroupDescribeResponse membership, Responses<OffsetFetchResponse> offsets) {
    // Replicas that know of no leader report an error. A leader's result takes precedence.
    Map<OffsetFetchResult, OffsetFetchResult> partitions = new TreeMap<>(BY_PARTITION);
    for (OffsetFetchResponse response : offsets.results()) {
      for (OffsetFetchResult result : response.getResultsList()) {
        partitions.merge(result, result, (first, second) -> first.hasError() ? second : first);
      }
    }
    // A group is missing only if all partitions were read. The coordinator does not know every
    // group that has offsets, such as the one that marks handled dead letters.
    if (membership == null
        && offsets.isComplete()
        && partitions.values().stream().noneMatch(GroupAdminImpl::hasState)) {
      throw new MillraceException(ErrorCode.UNKNOWN_GROUP, "group " + group + " does not exist");
    }
    if (membership != null && membership.getKafka()) {
      membership.getMembersList().forEach(member -> setHolder(member, partitions));
    }
    boolean partitionFailed = partitions.values().stream().anyMatch(OffsetFetchResult::hasError);
    List<String> errors = partitionFailed ? offsets.errors() : offsets.errorsOrGap();
    return new GroupDetails(group, membership, List.copyOf(partitions.values()), errors);
  }

  /** Kafka clients make no claims, so only the coordinator knows which partitions they hold. */
  private static void setHolder(
      GroupMemberInfo member, Map<OffsetFetchResult, OffsetFetchResult> partitions) {
    for (AssignedPartition assigned : member.getAssignedList()) {
      var key =
          OffsetFetchResult.newBuilder()
              .setTopic(assigned.getTopic())
              .setTopicId(assigned.getTopicId())
              .setPartition(assigned.getPartition());
      partitions.computeIfPresent(
          key.build(), (same, result) -> result.toBuilder().setHolder(member.getMember()).build());
    }
  }

  /** Returns false for the bare fence epoch that a deleted group leaves in a partition. */
  private static boolean hasState(OffsetFetchResult result) {
    return result.getCommitted() || !result.getHolder().isEmpty();
  }

  @Override
  public CompletableFuture<Map<TopicPartition, Long>> reset(
      String group, Map<TopicPartition, Long> offsets, boolean force) {
    Map<TopicPartition, Long> targets = Map.copyOf(Checks.notNull("offsets", offsets));
    targets.values().forEach(offset -> Checks.atLeast("offset", offset, 0));
    var request =
        GroupResetRequest.newBuilder().setGroup(Checks.anyGroupName(group)).setForce(force);
    targets.forEach(
        (partition, offset) ->
            request
                .addOffsetsBuilder()
                .setTopic(Checks.topicName(partition.topic()))
                .setPartition(partition.partition())
                .setOffset(offset));
    return reset(request, targets);
  }

  /** Sends a prepared reset, and completes with {@code result}. */
  public <T> CompletableFuture<T> reset(GroupResetRequest.Builder request, T result) {
    return untilFinished(Api.GROUP_RESET, ctx -> request.setContext(ctx).build(), done -> result);
  }

  @Override
  public CompletableFuture<Integer> delete(String group, boolean force) {
    return delete(group, force, Duration.ZERO);
  }

  /** Deletes a group that has been idle for at least this long. */
  public CompletableFuture<Integer> delete(String group, boolean force, Duration idle) {
    var request =
        GroupDeleteRequest.newBuilder()
            .setGroup(Checks.anyGroupName(group))
            .setForce(force)
            .setMinIdleMillis(idle.toMillis());
    return untilFinished(
        Api.GROUP_DELETE,
        ctx -> request.setContext(ctx).build(),
        GroupDeleteResponse::getPartitions);
  }

  @Override
  public CompletableFuture<Integer> deleteOffsets(String group, String topic) {
    var request =
        GroupDeleteRequest.newBuilder()
            .setGroup(Checks.anyGroupName(group))
            .setTopic(Checks.topicName(topic));
    return untilFinished(
        Api.GROUP_DELETE,
        ctx -> request.setContext(ctx).build(),
        GroupDeleteResponse::getPartitions);
  }

  /**
   * Gives the coordinator all of the remaining time, and repeats an operation that it left
   * unfinished.
   */
  private <R extends Message, T> CompletableFuture<T> untilFinished(
      Api<R> api, RequestDriver.Request request, Function<R, T> result) {
    Deadline deadline = context.newDeadline();
    var response =
        requests.repeat(
            api.kind().name(), deadline, () -> requests.toCoordinator(api, deadline, request));
    return context.callbacks().deliver(response.thenApply(result));
  }

  /** Claims a partition without being a member. Completes on the event loop. */
  public CompletableFuture<ClaimResult> claim(
      String group, String member, TopicPartition partition, long epoch, Deadline deadline) {
    var format = GroupFormats.claim(group, member, ClaimResult::getError);
    var entry = ClaimPartition.newBuilder().setEpoch(epoch).setStart(StartPolicy.START_EARLIEST);
    entry.setPartition(partition.partition());
    return requests.toLeader(format, partition, deadline, id -> entry.setTopicId(id).build());
  }

  /**
   * Commits offsets without being a member. The template supplies the other fields of each entry.
   */
  public CompletableFuture<Void> commit(
      String group,
      Map<TopicPartition, Long> offsets,
      CommitPartition template,
      Deadline deadline) {
    var format = GroupFormats.commit(group, "");
    BiFunction<TopicPartition, ByteString, CommitPartition> entries =
        (partition, topicId) ->
            template.toBuilder()
                .setTopicId(topicId)
                .setPartition(partition.partition())
                .setOffset(requireNonNull(offsets.get(partition)))
                .build();
    return Futures.all(requests.toLeaders(format, offsets.keySet(), deadline, entries))
        .thenApply(results -> null);
  }

  /** Reads a group's state, also where it has no offset. Completes on the event loop. */
  public CompletableFuture<Map<TopicPartition, OffsetFetchResult>> offsets(
      String group, Collection<TopicPartition> partitions, Deadline deadline) {
    var request = OffsetFetchRequest.newBuilder().setGroup(group);
    PartitionCall.Format<OffsetFetchPartition, ?, OffsetFetchResult> format =
        new PartitionCall.Format<>(
            Api.OFFSET_FETCH,
            (ctx, entries) -> request.clone().setContext(ctx).addAllPartitions(entries).build(),
            OffsetFetchResponse::getResultsList,
            OffsetFetchResult::getError);
    return Futures.all(requests.toLeaders(format, partitions, deadline, GroupAdminImpl::entry));
  }

  CompletableFuture<Map<TopicPartition, CommittedOffset>> committed(
      String group, Collection<TopicPartition> partitions, Deadline deadline) {
    return offsets(group, partitions, deadline)
        .thenApply(
            results -> {
              Map<TopicPartition, CommittedOffset> offsets = new LinkedHashMap<>();
              results.values().removeIf(result -> !result.getCommitted());
              results.forEach((tp, result) -> offsets.put(tp, Conversions.committed(result)));
              return offsets;
            });
  }

  /** Reads the state of all groups in one partition, page by page, into {@code found}. */
  public CompletableFuture<List<OffsetFetchResult>> groupsAt(
      TopicPartition partition,
      long processedFrom,
      List<OffsetFetchResult> found,
      Deadline deadline) {
    String after = found.isEmpty() ? "" : found.get(found.size() - 1).getGroup();
    var request =
        OffsetFetchRequest.newBuilder().setAfterGroup(after).setProcessedFrom(processedFrom);
    PartitionCall.Format<OffsetFetchPartition, ?, OffsetFetchResponse> format =
        new PartitionCall.Format<>(
            Api.OFFSET_FETCH,
            (ctx, entries) -> request.clone().setContext(ctx).addAllPartitions(entries).build(),
            List::of,
            GroupAdminImpl::firstError);
    return requests
        .toLeader(format, partition, deadline, id -> entry(partition, id))
        .thenCompose(
            page -> {
              found.addAll(page.getResultsList());
              return page.getMore()
                  ? groupsAt(partition, processedFrom, found, deadline)
                  : CompletableFuture.completedFuture(found);
            });
  }

  private static ErrorInfo firstError(OffsetFetchResponse page) {
    return page.getResultsList().stream()
        .map(OffsetFetchResult::getError)
        .filter(error -> error.getCode() != 0)
        .findFirst()
        .orElse(ErrorInfo.getDefaultInstance());
  }

  private static OffsetFetchPartition entry(TopicPartition tp, ByteString id) {
    return OffsetFetchPartition.newBuilder().setTopicId(id).setPartition(tp.partition()).build();
  }

  private CompletableFuture<Responses<OffsetFetchResponse>> allOffsets(
      String group, Deadline deadline) {
    var survey =
        new LeaderSurvey<>(
            requests,
            () -> describeCluster(deadline),
            Api.OFFSET_FETCH,
            ctx -> OffsetFetchRequest.newBuilder().setContext(ctx).setGroup(group).build(),
            each -> each.hasCoverage() ? Optional.of(each.getCoverage()) : Optional.empty(),
            responses -> responses.stream().allMatch(each -> firstError(each).getCode() == 0));
    return survey.run(deadline);
  }

  CompletableFuture<ClusterDescription> describeCluster(Deadline deadline) {
    var request = MetadataRequest.newBuilder().setBrokersOnly(true);
    return requests.toAnyBroker(
        Api.METADATA, deadline, ctx -> request.setContext(ctx).build(), Conversions::cluster);
  }
}
