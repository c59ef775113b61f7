package io.millrace.kafka.protocol;

import io.millrace.broker.api.Connection;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.ClientAddresses;
import io.millrace.broker.config.HostPort;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.kafka.common.protocol.ApiMessage;
import org.jspecify.annotations.Nullable;

/**
 * A decoded request. Record batches in the data are valid only until the handler returns, or until
 * the future that it has given to {@code admitWhen} completes.
 *
 * @param version the API version, which the response uses too
 * @param clientId the client's {@code client.id}, or empty
 * @param caller the user, whose permissions the handler must check
 * @param admitWhen takes a future, before the handler returns, for which the next request waits;
 *     see {@link io.millrace.broker.net.OrderedProtocol.Exchange#admitted}
 * @param <T> the generated class of the request body
 */
public record KafkaRequest<T extends ApiMessage>(
    T data,
    short version,
    String clientId,
    Connection connection,
    Caller caller,
    Consumer<CompletableFuture<?>> admitWhen) {

  /** Returns the address at which this client reaches a broker, or null if it has no Kafka port. */
  public @Nullable HostPort addressOf(BrokerEntry broker) {
    HostPort address = broker.kafkaAddress();
    return address != null && connection.isForwarded()
        ? ClientAddresses.orLoopback(broker.addresses().kafkaForwarded(), address.port())
        : address;
  }
}
