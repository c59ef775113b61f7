package io.millrace.client.internal.admin;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.client.TopicPartition;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Checks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupDescribeRequest;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResponse;
import io.millrace.protocol.message.GroupListRequest;
import io.millrace.protocol.message.GroupListResponse;
import io.millrace.protocol.message.GroupListing;
import io.millrace.protocol.message.GroupPhase;
import io.millrace.protocol.message.GroupResetRequest;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.RequestContext;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongFunction;
import java.util.function.Supplier;

/**
 * Asks the coordinator for members, the leaders of partitions for offsets, and puts both together.
 * What can be mended by time or by another leader is tried again until the request timeout.
 *
 * <p>Threads: any; nothing blocks.
 */
final class GroupAdminImpl implements GroupAdmin {

  private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final int HOLD_MILLIS = 30_000;

  private final ClientContext context;
  private final AdminImpl admin;

  GroupAdminImpl(ClientContext context, AdminImpl admin) {
    this.context = context;
    this.admin = admin;
  }

  private RequestContext contextFor(long millis) {
    return context.metadata().context(millis);
  }

  // ---------------------------------------------------------------------------------------- reads

  @Override
  public CompletableFuture<Listing> list() {
    return everywhere(
            GroupApis.LIST,
            millis -> GroupListRequest.newBuilder().setContext(contextFor(millis)).build())
        .thenApply(
            told -> {
              Map<String, Group> groups = new TreeMap<>();
              for (GroupListResponse each : told.answers()) {
                each.getGroupsList()
                    .forEach(group -> groups.merge(group.getGroup(), of(group), this::joined));
              }
              return new Listing(List.copyOf(groups.values()), told.unanswered());
            });
  }

  private static Group of(GroupListing group) {
    return new Group(
        group.getGroup(),
        group.getPhase(),
        group.getMembers(),
        group.getPartitions(),
        group.getLagRecords(),
        group.getLagMillis(),
        group.getRetentionLeftMillis());
  }

  private Group joined(Group one, Group other) {
    return new Group(
        one.name(),
        one.phase() == GroupPhase.PHASE_UNKNOWN ? other.phase() : one.phase(),
        one.members() + other.members(),
        one.partitions() + other.partitions(),
        one.lagRecords() + other.lagRecords(),
        Math.max(one.lagMillis(), other.lagMillis()),
        sooner(one.retentionLeftMillis(), other.retentionLeftMillis()));
  }

  /** -1 = never. */
  private static long sooner(long one, long other) {
    return one < 0 ? other : other < 0 ? one : Math.min(one, other);
  }

  @Override
  public CompletableFuture<Description> describe(String group) {
    Checks.groupName(group);
    CompletableFuture<GroupDescribeResponse> membership =
        retrying(
                () ->
                    coordinator(
                        GroupApis.DESCRIBE,
                        millis ->
                            GroupDescribeRequest.newBuilder()
                                .setContext(contextFor(millis))
                                .setGroup(group)
                                .build()))
            .handle(
                (told, failure) -> {
                  if (failure != null && code(failure) != ErrorCode.UNKNOWN_GROUP) {
                    throw new CompletionException(cause(failure));
                  }
                  return told;
                });
    return membership.thenCombine(
        offsets(group),
        (members, told) -> {
          List<OffsetFetchResult> partitions = merged(told.answers());
          if (members == null && partitions.stream().noneMatch(GroupAdminImpl::isSomething)) {
            throw new MillraceException(
                ErrorCode.UNKNOWN_GROUP,
                "there is no group " + group + ": no member, offset or claim of it is known");
          }
          return new Description(group, members, partitions, told.unanswered());
        });
  }

  /** Without a leader each broker of a partition says so; what a leader says counts more. */
  private static List<OffsetFetchResult> merged(List<OffsetFetchResponse> answers) {
    Map<OffsetFetchResult, OffsetFetchResult> merged =
        new TreeMap<>(
            Comparator.comparing(OffsetFetchResult::getTopic)
                .thenComparing(
                    OffsetFetchResult::getTopicId, ByteString.unsignedLexicographicalComparator())
                .thenComparingInt(OffsetFetchResult::getPartition));
    for (OffsetFetchResponse each : answers) {
      each.getResultsList()
          .forEach(
              result -> merged.merge(result, result, (one, other) -> one.hasError() ? other : one));
    }
    return List.copyOf(merged.values());
  }

