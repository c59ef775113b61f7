package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.config.HostPort;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A registered broker.
 *
 * @param incarnation id of its data directory, which changes when the disk is replaced
 * @param maxFeatureLevel highest feature level that its software supports
 * @param draining whether it is being decommissioned
 * @param demoted whether an operator has moved the leaders off it
 * @param rack its {@code broker.rack}, or empty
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
    boolean demoted,
    ClientAddresses addresses,
    String rack,
    int maxPartitions) {

  /** The broker was registered before it had a limit, and has not started since. */
  public static final int UNKNOWN_LIMIT = 0;

  public BrokerEntry draining(boolean drains) {
    return with(drains, demoted);
  }

  public BrokerEntry demoted(boolean isDemoted) {
    return with(draining, isDemoted);
  }

  private BrokerEntry with(boolean drains, boolean isDemoted) {
    return new BrokerEntry(
        id,
        incarnation,
        host,
        port,
        version,
        maxFeatureLevel,
        drains,
        isDemoted,
        addresses,
        rack,
        maxPartitions);
  }

  /** Returns the address for Kafka clients, or null without a Kafka listener. */
  public @Nullable HostPort kafkaAddress() {
    return addresses.kafka();
  }
}
