package io.millrace.broker;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.config.ConfigKey;
import java.util.List;
import java.util.ServiceLoader;

/**
 * The modules of one broker. A broker does not run without a module that its settings or its data
 * need. Without millrace-auth it would serve everyone, and without millrace-queue its retention
 * would delete jobs that are not finished.
 */
record Extensions(List<Extension> all) {

  static final String QUEUE = "millrace-queue";
  private static final String AUTH = "millrace-auth";

  /**
   * Returns the enabled modules on the class path.
   *
   * @throws ConfigException if a setting needs another one
   */
  static Extensions load(BrokerConfig config) {
    var loaded =
        new Extensions(
            ServiceLoader.load(Extension.class, Extension.class.getClassLoader()).stream()
                .map(ServiceLoader.Provider::get)
                .filter(extension -> extension.isEnabled(config))
                .toList());
    if (config.get(BrokerConfig.AUTH_ENABLED)) {
      loaded.requireIfSet(config, BrokerConfig.AUTH_ENABLED, AUTH);
    }
    loaded.requireIfSet(config, BrokerConfig.HTTP_LISTEN, "millrace-http");
    loaded.requireIfSet(config, BrokerConfig.KAFKA_LISTEN, "millrace-kafka");
    loaded.requireIfSet(config, BrokerConfig.HTTP_LISTEN, AUTH);
    loaded.requireIfSet(config, BrokerConfig.KAFKA_LISTEN, AUTH);
    loaded.requireIfSet(config, BrokerConfig.QUEUE_MEMORY_BYTES, QUEUE);
    loaded.requireIfSet(config, BrokerConfig.QUEUE_INDEX_MEMORY_BYTES, QUEUE);
    return loaded;
  }

  private void requireIfSet(BrokerConfig config, ConfigKey<?> setting, String module) {
    if (config.isSet(setting) && !has(module)) {
      throw new ConfigException(describeMissing(setting.name() + " is set", module));
    }
  }

  /** Stops the broker if the metadata needs a missing module. It is read after the start. */
  void checkMetadata(MetadataState state, FatalErrorHandler handler) {
    if (!state.queues().isEmpty() && !has(QUEUE)) {
      handler.fatal(describeMissing("The cluster has queues", QUEUE));
    }
    if (!state.users().byName().isEmpty() && !has(AUTH)) {
      handler.fatal(describeMissing("The cluster has users", AUTH));
    }
  }

  static String describeMissing(String need, String module) {
    return "%s, but %s is not on the class path. Add it, or run the broker from the release"
        .formatted(need, module);
  }

  private boolean has(String module) {
    return all.stream().anyMatch(extension -> extension.name().equals(module));
  }

  MeterRegistry newMeterRegistry() {
    return all.stream()
        .flatMap(extension -> extension.newMeterRegistry().stream())
        .findFirst()
        .orElseGet(SimpleMeterRegistry::new);
  }
}
