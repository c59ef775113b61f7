package io.millrace.broker.cluster.metadata;

import io.millrace.broker.config.HostPort;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A registered broker.
 *
 * @param incarnation id of its data directory, which changes when the disk is replaced
 * @param maxFeatureLevel highest feature level that its software supports
 * @param draining whether it is being decommissioned
 * @param kafkaAddress the address for Kafka clients, or null without a Kafka listener
 * @param maxPartitions the number of replicas that it can host, or {@link #UNKNOWN_LIMIT}
 */
public record BrokerEntry(
    int id,
    UUID incarnation,
    String host,
    int port,
    String version,
    int maxFeatureLevel,
    boolean draining,
    @Nullable HostPort kafkaAddress,
    int maxPartitions) {

  /** The broker was registered before it had a limit, and has not started since. */
  public static final int UNKNOWN_LIMIT = 0;

  BrokerEntry draining(boolean drains) {
    return new BrokerEntry(
        id, incarnation, host, port, version, maxFeatureLevel, drains, kafkaAddress, maxPartitions);
  }

  /** Parses a stored address, which is empty if there is none. */
  static @Nullable HostPort parseAddress(String text) {
    return text.isEmpty() ? null : HostPort.parse(text);
  }
}