  /** A deleted group leaves a fence behind, which is nothing to show. */
  private static boolean isSomething(OffsetFetchResult result) {
    return result.getCommitted() || !result.getHolder().isEmpty() || result.hasError();
  }

  private CompletableFuture<Told<OffsetFetchResponse>> offsets(String group) {
    return everywhere(
        GroupApis.OFFSETS,
        millis ->
            OffsetFetchRequest.newBuilder().setContext(contextFor(millis)).setGroup(group).build());
  }

  @Override
  public CompletableFuture<List<OffsetFetchResult>> at(TopicPartition partition) {
    Checks.notNull("partition", partition);
    return pagesAt(partition, new ArrayList<>());
  }

  private CompletableFuture<List<OffsetFetchResult>> pagesAt(
      TopicPartition partition, List<OffsetFetchResult> found) {
    String after = found.isEmpty() ? "" : found.get(found.size() - 1).getGroup();
    return retrying(
            () ->
                leader(
                        partition,
                        GroupApis.OFFSETS,
                        (topicId, millis) ->
                            OffsetFetchRequest.newBuilder()
                                .setContext(contextFor(millis))
                                .addPartitions(
                                    OffsetFetchPartition.newBuilder()
                                        .setTopicId(topicId)
                                        .setPartition(partition.partition()))
                                .setAfterGroup(after)
                                .build())
                    .thenApply(
                        page -> {
                          page.getResultsList().forEach(result -> check(result.getError()));
                          return page;
                        }))
        .thenCompose(
            page -> {
              found.addAll(page.getResultsList());
              return page.getMore()
                  ? pagesAt(partition, found)
                  : CompletableFuture.completedFuture(List.copyOf(found));
            });
  }

  // ---------------------------------------------------------------------------------------- reset

  @Override
  public CompletableFuture<Map<TopicPartition, Long>> reset(
      String group, Map<TopicPartition, Long> offsets, boolean force) {
    Checks.groupName(group);
    Checks.notNull("offsets", offsets).values().forEach(o -> Checks.atLeast("offset", o, 0));
    GroupResetRequest.Builder first =
        GroupResetRequest.newBuilder().setGroup(group).setForce(force).setHoldMillis(HOLD_MILLIS);
    return retrying(
            () ->
                coordinator(
                    GroupApis.RESET,
                    millis -> first.clone().setContext(contextFor(millis)).build()))
        .thenCompose(
            told ->
                eachPartition(
                        offsets,
                        (partition, offset) ->
                            commit(group, partition, offset, told.getFenceEpoch()))
                    .thenCompose(
                        done ->
                            eachPartition(
                                offsets, (partition, offset) -> verify(group, partition, offset)))
                    .handle((done, failure) -> new Ended(told.getFenceEpoch(), failure)))
        .thenCompose(
            ended ->
                // Also after a failure: nobody should wait for the end of the hold.
                coordinator(
                        GroupApis.RESET,
                        millis ->
                            GroupResetRequest.newBuilder()
                                .setContext(contextFor(millis))
                                .setGroup(group)
                                .setFinished(ended.fence())
                                .build())
                    .handle((done, notEnded) -> ended.orThrow(Map.copyOf(offsets))));
  }

  /**
   * How the work under a hold ended.
   *
   * @param fence epoch that the hold was answered with
   * @param failure null = well
   */
  private record Ended(long fence, Throwable failure) {
    <T> T orThrow(T value) {
      if (failure != null) {
        throw new CompletionException(cause(failure));
      }
      return value;
    }
  }

  private interface PerPartition {
    CompletableFuture<Void> run(TopicPartition partition, long offset);
  }

  private static CompletableFuture<Void> eachPartition(
      Map<TopicPartition, Long> offsets, PerPartition work) {
    List<CompletableFuture<Void>> all = new ArrayList<>();
    offsets.forEach((partition, offset) -> all.add(work.run(partition, offset)));
    return CompletableFuture.allOf(all.toArray(CompletableFuture[]::new));
  }

