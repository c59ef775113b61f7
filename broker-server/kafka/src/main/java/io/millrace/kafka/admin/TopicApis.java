package io.millrace.kafka.admin;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.message.PartitionAssignment;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.kafka.config.BrokerConfigs;
import io.millrace.kafka.config.Changes;
import io.millrace.kafka.config.Configs;
import io.millrace.kafka.config.KafkaSettings;
import io.millrace.kafka.config.TopicConfigs;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.HashTables;
import io.millrace.kafka.protocol.Ids;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.AlterTopicResponse;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.DeleteTopicResponse;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.InvalidPartitionsException;
import org.apache.kafka.common.errors.InvalidReplicaAssignmentException;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.errors.InvalidTopicException;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.CreatePartitionsRequestData;
import org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsTopic;
import org.apache.kafka.common.message.CreatePartitionsResponseData;
import org.apache.kafka.common.message.CreatePartitionsResponseData.CreatePartitionsTopicResult;
import org.apache.kafka.common.message.CreateTopicsRequestData;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableTopic;
import org.apache.kafka.common.message.CreateTopicsResponseData;
import org.apache.kafka.common.message.CreateTopicsResponseData.CreatableTopicConfigs;
import org.apache.kafka.common.message.CreateTopicsResponseData.CreatableTopicResult;
import org.apache.kafka.common.message.DeleteTopicsRequestData;
import org.apache.kafka.common.message.DeleteTopicsRequestData.DeleteTopicState;
import org.apache.kafka.common.message.DeleteTopicsResponseData;
import org.apache.kafka.common.message.DeleteTopicsResponseData.DeletableTopicResult;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;
import org.jspecify.annotations.Nullable;

/**
 * Handles CreateTopics, DeleteTopics and CreatePartitions. Each topic of a request is a separate
 * metadata change with its own result.
 */
public record TopicApis(BrokerServices broker, BrokerConfigs brokerConfigs) {

  /**
   * Waiting for leaders saves clients their first retries. But Kafka responds at once, so clients
   * can have a socket timeout far below the request's, and large topics need seconds to elect.
   */
  private static final int ELECTION_MILLIS = 2_000;

  /** Requests the default number of partitions or replicas (KIP-464). */
  private static final int DEFAULT = -1;

  static final int MAX_REPLICAS = 5;

  /** Kafka keeps its own state in these. An empty topic of that name would mislead lag monitors. */
  static final Set<String> KAFKA_INTERNAL =
      Set.of(
          "__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata");

  public void register(ApiTable apis) {
    apis.add(ApiKeys.CREATE_TOPICS, 2, 7, this::createTopics);
    apis.add(ApiKeys.DELETE_TOPICS, 1, 6, this::deleteTopics);
    apis.add(ApiKeys.CREATE_PARTITIONS, 0, 3, this::createPartitions);
  }

  private CompletableFuture<CreateTopicsResponseData> createTopics(
      KafkaRequest<CreateTopicsRequestData> request) {
    var response = new CreateTopicsResponseData();
    return Changes.all(
            broker,
            request.data().topics(),
            CreatableTopic::name,
            Errors.INVALID_CONFIG,
            topic ->
                create(
                    request.caller(),
                    topic,
                    request.data().validateOnly(),
                    request.data().timeoutMs()),
            this::toResult)
        .thenAccept(results -> HashTables.fill(response.topics(), results))
        .thenApply(done -> response);
  }

  private CompletableFuture<ResponseContext> create(
      Caller caller, CreatableTopic topic, boolean validateOnly, int timeoutMillis) {
    caller.require(Permission.TOPIC_CREATE, topic.name());
    TopicSettingsRules.checkName(topic.name());
    if (KAFKA_INTERNAL.contains(topic.name())) {
      throw new InvalidTopicException(topic.name() + " is internal to Kafka. Choose another name");
    }
    MetadataState state = broker.metadata().state();
    TopicEntry existing = state.topic(topic.name());
    if (validateOnly && existing != null) {
      throw existing.alreadyExists();
    }
    TopicSettings settings;
    List<PartitionAssignment> assignments;
    try {
      settings = settingsOf(topic);
      TopicSettingsRules.checkSettings(settings);
      assignments = ReplicaAssignments.resolve(state, brokersOf(topic), settings.getReplicas());
    } catch (ApiException | RejectedException invalid) {
      // Applications ignore "already exists" when they start, so as in Kafka that error wins.
      throw existing == null ? invalid : existing.alreadyExists();
    }
    if (validateOnly) {
      int brokers = state.brokers().size();
      TopicSettingsRules.checkBrokers(settings.getReplicas(), brokers, brokers);
      return Changes.NOTHING_TO_DO;
    }
    caller.audit("create topic " + topic.name());
    broker.metadataApis().checkDiskSpace(topic.name());
    var request =
        CreateTopicRequest.newBuilder()
            .setContext(Changes.context(timeoutMillis))
            .setName(topic.name())
            .setSettings(settings);
    if (topic.replicationFactor() == DEFAULT
        && assignments.isEmpty()
        && !broker.config().isSet(KafkaSettings.REPLICAS)) {
      // The metadata leader decides, because it waits for the brokers of a new cluster to register.
      request.getSettingsBuilder().clearReplicas();
    }
    return broker
        .metadata()
        .createTopic(request.build(), assignments, ELECTION_MILLIS)
        .thenApply(CreateTopicResponse::getContext);
  }

