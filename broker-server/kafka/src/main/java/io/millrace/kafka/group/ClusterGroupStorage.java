package io.millrace.kafka.group;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.GroupApis;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.PartitionKey;
import io.millrace.broker.cluster.metadata.ProposalOutcome;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.peer.PeerRequestException;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResponse;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.ResponseContext;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Stores a group with native requests: one per partition leader, which may be this broker. A
 * request that certainly had no effect is retried for long enough to cover an election.
 *
 * @param thread the coordinator thread
 * @param term the metadata term in which this broker is the coordinator
 * @param owner returns the user whose quotas pay for the group and its offsets
 */
record ClusterGroupStorage(
    BrokerServices services, Scheduler thread, long term, String group, Supplier<String> owner)
    implements GroupStorage {

  /** The default of Kafka's {@code offsets.commit.timeout.ms}. */
  private static final int TIMEOUT_MILLIS = 5000;

  private static final int RETRY_MILLIS = 100;

  /** Keeps a request below the smallest frame limit, even with the longest commit metadata. */
  private static final int PARTITIONS_PER_REQUEST = 64;

  private static final RequestContext CONTEXT =
      RequestContext.newBuilder().setDeadlineMillis(TIMEOUT_MILLIS).build();

  /**
   * A kind of request with one result per partition.
   *
   * @param send sends partitions to a broker and returns their results in the same order
   * @param failed creates the result for a request that failed as a whole
   */
  private record Operation<R>(
      BiFunction<Integer, List<PartitionKey>, CompletableFuture<List<R>>> send,
      Function<R, ErrorCode> code,
      Function<ErrorCode, R> failed) {}

  @Override
  public CompletableFuture<Long> append(MetadataCommand command) {
    MetadataCommand.Builder owned = services.groups().coordinator().stamped(command).toBuilder();
    if (command.hasUpdateGroup()) {
      owned.getUpdateGroupBuilder().setOwner(owner.get());
    }
    return services
        .metadataGroup()
        .propose(owned.build(), term)
        .thenApplyAsync(ClusterGroupStorage::appliedIndex, this::execute);
  }

  private static long appliedIndex(ProposalOutcome outcome) {
    return outcome instanceof ProposalOutcome.Decided decided
            && MetadataResults.isDone(decided.result())
        ? decided.result().getIndex()
        : 0;
  }

  @Override
  public Map<PartitionKey, CompletableFuture<WriteResult>> write(
      Map<PartitionKey, Optional<CommittedOffset>> offsets, long fenceEpoch) {
    Function<ErrorCode, WriteResult> failed = code -> new WriteResult(code, 0);
    var commit =
        new Operation<>(
            (broker, batch) -> commit(broker, batch, offsets, fenceEpoch),
            WriteResult::code,
            failed);
    var erase =
        new Operation<>(
            (broker, batch) -> erase(broker, batch, fenceEpoch), WriteResult::code, failed);
    var hasOffset =
        offsets.keySet().stream()
            .collect(Collectors.partitioningBy(partition -> offsets.get(partition).isPresent()));
    var results = new HashMap<>(start(commit, hasOffset.get(true)));
    results.putAll(start(erase, hasOffset.get(false)));
    return results;
  }

  private CompletableFuture<List<WriteResult>> commit(
      int broker,
      List<PartitionKey> batch,
      Map<PartitionKey, Optional<CommittedOffset>> offsets,
      long fenceEpoch) {
    var request =
        CommitRequest.newBuilder().setContext(CONTEXT).setGroup(group).setUser(owner.get());
    for (PartitionKey partition : batch) {
      CommittedOffset offset = offsets.get(partition).orElseThrow();
      CommitPartition.Builder commit = request.addPartitionsBuilder();
      if (offset.transaction() != null) {
        commit.setTransaction(offset.transaction());
      }
      commit
          .setTopicId(Uuids.toBytes(partition.topicId()))
          .setPartition(partition.partition())
          .setOffset(offset.offset())
          .setMetadata(offset.metadata())
          .setFenceEpoch(fenceEpoch)
          .setLeaderEpoch(Math.max(0, offset.leaderEpoch()))
          .setUnchecked(true)
          .setRewind(true);
    }
    return call(broker, ApiKind.COMMIT, request.build(), CommitResponse.parser(), GroupApis::commit)
        .thenApply(response -> checked(response.getContext(), response.getResultsList()))
        .thenApply(
            results ->
                results.stream()
                    .map(each -> new WriteResult(code(each.getError()), each.getFenceEpoch()))
                    .toList());
  }

  private CompletableFuture<List<WriteResult>> erase(
      int broker, List<PartitionKey> batch, long fenceEpoch) {
    var request = GroupEraseRequest.newBuilder().setContext(CONTEXT).setGroup(group);
    request.setFenceEpoch(fenceEpoch).addAllPartitions(toWire(batch));
    return call(
            broker,
            ApiKind.GROUP_ERASE,
            request.build(),
            GroupEraseResponse.parser(),
            GroupApis::erase)
        .thenApply(response -> checked(response.getContext(), response.getResultsList()))
        .thenApply(
            results ->
                results.stream().map(each -> new WriteResult(code(each.getError()), 0)).toList());
  }

  @Override
  public Map<PartitionKey, CompletableFuture<OffsetFetchResult>> read(
      Collection<PartitionKey> partitions) {
    // A read has no effect, so every failed request can be retried.
    var notReady =
        OffsetFetchResult.newBuilder().setError(Errors.info(ErrorCode.NOT_READY, "")).build();
    return start(
        new Operation<>(this::fetch, result -> code(result.getError()), code -> notReady),
        partitions);
  }

  private CompletableFuture<List<OffsetFetchResult>> fetch(int broker, List<PartitionKey> batch) {
    var request =
        OffsetFetchRequest.newBuilder().setGroup(group).addAllPartitions(toWire(batch)).build();
    return call(
            broker,
            ApiKind.OFFSET_FETCH,
            request,
            OffsetFetchResponse.parser(),
            GroupApis::fetchOffsets)
        .thenApply(response -> checked(response.getContext(), response.getResultsList()));
  }

  @Override
  public boolean isAvailable(PartitionKey partition) {
    int leader = services.leaders().leader(partition.topicId(), partition.partition()).broker();
    return leader != 0
        && services.liveness().isReachable(leader)
        && !services.liveness().isSuspected(leader);
  }

  @Override
  public CompletableFuture<Boolean> confirm(long epoch) {
    return services
        .metadataGroup()
        .confirmLeader(term)
        .thenApplyAsync(
            leading -> {
              ConsumerGroupEntry entry = services.metadataGroup().state().groups().get(group);
              return leading && epoch == (entry == null ? 0 : entry.epoch());
            },
            this::execute);
  }

  private <R> Map<PartitionKey, CompletableFuture<R>> start(
      Operation<R> operation, Collection<PartitionKey> partitions) {
    Map<PartitionKey, CompletableFuture<R>> results = new HashMap<>();
    partitions.forEach(partition -> results.put(partition, new CompletableFuture<>()));
    new Attempts<>(this, operation, results, thread.nowMillis() + TIMEOUT_MILLIS)
        .send(results.keySet());
    return results;
  }

  /** Repeats an operation until every partition has its result. */
  private record Attempts<R>(
      ClusterGroupStorage storage,
      Operation<R> operation,
      Map<PartitionKey, CompletableFuture<R>> results,
      long deadlineMillis) {

    void send(Collection<PartitionKey> partitions) {
      partitions.stream().collect(Collectors.groupingBy(storage::leader)).forEach(this::sendTo);
    }

    private void sendTo(int leader, List<PartitionKey> partitions) {
      for (int from = 0; from < partitions.size(); from += PARTITIONS_PER_REQUEST) {
        var batch =
            partitions.subList(from, Math.min(from + PARTITIONS_PER_REQUEST, partitions.size()));
        operation
            .send
            .apply(leader, batch)
            .exceptionally(e -> Collections.nCopies(batch.size(), operation.failed.apply(code(e))))
            .thenAccept(received -> storage.execute(() -> receive(batch, received)));
      }
    }

    private void receive(List<PartitionKey> batch, List<R> received) {
      List<PartitionKey> retries = new ArrayList<>();
      for (int i = 0; i < batch.size(); i++) {
        ErrorCode code = operation.code.apply(received.get(i));
        if (code.retriable()
            && code.outcome() == Outcome.NOT_DONE
            && storage.thread.nowMillis() < deadlineMillis) {
          retries.add(batch.get(i));
        } else {
          results.get(batch.get(i)).complete(received.get(i));
        }
      }
      if (!retries.isEmpty()) {
        storage.thread.schedule(RETRY_MILLIS, () -> send(retries));
      }
    }
  }

  /** Without a known leader, the request goes to this broker, which explains what is wrong. */
  private int leader(PartitionKey partition) {
    int leader = services.leaders().leader(partition.topicId(), partition.partition()).broker();
    return leader == 0 ? services.identity().id() : leader;
  }

  private <Q extends Message, R extends Message> CompletableFuture<R> call(
      int broker,
      ApiKind kind,
      Q request,
      Parser<R> parser,
      BiFunction<GroupApis, Q, CompletableFuture<R>> local) {
    if (broker == services.identity().id()) {
      return CompletableFuture.completedFuture(services.groups())
          .thenCompose(apis -> local.apply(apis, request));
    }
    return services
        .peerClient()
        .call(broker, PeerChannel.PEER_CONTROL, kind, request, null, parser, TIMEOUT_MILLIS)
        .thenApply(PeerClient.Response::header);
  }

  private void execute(Runnable task) {
    thread.schedule(0, task);
  }

  private static <T> T checked(ResponseContext context, T results) {
    if (context.getError().getCode() != 0) {
      throw Errors.exception(context.getError());
    }
    return results;
  }

  private static ErrorCode code(ErrorInfo error) {
    return ErrorCode.of(error.getCode());
  }

  private static ErrorCode code(Throwable failure) {
    if (failure.getCause() instanceof MillraceException e) {
      return e.code();
    }
    if (failure.getCause() instanceof PeerRequestException e) {
      return e.certainlyNotSent() ? ErrorCode.NOT_READY : ErrorCode.OUTCOME_UNKNOWN;
    }
    FatalErrorHandler.watch(CompletableFuture.failedFuture(failure));
    return ErrorCode.SERVER_ERROR;
  }

  private static List<OffsetFetchPartition> toWire(List<PartitionKey> partitions) {
    return partitions.stream()
        .map(
            each ->
                OffsetFetchPartition.newBuilder()
                    .setTopicId(Uuids.toBytes(each.topicId()))
                    .setPartition(each.partition())
                    .build())
        .toList();
  }
}
