package io.millrace.kafka.config;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.Failure;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.protocol.message.QueueAlterRequest;
import io.millrace.protocol.message.QueueChanges;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.queue.QueueExtension;
import io.millrace.queue.state.Queues;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.Importance;
import org.apache.kafka.common.config.ConfigDef.Range;
import org.apache.kafka.common.config.ConfigDef.Type;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;

/**
 * The configs of groups. As in Kafka, they apply only to share groups and to groups with {@code
 * group.protocol=consumer}, and can be set before the group exists. Thread-safe.
 */
public record GroupConfigs(BrokerServices broker) {

  private static final String CONSUMER_SESSION = "consumer.session.timeout.ms";
  private static final String CONSUMER_HEARTBEAT = "consumer.heartbeat.interval.ms";
  private static final String SHARE_SESSION = "share.session.timeout.ms";
  private static final String SHARE_HEARTBEAT = "share.heartbeat.interval.ms";
  static final String LOCK_DURATION = "share.record.lock.duration.ms";
  private static final String DELIVERY_LIMIT = "share.delivery.count.limit";
  private static final String OFFSET_RESET = "share.auto.offset.reset";
  private static final String RENEWAL = "share.renew.acknowledge.enable";

  private static final int MIN_SESSION_MILLIS = 500;
  private static final int HOUR_MILLIS = 3_600_000;
  private static final int HEARTBEATS_PER_SESSION = 3;

  private static final ConfigDef DEFINITIONS = new ConfigDef();

  /** The broker settings that supply the defaults, by the name of their group config. */
  static final Map<String, ConfigKey<Integer>> BROKER_DEFAULTS = new LinkedHashMap<>();

  static {
    define(
        CONSUMER_SESSION,
        45_000,
        MIN_SESSION_MILLIS,
        HOUR_MILLIS,
        "The session timeout of a member with group.protocol=consumer");
    define(CONSUMER_HEARTBEAT, 5_000, 1, HOUR_MILLIS, "The heartbeat interval of such a member");
    define(
        SHARE_SESSION,
        45_000,
        MIN_SESSION_MILLIS,
        HOUR_MILLIS,
        "The session timeout of a share consumer");
    define(SHARE_HEARTBEAT, 5_000, 1, HOUR_MILLIS, "The heartbeat interval of a share consumer");
    define(LOCK_DURATION, 30_000, 100, 12 * HOUR_MILLIS, "The lease of a share group's queue");
    define(DELIVERY_LIMIT, 5, 1, Short.MAX_VALUE, "The attempts of a share group's queue");
    DEFINITIONS.define(
        OFFSET_RESET,
        Type.STRING,
        "latest",
        ConfigDef.CaseInsensitiveValidString.in("earliest", "latest"),
        Importance.MEDIUM,
        "Where a share group starts in a topic that it has not read.");
    DEFINITIONS.define(
        RENEWAL, Type.BOOLEAN, true, Importance.LOW, "Whether share consumers may renew a lease.");
    Configs.defineStored(
        DEFINITIONS, "errors.deadletterqueue.copy.record.enable", Type.BOOLEAN, true, null);
    Configs.defineStored(
        DEFINITIONS,
        "share.isolation.level",
        Type.STRING,
        "read_committed",
        ConfigDef.ValidString.in("read_committed", "read_uncommitted"));
    Configs.defineStored(
        DEFINITIONS, "share.partition.max.record.locks", Type.INT, 2_000, Range.atLeast(1));
    for (String kind : List.of("consumer", "share")) {
      Configs.defineStored(
          DEFINITIONS, kind + ".assignment.interval.ms", Type.INT, 0, Range.atLeast(0));
      Configs.defineStored(
          DEFINITIONS, kind + ".assignor.offload.enable", Type.BOOLEAN, true, null);
    }
  }

  private static final Configs.Layer DEFAULTS =
      new Configs.Layer(ConfigSource.DEFAULT_CONFIG, Configs.defaults(DEFINITIONS));

  private static void define(String name, int fallback, int min, int max, String meaning) {
    DEFINITIONS.define(
        name, Type.INT, fallback, Range.between(min, max), Importance.MEDIUM, meaning + ".");
    String doc =
        "%s, unless its group sets %s; %s to %s. Default: %s."
            .formatted(meaning, name, min, max, fallback);
    BROKER_DEFAULTS.put(
        name,
        new ConfigKey<>("group." + name, ConfigKey.integer(min, max), config -> fallback, doc));
  }