  private CompletableFuture<Void> commit(
      String group, TopicPartition partition, long offset, long fence) {
    return retrying(
        () ->
            leader(
                    partition,
                    GroupApis.COMMIT,
                    (topicId, millis) ->
                        CommitRequest.newBuilder()
                            .setContext(contextFor(millis))
                            .setGroup(group)
                            .addPartitions(
                                CommitPartition.newBuilder()
                                    .setTopicId(topicId)
                                    .setPartition(partition.partition())
                                    .setOffset(offset)
                                    .setRewind(true)
                                    .setFenceEpoch(fence))
                            .build())
                .thenAccept(told -> check(told.getResults(0).getError())));
  }

  private CompletableFuture<Void> verify(String group, TopicPartition partition, long offset) {
    return retrying(
        () ->
            leader(
                    partition,
                    GroupApis.OFFSETS,
                    (topicId, millis) ->
                        OffsetFetchRequest.newBuilder()
                            .setContext(contextFor(millis))
                            .setGroup(group)
                            .addPartitions(
                                OffsetFetchPartition.newBuilder()
                                    .setTopicId(topicId)
                                    .setPartition(partition.partition()))
                            .build())
                .thenAccept(
                    told -> {
                      OffsetFetchResult result = told.getResults(0);
                      check(result.getError());
                      if (!result.getCommitted() || result.getOffset() != offset) {
                        throw new MillraceException(
                            ErrorCode.REJECTED,
                            "group "
                                + group
                                + ": "
                                + partition
                                + " was set to "
                                + offset
                                + " and is at "
                                + (result.getCommitted() ? result.getOffset() : "no offset")
                                + ": somebody else changes it at the same time");
                      }
                    }));
  }

  // --------------------------------------------------------------------------------------- delete

  @Override
  public CompletableFuture<Integer> delete(String group, boolean force) {
    Checks.groupName(group);
    GroupDeleteRequest.Builder first =
        GroupDeleteRequest.newBuilder().setGroup(group).setForce(force).setHoldMillis(HOLD_MILLIS);
    return retrying(
            () ->
                coordinator(
                    GroupApis.DELETE,
                    millis -> first.clone().setContext(contextFor(millis)).build()))
        .thenCompose(
            told ->
                erase(group, told.getFenceEpoch())
                    .handle(
                        (partitions, failure) ->
                            new Erased(partitions, new Ended(told.getFenceEpoch(), failure))))
        .thenCompose(
            erased ->
                coordinator(
                        GroupApis.DELETE,
                        millis ->
                            GroupDeleteRequest.newBuilder()
                                .setContext(contextFor(millis))
                                .setGroup(group)
                                .setFinished(erased.ended().fence())
                                .build())
                    .handle((done, notEnded) -> erased.ended().orThrow(erased.partitions())));
  }

  /**
   * @param partitions null after a failure
   */
  private record Erased(Integer partitions, Ended ended) {}

  /** Until no broker has anything of it left; leaders that move meanwhile are found again. */
  private CompletableFuture<Integer> erase(String group, long fence) {
    Map<String, Boolean> touched = new ConcurrentHashMap<>();
    return retrying(
        () ->
            everywhere(
                    GroupApis.ERASE,
                    millis ->
                        GroupEraseRequest.newBuilder()
                            .setContext(contextFor(millis))
                            .setGroup(group)
                            .setFenceEpoch(fence)
                            .build())
                .thenCompose(
                    told -> {
                      complete(told);
                      for (GroupEraseResponse each : told.answers()) {
                        each.getResultsList()
                            .forEach(
                                result -> {
                                  check(result.getError());
                                  touched.put(
                                      result.getTopicId() + "-" + result.getPartition(), true);
                                });
                      }
                      return offsets(group);
                    })
                .thenApply(
                    told -> {
                      complete(told);
                      for (OffsetFetchResponse each : told.answers()) {
                        each.getResultsList().forEach(result -> check(result.getError()));
                        if (each.getResultsList().stream().anyMatch(GroupAdminImpl::isSomething)) {
                          throw new MillraceException(
                              ErrorCode.NOT_READY, "something of group " + group + " is left");
                        }
                      }
                      return touched.size();
                    }));
  }

  private static void complete(Told<?> told) {
    if (!told.unanswered().isEmpty()) {
      throw new MillraceException(
          ErrorCode.NOT_READY, "not all brokers answer: " + told.unanswered());
    }
  }

  // -------------------------------------------------------------------------------------- requests

  /**
   * @param unanswered one line for each broker that gave no answer
   */
  private record Told<R>(List<R> answers, List<String> unanswered) {}

