package io.millrace.broker;

import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import java.io.IOException;
import java.net.InetSocketAddress;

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
   * Starts serving. The broker's layers are running, but it may not have a quorum yet.
   *
   * @return the bound address
   * @throws IOException if the address cannot be bound
   */
  InetSocketAddress start(BrokerServices broker) throws IOException;

  /** Closes all connections and stops the listener's threads. Also called after a failed start. */
  @Override
  void close();
}