  /** Creates a topic with the broker's defaults. */
  CompletableFuture<ApiError> autoCreate(Caller caller, String name, int timeoutMillis) {
    var topic =
        new CreatableTopic()
            .setName(name)
            .setNumPartitions(DEFAULT)
            .setReplicationFactor((short) DEFAULT);
    return Changes.attempt(
        () -> create(caller, topic, false, timeoutMillis), Errors.INVALID_CONFIG);
  }

  private TopicSettings settingsOf(CreatableTopic topic) {
    Map<String, String> configs = new HashMap<>();
    for (var config : topic.configs()) {
      configs.put(
          config.name(),
          Configs.normalize(TopicConfigs.DEFINITIONS, config.name(), config.value()));
    }
    TopicSettings counts = countsOf(topic);
    TopicSettings own =
        TopicSettingsRules.changed(counts, TopicConfigs.changes(counts, configs, true));
    return TopicSettingsRules.withDefaults(own, brokerConfigs.topicDefaults());
  }

  /** Validates each count separately, because Kafka has an error for each. */
  private TopicSettings countsOf(CreatableTopic topic) {
    int partitions = topic.numPartitions();
    int replicas = topic.replicationFactor();
    if (!topic.assignments().isEmpty()) {
      if (partitions != DEFAULT || replicas != DEFAULT) {
        throw new InvalidRequestException("With a replica assignment, both counts must be -1");
      }
      partitions = topic.assignments().size();
      replicas = Math.max(1, topic.assignments().iterator().next().brokerIds().size());
    }
    replicas = replicas == DEFAULT ? brokerConfigs.defaultReplicas() : replicas;
    partitions = partitions == DEFAULT ? broker.config().get(KafkaSettings.PARTITIONS) : partitions;
    if (replicas < 1 || replicas > MAX_REPLICAS) {
      throw new InvalidReplicationFactorException(
          "The replication factor %d must be 1 to %d".formatted(replicas, MAX_REPLICAS));
    }
    if (partitions < 1 || partitions > TopicSettingsRules.MAX_PARTITIONS) {
      throw new InvalidPartitionsException(
          "The partition count %d must be 1 to %d"
              .formatted(partitions, TopicSettingsRules.MAX_PARTITIONS));
    }
    return TopicSettings.newBuilder()
        .setPartitions(partitions)
        .setReplicas(broker.metadataApis().replicasFor(ReplicaAssignments.oddCount(replicas)))
        .build();
  }

  /** Returns the requested brokers in the order of the partitions. */
  private static List<List<Integer>> brokersOf(CreatableTopic topic) {
    List<List<Integer>> brokers = new ArrayList<>();
    for (int number = 0; number < topic.assignments().size(); number++) {
      var assignment = topic.assignments().find(number);
      if (assignment == null) {
        throw new InvalidReplicaAssignmentException("The assignment skips partition " + number);
      }
      brokers.add(assignment.brokerIds());
    }
    return brokers;
  }

  private CreatableTopicResult toResult(CreatableTopic topic, ApiError error) {
    var result =
        new CreatableTopicResult()
            .setName(topic.name())
            .setErrorCode(error.error().code())
            .setErrorMessage(error.message());
    if (error.isFailure()) {
      return result;
    }
    TopicEntry created = broker.metadata().state().topic(topic.name());
    TopicSettings settings = created == null ? settingsOf(topic) : created.overrides();
    Configs configs = TopicConfigs.of(settings);
    for (String name : configs.names()) {
      result
          .configs()
          .add(
              new CreatableTopicConfigs()
                  .setName(name)
                  .setValue(configs.get(name))
                  .setConfigSource(configs.layersWith(name).get(0).source().id()));
    }
    return result
        .setTopicId(created == null ? Uuid.ZERO_UUID : Ids.toKafka(created.id()))
        .setNumPartitions(settings.getPartitions())
        .setReplicationFactor((short) settings.getReplicas());
  }

  private CompletableFuture<DeleteTopicsResponseData> deleteTopics(
      KafkaRequest<DeleteTopicsRequestData> request) {
    List<DeleteTopicState> topics = new ArrayList<>(request.data().topics());
    request.data().topicNames().forEach(name -> topics.add(new DeleteTopicState().setName(name)));
    var response = new DeleteTopicsResponseData();
    return Changes.all(
            broker,
            topics,
            topic -> topic.name() == null ? topic.topicId() : topic.name(),
            Errors.INVALID_REQUEST,
            topic -> delete(request.caller(), topic, request.data().timeoutMs()),
            (topic, error) ->
                new DeletableTopicResult()
                    .setName(topic.name())
                    .setTopicId(topic.topicId())
                    .setErrorCode(error.error().code())
                    .setErrorMessage(error.message()))
        .thenAccept(results -> HashTables.fill(response.responses(), results))
        .thenApply(done -> response);
  }

