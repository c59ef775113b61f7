package io.millrace.kafka.admin;

import static java.util.Objects.requireNonNull;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Futures;
import io.millrace.broker.config.HostPort;
import io.millrace.kafka.config.KafkaSettings;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.CloseConnectionException;
import io.millrace.kafka.protocol.HashTables;
import io.millrace.kafka.protocol.Ids;
import io.millrace.kafka.protocol.KafkaRequest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.MismatchedEndpointTypeException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.DescribeClusterRequestData;
import org.apache.kafka.common.message.DescribeClusterResponseData;
import org.apache.kafka.common.message.DescribeClusterResponseData.DescribeClusterBroker;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataRequestData.MetadataRequestTopic;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseBroker;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;
import org.apache.kafka.common.resource.ResourceType;
import org.jspecify.annotations.Nullable;

/**
 * Handles Metadata and DescribeCluster. Only brokers that are up and have a Kafka listener are
 * listed. Raft has no in-sync replica set, so the voters that are up stand in for it.
 */
public record ClusterApis(BrokerServices broker, TopicApis topics) {

  /** Further topics of a request are created when the client retries. */
  private static final int MAX_AUTO_CREATIONS = 100;

  private static final int AUTO_CREATE_MILLIS = 3000;
  private static final byte BROKER_ENDPOINTS = 1;

  /**
   * For this long after its start, a broker lets Metadata requests wait until it has caught up with
   * the cluster's metadata. If it is still behind afterwards, it closes the connection.
   */
  private static final int STARTUP_MILLIS = 10_000;

  private static final int STARTUP_POLL_MILLIS = 20;

  /** A client would send epoch 0 back, and the first leader would reject that as outdated. */
  private static final int NO_EPOCH = -1;

  public void register(ApiTable apis) {
    long startupEndMillis = broker.scheduler().nowMillis() + STARTUP_MILLIS;
    apis.<MetadataRequestData>add(
        ApiKeys.METADATA, 0, 12, request -> metadataAfterStartup(request, startupEndMillis));
    apis.add(ApiKeys.DESCRIBE_CLUSTER, 0, 1, this::describeCluster);
  }

  /**
   * Delays a request while this broker starts. A disconnect would fail librdkafka's {@code
   * rd_kafka_metadata}, and with it kcat, because that call never asks another broker.
   */
  private CompletableFuture<MetadataResponseData> metadataAfterStartup(
      KafkaRequest<MetadataRequestData> request, long startupEndMillis) {
    if (broker.isCaughtUp() || broker.scheduler().nowMillis() >= startupEndMillis) {
      return metadata(request);
    }
    var eventLoop = request.connection().eventLoop();
    return CompletableFuture.completedFuture(request)
        .thenComposeAsync(
            same -> metadataAfterStartup(same, startupEndMillis),
            task -> eventLoop.schedule(task, STARTUP_POLL_MILLIS, TimeUnit.MILLISECONDS));
  }

  private CompletableFuture<MetadataResponseData> metadata(
      KafkaRequest<MetadataRequestData> request) {
    Caller caller = request.caller();
    MetadataState state = broker.metadata().state();
    List<MetadataRequestTopic> named = request.data().topics();
    boolean all = named == null || (request.version() == 0 && named.isEmpty());
    List<MetadataRequestTopic> requested =
        all
            ? state.topics().stream()
                .filter(topic -> caller.allows(Permission.TOPIC_DESCRIBE, topic.name()))
                .map(topic -> new MetadataRequestTopic().setName(topic.name()))
                .toList()
            : named;
    boolean create =
        request.data().allowAutoTopicCreation()
            && broker.config().get(KafkaSettings.AUTO_CREATE_TOPICS);
    Map<String, CompletableFuture<ApiError>> creations = new HashMap<>();
    requireCurrentMetadata();
    for (MetadataRequestTopic topic : requested) {
      if (create
          && topic.topicId().equals(Uuid.ZERO_UUID)
          && topic.name() != null
          && state.topic(topic.name()) == null
          && !TopicApis.KAFKA_INTERNAL.contains(topic.name())
          && !creations.containsKey(topic.name())) {
        creations.put(
            topic.name(),
            creations.size() < MAX_AUTO_CREATIONS
                ? topics.autoCreate(caller, topic.name(), AUTO_CREATE_MILLIS)
                : CompletableFuture.completedFuture(ApiError.NONE));
      }
    }
    return Futures.byKey(creations).thenApply(created -> toResponse(request, requested, created));
  }

