package io.millrace.kafka.protocol;

import io.millrace.broker.api.Connection;
import org.apache.kafka.common.protocol.ApiMessage;

/**
 * A decoded request. Record batches in the data are valid only until the handler returns.
 *
 * @param version the API version, which the response uses too
 * @param clientId the client's {@code client.id}, or empty
 * @param <T> the generated class of the request body
 */
public record KafkaRequest<T extends ApiMessage>(
    T data, short version, String clientId, Connection connection) {}