  private CompletableFuture<ResponseContext> delete(
      Caller caller, DeleteTopicState target, int timeoutMillis) {
    var request = DeleteTopicRequest.newBuilder().setContext(Changes.context(timeoutMillis));
    if (target.name() != null) {
      request.setName(target.name());
    } else {
      TopicEntry topic = find(null, target.topicId());
      if (topic == null) {
        throw Errors.UNKNOWN_TOPIC_ID.exception();
      }
      request.setName(topic.name()).setTopicId(Uuids.toBytes(topic.id()));
    }
    if (!caller.authorize(Permission.TOPIC_DELETE, request.getName())) {
      // The default message does not reveal the name that belongs to an id.
      throw Errors.TOPIC_AUTHORIZATION_FAILED.exception();
    }
    if (!Topic.isValid(request.getName())) {
      throw Errors.UNKNOWN_TOPIC_OR_PARTITION.exception();
    }
    caller.audit("delete topic " + request.getName());
    return broker
        .metadata()
        .deleteTopic(request.build())
        .thenApply(DeleteTopicResponse::getContext);
  }

  private CompletableFuture<CreatePartitionsResponseData> createPartitions(
      KafkaRequest<CreatePartitionsRequestData> request) {
    return Changes.all(
            broker,
            request.data().topics(),
            CreatePartitionsTopic::name,
            Errors.POLICY_VIOLATION,
            topic -> grow(request.caller(), topic, request.data()),
            (topic, error) ->
                new CreatePartitionsTopicResult()
                    .setName(topic.name())
                    .setErrorCode(error.error().code())
                    .setErrorMessage(error.message()))
        .thenApply(new CreatePartitionsResponseData()::setResults);
  }

  private CompletableFuture<ResponseContext> grow(
      Caller caller, CreatePartitionsTopic target, CreatePartitionsRequestData request) {
    TopicEntry topic = require(caller, Permission.TOPIC_ALTER, target.name());
    int added = target.count() - topic.settings().getPartitions();
    // Spring takes this error for a race with another instance and hides it. So it is only for a
    // topic that is large enough, and all other rejections are POLICY_VIOLATION.
    if (added == 0 || target.count() < topic.partitions().size()) {
      throw new InvalidPartitionsException(
          "The topic already has %d partitions, and cannot shrink. Ask for more than that, not %d"
              .formatted(topic.partitions().size(), target.count()));
    }
    TopicChanges changes = TopicChanges.newBuilder().setPartitions(target.count()).build();
    TopicSettingsRules.checkChanges(topic.overrides(), changes);
    // Some clients send an empty list for "none".
    List<List<Integer>> brokers =
        target.assignments() == null
            ? List.of()
            : target.assignments().stream().map(each -> each.brokerIds()).toList();
    if (!brokers.isEmpty() && brokers.size() != added) {
      throw new InvalidReplicaAssignmentException(
          "%d partitions are added, but the assignment has %d".formatted(added, brokers.size()));
    }
    List<PartitionAssignment> assignments =
        ReplicaAssignments.resolve(
            broker.metadata().state(), brokers, topic.settings().getReplicas());
    return alter(caller, topic, changes, assignments, request.validateOnly(), request.timeoutMs());
  }

  /** Changes a topic for an authorized caller. A timeout of 0 selects the default. */
  CompletableFuture<ResponseContext> alter(
      Caller caller,
      TopicEntry topic,
      TopicChanges changes,
      List<PartitionAssignment> added,
      boolean validateOnly,
      int timeoutMillis) {
    if (validateOnly) {
      TopicChanges resolved = broker.metadata().resolveResets(topic, changes);
      TopicSettingsRules.checkChanges(topic.overrides(), resolved);
      return broker
          .metadata()
          .keyCheck()
          .check(topic, resolved, false)
          .thenApply(result -> MetadataResults.toContext(result).build());
    }
    caller.audit("alter topic " + topic.name());
    var request =
        AlterTopicRequest.newBuilder()
            .setContext(Changes.context(timeoutMillis))
            .setName(topic.name())
            .setTopicId(Uuids.toBytes(topic.id()))
            .setChanges(changes);
    return broker
        .metadata()
        .alterTopic(request.build(), added)
        .thenApply(AlterTopicResponse::getContext);
  }

  /** Finds a topic by its id or, if the id is zero, by its name. Returns null if there is none. */
  @Nullable TopicEntry find(@Nullable String name, Uuid id) {
    MetadataState state = broker.metadata().state();
    return name != null && id.equals(Uuid.ZERO_UUID)
        ? state.topic(name)
        : state.topic(Ids.fromKafka(id));
  }

  /** Returns a topic, or throws if the caller lacks the permission or the topic does not exist. */
  TopicEntry require(Caller caller, Permission permission, String name) {
    caller.require(permission, name);
    TopicEntry topic = broker.metadata().state().topic(name);
    if (topic == null) {
      throw Errors.UNKNOWN_TOPIC_OR_PARTITION.exception();
    }
    return topic;
  }
}
