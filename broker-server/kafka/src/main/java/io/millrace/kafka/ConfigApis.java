package io.millrace.kafka;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.TopicSettings;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.message.AlterConfigsRequestData;
import org.apache.kafka.common.message.AlterConfigsResponseData;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeConfigsResponseData;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResourceResult;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResult;
import org.apache.kafka.common.message.IncrementalAlterConfigsRequestData;
import org.apache.kafka.common.message.IncrementalAlterConfigsResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;

/** Handles the APIs that describe and alter configs. Only topic configs can change. */
record ConfigApis(BrokerServices broker, TopicApis topics) {

  void register(ApiTable apis) {
    apis.add(ApiKeys.DESCRIBE_CONFIGS, 1, 4, this::describeConfigs);
    apis.add(ApiKeys.ALTER_CONFIGS, 0, 2, this::alterConfigs);
    apis.add(ApiKeys.INCREMENTAL_ALTER_CONFIGS, 0, 1, this::alterIncrementally);
  }

  private CompletableFuture<DescribeConfigsResponseData> describeConfigs(
      KafkaRequest<DescribeConfigsRequestData> request) {
    var response = new DescribeConfigsResponseData();
    Set<ConfigResource> seen = new HashSet<>();
    for (DescribeConfigsResource item : request.data().resources()) {
      var resource =
          new ConfigResource(ConfigResource.Type.forId(item.resourceType()), item.resourceName());
      if (seen.add(resource)) {
        DescribeConfigsResult result =
            describe(request.caller(), resource, item.configurationKeys());
        response
            .results()
            .add(result.setResourceType(item.resourceType()).setResourceName(item.resourceName()));
      }
    }
    return CompletableFuture.completedFuture(response);
  }

  private DescribeConfigsResult describe(
      Caller caller, ConfigResource resource, List<String> names) {
    var result = new DescribeConfigsResult();
    try {
      for (TopicConfigs.Entry config : configsOf(caller, resource)) {
        if (names == null || names.isEmpty() || names.contains(config.name())) {
          result
              .configs()
              .add(
                  new DescribeConfigsResourceResult()
                      .setName(config.name())
                      .setValue(config.value())
                      .setConfigSource(config.source().id())
                      .setReadOnly(resource.type() != ConfigResource.Type.TOPIC));
        }
      }
      return result;
    } catch (ApiException e) {
      return result.setErrorCode(Errors.forException(e).code()).setErrorMessage(e.getMessage());
    }
  }

  private List<TopicConfigs.Entry> configsOf(Caller caller, ConfigResource resource) {
    return switch (resource.type()) {
      case TOPIC ->
          TopicConfigs.describe(
              topics.require(caller, Permission.TOPIC_DESCRIBE, resource.name()).overrides());
      case BROKER -> {
        caller.require(Permission.CLUSTER_READ, "");
        yield resource.isDefault() ? List.of() : brokerConfigs(resource.name());
      }
      default -> throw new InvalidRequestException("Only topics and brokers have configs");
    };
  }

  /** Lists the defaults that frameworks read before they create their topics. */
  private List<TopicConfigs.Entry> brokerConfigs(String id) {
    if (!id.equals(String.valueOf(broker.identity().id()))) {
      throw new InvalidRequestException(
          "This is broker " + broker.identity().id() + ". Ask each broker for its own configs");
    }
    TopicSettings defaults = topics.withCounts(TopicSettings.getDefaultInstance());
    Map<String, String> topic = TopicConfigs.values(defaults);
    return List.of(
        brokerConfig("broker.id", id),
        brokerConfig(
            "auto.create.topics.enable", broker.config().get(KafkaListener.AUTO_CREATE_TOPICS)),
        brokerConfig("delete.topic.enable", true),
        brokerConfig("num.partitions", defaults.getPartitions()),
        brokerConfig("default.replication.factor", defaults.getReplicas()),
        brokerConfig("message.max.bytes", topic.get("max.message.bytes")),
        brokerConfig("min.insync.replicas", topic.get("min.insync.replicas")),
        brokerConfig("log.cleanup.policy", topic.get("cleanup.policy")),
        brokerConfig("log.retention.ms", topic.get("retention.ms")));
  }

