package io.millrace.kafka.admin;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.Permission;
import io.millrace.broker.partition.message.ProducerImage;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.kafka.protocol.TransactionCalls;
import io.millrace.kafka.records.Partitions;
import io.millrace.protocol.message.TransactionInfo;
import io.millrace.protocol.message.TransactionPhase;
import io.millrace.protocol.message.TransactionTopic;
import io.millrace.transaction.message.TransactionState;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.kafka.common.message.DescribeProducersRequestData;
import org.apache.kafka.common.message.DescribeProducersResponseData;
import org.apache.kafka.common.message.DescribeProducersResponseData.PartitionResponse;
import org.apache.kafka.common.message.DescribeProducersResponseData.ProducerState;
import org.apache.kafka.common.message.DescribeProducersResponseData.TopicResponse;
import org.apache.kafka.common.message.DescribeTransactionsRequestData;
import org.apache.kafka.common.message.DescribeTransactionsResponseData;
import org.apache.kafka.common.message.DescribeTransactionsResponseData.TopicData;
import org.apache.kafka.common.message.ListTransactionsRequestData;
import org.apache.kafka.common.message.ListTransactionsResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/** Handles ListTransactions, DescribeTransactions and DescribeProducers (KIP-664). */
public record TransactionAdminApis(TransactionCalls transactions, Partitions partitions) {

  /** Bounds a response. The partitions after that many producers get a retriable error. */
  private static final int MAX_PRODUCERS = 50_000;

  private static final Map<TransactionPhase, String> STATES =
      Map.of(
          TransactionPhase.TRANSACTION_EMPTY, "Empty",
          TransactionPhase.TRANSACTION_OPEN, "Ongoing",
          TransactionPhase.TRANSACTION_COMMITTING, "PrepareCommit",
          TransactionPhase.TRANSACTION_ABORTING, "PrepareAbort",
          TransactionPhase.TRANSACTION_COMMITTED, "CompleteCommit",
          TransactionPhase.TRANSACTION_ABORTED, "CompleteAbort");

  /** Valid in a filter, but no id is ever in them. */
  private static final Set<String> UNUSED_STATES = Set.of("PrepareEpochFence", "Dead");

  public void register(ApiTable apis) {
    apis.add(ApiKeys.LIST_TRANSACTIONS, 0, 1, this::list);
    apis.add(ApiKeys.DESCRIBE_TRANSACTIONS, 0, 0, this::describe);
    apis.add(ApiKeys.DESCRIBE_PRODUCERS, 0, 0, this::describeProducers);
  }

  /** A client asks every broker, and those that are not the coordinator have nothing to add. */
  private CompletableFuture<ListTransactionsResponseData> list(
      KafkaRequest<ListTransactionsRequestData> request) {
    var response = new ListTransactionsResponseData();
    request.data().stateFilters().stream()
        .filter(state -> !STATES.containsValue(state) && !UNUSED_STATES.contains(state))
        .forEach(response.unknownStateFilters()::add);
    int leader = partitions.broker().metadataGroup().leader();
    if (leader != 0 && leader != partitions.broker().identity().id()) {
      return completedFuture(response);
    }
    return transactions
        .submit(
            true,
            coordinator ->
                coordinator.list("", all -> response.setTransactionStates(select(request, all))))
        // Clients retry only this error.
        .exceptionally(
            unavailable -> response.setErrorCode(Errors.COORDINATOR_LOAD_IN_PROGRESS.code()));
  }

  private List<ListTransactionsResponseData.TransactionState> select(
      KafkaRequest<ListTransactionsRequestData> request, Stream<TransactionState> all) {
    Set<String> states = new LinkedHashSet<>(request.data().stateFilters());
    Set<Long> producers = new LinkedHashSet<>(request.data().producerIdFilters());
    long minMillis = request.data().durationFilter();
    return all.filter(
            state -> request.caller().allows(Permission.TRANSACTION_DESCRIBE, state.getId()))
        .map(state -> transactions.service().describe(state, topic -> false))
        .filter(info -> states.isEmpty() || states.contains(STATES.get(info.getPhase())))
        .filter(info -> producers.isEmpty() || producers.contains(info.getProducerId()))
        .filter(info -> minMillis < 0 || info.getAgeMillis() > minMillis)
        .map(
            info ->
                new ListTransactionsResponseData.TransactionState()
                    .setTransactionalId(info.getId())
                    .setProducerId(info.getProducerId())
                    .setTransactionState(STATES.get(info.getPhase())))
        .toList();
  }

