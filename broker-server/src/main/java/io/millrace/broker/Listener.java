package io.millrace.broker;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Optional;

/**
 * An optional port of the broker, such as HTTP or the Kafka protocol. Implementations are in their
 * own modules and are found by {@link java.util.ServiceLoader}, so the core does not import them.
 *
 * <p>Each broker has its own instance, and starts it only if its {@link #setting} is set. The
 * constructor must therefore acquire no resources.
 */
public interface Listener extends AutoCloseable {

  /** Returns the setting that holds the address to bind. */
  ConfigKey<HostPort> setting();

  /**
   * Creates the broker's meter registry, if this listener exports metrics. It is called before the
   * layers exist, so that no measurement is lost.
   */
  default Optional<MeterRegistry> newMeterRegistry() {
    return Optional.empty();
  }

  /**
   * Starts serving. The broker's layers are running, but it may not have a quorum yet.
   *
   * @return the bound address
   * @throws IOException if the address cannot be bound
   */
  InetSocketAddress start(BrokerServices broker) throws IOException;

  /** Closes all connections and stops the listener's threads. Also called if it never started. */
  @Override
  void close();
}