  /**
   * A Kafka client replaces its list of brokers with each response, and keeps asking the broker
   * that it is connected to. A starting or isolated broker would trap it, so it disconnects
   * instead.
   */
  private void requireCurrentMetadata() {
    if (!broker.isCaughtUp()) {
      throw new CloseConnectionException("the broker has not reached the metadata leader yet");
    }
    // The target may name brokers that failed before they became voters, so it is only the
    // fallback while the local replica is not running.
    List<Integer> voters = broker.metadataGroup().memberBrokers();
    if (voters.isEmpty()) {
      voters = requireNonNull(broker.metadata().state().metadataGroup()).voterBrokers();
    }
    if (voters.stream().filter(this::isUp).count() <= voters.size() / 2) {
      throw new CloseConnectionException("the broker cannot reach a majority of the cluster");
    }
  }

  private boolean isUp(int id) {
    return broker.liveness().isReachable(id) && !broker.liveness().isSuspected(id);
  }

  /** Returns null for a broker without a rack, as Kafka does. */
  private @Nullable String rackOf(int id) {
    BrokerEntry entry = broker.metadata().state().broker(id);
    return entry == null || entry.rack().isEmpty() ? null : entry.rack();
  }

  /** Includes a broker that only this one cannot reach, because clients still need its leaders. */
  private Map<Integer, HostPort> liveBrokers(KafkaRequest<?> request) {
    Map<Integer, HostPort> addresses = new TreeMap<>();
    for (BrokerEntry entry : broker.metadata().state().brokers()) {
      if (entry.kafkaAddress() != null && broker.network().links().hasRouteTo(entry.id())) {
        addresses.put(entry.id(), request.addressOf(entry));
      }
    }
    return addresses;
  }

  /** Any broker can act as the controller, because it forwards changes to the metadata leader. */
  private MetadataResponseData toResponse(
      KafkaRequest<MetadataRequestData> request,
      List<MetadataRequestTopic> requested,
      Map<String, ApiError> creations) {
    Caller caller = request.caller();
    Map<Integer, HostPort> live = liveBrokers(request);
    var response =
        new MetadataResponseData()
            .setClusterId(broker.identity().clusterId())
            .setControllerId(broker.identity().id());
    live.forEach(
        (id, address) ->
            response
                .brokers()
                .add(
                    new MetadataResponseBroker()
                        .setNodeId(id)
                        .setRack(rackOf(id))
                        .setHost(address.host())
                        .setPort(address.port())));
    if (request.data().includeClusterAuthorizedOperations()) {
      response.setClusterAuthorizedOperations(
          caller.authorizedOperations(ResourceType.CLUSTER, ""));
    }
    List<MetadataResponseTopic> results = new ArrayList<>();
    Set<String> seen = new HashSet<>();
    for (MetadataRequestTopic item : requested) {
      TopicEntry topic = topics.find(item.name(), item.topicId());
      boolean denied = isDenied(caller, item, topic);
      if (denied || topic == null) {
        Errors error =
            denied
                ? Errors.TOPIC_AUTHORIZATION_FAILED
                : whyMissing(item, creations.get(item.name()));
        results.add(
            new MetadataResponseTopic()
                .setName(item.name())
                .setTopicId(item.topicId())
                .setErrorCode(error.code()));
      } else if (seen.add(topic.name())) {
        MetadataResponseTopic described = describe(topic, live.keySet());
        if (request.data().includeTopicAuthorizedOperations()) {
          described.setTopicAuthorizedOperations(
              caller.authorizedOperations(ResourceType.TOPIC, topic.name()));
        }
        results.add(described);
      }
    }
    HashTables.fill(response.topics(), results);
    return response;
  }

  /**
   * Also checks the name of a missing topic, so that the error does not reveal which ones exist.
   */
  private static boolean isDenied(
      Caller caller, MetadataRequestTopic item, @Nullable TopicEntry topic) {
    String name = topic == null ? item.name() : topic.name();
    return name != null && !name.isEmpty() && !caller.authorize(Permission.TOPIC_DESCRIBE, name);
  }

