package io.millrace.kafka.admin;

import static java.util.Objects.requireNonNull;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.kafka.config.BrokerConfigs;
import io.millrace.kafka.config.Changes;
import io.millrace.kafka.config.Configs;
import io.millrace.kafka.config.DynamicConfigs;
import io.millrace.kafka.config.GroupConfigs;
import io.millrace.kafka.config.KafkaSettings;
import io.millrace.kafka.config.TopicConfigs;
import io.millrace.kafka.protocol.ApiErrors;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.message.ResponseContext;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.message.AlterConfigsRequestData;
import org.apache.kafka.common.message.AlterConfigsResponseData;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeConfigsResponseData;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResourceResult;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResult;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsSynonym;
import org.apache.kafka.common.message.IncrementalAlterConfigsRequestData;
import org.apache.kafka.common.message.IncrementalAlterConfigsResponseData;
import org.apache.kafka.common.message.ListConfigResourcesRequestData;
import org.apache.kafka.common.message.ListConfigResourcesResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigType;
import org.jspecify.annotations.Nullable;

/** Handles the APIs that describe and alter the configs of topics, brokers and groups. */
public record ConfigApis(
    BrokerServices broker,
    TopicApis topics,
    BrokerConfigs brokerConfigs,
    GroupConfigs groupConfigs) {

  public void register(ApiTable apis) {
    apis.add(ApiKeys.DESCRIBE_CONFIGS, 1, 4, this::describeConfigs);
    apis.add(ApiKeys.ALTER_CONFIGS, 0, 2, this::alterConfigs);
    apis.add(ApiKeys.INCREMENTAL_ALTER_CONFIGS, 0, 1, this::alterIncrementally);
    apis.add(ApiKeys.LIST_CONFIG_RESOURCES, 1, 1, this::listResources);
  }

  private static ConfigResource resource(byte type, String name) {
    return new ConfigResource(ConfigResource.Type.forId(type), name);
  }

  /**
   * Returns the configs of a resource, if the caller may read them or, with {@code alter}, change
   * them.
   */
  private Configs configsOf(Caller caller, ConfigResource resource, boolean alter) {
    String name = resource.name();
    return switch (resource.type()) {
      case TOPIC -> {
        Permission needed = alter ? Permission.TOPIC_ALTER_CONFIGS : Permission.TOPIC_DESCRIBE;
        yield TopicConfigs.of(topics.require(caller, needed, name).overrides());
      }
      case BROKER -> {
        caller.require(
            alter ? Permission.CLUSTER_ALTER_CONFIGS : Permission.CLUSTER_DESCRIBE_CONFIGS, "");
        yield brokerConfigs.of(name);
      }
      case GROUP -> {
        caller.require(alter ? Permission.GROUP_ALTER_CONFIGS : Permission.GROUP_DESCRIBE, name);
        yield groupConfigs.of(name);
      }
      default -> throw new InvalidRequestException("Only topics, brokers and groups have configs");
    };
  }

  private CompletableFuture<DescribeConfigsResponseData> describeConfigs(
      KafkaRequest<DescribeConfigsRequestData> request) {
    var response = new DescribeConfigsResponseData();
    Set<ConfigResource> seen = new HashSet<>();
    for (DescribeConfigsResource item : request.data().resources()) {
      ConfigResource resource = resource(item.resourceType(), item.resourceName());
      if (!seen.add(resource)) {
        continue;
      }
      var result = new DescribeConfigsResult().setResourceType(item.resourceType());
      response.results().add(result.setResourceName(item.resourceName()).setErrorMessage(null));
      try {
        Configs configs = configsOf(request.caller(), resource, false);
        Set<String> names = configs.names();
        if (item.configurationKeys() != null && !item.configurationKeys().isEmpty()) {
          names.retainAll(item.configurationKeys());
        }
        names.forEach(name -> result.configs().add(describe(configs, name, request.data())));
      } catch (ApiException e) {
        result
            .setErrorCode(Errors.forException(e).code())
            .setErrorMessage(ApiErrors.of(e).message());
      }
    }
    return CompletableFuture.completedFuture(response);
  }

  private static DescribeConfigsResourceResult describe(
      Configs configs, String name, DescribeConfigsRequestData request) {
    ConfigDef.ConfigKey key = configs.definitions().configKeys().get(name);
    List<Configs.Layer> layers = configs.layersWith(name);
    var result =
        new DescribeConfigsResourceResult()
            .setName(name)
            .setValue(configs.get(name))
            .setConfigSource(layers.get(0).source().id())
            .setReadOnly(key == null)
            .setConfigType(typeOf(key, configs.get(name)).id())
            .setDocumentation(
                key != null && request.includeDocumentation() ? key.documentation : null);
    if (request.includeSynonyms()) {
      for (Configs.Layer layer : layers) {
        result
            .synonyms()
            .add(
                new DescribeConfigsSynonym()
                    .setName(name)
                    .setValue(layer.values().get(name))
                    .setSource(layer.source().id()));
      }
    }
    return result;
  }

  /** A read-only config has no definition, so its value shows its type. */
  private static ConfigType typeOf(ConfigDef.@Nullable ConfigKey key, @Nullable String value) {
    if (key != null) {
      return ConfigType.valueOf(key.type.name());
    }
    return requireNonNull(value).matches("true|false")
        ? ConfigType.BOOLEAN
        : value.matches("\\d+") ? ConfigType.INT : ConfigType.STRING;
  }

  private CompletableFuture<AlterConfigsResponseData> alterConfigs(
      KafkaRequest<AlterConfigsRequestData> request) {
    return Changes.all(
            broker,
            request.data().resources(),
            item -> resource(item.resourceType(), item.resourceName()),
            Errors.INVALID_CONFIG,
            item -> replace(request.caller(), item, request.data().validateOnly()),
            (item, error) ->
                new AlterConfigsResponseData.AlterConfigsResourceResponse()
                    .setResourceType(item.resourceType())
                    .setResourceName(item.resourceName())
                    .setErrorCode(error.error().code())
                    .setErrorMessage(error.message()))
        .thenApply(new AlterConfigsResponseData()::setResponses);
  }

  /** AlterConfigs resets every config that the request leaves out. */
  private CompletableFuture<ResponseContext> replace(
      Caller caller, AlterConfigsRequestData.AlterConfigsResource item, boolean validateOnly) {
    ConfigResource resource = resource(item.resourceType(), item.resourceName());
    Configs configs = configsOf(caller, resource, true);
    Map<String, String> changes = new HashMap<>();
    for (var config : item.configs()) {
      putOnce(changes, config.name(), newValue(configs, config.name(), OpType.SET, config.value()));
    }
    configs.own().keySet().forEach(name -> changes.putIfAbsent(name, null));
    return apply(caller, resource, changes, validateOnly);
  }

  private CompletableFuture<IncrementalAlterConfigsResponseData> alterIncrementally(
      KafkaRequest<IncrementalAlterConfigsRequestData> request) {
    return Changes.all(
            broker,
            request.data().resources(),
            item -> resource(item.resourceType(), item.resourceName()),
            Errors.INVALID_CONFIG,
            item -> update(request.caller(), item, request.data().validateOnly()),
            (item, error) ->
                new IncrementalAlterConfigsResponseData.AlterConfigsResourceResponse()
                    .setResourceType(item.resourceType())
                    .setResourceName(item.resourceName())
                    .setErrorCode(error.error().code())
                    .setErrorMessage(error.message()))
        .thenApply(new IncrementalAlterConfigsResponseData()::setResponses);
  }

  private CompletableFuture<ResponseContext> update(
      Caller caller,
      IncrementalAlterConfigsRequestData.AlterConfigsResource item,
      boolean validateOnly) {
    ConfigResource resource = resource(item.resourceType(), item.resourceName());
    Configs configs = configsOf(caller, resource, true);
    Map<String, String> changes = new HashMap<>();
    for (var config : item.configs()) {
      OpType operation = OpType.forId(config.configOperation());
      putOnce(changes, config.name(), newValue(configs, config.name(), operation, config.value()));
    }
    return apply(caller, resource, changes, validateOnly);
  }

  private static void putOnce(Map<String, String> changes, String name, @Nullable String value) {
    if (changes.containsKey(name)) {
      throw new InvalidRequestException("The request changes %.100s twice".formatted(name));
    }
    changes.put(name, value);
  }

  /** Returns the normalized value after an operation, or null for the default. */
  private static @Nullable String newValue(
      Configs configs, String name, OpType operation, String value) {
    if (operation == OpType.DELETE) {
      return null;
    }
    if (operation == null || value == null) {
      throw new InvalidRequestException("A config change needs a known operation and a value");
    }
    if (operation == OpType.SET) {
      return Configs.normalize(configs.definitions(), name, value);
    }
    ConfigDef.ConfigKey key = configs.definitions().configKeys().get(name);
    if (key == null || key.type != ConfigDef.Type.LIST) {
      throw Configs.invalid(name, value, operation + " works only on a list");
    }
    Set<String> list = split(Objects.requireNonNullElse(configs.get(name), ""));
    split(value).forEach(operation == OpType.APPEND ? list::add : list::remove);
    return Configs.normalize(configs.definitions(), name, String.join(",", list));
  }

  private static Set<String> split(String list) {
    return Stream.of(list.split(","))
        .map(String::strip)
        .filter(item -> !item.isEmpty())
        .collect(Collectors.toCollection(LinkedHashSet::new));
  }

  private CompletableFuture<ResponseContext> apply(
      Caller caller, ConfigResource resource, Map<String, String> changes, boolean validateOnly) {
    if (resource.type() == ConfigResource.Type.TOPIC) {
      TopicEntry topic = topics.require(caller, Permission.TOPIC_ALTER_CONFIGS, resource.name());
      return topics.alter(
          caller,
          topic,
          TopicConfigs.changes(topic.overrides(), changes, false),
          List.of(),
          validateOnly,
          0);
    }
    KafkaSettings.TOPIC_DEFAULTS.forEach(
        (setting, config) -> {
          if (changes.get(setting.name()) != null) {
            BrokerConfigs.checkTopicDefault(config, changes.get(setting.name()));
          }
        });
    boolean group = resource.type() == ConfigResource.Type.GROUP;
    if (validateOnly || changes.isEmpty()) {
      return Changes.NOTHING_TO_DO;
    }
    caller.audit("alter the configs of " + resource.type() + " " + resource.name());
    var stored = Changes.submit(broker, DynamicConfigs.command(group, resource.name(), changes), 0);
    return group
        ? Changes.andThen(stored, () -> groupConfigs.alterQueues(resource.name(), changes))
        : stored;
  }

  /** Lists what can have configs (KIP-1142). A group is listed if it has one. */
  private CompletableFuture<ListConfigResourcesResponseData> listResources(
      KafkaRequest<ListConfigResourcesRequestData> request) {
    request.caller().require(Permission.CLUSTER_DESCRIBE_CONFIGS, "");
    MetadataState state = broker.metadata().state();
    Map<ConfigResource.Type, Stream<String>> names =
        Map.of(
            ConfigResource.Type.TOPIC, state.topics().stream().map(TopicEntry::name),
            ConfigResource.Type.BROKER, state.brokers().stream().map(each -> "" + each.id()),
            ConfigResource.Type.GROUP, DynamicConfigs.of(state).groups());
    List<Byte> wanted = request.data().resourceTypes();
    var response = new ListConfigResourcesResponseData();
    for (var ofType : names.entrySet()) {
      byte type = ofType.getKey().id();
      if (wanted.isEmpty() || wanted.contains(type)) {
        for (String name : ofType.getValue().toList()) {
          var resource = new ListConfigResourcesResponseData.ConfigResource().setResourceName(name);
          response.configResources().add(resource.setResourceType(type));
        }
      }
    }
    return CompletableFuture.completedFuture(response);
  }
}
