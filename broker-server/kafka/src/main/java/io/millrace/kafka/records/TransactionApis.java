package io.millrace.kafka.records;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.HashTables;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.kafka.protocol.TransactionCalls;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.ConnectionOrder.Lane;
import io.millrace.transaction.TransactionCoordinator.AddMode;
import io.millrace.transaction.TransactionCoordinator.Client;
import io.millrace.transaction.message.TransactionState;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.AddOffsetsToTxnRequestData;
import org.apache.kafka.common.message.AddOffsetsToTxnResponseData;
import org.apache.kafka.common.message.AddPartitionsToTxnRequestData;
import org.apache.kafka.common.message.AddPartitionsToTxnResponseData;
import org.apache.kafka.common.message.AddPartitionsToTxnResponseData.AddPartitionsToTxnPartitionResult;
import org.apache.kafka.common.message.AddPartitionsToTxnResponseData.AddPartitionsToTxnTopicResult;
import org.apache.kafka.common.message.EndTxnRequestData;
import org.apache.kafka.common.message.EndTxnResponseData;
import org.apache.kafka.common.message.InitProducerIdRequestData;
import org.apache.kafka.common.message.InitProducerIdResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/**
 * Handles the requests of producers to the transaction coordinator, in both versions of Kafka's
 * transaction protocol:
 *
 * <pre>
 *                      version 1 (KIP-98)       version 2 (KIP-890)
 * a partition joins    AddPartitionsToTxn       with its first batch, from Produce version 12
 * offsets join         AddOffsetsToTxn          with TxnOffsetCommit, from its version 5
 * the epoch changes    in InitProducerId        also in EndTxn, from its version 5
 * </pre>
 */
public record TransactionApis(BrokerServices broker, TransactionCalls transactions) {

  private static final int FIRST_END_THAT_RAISES_EPOCH = 5;
  private static final int FIRST_INIT_WITH_FENCED = 4;

  /** For the other three requests. */
  private static final int FIRST_VERSION_WITH_FENCED = 2;

  public void register(ApiTable apis) {
    apis.add(ApiKeys.INIT_PRODUCER_ID, 0, 5, this::init);
    apis.add(ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 3, this::addPartitions);
    apis.add(ApiKeys.ADD_OFFSETS_TO_TXN, 0, 4, this::addOffsets);
    apis.add(ApiKeys.END_TXN, 0, 5, this::end);
  }

  private CompletableFuture<InitProducerIdResponseData> init(
      KafkaRequest<InitProducerIdRequestData> request) {
    InitProducerIdRequestData data = request.data();
    if (data.transactionalId() == null) {
      return initIdempotent(request.caller());
    }
    TransactionRef sender =
        TransactionCalls.sender(
            request, data.transactionalId(), Math.max(0, data.producerId()), data.producerEpoch());
    if ((data.producerId() < 0) != (data.producerEpoch() < 0)) {
      throw Errors.INVALID_REQUEST.exception("Send both a producer id and an epoch, or neither");
    }
    return transactions
        .submit(
            request.version() >= FIRST_INIT_WITH_FENCED,
            coordinator ->
                coordinator.init(sender, data.transactionTimeoutMs(), 0, clientOf(request)))
        .thenApply(
            state ->
                new InitProducerIdResponseData()
                    .setProducerId(state.getProducer().getId())
                    .setProducerEpoch((short) state.getProducer().getEpoch()));
  }

  /** Always issues a new id, as Kafka does for a producer without a transactional id. */
  private CompletableFuture<InitProducerIdResponseData> initIdempotent(Caller caller) {
    caller.requireAnyTopicWrite();
    var response = new InitProducerIdResponseData();
    return broker
        .metadataApis()
        .producerIds()
        .next()
        .thenApply(caller::assignProducerId)
        .thenApply(response::setProducerId)
        .exceptionally(
            unavailable -> response.setErrorCode(Errors.COORDINATOR_LOAD_IN_PROGRESS.code()));
  }

  private CompletableFuture<AddPartitionsToTxnResponseData> addPartitions(
      KafkaRequest<AddPartitionsToTxnRequestData> request) {
    return Futures.orError(
        () -> addAllOrNone(request), error -> toResponse(request.data(), Map.of(), error.error()));
  }

