package io.millrace.client.internal.network;

import io.millrace.client.errors.ErrorListener;
import io.millrace.client.internal.util.Backoff;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The validated settings of a client. {@code ClientConfig.Builder} documents each of them. */
public record ClientSettings(
    List<BrokerAddress> bootstrap,
    String clusterId,
    String clusterInstance,
    String clientId,
    int requestTimeoutMillis,
    int connectTimeoutMillis,
    Backoff reconnectBackoff,
    int metadataMaxAgeMillis,
    int unknownTopicMillis,
    int maxFrameBytes,
    ErrorListener errorListener,
    @Nullable ClientTls tlsOrNull,
    @Nullable Credentials credentialsOrNull) {}