  private static TopicConfigs.Entry brokerConfig(String name, Object value) {
    return new TopicConfigs.Entry(name, value.toString(), ConfigSource.STATIC_BROKER_CONFIG);
  }

  private CompletableFuture<AlterConfigsResponseData> alterConfigs(
      KafkaRequest<AlterConfigsRequestData> request) {
    var response = new AlterConfigsResponseData();
    return TopicApis.changeAll(
            request.data().resources(),
            Errors.INVALID_CONFIG,
            resource -> replace(request.caller(), resource, request.data().validateOnly()),
            (resource, error) ->
                response
                    .responses()
                    .add(
                        new AlterConfigsResponseData.AlterConfigsResourceResponse()
                            .setResourceType(resource.resourceType())
                            .setResourceName(resource.resourceName())
                            .setErrorCode(error.error().code())
                            .setErrorMessage(error.message())))
        .thenApply(done -> response);
  }

  /** AlterConfigs resets every config that the request leaves out. */
  private CompletableFuture<ResponseContext> replace(
      Caller caller, AlterConfigsRequestData.AlterConfigsResource resource, boolean validateOnly) {
    TopicEntry topic = requireTopic(caller, resource.resourceType(), resource.resourceName());
    Map<String, String> configs = new HashMap<>();
    TopicConfigs.values(topic.overrides()).keySet().forEach(name -> configs.put(name, null));
    resource.configs().forEach(config -> configs.put(config.name(), config.value()));
    return topics.alter(
        caller, topic, TopicConfigs.changes(topic.overrides(), configs), validateOnly, 0);
  }

  private CompletableFuture<IncrementalAlterConfigsResponseData> alterIncrementally(
      KafkaRequest<IncrementalAlterConfigsRequestData> request) {
    var response = new IncrementalAlterConfigsResponseData();
    return TopicApis.changeAll(
            request.data().resources(),
            Errors.INVALID_CONFIG,
            resource -> update(request.caller(), resource, request.data().validateOnly()),
            (resource, error) ->
                response
                    .responses()
                    .add(
                        new IncrementalAlterConfigsResponseData.AlterConfigsResourceResponse()
                            .setResourceType(resource.resourceType())
                            .setResourceName(resource.resourceName())
                            .setErrorCode(error.error().code())
                            .setErrorMessage(error.message())))
        .thenApply(done -> response);
  }

  private CompletableFuture<ResponseContext> update(
      Caller caller,
      IncrementalAlterConfigsRequestData.AlterConfigsResource resource,
      boolean validateOnly) {
    TopicEntry topic = requireTopic(caller, resource.resourceType(), resource.resourceName());
    Map<String, String> configs = new HashMap<>();
    resource.configs().forEach(config -> configs.put(config.name(), newValue(topic, config)));
    return topics.alter(
        caller, topic, TopicConfigs.changes(topic.overrides(), configs), validateOnly, 0);
  }

  /** Returns the value after an operation, or null for the default. */
  private static String newValue(
      TopicEntry topic, IncrementalAlterConfigsRequestData.AlterableConfig config) {
    OpType operation = OpType.forId(config.configOperation());
    if (operation == OpType.DELETE) {
      return null;
    }
    if (operation == null || config.value() == null) {
      throw new InvalidRequestException("A config change needs a known operation and a value");
    }
    if (operation == OpType.SET) {
      return config.value();
    }
    if (!config.name().equals("cleanup.policy")) {
      throw new InvalidConfigurationException(operation + " works only on cleanup.policy");
    }
    Set<String> list =
        TopicConfigs.split(TopicConfigs.values(topic.overrides()).get(config.name()));
    TopicConfigs.split(config.value())
        .forEach(operation == OpType.APPEND ? list::add : list::remove);
    return String.join(",", list);
  }

  private TopicEntry requireTopic(Caller caller, byte type, String name) {
    if (type != ConfigResource.Type.TOPIC.id()) {
      throw new InvalidRequestException(
          "Only topic configs can change. For brokers, edit broker.properties and restart");
    }
    return topics.require(caller, Permission.TOPIC_ADMIN, name);
  }
}
