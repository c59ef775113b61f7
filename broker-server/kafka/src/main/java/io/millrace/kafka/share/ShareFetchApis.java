package io.millrace.kafka.share;

import static io.millrace.broker.common.Futures.inOrder;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;
import static org.apache.kafka.common.requests.ShareRequestMetadata.FINAL_EPOCH;
import static org.apache.kafka.common.requests.ShareRequestMetadata.INITIAL_EPOCH;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.kafka.config.GroupConfigs;
import io.millrace.kafka.config.GroupSettings;
import io.millrace.kafka.protocol.ApiErrors;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.BudgetedResponse;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.HashTables;
import io.millrace.kafka.protocol.Ids;
import io.millrace.kafka.protocol.KafkaErrors;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.message.AcquiredRange;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueReceiveResponse;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import io.millrace.queue.QueueApis;
import io.millrace.queue.QueueApis.Delivery;
import io.millrace.queue.QueueApis.Source;
import io.millrace.queue.engine.Received;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData;
import org.apache.kafka.common.message.ShareAcknowledgeResponseData;
import org.apache.kafka.common.message.ShareAcknowledgeResponseData.ShareAcknowledgeTopicResponse;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.apache.kafka.common.message.ShareFetchResponseData;
import org.apache.kafka.common.message.ShareFetchResponseData.AcquiredRecords;
import org.apache.kafka.common.message.ShareFetchResponseData.PartitionData;
import org.apache.kafka.common.message.ShareFetchResponseData.ShareFetchableTopicResponse;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.ApiError;

/**
 * Handles ShareFetch and ShareAcknowledge on the leaders of a queue's partitions.
 *
 * <p>Kafka locks a record for a member, and a queue leases it under an id that the worker chooses.
 * So all records of a member are leased under one id, which is derived from its member id. Nothing
 * has to map offsets to leases, and a lease outlives the session, the connection and the leader.
 *
 * <p>Unlike Kafka, we do not release a member's records when its connection breaks. It may well be
 * working on them, and an ordered queue would start the same job in a second process. Thread-safe.
 */
final class ShareFetchApis {

  /** The longest wait if a partition has an error, which the client must hear of soon. */
  private static final int ERROR_WAIT_MILLIS = 100;

  private static final int NO_LEADER = -1;

  private static final Delivery NOTHING =
      new Delivery(
          null, new Received(QueueReceiveResponse.getDefaultInstance(), List.of(), () -> {}));

  /** The sender of a request. */
  private record Worker(KafkaRequest<?> request, ShareSessions.Key key, GroupSettings settings) {

    long leaseMillis() {
      return settings.queue().getLeaseMillis();
    }

    long leaseMillis(QueueInfo queue) {
      return settings.overridesLease() ? leaseMillis() : queue.getSettings().getLeaseMillis();
    }

    /** A name-based UUID has version bits in its first half, so this is never 0. */
    long lease() {
      return UUID.nameUUIDFromBytes(key.member().getBytes(UTF_8)).getMostSignificantBits();
    }
  }

  private static final class FetchResponse extends ShareFetchResponseData
      implements BudgetedResponse {

    private final Runnable release;

    FetchResponse(Runnable release) {
      this.release = release;
    }

    @Override
    public Runnable release() {
      return release;
    }
  }

  private final BrokerServices broker;
  private final QueueCalls queues;
  private final QueueApis queueApis;
  private final GroupConfigs configs;
  private final ShareSessions sessions;

  ShareFetchApis(QueueCalls queues, GroupConfigs configs) {
    this.broker = queues.broker();
    this.queues = queues;
    this.queueApis = queues.apis();
    this.configs = configs;
    this.sessions = new ShareSessions(broker.server().requestBudget());
  }

  void register(ApiTable apis) {
    apis.add(ApiKeys.SHARE_FETCH, 1, 2, this::fetch);
    apis.add(ApiKeys.SHARE_ACKNOWLEDGE, 1, 2, this::acknowledge);
  }

  private Worker identify(KafkaRequest<?> request, String group, String member) {
    if (group == null || member == null) {
      throw Errors.INVALID_REQUEST.exception("The request needs a GroupId and a MemberId");
    }
    request.caller().require(Permission.GROUP_READ, group);
    Ids.check("MemberId", member, GroupNames.MAX_CHARS);
    return new Worker(request, new ShareSessions.Key(group, member), configs.settingsOf(group));
  }