  /**
   * LEADER_NOT_AVAILABLE makes every client ask again, so it is only for a topic that is coming.
   */
  private static Errors whyMissing(MetadataRequestTopic topic, @Nullable ApiError creation) {
    if (creation != null) {
      Errors error = creation.error();
      boolean coming =
          error == Errors.NONE
              || error == Errors.TOPIC_ALREADY_EXISTS
              || error.exception() instanceof RetriableException;
      return coming ? Errors.LEADER_NOT_AVAILABLE : error;
    }
    if (!topic.topicId().equals(Uuid.ZERO_UUID) || topic.name() == null) {
      return Errors.UNKNOWN_TOPIC_ID;
    }
    return Topic.isValid(topic.name())
        ? Errors.UNKNOWN_TOPIC_OR_PARTITION
        : Errors.INVALID_TOPIC_EXCEPTION;
  }

  private MetadataResponseTopic describe(TopicEntry topic, Set<Integer> live) {
    var result =
        new MetadataResponseTopic().setName(topic.name()).setTopicId(Ids.toKafka(topic.id()));
    for (int number = 0; number < topic.settings().getPartitions(); number++) {
      LeaderDirectory.Leader leader = broker.leaders().leader(topic.id(), number);
      List<Integer> replicas = ReplicaApis.brokersOf(requireNonNull(topic.partition(number)));
      List<Integer> up = replicas.stream().filter(live::contains).toList();
      int leaderId = leaderToReport(leader, replicas, up);
      boolean led = live.contains(leaderId);
      result
          .partitions()
          .add(
              new MetadataResponsePartition()
                  .setPartitionIndex(number)
                  .setErrorCode((led ? Errors.NONE : Errors.LEADER_NOT_AVAILABLE).code())
                  .setLeaderId(led ? leaderId : -1)
                  .setLeaderEpoch(leader.term() == 0 ? NO_EPOCH : (int) leader.term())
                  .setReplicaNodes(replicas)
                  .setIsrNodes(inSync(topic.existingPartition(number), up, leaderId))
                  .setOfflineReplicas(replicas.stream().filter(id -> !live.contains(id)).toList()));
    }
    return result;
  }

  /** Leaves out the brokers that a reassignment adds, because they may still be copying the log. */
  private static List<Integer> inSync(PartitionEntry partition, List<Integer> up, int leader) {
    List<Integer> previous = partition.previousBrokers();
    return up.stream()
        .filter(id -> previous.isEmpty() || previous.contains(id) || id == leader)
        .toList();
  }

  /**
   * Names the likely winner while a new partition holds its first election. Kafka appoints a leader
   * when it creates a partition, so clients expect that broker to be unready for a moment, and
   * retry. They do not expect a new partition without a leader: kafkajs then fails the whole
   * Metadata response, also for a client that only listed the topics.
   */
  private static int leaderToReport(
      LeaderDirectory.Leader known, List<Integer> replicas, List<Integer> up) {
    boolean electing = known.term() == 0 && up.size() > replicas.size() / 2;
    return electing ? up.get(0) : known.broker();
  }

  private CompletableFuture<DescribeClusterResponseData> describeCluster(
      KafkaRequest<DescribeClusterRequestData> request) {
    if (request.data().endpointType() != BROKER_ENDPOINTS) {
      throw new MismatchedEndpointTypeException(
          "Millrace has no controller endpoints. Use bootstrap.servers");
    }
    requireCurrentMetadata();
    var response =
        new DescribeClusterResponseData()
            .setClusterId(broker.identity().clusterId())
            .setControllerId(broker.identity().id());
    if (request.data().includeClusterAuthorizedOperations()) {
      response.setClusterAuthorizedOperations(
          request.caller().authorizedOperations(ResourceType.CLUSTER, ""));
    }
    liveBrokers(request)
        .forEach(
            (id, address) ->
                response
                    .brokers()
                    .add(
                        new DescribeClusterBroker()
                            .setBrokerId(id)
                            .setRack(rackOf(id))
                            .setHost(address.host())
                            .setPort(address.port())));
    return CompletableFuture.completedFuture(response);
  }
}
