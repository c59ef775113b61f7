package io.millrace.kafka.group;

import static java.util.Objects.requireNonNull;

import io.millrace.auth.Permission;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.kafka.protocol.TransactionCalls;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.ConnectionOrder.Lane;
import io.millrace.transaction.TransactionCoordinator.AddMode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData.TxnOffsetCommitRequestPartition;
import org.apache.kafka.common.message.TxnOffsetCommitResponseData;
import org.apache.kafka.common.message.TxnOffsetCommitResponseData.TxnOffsetCommitResponsePartition;
import org.apache.kafka.common.message.TxnOffsetCommitResponseData.TxnOffsetCommitResponseTopic;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/**
 * Handles TxnOffsetCommit: adds the input partitions to the transaction, and stages the offsets in
 * them. While an offset is staged, OffsetFetch makes the partition's next owner wait (KIP-447).
 *
 * <p>Staging takes time, so the member's generation is checked before and again after it. With only
 * the first check, two members could process the same records:
 *
 * <pre>
 * anna    commits offset 20 in generation 4; that is checked and sent to the partition
 *         the group rebalances
 * bert    reads offset 10 and finds nothing staged, so he starts there
 * anna    her offset arrives and is staged; she commits the output of 10 to 19
 * </pre>
 */
record TxnOffsetCommitApi(KafkaCoordinator groups, TransactionCalls transactions) {

  private static final int FIRST_VERSION_WITH_ABORTABLE = 4;
  private static final int FIRST_VERSION_THAT_OPENS = 5;

  /** A valid entry of the request, and its place in the response. */
  private record Item(
      @Nullable PartitionKey partition,
      TxnOffsetCommitRequestPartition request,
      TxnOffsetCommitResponsePartition result) {

    CommittedOffset offsetIn(TransactionRef transaction) {
      return new CommittedOffset(
          request.committedOffset(),
          request.committedLeaderEpoch(),
          metadataOf(request),
          transaction);
    }
  }

  CompletableFuture<TxnOffsetCommitResponseData> commit(
      KafkaRequest<TxnOffsetCommitRequestData> request) {
    TxnOffsetCommitRequestData data = request.data();
    TransactionRef sender =
        TransactionCalls.sender(
            request, data.transactionalId(), data.producerId(), data.producerEpoch());
    request.caller().require(Permission.GROUP_READ, data.groupId());
    var response = new TxnOffsetCommitResponseData();
    List<Item> items = validItems(request, response);
    if (items.isEmpty()) {
      return CompletableFuture.completedFuture(response);
    }
    return addPartitions(request, sender, items)
        .thenCompose(transaction -> groups.submit(() -> stage(request, transaction, items)))
        .thenCompose(
            results ->
                groups.submit(() -> checkAgain(request, items)).thenApply(current -> results))
        .handle(
            (results, failure) -> {
              for (Item item : items) {
                short code =
                    failure == null
                        ? requireNonNull(results.get(item.partition)).code()
                        : Futures.errorCode(failure);
                boolean abortable =
                    code == Errors.INVALID_TXN_STATE.code()
                        && request.version() >= FIRST_VERSION_WITH_ABORTABLE;
                item.result.setErrorCode(abortable ? Errors.TRANSACTION_ABORTABLE.code() : code);
              }
              return response;
            });
  }

  /** Fills the response with a result for each entry, and returns the entries without an error. */
  private List<Item> validItems(
      KafkaRequest<TxnOffsetCommitRequestData> request, TxnOffsetCommitResponseData response) {
    List<Item> items = new ArrayList<>();
    for (var topic : request.data().topics()) {
      var results = new TxnOffsetCommitResponseTopic().setName(topic.name());
      response.topics().add(results);
      for (var entry : topic.partitions()) {
        PartitionKey partition = groups.resolve(topic.name(), entry.partitionIndex());
        Errors problem =
            OffsetApis.checkCommit(request.caller(), topic.name(), partition, metadataOf(entry));
        var result =
            new TxnOffsetCommitResponsePartition().setPartitionIndex(entry.partitionIndex());
        results.partitions().add(result.setErrorCode(problem.code()));
        if (problem == Errors.NONE) {
          items.add(new Item(partition, entry, result));
        }
      }
    }
    return items;
  }

  private static String metadataOf(TxnOffsetCommitRequestPartition entry) {
    return Objects.requireNonNullElse(entry.committedMetadata(), "");
  }

  /** Returns the transaction with its number, so that a late write cannot join the next one. */
  private CompletableFuture<TransactionRef> addPartitions(
      KafkaRequest<?> request, TransactionRef sender, List<Item> items) {
    boolean opens = request.version() >= FIRST_VERSION_THAT_OPENS;
    List<PartitionKey> partitions = items.stream().map(Item::partition).toList();
    return transactions
        .submit(
            false,
            coordinator -> {
              if (!opens) {
                TransactionCalls.requireInOrder(coordinator, request, sender, Lane.OFFSETS);
              }
              return coordinator.add(
                  sender, partitions, opens ? AddMode.OPEN_OR_EXTEND : AddMode.EXTEND);
            })
        .thenApply(
            state -> sender.toBuilder().setNumber(state.getNumber()).setVerifyOnly(true).build());
  }

  private CompletableFuture<Map<PartitionKey, Errors>> stage(
      KafkaRequest<TxnOffsetCommitRequestData> request,
      TransactionRef transaction,
      List<Item> items) {
    Map<PartitionKey, Optional<CommittedOffset>> offsets = new HashMap<>();
    items.forEach(item -> offsets.put(item.partition, Optional.of(item.offsetIn(transaction))));
    KafkaCoordinator.Group group = admit(request, items);
    group.reserveOffsets(offsets.keySet());
    return group.replicated.write(offsets);
  }

  /**
   * Checks the member again, and has a majority confirm that this broker is still the coordinator.
   * A deposed coordinator would not know about a rebalance.
   */
  private CompletableFuture<Void> checkAgain(
      KafkaRequest<TxnOffsetCommitRequestData> request, List<Item> items) {
    admit(request, items);
    return groups.confirm();
  }

  private KafkaCoordinator.Group admit(
      KafkaRequest<TxnOffsetCommitRequestData> request, List<Item> items) {
    TxnOffsetCommitRequestData data = request.data();
    groups.checkName(data.groupId());
    if (data.generationId() >= 0 && groups.entry(data.groupId()) == null) {
      throw Errors.ILLEGAL_GENERATION.exception();
    }
    var group = groups.acquire(data.groupId(), request.caller().user(), Errors.UNKNOWN_MEMBER_ID);
    group.checkTransactionalCommit(
        data.memberId(),
        data.groupInstanceId(),
        data.generationId(),
        items.stream().map(Item::partition).collect(Collectors.toSet()));
    return group;
  }
}