  private CompletableFuture<ShareFetchResponseData> fetch(
      KafkaRequest<ShareFetchRequestData> request) {
    ShareFetchRequestData data = request.data();
    Worker worker = identify(request, data.groupId(), data.memberId());
    List<Acknowledgements> acknowledgements = Acknowledgements.in(data);
    int epoch = data.shareSessionEpoch();
    if (epoch == INITIAL_EPOCH) {
      if (!acknowledgements.isEmpty()) {
        throw Errors.INVALID_REQUEST.exception("A new session has nothing to acknowledge");
      }
      sessions.open(worker.key, request.connection());
    }
    DeliveryBackoff backoff = sessions.advance(worker.key, epoch);
    if (!acknowledgements.isEmpty() && !data.isRenewAck()) {
      backoff.acknowledged();
    }
    Map<Uuid, List<Integer>> partitions =
        epoch == FINAL_EPOCH ? Map.of() : sessions.update(worker.key, data);

    // The queue's thread runs these in order, so they usually share one entry in the log.
    CompletableFuture<List<ApiError>> settled = settle(worker, acknowledgements, epoch);
    Map<Uuid, Map<Integer, PartitionData>> results = new LinkedHashMap<>();
    List<Source> led = sources(worker, data, partitions, results);
    boolean wantsRecords = epoch != FINAL_EPOCH && data.maxRecords() > 0 && !data.isRenewAck();
    CompletableFuture<Delivery> received =
        wantsRecords
            ? receive(worker, data, led, !results.isEmpty(), backoff)
            : completedFuture(NOTHING);
    return settled
        .thenCombine(
            received,
            (errors, records) -> {
              for (int i = 0; i < errors.size(); i++) {
                Acknowledgements of = acknowledgements.get(i);
                resultOf(results, of.topicId(), of.partition())
                    .setAcknowledgeErrorCode(errors.get(i).error().code())
                    .setAcknowledgeErrorMessage(errors.get(i).message());
              }
              return toResponse(worker, records, results);
            })
        .whenComplete(
            (response, failure) -> {
              if (failure != null) {
                received.thenAccept(records -> records.received().release().run());
              }
            });
  }

  /** Returns the partitions that can be fetched here, and adds an error for each of the others. */
  private List<Source> sources(
      Worker worker,
      ShareFetchRequestData data,
      Map<Uuid, List<Integer>> partitions,
      Map<Uuid, Map<Integer, PartitionData>> results) {
    List<Source> sources = new ArrayList<>();
    partitions.forEach(
        (topicId, indexes) -> {
          QueueInfo queue = null;
          List<Integer> led = new ArrayList<>();
          for (int index : indexes) {
            try {
              queue = checkPartition(worker, topicId, index);
              led.add(index);
            } catch (ApiException e) {
              resultOf(results, topicId, index)
                  .setErrorCode(Errors.forException(e).code())
                  .setErrorMessage(ApiErrors.of(e).message());
            }
          }
          if (queue != null) {
            sources.add(source(worker, data, queue, led));
          }
        });
    return sources;
  }

  private static Source source(
      Worker worker, ShareFetchRequestData data, QueueInfo queue, List<Integer> partitions) {
    String client = worker.request.clientId();
    var request =
        QueueReceiveRequest.newBuilder()
            .addAllPartitions(partitions)
            .setConsumer(
                client.substring(0, Math.min(client.length(), QueueApis.MAX_CONSUMER_CHARS)))
            .setLease(worker.lease())
            .setLeaseMillis(worker.leaseMillis(queue))
            .setMaxRecords(data.maxRecords())
            .setMaxBytes(data.maxBytes());
    return new Source(queue, request.build());
  }

  private static Uuid topicIdOf(Delivery delivery) {
    return Ids.toKafka(Uuids.of(requireNonNull(delivery.source()).queue().getTopicId()));
  }

  /** Returns a partition's queue. Throws unless it is led here, and the user may consume it. */
  private QueueInfo checkPartition(Worker worker, Uuid topicId, int index) {
    TopicEntry topic = broker.metadata().state().topic(Ids.fromKafka(topicId));
    if (topic == null) {
      throw Errors.UNKNOWN_TOPIC_ID.exception();
    }
    QueueCalls.requireConsumer(worker.request.caller(), worker.key.group(), topic.name());
    if (topic.partition(index) == null) {
      throw Errors.UNKNOWN_TOPIC_OR_PARTITION.exception();
    }
    QueueInfo queue = queues.find(worker.key.group(), topic.name());
    // Either this broker has yet to learn of a new queue, or the next heartbeat creates it or
    // fails.
    if (queue == null || !Uuids.of(queue.getTopicId()).equals(topic.id())) {
      throw Errors.NOT_LEADER_OR_FOLLOWER.exception(
          "This broker knows no such queue on this topic");
    }
    if (!leads(topic.id(), index)) {
      throw Errors.NOT_LEADER_OR_FOLLOWER.exception();
    }
    return queue;
  }

