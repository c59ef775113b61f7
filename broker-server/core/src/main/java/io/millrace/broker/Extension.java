package io.millrace.broker;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * An optional module of the broker, such as queues or the Kafka listener. Modules are found by
 * {@link java.util.ServiceLoader}, so the core does not import them.
 *
 * <p>Each broker has its own instance, whose constructor must acquire no resources. If it is
 * enabled, the broker calls it in this order, from one thread at a time:
 *
 * <pre>
 * install   add request handlers, metadata and partition state
 *           the broker opens its port and its replicas
 * start     open ports and start tasks
 * stop      stop taking requests
 *           the broker closes its replicas
 * close     release what the replicas were using
 * </pre>
 *
 * <p>If the broker fails to start, it skips to {@link #stop} and {@link #close}.
 */
public interface Extension {

  /** Returns the module's artifact id, such as {@code millrace-queue}. */
  String name();

  /**
   * Returns the names of the modules that this one uses through {@link BrokerServices#extension}.
   */
  default List<String> requires() {
    return List.of();
  }

  /**
   * Returns the module's broker settings. A key that makes the module bind a port must end in
   * {@code listen}, so that the broker does not open it to other machines without logins.
   */
  default List<ConfigKey<?>> settings() {
    return List.of();
  }

  /**
   * Returns whether a broker with this configuration uses the module.
   *
   * @throws io.millrace.broker.config.ConfigException if the module's settings contradict each
   *     other
   */
  default boolean isEnabled(BrokerConfig config) {
    return true;
  }

  /**
   * Creates the broker's meter registry, if this module exports metrics. It is called before the
   * layers exist, so that no measurement is lost.
   */
  default Optional<MeterRegistry> newMeterRegistry() {
    return Optional.empty();
  }

  /** Returns the disk that the broker's layers use. It is called before they exist. */
  default Disk wrapDisk(Disk disk, Path dataDir) {
    return disk;
  }

  /** Returns how to restore the module's state from a backup, unless it needs no conversion. */
  default Optional<Restorer> restorer() {
    return Optional.empty();
  }

  /** Plugs the module into a broker that has no connections and no replicas yet. */
  default void install(BrokerServices broker) throws IOException {}

  /**
   * Starts serving. All modules are installed, but the broker may not have a quorum yet.
   *
   * @throws IOException if an address cannot be bound
   */
  default void start(BrokerServices broker) throws IOException {}

  /** Closes the module's connections, and stops the tasks that use the broker. */
  default void stop() {}

  /** Releases the remaining resources. */
  default void close() {}
}