  private CompletableFuture<AddPartitionsToTxnResponseData> addAllOrNone(
      KafkaRequest<AddPartitionsToTxnRequestData> request) {
    AddPartitionsToTxnRequestData data = request.data();
    TransactionRef sender =
        TransactionCalls.sender(
            request,
            data.v3AndBelowTransactionalId(),
            data.v3AndBelowProducerId(),
            data.v3AndBelowProducerEpoch());
    List<PartitionKey> partitions = new ArrayList<>();
    Map<TopicPartition, Errors> problems = new TreeMap<>(Partitions.BY_NAME);
    for (var named : data.v3AndBelowTopics()) {
      boolean allowed = request.caller().authorize(Permission.TOPIC_WRITE, named.name());
      TopicEntry topic = broker.metadata().state().topic(named.name());
      for (int number : named.partitions()) {
        if (allowed && topic != null && topic.partition(number) != null) {
          partitions.add(new PartitionKey(topic.id(), number));
        } else {
          problems.put(
              new TopicPartition(named.name(), number),
              allowed ? Errors.UNKNOWN_TOPIC_OR_PARTITION : Errors.TOPIC_AUTHORIZATION_FAILED);
        }
      }
    }
    if (!problems.isEmpty()) {
      return completedFuture(toResponse(data, problems, Errors.OPERATION_NOT_ATTEMPTED));
    }
    return add(request, sender, partitions)
        .thenApply(state -> toResponse(data, problems, Errors.NONE));
  }

  private static AddPartitionsToTxnResponseData toResponse(
      AddPartitionsToTxnRequestData request, Map<TopicPartition, Errors> problems, Errors others) {
    List<AddPartitionsToTxnTopicResult> topics = new ArrayList<>();
    for (var topic : request.v3AndBelowTopics()) {
      List<AddPartitionsToTxnPartitionResult> results = new ArrayList<>();
      for (int number : new LinkedHashSet<>(topic.partitions())) {
        Errors error = problems.getOrDefault(new TopicPartition(topic.name(), number), others);
        results.add(
            new AddPartitionsToTxnPartitionResult()
                .setPartitionIndex(number)
                .setPartitionErrorCode(error.code()));
      }
      var result = new AddPartitionsToTxnTopicResult().setName(topic.name());
      HashTables.fill(result.resultsByPartition(), results);
      topics.add(result);
    }
    var response = new AddPartitionsToTxnResponseData();
    HashTables.fill(response.resultsByTopicV3AndBelow(), topics);
    return response;
  }

  /** Only opens the transaction. Offsets live in their input partitions, which join later. */
  private CompletableFuture<AddOffsetsToTxnResponseData> addOffsets(
      KafkaRequest<AddOffsetsToTxnRequestData> request) {
    AddOffsetsToTxnRequestData data = request.data();
    TransactionRef sender =
        TransactionCalls.sender(
            request, data.transactionalId(), data.producerId(), data.producerEpoch());
    request.caller().require(Permission.GROUP_READ, data.groupId());
    return add(request, sender, List.of()).thenApply(state -> new AddOffsetsToTxnResponseData());
  }

  private CompletableFuture<TransactionState> add(
      KafkaRequest<?> request, TransactionRef sender, List<PartitionKey> partitions) {
    return transactions.submit(
        request.version() >= FIRST_VERSION_WITH_FENCED,
        coordinator -> {
          TransactionCalls.requireInOrder(coordinator, request, sender, Lane.TRANSACTION);
          return coordinator.add(sender, partitions, AddMode.OPEN_OR_EXTEND);
        });
  }

  private CompletableFuture<EndTxnResponseData> end(KafkaRequest<EndTxnRequestData> request) {
    EndTxnRequestData data = request.data();
    TransactionRef sender =
        TransactionCalls.sender(
            request, data.transactionalId(), data.producerId(), data.producerEpoch());
    Client client = clientOf(request);
    var ended =
        request.version() >= FIRST_END_THAT_RAISES_EPOCH
            ? transactions.submit(
                Errors.PRODUCER_FENCED,
                Errors.INVALID_TXN_STATE,
                coordinator -> coordinator.end(sender, data.committed(), true, client))
            : transactions.submit(
                request.version() >= FIRST_VERSION_WITH_FENCED,
                coordinator -> {
                  TransactionCalls.requireInOrder(coordinator, request, sender, Lane.TRANSACTION);
                  return coordinator.end(sender, data.committed(), false, client);
                });
    return ended.thenApply(
        state ->
            new EndTxnResponseData()
                .setProducerId(state.getProducer().getId())
                .setProducerEpoch((short) state.getProducer().getEpoch()));
  }

  private static Client clientOf(KafkaRequest<?> request) {
    return new Client(request.caller().user(), request.caller()::assignProducerId);
  }
}