  private boolean leads(UUID topicId, int index) {
    Partition partition = broker.partitions().find(topicId, index);
    return partition != null && partition.leaderTerm() != 0;
  }

  /**
   * Leases records from one of the partitions. If the queue fails the poll, the response is empty
   * and delayed, because the client would repeat it at once. The next fetch reports a new leader.
   */
  private CompletableFuture<Delivery> receive(
      Worker worker,
      ShareFetchRequestData data,
      List<Source> sources,
      boolean hasErrors,
      DeliveryBackoff backoff) {
    int waitMillis = Math.max(0, data.maxWaitMs());
    int shortWaitMillis = Math.min(waitMillis, ERROR_WAIT_MILLIS);
    if (sources.isEmpty()
        || data.maxBytes() <= 0
        || !backoff.allowsDelivery(broker.scheduler().nowMillis(), worker.leaseMillis())) {
      return queues.pause(shortWaitMillis).thenApply(done -> NOTHING);
    }
    return queueApis
        .receiveAscending(
            sources, hasErrors ? shortWaitMillis : waitMillis, worker.request.connection())
        .thenApply(
            delivery -> {
              if (!delivery.received().batches().isEmpty()) {
                backoff.delivered(
                    broker.scheduler().nowMillis(), delivery.received().header().getLeaseMillis());
                sessions.served(worker.key, topicIdOf(delivery));
              }
              return delivery;
            })
        .exceptionallyCompose(
            failure ->
                failure.getCause() instanceof RejectedException
                    ? queues.pause(shortWaitMillis).thenApply(done -> NOTHING)
                    : failedFuture(failure));
  }

  private static PartitionData resultOf(
      Map<Uuid, Map<Integer, PartitionData>> results, Uuid topicId, int index) {
    return results
        .computeIfAbsent(topicId, absent -> new LinkedHashMap<>())
        .computeIfAbsent(
            index,
            absent -> {
              var result =
                  new PartitionData().setPartitionIndex(index).setRecords(MemoryRecords.EMPTY);
              result.currentLeader().setLeaderId(NO_LEADER).setLeaderEpoch(NO_LEADER);
              return result;
            });
  }

  private static ShareFetchResponseData toResponse(
      Worker worker, Delivery delivery, Map<Uuid, Map<Integer, PartitionData>> results) {
    Received received = delivery.received();
    long leaseMillis = worker.leaseMillis();
    if (!received.batches().isEmpty()) {
      leaseMillis = received.header().getLeaseMillis();
      addRecords(
          resultOf(results, topicIdOf(delivery), received.header().getPartition()), received);
    }
    var response = new FetchResponse(received.release());
    List<ShareFetchableTopicResponse> topics = new ArrayList<>();
    results.forEach(
        (id, partitions) ->
            topics.add(
                new ShareFetchableTopicResponse()
                    .setTopicId(id)
                    .setPartitions(List.copyOf(partitions.values()))));
    HashTables.fill(response.responses(), topics);
    return response.setAcquisitionLockTimeoutMs((int) leaseMillis);
  }

  private static void addRecords(PartitionData result, Received received) {
    ByteBuffer records = received.batches().get(0);
    // A large record is alone in its response, and the budget does not cover a second copy of it.
    if (received.batches().size() > 1) {
      records =
          ByteBuffer.allocate(received.batches().stream().mapToInt(ByteBuffer::remaining).sum());
      received.batches().forEach(records::put);
      records.flip();
    }
    result.setRecords(MemoryRecords.readableRecords(records));
    for (AcquiredRange acquired : received.header().getAcquiredList()) {
      var range =
          new AcquiredRecords()
              .setFirstOffset(acquired.getRange().getFirst())
              .setLastOffset(acquired.getRange().getEnd() - 1)
              .setDeliveryCount((short) Math.min(acquired.getDeliveryCount(), Short.MAX_VALUE));
      result.acquiredRecords().add(range);
    }
  }

