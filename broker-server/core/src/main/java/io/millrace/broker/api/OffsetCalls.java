package io.millrace.broker.api;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.LeaderCaller.Batched;
import io.millrace.broker.cluster.LeaderCaller.Policy;
import io.millrace.broker.cluster.LeaderCaller.Request;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import io.millrace.broker.common.Uuids;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResponse;
import io.millrace.protocol.message.GroupEraseResult;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.RequestContext;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Reads and writes a group's offsets at the partition leaders, on behalf of the coordinator.
 * Results and threading are those of {@link LeaderCaller#callEach}.
 */
public record OffsetCalls(LeaderCaller leaders, GroupApis local) {

  public Map<PartitionKey, CompletableFuture<OffsetFetchResult>> read(
      String group, Collection<PartitionKey> partitions, Policy policy) {
    var kind =
        new Batched<OffsetFetchResponse, OffsetFetchResult>(
            batch -> {
              var request = OffsetFetchRequest.newBuilder().setGroup(group);
              batch.forEach(partition -> request.addPartitions(partition.toWire()));
              return Request.of(ApiKind.OFFSET_FETCH, request.build(), local::fetchOffsets);
            },
            OffsetFetchResponse::getResultsList,
            OffsetFetchResult::getError,
            error -> OffsetFetchResult.newBuilder().setError(error).build());
    return leaders.callEach(partitions, kind, policy);
  }

  /**
   * Commits offsets in partitions that the group's entry lists as {@linkplain UsedPartitions used}.
   *
   * @param user pays for the offsets if they are new
   * @param commits each partition's commit, without the topic id and the partition number
   */
  public Map<PartitionKey, CompletableFuture<CommitResult>> commit(
      String group, String user, Map<PartitionKey, CommitPartition> commits, Policy policy) {
    var kind =
        new Batched<CommitResponse, CommitResult>(
            batch -> {
              var request =
                  CommitRequest.newBuilder()
                      .setContext(context(policy))
                      .setGroup(group)
                      .setUser(user);
              for (PartitionKey key : batch) {
                request
                    .addPartitionsBuilder()
                    .mergeFrom(requireNonNull(commits.get(key)))
                    .setTopicId(Uuids.toBytes(key.topicId()))
                    .setPartition(key.partition());
              }
              return Request.of(ApiKind.COMMIT, request.build(), local::commit);
            },
            CommitResponse::getResultsList,
            CommitResult::getError,
            error -> CommitResult.newBuilder().setError(error).build());
    return leaders.callEach(commits.keySet(), kind, policy);
  }

  /** Erases offsets. The template has the group, the fence and any condition. */
  public Map<PartitionKey, CompletableFuture<GroupEraseResult>> erase(
      GroupEraseRequest template, Collection<PartitionKey> partitions, Policy policy) {
    var kind =
        new Batched<GroupEraseResponse, GroupEraseResult>(
            batch -> {
              var request = template.toBuilder().setContext(context(policy));
              batch.forEach(partition -> request.addPartitions(partition.toWire()));
              return Request.of(ApiKind.GROUP_ERASE, request.build(), local::erase);
            },
            GroupEraseResponse::getResultsList,
            GroupEraseResult::getError,
            error -> GroupEraseResult.newBuilder().setError(error).build());
    return leaders.callEach(partitions, kind, policy);
  }

  private static RequestContext context(Policy policy) {
    return RequestContext.newBuilder().setDeadlineMillis(policy.timeoutMillis()).build();
  }
}