  /**
   * Returns the configs of a group. The settings of its first queue replace the broker's defaults.
   */
  public Configs of(String name) {
    if (GroupNames.validateFreeForm(name) instanceof Failure problem) {
      throw new InvalidRequestException(problem.message());
    }
    Map<String, String> inherited = new HashMap<>();
    BROKER_DEFAULTS.forEach(
        (config, setting) -> {
          if (broker.config().isSet(setting)) {
            inherited.put(config, broker.config().get(setting).toString());
          }
        });
    MetadataState state = broker.metadata().state();
    QueueInfo queue = Queues.of(state).ofGroup(name).findFirst().orElse(null);
    Map<String, String> own = new HashMap<>(DynamicConfigs.of(state).valuesOf(true, name));
    if (queue != null) {
      own.replace(DELIVERY_LIMIT, String.valueOf(queue.getSettings().getMaxAttempts()));
    }
    return new Configs(
        DEFINITIONS,
        List.of(
            new Configs.Layer(ConfigSource.GROUP_CONFIG, own),
            new Configs.Layer(
                ConfigSource.GROUP_CONFIG,
                queue == null ? Map.of() : configsOf(queue.getSettings())),
            new Configs.Layer(ConfigSource.STATIC_BROKER_CONFIG, inherited),
            DEFAULTS));
  }

  private static Map<String, String> configsOf(QueueSettings queue) {
    return Map.of(
        LOCK_DURATION, String.valueOf(queue.getLeaseMillis()),
        DELIVERY_LIMIT, String.valueOf(queue.getMaxAttempts()));
  }

  /**
   * Passes changes of the lease and the delivery limit on to all queues of a group. A deleted
   * config gives them the broker's default. Returns the first error, after which the request can be
   * repeated.
   */
  public CompletableFuture<ResponseContext> alterQueues(String group, Map<String, String> configs) {
    var changes = QueueChanges.newBuilder();
    if (configs.containsKey(LOCK_DURATION)) {
      changes.setLeaseMillis(valueOrDefault(configs, LOCK_DURATION));
    }
    if (configs.containsKey(DELIVERY_LIMIT)) {
      changes.setMaxAttempts(valueOrDefault(configs, DELIVERY_LIMIT));
    }
    CompletableFuture<ResponseContext> result = Changes.NOTHING_TO_DO;
    if (changes.hasLeaseMillis() || changes.hasMaxAttempts()) {
      for (QueueInfo queue : Queues.of(broker.metadata().state()).ofGroup(group).toList()) {
        var request =
            QueueAlterRequest.newBuilder().setQueue(queue.getName()).setChanges(changes).build();
        result = Changes.andThen(result, () -> alter(request));
      }
    }
    return result;
  }

  private CompletableFuture<ResponseContext> alter(QueueAlterRequest request) {
    return broker
        .extension(QueueExtension.class)
        .apis()
        .alter(request)
        .thenCompose(response -> Changes.whenApplied(broker, response.getContext(), 0));
  }

  private int valueOrDefault(Map<String, String> configs, String name) {
    String value = configs.get(name);
    return value == null
        ? broker.config().get(requireNonNull(BROKER_DEFAULTS.get(name)))
        : Integer.parseInt(value);
  }

  /** Returns the values in effect. Kafka redelivers a released record without a backoff. */
  public GroupSettings settingsOf(String name) {
    Configs configs = of(name);
    return new GroupSettings(
        timeouts(configs, CONSUMER_SESSION, CONSUMER_HEARTBEAT),
        timeouts(configs, SHARE_SESSION, SHARE_HEARTBEAT),
        QueueSettings.newBuilder()
            .setLeaseMillis(Integer.parseInt(configs.get(LOCK_DURATION)))
            .setMaxAttempts(Integer.parseInt(configs.get(DELIVERY_LIMIT)))
            .setStartAtLatest(requireNonNull(configs.get(OFFSET_RESET)).equalsIgnoreCase("latest"))
            .setInitialBackoffMillis(0)
            .setMaxBackoffMillis(0)
            .build(),
        configs.own().containsKey(LOCK_DURATION),
        Boolean.parseBoolean(configs.get(RENEWAL)));
  }

  /** Shortens the interval if necessary, so that a session survives one lost heartbeat. */
  private static GroupSettings.Timeouts timeouts(Configs configs, String session, String interval) {
    int sessionMillis = Integer.parseInt(configs.get(session));
    return new GroupSettings.Timeouts(
        sessionMillis,
        Math.min(Integer.parseInt(configs.get(interval)), sessionMillis / HEARTBEATS_PER_SESSION));
  }
}
