package io.millrace.kafka;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.RequestRejectedException;
import io.millrace.broker.cluster.metadata.CommandRejectedException;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.cluster.metadata.TopicSettingsRules;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.AlterTopicResponse;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.DeleteTopicResponse;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.InvalidPartitionsException;
import org.apache.kafka.common.errors.InvalidReplicaAssignmentException;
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

/**
 * Handles CreateTopics, DeleteTopics and CreatePartitions. Each topic of a request is a separate
 * metadata change with its own result.
 */
record TopicApis(BrokerServices broker) {

  /** Requests the default number of partitions or replicas (KIP-464). */
  private static final int DEFAULT = -1;

  private static final String NO_ASSIGNMENTS =
      "Millrace places replicas itself. Give only counts, and move replicas with `millrace partition reassign`";

  void register(ApiTable apis) {
    apis.add(ApiKeys.CREATE_TOPICS, 2, 7, this::createTopics);
    apis.add(ApiKeys.DELETE_TOPICS, 1, 6, this::deleteTopics);
    apis.add(ApiKeys.CREATE_PARTITIONS, 0, 3, this::createPartitions);
  }

  private CompletableFuture<CreateTopicsResponseData> createTopics(
      KafkaRequest<CreateTopicsRequestData> request) {
    var response = new CreateTopicsResponseData();
    return changeAll(
            request.data().topics(),
            Errors.INVALID_CONFIG,
            topic -> create(request.caller(), topic, request.data()),
            (topic, error) -> response.topics().add(toResult(topic, error)))
        .thenApply(done -> response);
  }

  private CompletableFuture<ResponseContext> create(
      Caller caller, CreatableTopic topic, CreateTopicsRequestData request) {
    caller.require(Permission.TOPIC_ADMIN, topic.name());
    TopicSettingsRules.checkName(topic.name());
    TopicEntry existing = broker.metadata().state().topic(topic.name());
    if (existing != null && request.validateOnly()) {
      throw CommandRejectedException.topicExists(existing);
    }
    TopicSettings settings = settingsOf(topic);
    if (!request.validateOnly()) {
      return create(caller, topic.name(), settings, request.timeoutMs());
    }
    int brokers = broker.metadata().state().brokers().size();
    TopicSettingsRules.checkSettings(settings);
    TopicSettingsRules.checkBrokers(withCounts(settings).getReplicas(), brokers, brokers);
    return completedFuture(ResponseContext.getDefaultInstance());
  }

  private CompletableFuture<ResponseContext> create(
      Caller caller, String name, TopicSettings settings, int timeoutMillis) {
    caller.audit("create topic " + name);
    var request =
        CreateTopicRequest.newBuilder()
            .setContext(context(timeoutMillis))
            .setName(name)
            .setSettings(settings);
    return broker
        .metadataApis()
        .createTopic(request.build())
        .thenApply(CreateTopicResponse::getContext);
  }

  /** Creates a topic with the default settings, for a caller that is already authorized. */
  CompletableFuture<ApiError> autoCreate(Caller caller, String name, int timeoutMillis) {
    return attempt(
        () -> create(caller, name, TopicSettings.getDefaultInstance(), timeoutMillis),
        Errors.INVALID_CONFIG);
  }

  private TopicSettings settingsOf(CreatableTopic topic) {
    if (!topic.assignments().isEmpty()) {
      throw new InvalidReplicaAssignmentException(NO_ASSIGNMENTS);
    }
    TopicSettings.Builder settings = TopicSettings.newBuilder();
    setCount(topic.numPartitions(), settings::setPartitions, Errors.INVALID_PARTITIONS);
    setCount(topic.replicationFactor(), settings::setReplicas, Errors.INVALID_REPLICATION_FACTOR);
    Map<String, String> configs = new HashMap<>();
    topic.configs().forEach(config -> configs.put(config.name(), config.value()));
    TopicChanges changes = TopicConfigs.changesOfNewTopic(withCounts(settings.build()), configs);
    return TopicSettingsRules.changed(settings.build(), changes);
  }

  /** Validates each count separately, because Kafka has an error for each. */
  private static void setCount(
      int count, IntFunction<TopicSettings.Builder> setter, Errors invalid) {
    if (count == 0) {
      throw invalid.exception("A topic needs at least 1 partition and 1 replica, not 0");
    }
    try {
      TopicSettingsRules.checkSettings(setter.apply(count == DEFAULT ? 0 : count).build());
    } catch (CommandRejectedException e) {
      throw invalid.exception(e.getMessage());
    }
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
    TopicSettings settings = created == null ? withCounts(settingsOf(topic)) : created.overrides();
    for (TopicConfigs.Entry config : TopicConfigs.describe(settings)) {
      result
          .configs()
          .add(
              new CreatableTopicConfigs()
                  .setName(config.name())
                  .setValue(config.value())
                  .setConfigSource(config.source().id()));
    }
    return result
        .setTopicId(created == null ? Uuid.ZERO_UUID : idOf(created))
        .setNumPartitions(settings.getPartitions())
        .setReplicationFactor((short) settings.getReplicas());
  }

  private CompletableFuture<DeleteTopicsResponseData> deleteTopics(
      KafkaRequest<DeleteTopicsRequestData> request) {
    List<DeleteTopicState> topics = new ArrayList<>(request.data().topics());
    request.data().topicNames().forEach(name -> topics.add(new DeleteTopicState().setName(name)));
    var response = new DeleteTopicsResponseData();
    return changeAll(
            topics,
            Errors.INVALID_REQUEST,
            topic -> delete(request.caller(), topic, request.data().timeoutMs()),
            (topic, error) ->
                response
                    .responses()
                    .add(
                        new DeletableTopicResult()
                            .setName(topic.name())
                            .setTopicId(topic.topicId())
                            .setErrorCode(error.error().code())
                            .setErrorMessage(error.message())))
        .thenApply(done -> response);
  }