  private CompletableFuture<ShareAcknowledgeResponseData> acknowledge(
      KafkaRequest<ShareAcknowledgeRequestData> request) {
    ShareAcknowledgeRequestData data = request.data();
    Worker worker = identify(request, data.groupId(), data.memberId());
    if (data.shareSessionEpoch() == INITIAL_EPOCH) {
      throw Errors.INVALID_SHARE_SESSION_EPOCH.exception();
    }
    DeliveryBackoff backoff = sessions.advance(worker.key, data.shareSessionEpoch());
    List<Acknowledgements> acknowledgements = Acknowledgements.in(data);
    if (!acknowledgements.isEmpty() && !data.isRenewAck()) {
      backoff.acknowledged();
    }
    return settle(worker, acknowledgements, data.shareSessionEpoch())
        .thenApply(errors -> toResponse(worker, data, errors.iterator()));
  }

  /** The errors are in the order of the request's partitions. */
  private static ShareAcknowledgeResponseData toResponse(
      Worker worker, ShareAcknowledgeRequestData request, Iterator<ApiError> errors) {
    var response = new ShareAcknowledgeResponseData();
    List<ShareAcknowledgeTopicResponse> topics = new ArrayList<>();
    for (var topic : request.topics()) {
      var results = new ShareAcknowledgeTopicResponse().setTopicId(topic.topicId());
      topics.add(results);
      for (var partition : topic.partitions()) {
        ApiError error = errors.next();
        var result =
            new ShareAcknowledgeResponseData.PartitionData()
                .setPartitionIndex(partition.partitionIndex())
                .setErrorCode(error.error().code())
                .setErrorMessage(error.message());
        result.currentLeader().setLeaderId(NO_LEADER).setLeaderEpoch(NO_LEADER);
        results.partitions().add(result);
      }
    }
    HashTables.fill(response.responses(), topics);
    return response.setAcquisitionLockTimeoutMs((int) worker.leaseMillis());
  }

  /** Applies the acknowledgements, and returns an error for each once they are committed. */
  private CompletableFuture<List<ApiError>> settle(
      Worker worker, List<Acknowledgements> all, int sessionEpoch) {
    if (all.stream().mapToDouble(Acknowledgements::count).sum() > QueueApis.MAX_SETTLED_RECORDS) {
      throw Errors.INVALID_REQUEST.exception(
          "A request may acknowledge %s records".formatted(QueueApis.MAX_SETTLED_RECORDS));
    }
    var errors =
        inOrder(
            all.stream()
                .map(each -> Futures.orError(() -> settle(worker, each), error -> error))
                .toList());
    return sessionEpoch == FINAL_EPOCH
        ? errors.thenCombine(expireLeases(worker), (result, ended) -> result)
        : errors;
  }

  private CompletableFuture<ApiError> settle(Worker worker, Acknowledgements acknowledgements) {
    QueueInfo queue =
        checkPartition(worker, acknowledgements.topicId(), acknowledgements.partition());
    List<Settlement> settlements =
        acknowledgements.toSettlements(worker.lease(), worker.leaseMillis(queue));
    if (!worker.settings.allowsRenewal()
        && settlements.stream().anyMatch(each -> each.getAction() == SettleAction.SETTLE_EXTEND)) {
      throw Errors.INVALID_RECORD_STATE.exception(
          "Group %s has share.renew.acknowledge.enable=false".formatted(worker.key.group()));
    }
    return queueApis
        .settle(queue, settlements)
        .thenApply(
            results ->
                results.stream()
                    .filter(Failure.class::isInstance)
                    .map(Failure.class::cast)
                    .findFirst()
                    .map(KafkaErrors::ofAcknowledgement)
                    .orElse(ApiError.NONE));
  }

  /**
   * Makes the leases of a member that closes its session expire, so that others get its records at
   * once. The two other ways to return them would each do harm, if the member is closing because
   * one record threw an exception:
   *
   * <ul>
   *   <li>A release is not counted, so that record would stop one worker after another for ever.
   *   <li>A retry uses up an attempt, also of all the good records that were fetched with it.
   * </ul>
   *
   * <p>The errors are of no use to a client that is closing. Its leases then run out instead.
   */
  private CompletableFuture<?> expireLeases(Worker worker) {
    return inOrder(
        queues.ofGroup(worker.key.group()).stream()
            .map(queue -> expireLeases(worker, queue))
            .toList());
  }

  private CompletableFuture<List<Status>> expireLeases(Worker worker, QueueInfo queue) {
    TopicEntry topic = broker.metadata().state().topic(queue.getTopic());
    if (topic == null || !worker.request.caller().allows(Permission.TOPIC_READ, topic.name())) {
      return completedFuture(List.of());
    }
    return inOrder(
        IntStream.range(0, topic.settings().getPartitions())
            .filter(index -> leads(topic.id(), index))
            .mapToObj(index -> queueApis.expireLease(queue, index, worker.lease()))
            .toList());
  }
}