  private <R extends Message> CompletableFuture<Told<R>> everywhere(
      Api<R> api, LongFunction<? extends Message> request) {
    return admin
        .describeCluster()
        .thenCompose(
            cluster -> {
              List<CompletableFuture<R>> asked = new ArrayList<>();
              for (ClusterDescription.Broker broker : cluster.brokers()) {
                asked.add(admin.askBroker(broker.id(), api, request));
              }
              return CompletableFuture.allOf(asked.toArray(CompletableFuture[]::new))
                  .handle((all, failure) -> collect(cluster, asked));
            });
  }

  private static <R> Told<R> collect(ClusterDescription cluster, List<CompletableFuture<R>> asked) {
    List<R> answers = new ArrayList<>();
    List<String> unanswered = new ArrayList<>();
    for (int i = 0; i < asked.size(); i++) {
      int broker = cluster.brokers().get(i).id();
      asked
          .get(i)
          .whenComplete(
              (answer, failure) -> {
                if (failure == null) {
                  answers.add(answer);
                } else {
                  unanswered.add("broker " + broker + ": " + cause(failure).getMessage());
                }
              });
    }
    if (answers.isEmpty() && !unanswered.isEmpty()) {
      throw new MillraceException(ErrorCode.UNREACHABLE, String.join("; ", unanswered));
    }
    return new Told<>(answers, unanswered);
  }

  private <R extends Message> CompletableFuture<R> coordinator(
      Api<R> api, LongFunction<? extends Message> request) {
    return admin
        .describeCluster()
        .thenCompose(
            cluster -> {
              if (cluster.metadataLeader() == 0) {
                throw new MillraceException(
                    ErrorCode.NOT_READY, "no leader of the metadata group is known");
              }
              return admin.askBroker(cluster.metadataLeader(), api, request);
            });
  }

  private interface ForTopic {
    Message request(ByteString topicId, long millis);
  }

  private <R extends Message> CompletableFuture<R> leader(
      TopicPartition partition, Api<R> api, ForTopic request) {
    return admin
        .describeTopic(partition.topic())
        .thenCompose(
            topic -> {
              if (partition.partition() >= topic.partitions().size()) {
                throw new MillraceException(
                    ErrorCode.INVALID_ARGUMENT,
                    "topic "
                        + topic.name()
                        + " has partitions 0 to "
                        + (topic.partitions().size() - 1)
                        + ", not "
                        + partition.partition());
              }
              TopicDescription.Partition wanted = topic.partitions().get(partition.partition());
              if (wanted.leader() == 0) {
                throw new MillraceException(
                    ErrorCode.NOT_READY, partition + " has no leader that is known");
              }
              ByteString id = AdminImpl.bytes(topic.id());
              return admin.askBroker(wanted.leader(), api, millis -> request.request(id, millis));
            });
  }

  private static void check(ErrorInfo error) {
    if (error.getCode() != 0) {
      throw MillraceException.of(error);
    }
  }

  /** Everything here can be sent again, so an unknown outcome is settled by asking again. */
  private <T> CompletableFuture<T> retrying(Supplier<CompletableFuture<T>> attempt) {
    CompletableFuture<T> result = new CompletableFuture<>();
    long deadline =
        System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(context.config().requestTimeoutMillis());
    attempt(attempt, deadline, result);
    return result;
  }

  private <T> void attempt(
      Supplier<CompletableFuture<T>> attempt, long deadline, CompletableFuture<T> result) {
    attempt
        .get()
        .whenComplete(
            (value, failure) -> {
              if (failure == null) {
                result.complete(value);
              } else if (mayPass(cause(failure)) && System.nanoTime() < deadline) {
                context
                    .connections()
                    .schedule(
                        () -> attempt(attempt, deadline, result),
                        PAUSE_NANOS,
                        result::completeExceptionally);
              } else {
                result.completeExceptionally(cause(failure));
              }
            });
  }

  private static boolean mayPass(Throwable failure) {
    return failure instanceof MillraceException known
        && (known.retriable() || known.code() == ErrorCode.UNKNOWN_PARTITION);
  }

  private static ErrorCode code(Throwable failure) {
    return cause(failure) instanceof MillraceException known
        ? known.code()
        : ErrorCode.SERVER_ERROR;
  }

  private static Throwable cause(Throwable failure) {
    return failure instanceof CompletionException && failure.getCause() != null
        ? failure.getCause()
        : failure;
  }
}
