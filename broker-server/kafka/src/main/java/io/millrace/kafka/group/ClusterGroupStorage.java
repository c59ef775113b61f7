package io.millrace.kafka.group;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.LeaderCaller.Policy;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.ProposalOutcome;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Stores a group in the metadata log, and its offsets in their partitions.
 *
 * @param term the metadata term in which this broker is the coordinator
 * @param owner returns the user whose quotas pay for the group and its offsets
 */
record ClusterGroupStorage(BrokerServices services, long term, String group, Supplier<String> owner)
    implements GroupStorage {

  @Override
  public CompletableFuture<Long> append(MetadataCommand command) {
    MetadataCommand.Builder owned = services.groups().coordinator().stamped(command).toBuilder();
    if (command.hasUpdateGroup()) {
      owned.getUpdateGroupBuilder().setOwner(owner.get());
    }
    return services
        .metadataGroup()
        .propose(owned.build(), term)
        .thenApplyAsync(ClusterGroupStorage::appliedIndex, services.coordinators());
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
    Map<PartitionKey, CommitPartition> commits = new HashMap<>();
    offsets.forEach(
        (partition, offset) ->
            offset.ifPresent(each -> commits.put(partition, toCommit(each, fenceEpoch))));
    var erased = offsets.keySet().stream().filter(each -> !commits.containsKey(each)).toList();
    var erase = GroupEraseRequest.newBuilder().setGroup(group).setFenceEpoch(fenceEpoch).build();

    var calls = services.groups().offsetCalls();
    var results =
        onThread(
            calls.commit(group, owner.get(), commits, Policy.AT_MOST_ONCE),
            result ->
                new WriteResult(
                    code(result.getError()), result.getFenceEpoch(), result.getStaged()));
    results.putAll(
        onThread(
            calls.erase(erase, erased, Policy.AT_MOST_ONCE),
            result -> new WriteResult(code(result.getError()), result.getFenceEpoch())));
    return results;
  }

  private static CommitPartition toCommit(CommittedOffset offset, long fenceEpoch) {
    var commit =
        CommitPartition.newBuilder()
            .setOffset(offset.offset())
            .setMetadata(offset.metadata())
            .setFenceEpoch(fenceEpoch)
            .setLeaderEpoch(CommittedOffset.convertEpoch(offset.leaderEpoch()))
            .setUnchecked(true)
            .setRewind(true);
    if (offset.transaction() != null) {
      commit.setTransaction(offset.transaction());
    }
    return commit.build();
  }

  @Override
  public Map<PartitionKey, CompletableFuture<OffsetFetchResult>> read(
      Collection<PartitionKey> partitions) {
    return onThread(
        services.groups().offsetCalls().read(group, partitions, Policy.IDEMPOTENT),
        Function.identity());
  }

  @Override
  public boolean isAvailable(PartitionKey partition) {
    return services.leaderCaller().isAvailable(partition);
  }

  @Override
  public CompletableFuture<Boolean> confirm(long epoch) {
    ConsumerGroupEntry entry = services.metadataGroup().state().groups().get(group);
    boolean current = epoch == (entry == null ? 0 : entry.epoch());
    return services
        .metadataGroup()
        .confirmLeader(term)
        .thenApplyAsync(leading -> leading && current, services.coordinators());
  }

  private <T, R> Map<PartitionKey, CompletableFuture<R>> onThread(
      Map<PartitionKey, CompletableFuture<T>> results, Function<T, R> convert) {
    Map<PartitionKey, CompletableFuture<R>> converted = new HashMap<>();
    results.forEach(
        (partition, result) ->
            converted.put(partition, result.thenApplyAsync(convert, services.coordinators())));
    return converted;
  }

  private static ErrorCode code(ErrorInfo error) {
    return ErrorCode.of(error.getCode());
  }
}