  private CompletableFuture<DescribeTransactionsResponseData> describe(
      KafkaRequest<DescribeTransactionsRequestData> request) {
    Set<String> ids = new LinkedHashSet<>(request.data().transactionalIds());
    return transactions
        .submit(true, coordinator -> coordinator.find(ids))
        .thenApply(
            found ->
                new DescribeTransactionsResponseData()
                    .setTransactionStates(
                        ids.stream()
                            .map(id -> stateOf(request.caller(), id, found.get(id)))
                            .toList()));
  }

  private DescribeTransactionsResponseData.TransactionState stateOf(
      Caller caller, String id, @Nullable TransactionState state) {
    var result = new DescribeTransactionsResponseData.TransactionState().setTransactionalId(id);
    if (!caller.authorize(Permission.TRANSACTION_DESCRIBE, id)) {
      return result.setErrorCode(Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED.code());
    }
    if (state == null) {
      return result.setErrorCode(
          (id.isEmpty() ? Errors.INVALID_REQUEST : Errors.TRANSACTIONAL_ID_NOT_FOUND).code());
    }
    TransactionInfo info =
        transactions
            .service()
            .describe(state, topic -> caller.allows(Permission.TOPIC_DESCRIBE, topic));
    for (TransactionTopic topic : info.getTopicsList()) {
      result
          .topics()
          .add(new TopicData().setTopic(topic.getTopic()).setPartitions(topic.getPartitionsList()));
    }
    return result
        .setTransactionState(STATES.get(info.getPhase()))
        .setTransactionTimeoutMs(info.getTimeoutMillis())
        .setTransactionStartTimeMs(info.getStartedMillis() == 0 ? -1 : info.getStartedMillis())
        .setProducerId(info.getProducerId())
        .setProducerEpoch((short) info.getEpoch());
  }

  /** Runs off the event loop, because it copies each partition's producers. */
  private CompletableFuture<DescribeProducersResponseData> describeProducers(
      KafkaRequest<DescribeProducersRequestData> request) {
    return CompletableFuture.supplyAsync(
        () -> {
          var response = new DescribeProducersResponseData();
          int count = 0;
          for (var topic : request.data().topics()) {
            var results = new TopicResponse().setName(topic.name());
            response.topics().add(results);
            for (int number : topic.partitionIndexes()) {
              PartitionResponse result =
                  count < MAX_PRODUCERS
                      ? producersOf(request.caller(), topic.name(), number)
                      : new PartitionResponse().setErrorCode(Errors.NOT_LEADER_OR_FOLLOWER.code());
              count += result.activeProducers().size();
              results.partitions().add(result.setPartitionIndex(number));
            }
          }
          return response;
        },
        partitions.broker().readPool());
  }

  private PartitionResponse producersOf(Caller caller, String topic, int number) {
    var leader = partitions.leader(caller, Permission.TOPIC_READ, topic, number, -1);
    var result = new PartitionResponse().setErrorCode(leader.error().code());
    if (leader.partition() == null) {
      return result;
    }
    for (ProducerImage producer : leader.partition().producers()) {
      if (producer.getEpoch() == BatchId.RESTORED_EPOCH) {
        continue; // It has no epoch or sequence until it writes again.
      }
      long id = producer.getProducerId();
      result
          .activeProducers()
          .add(
              new ProducerState()
                  .setProducerId(id)
                  .setProducerEpoch(producer.getEpoch())
                  .setLastSequence(
                      producer.getBatches(producer.getBatchesCount() - 1).getLastSequence())
                  .setLastTimestamp(
                      partitions.broker().clock().toWallMillis(producer.getLastLogTimeMillis()))
                  .setCoordinatorEpoch(-1)
                  .setCurrentTxnStartOffset(
                      transactions.service().firstOffset(leader.partition(), id).orElse(-1)));
    }
    return result;
  }
}
