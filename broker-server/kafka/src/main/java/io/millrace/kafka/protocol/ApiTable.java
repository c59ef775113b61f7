package io.millrace.kafka.protocol;

import java.util.EnumMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.ApiVersionsResponseData.ApiVersion;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/**
 * The supported Kafka APIs, with their versions and handlers. The ApiVersions response is derived
 * from it. Filled before the listener starts and read-only after.
 */
public final class ApiTable {

  /**
   * Handles one API. It runs on the connection's event loop and must not block. As in Kafka, the
   * connection's next request waits for the response. Only Produce, OffsetCommit and Heartbeat are
   * pipelined.
   *
   * <p>The user has logged in, but the handler must authorize each resource with {@link
   * KafkaRequest#caller} before it reveals or changes anything.
   *
   * @param <T> the generated class of the request body
   */
  @FunctionalInterface
  public interface Handler<T extends ApiMessage> {

    /**
     * Returns the response, which may complete on any thread. An {@link ApiException}, thrown or in
     * the future, becomes Kafka's error response for the whole request.
     */
    CompletableFuture<? extends ApiMessage> handle(KafkaRequest<T> request);
  }

  private record Api(ApiVersion versions, Handler<?> handler) {}

  private final Map<ApiKeys, Api> apis = new EnumMap<>(ApiKeys.class);

  /** Adds an API for an inclusive range of versions. {@code T} must be the key's request class. */
  public <T extends ApiMessage> void add(
      ApiKeys key, int minVersion, int maxVersion, Handler<T> handler) {
    ApiVersion versions =
        new ApiVersion()
            .setApiKey(key.id)
            .setMinVersion((short) minVersion)
            .setMaxVersion((short) maxVersion);
    if (apis.putIfAbsent(key, new Api(versions, handler)) != null) {
      throw new IllegalArgumentException(key + " already has a handler");
    }
  }

  /**
   * Adds an API that always fails, as it does in a Kafka broker without that feature. It is listed
   * all the same, because clients such as franz-go guess the broker's version from the first API
   * that is missing.
   */
  public void addRejected(
      ApiKeys key, int minVersion, int maxVersion, Errors error, String reason) {
    add(
        key,
        minVersion,
        maxVersion,
        request -> {
          throw error.exception(reason);
        });
  }

  /** Returns the handler, or null if the API or its version is not supported. */
  @SuppressWarnings("unchecked") // The key determines the class of the decoded request.
  @Nullable Handler<ApiMessage> find(ApiKeys key, short version) {
    Api api = apis.get(key);
    return api == null || version < api.versions.minVersion() || version > api.versions.maxVersion()
        ? null
        : (Handler<ApiMessage>) api.handler;
  }

  ApiVersionsResponseData describe() {
    ApiVersionsResponseData response = new ApiVersionsResponseData();
    apis.values().forEach(api -> response.apiKeys().add(api.versions.duplicate()));
    return response;
  }
}
