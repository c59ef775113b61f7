package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.config.HostPort;
import org.jspecify.annotations.Nullable;

/**
 * The optional addresses of a broker, for clients that do not use its main one.
 *
 * @param kafka for Kafka clients, or null without a Kafka listener
 * @param forwarded for native clients behind a port forward, or null for the default
 * @param kafkaForwarded the same for Kafka clients
 */
public record ClientAddresses(
    @Nullable HostPort kafka, @Nullable HostPort forwarded, @Nullable HostPort kafkaForwarded) {
  public static final ClientAddresses NONE = new ClientAddresses(null, null, null);

  /** Parses stored addresses, each of which is empty if there is none. */
  public static ClientAddresses parse(String kafka, String forwarded, String kafkaForwarded) {
    return new ClientAddresses(parse(kafka), parse(forwarded), parse(kafkaForwarded));
  }

  private static @Nullable HostPort parse(String text) {
    return text.isEmpty() ? null : HostPort.parse(text);
  }

  /** Returns a forwarded address. By default, the client's own host forwards the same port. */
  public static HostPort orLoopback(@Nullable HostPort forwarded, int port) {
    return forwarded == null ? new HostPort("127.0.0.1", port) : forwarded;
  }
}
