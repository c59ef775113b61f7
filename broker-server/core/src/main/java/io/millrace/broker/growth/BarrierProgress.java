package io.millrace.broker.growth;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Futures;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.state.Barriers;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BarrierProgressRequest;
import io.millrace.protocol.message.BarrierProgressResponse;
import io.millrace.protocol.message.BarrierProgressResponse.Result;
import io.millrace.protocol.message.ErrorInfo;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * Asks the leaders of a topic's partitions which barrier a group has reached, and answers that
 * request (BARRIER_PROGRESS) on this broker. Thread-safe and non-blocking.
 */
public record BarrierProgress(PartitionLookup partitions, LeaderCaller leaders) {

  private static final long TIMEOUT_MILLIS = 3000;

  /** Reports on partitions that this broker leads. */
  public CompletableFuture<BarrierProgressResponse> read(BarrierProgressRequest request) {
    return Futures.inOrder(
            request.getPartitionsList().stream().map(number -> read(request, number)).toList())
        .thenApply(results -> BarrierProgressResponse.newBuilder().addAllResults(results).build());
  }

  private CompletableFuture<Result> read(BarrierProgressRequest request, int number) {
    UUID topicId = Uuids.of(request.getTopicId());
    Partition partition = partitions.find(topicId, number);
    if (partition == null) {
      return completedFuture(failed(partitions.explainMissing(topicId, number).toInfo()));
    }
    // A deposed leader could report the progress from before an offset reset.
    CompletableFuture<Status> confirmed =
        request.getSeal() == 0 ? partition.confirmLeader() : seal(partition, request.getSeal());
    return confirmed.thenApply(
        status -> {
          if (status instanceof Failure error) {
            return failed(error.toInfo());
          }
          Barriers barriers = partition.barrierGates().barriers();
          long start = partition.replicatedLogStartOffset();
          return Result.newBuilder()
              .setReached(barriers.reachedAt(firstUnprocessed(partition, request)))
              .setHasRecords(start < partition.highWatermark())
              .setEverHadRecords(partition.highWatermark() > 0)
              .setHasRecordsBeforeBarrier(barriers.precedesNewest(start))
              .build();
        });
  }

  private static CompletableFuture<Status> seal(Partition partition, long seal) {
    CompletableFuture<Status> applied = new CompletableFuture<>();
    partition.maintenance().appendSeal(seal, applied::complete);
    return applied;
  }

  private static Result failed(ErrorInfo error) {
    return Result.newBuilder().setError(error).build();
  }

  private long firstUnprocessed(Partition partition, BarrierProgressRequest request) {
    String group = request.getGroup();
    if (group.isEmpty()) {
      return Long.MAX_VALUE;
    }
    return request.getQueueId() == 0
        ? partition.groups().firstUnprocessed(group)
        : partition.extension(ControlType.QUEUE).firstUnfinishedOffset(request.getQueueId());
  }

  /** Asks all leaders of a topic. The result omits the partitions whose leader did not respond. */
  CompletableFuture<Map<Integer, Integer>> collect(
      TopicEntry topic, BarrierProgressRequest request) {
    return askLeaders(topic, request, LeaderCaller.Policy.noRetry(TIMEOUT_MILLIS))
        .thenApply(
            results ->
                results.entrySet().stream()
                    .filter(each -> !each.getValue().hasError())
                    .collect(
                        Collectors.toMap(
                            each -> each.getKey().partition(),
                            each -> each.getValue().getReached())));
  }

  CompletableFuture<Map<PartitionKey, Result>> askLeaders(
      TopicEntry topic, BarrierProgressRequest request, LeaderCaller.Policy policy) {
    var kind =
        new LeaderCaller.Batched<>(
            batch -> requestFor(batch, request),
            BarrierProgressResponse::getResultsList,
            Result::getError,
            BarrierProgress::failed);
    return Futures.byKey(leaders.callEach(topic.partitionKeys(), kind, policy));
  }

  private LeaderCaller.Request<BarrierProgressResponse> requestFor(
      List<PartitionKey> batch, BarrierProgressRequest template) {
    var request = template.toBuilder();
    batch.forEach(each -> request.addPartitions(each.partition()));
    return LeaderCaller.Request.of(ApiKind.BARRIER_PROGRESS, request.build(), this::read);
  }
}