  private CompletableFuture<ResponseContext> delete(
      Caller caller, DeleteTopicState target, int timeoutMillis) {
    var request = DeleteTopicRequest.newBuilder().setContext(context(timeoutMillis));
    if (target.name() != null) {
      request.setName(target.name());
    } else {
      TopicEntry topic = find(null, target.topicId());
      if (topic == null) {
        throw Errors.UNKNOWN_TOPIC_ID.exception();
      }
      request.setName(topic.name()).setTopicId(Uuids.toBytes(topic.id()));
    }
    if (!caller.authorize(Permission.TOPIC_ADMIN, request.getName())) {
      // The default message does not reveal the name that belongs to an id.
      throw Errors.TOPIC_AUTHORIZATION_FAILED.exception();
    }
    caller.audit("delete topic " + request.getName());
    return broker
        .metadata()
        .deleteTopic(request.build())
        .thenApply(DeleteTopicResponse::getContext);
  }

  private CompletableFuture<CreatePartitionsResponseData> createPartitions(
      KafkaRequest<CreatePartitionsRequestData> request) {
    var response = new CreatePartitionsResponseData();
    return changeAll(
            request.data().topics(),
            Errors.INVALID_PARTITIONS,
            topic -> grow(request.caller(), topic, request.data()),
            (topic, error) ->
                response
                    .results()
                    .add(
                        new CreatePartitionsTopicResult()
                            .setName(topic.name())
                            .setErrorCode(error.error().code())
                            .setErrorMessage(error.message())))
        .thenApply(done -> response);
  }

  private CompletableFuture<ResponseContext> grow(
      Caller caller, CreatePartitionsTopic target, CreatePartitionsRequestData request) {
    if (target.assignments() != null && !target.assignments().isEmpty()) {
      throw new InvalidReplicaAssignmentException(NO_ASSIGNMENTS);
    }
    TopicEntry topic = require(caller, Permission.TOPIC_ADMIN, target.name());
    if (target.count() == topic.settings().getPartitions()) {
      throw new InvalidPartitionsException(
          "The topic already has " + target.count() + " partitions");
    }
    TopicChanges changes = TopicChanges.newBuilder().setPartitions(target.count()).build();
    return alter(caller, topic, changes, request.validateOnly(), request.timeoutMs());
  }

  /** Changes a topic for an authorized caller. A timeout of 0 selects the default. */
  CompletableFuture<ResponseContext> alter(
      Caller caller,
      TopicEntry topic,
      TopicChanges changes,
      boolean validateOnly,
      int timeoutMillis) {
    if (validateOnly) {
      TopicSettingsRules.checkChanges(topic.overrides(), changes);
      return completedFuture(ResponseContext.getDefaultInstance());
    }
    caller.audit("alter topic " + topic.name());
    var request =
        AlterTopicRequest.newBuilder()
            .setContext(context(timeoutMillis))
            .setName(topic.name())
            .setTopicId(Uuids.toBytes(topic.id()))
            .setChanges(changes);
    return broker.metadata().alterTopic(request.build()).thenApply(AlterTopicResponse::getContext);
  }

  /**
   * Starts a change for each item, and reports the results one at a time in request order.
   *
   * @param invalid the error for a rejected value
   */
  static <T> CompletableFuture<Void> changeAll(
      Collection<T> items,
      Errors invalid,
      Function<T, CompletableFuture<ResponseContext>> change,
      BiConsumer<T, ApiError> report) {
    CompletableFuture<Void> reported = completedFuture(null);
    for (T item : items) {
      reported =
          reported.thenAcceptBoth(
              attempt(() -> change.apply(item), invalid),
              (earlier, error) -> report.accept(item, error));
    }
    return reported;
  }

  private static CompletableFuture<ApiError> attempt(
      Supplier<CompletableFuture<ResponseContext>> change, Errors invalid) {
    try {
      return change
          .get()
          .thenApply(ResponseContext::getError)
          .thenApply(error -> toError(ErrorCode.of(error.getCode()), error.getText(), invalid));
    } catch (CommandRejectedException e) {
      return completedFuture(toError(e.code(), e.getMessage(), invalid));
    } catch (RequestRejectedException e) {
      return completedFuture(toError(e.code(), e.getMessage(), invalid));
    } catch (ApiException e) {
      return completedFuture(ApiError.fromThrowable(e));
    }
  }

  private static ApiError toError(ErrorCode code, String message, Errors invalid) {
    return code == ErrorCode.NONE
        ? ApiError.NONE
        : new ApiError(KafkaErrors.ofAdmin(code, invalid), message);
  }

  TopicSettings withCounts(TopicSettings settings) {
    return TopicSettingsRules.withCounts(settings, broker.metadata().state().brokers().size());
  }

  /** Finds a topic by its id or, if the id is zero, by its name. Returns null if there is none. */
  TopicEntry find(String name, Uuid id) {
    MetadataState state = broker.metadata().state();
    return name != null && id.equals(Uuid.ZERO_UUID)
        ? state.topic(name)
        : state.topic(new UUID(id.getMostSignificantBits(), id.getLeastSignificantBits()));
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

  static Uuid idOf(TopicEntry topic) {
    return new Uuid(topic.id().getMostSignificantBits(), topic.id().getLeastSignificantBits());
  }

  private static RequestContext.Builder context(int timeoutMillis) {
    return RequestContext.newBuilder().setDeadlineMillis(timeoutMillis);
  }
}
