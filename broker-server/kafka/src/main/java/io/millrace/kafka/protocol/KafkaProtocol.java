package io.millrace.kafka.protocol;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.millrace.broker.api.Connection;
import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.Meters;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.net.OrderedProtocol;
import io.millrace.broker.net.OrderedProtocol.Exchange;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.IntSupplier;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.ApiVersionsResponseData.FinalizedFeatureKey;
import org.apache.kafka.common.message.ApiVersionsResponseData.SupportedFeatureKey;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.requests.RequestHeader;
import org.slf4j.LoggerFactory;

/**
 * Decodes each Kafka request, calls its handler and encodes the response.
 *
 * <p>Kafka has no generic error response. A request that can be decoded but is not supported gets
 * UNSUPPORTED_VERSION in its own response format. Any other request closes the connection, as it
 * does in Kafka. Thread-safe.
 */
public final class KafkaProtocol implements OrderedProtocol {

  /** Each connection may exceed the budget with one request up to this size. */
  private static final int SMALL_REQUEST_BYTES = 64 * 1024;

  /**
   * Writes wait for an fsync, and their handlers keep them in order. Heartbeats share a connection
   * with offset commits, and would otherwise stall their pipeline.
   */
  private static final Set<ApiKeys> PIPELINED =
      Set.of(ApiKeys.PRODUCE, ApiKeys.OFFSET_COMMIT, ApiKeys.HEARTBEAT);

  /** Later releases imply requests that are not served here, such as those for Streams groups. */
  private static final short KAFKA_3_9_METADATA_VERSION = 21;

  /** A Produce waits this long for memory, in all as long as a client's default request timeout. */
  private static final int MEMORY_RETRY_MILLIS = 100;

  private static final int MEMORY_RETRIES = 300;

  private final ApiTable apis;
  private final KafkaLogin login;
  private final SharedBudget budget;
  private final IntSupplier clusterSize;
  private final MeterRegistry meters;
  private final Map<ApiKeys, Timer> timers = new ConcurrentHashMap<>();
  private final DeduplicatingErrorLog errors =
      new DeduplicatingErrorLog(LoggerFactory.getLogger(KafkaProtocol.class));

  /**
   * Creates the protocol and adds ApiVersions and the SASL APIs to the table.
   *
   * @param budget limits the memory of decoded requests until their responses are sent
   * @param clusterSize counts the partitions and groups, all of which one request may list
   */
  public KafkaProtocol(
      ApiTable apis,
      KafkaLogin login,
      SharedBudget budget,
      IntSupplier clusterSize,
      MeterRegistry meters) {
    this.apis = apis;
    this.login = login;
    this.budget = budget;
    this.clusterSize = clusterSize;
    this.meters = meters;
    apis.add(ApiKeys.API_VERSIONS, 0, 4, this::apiVersions);
    login.register(apis);
  }

  /** From version 3, the request names the client's software (KIP-511). */
  private CompletableFuture<ApiVersionsResponseData> apiVersions(
      KafkaRequest<ApiVersionsRequestData> request) {
    String software =
        request.data().clientSoftwareName() + " " + request.data().clientSoftwareVersion();
    request.connection().activity().setSoftware(software.strip());
    return completedFuture(withFeatures(apis.describe()));
  }

  @Override
  public Exchange handle(Connection connection, ByteBuffer bytes) {
    return handle(connection, bytes, MEMORY_RETRIES);
  }

  private Exchange handle(Connection connection, ByteBuffer frame, int retries) {
    ByteBuffer bytes = frame.duplicate();
    if (login.expectsBareToken(connection)) {
      return exchangeBareToken(connection, bytes);
    }
    ApiKeys key = null;
    Caller caller = null;
    String unsupported = null;
    BoundedReader in;
    RequestHeader header;
    AbstractRequest request;
    try {
      key = ApiKeys.forId(bytes.getShort(bytes.position()));
      caller = login.identify(connection, key); // Before spending any work on decoding.
      short version = bytes.getShort(bytes.position() + Short.BYTES);
      boolean supported = apis.find(key, version) != null;
      unsupported = supported ? null : describeUnsupported(key, version);
      in = new BoundedReader(bytes, key, version, supported, clusterSize, budget.maxShare());
      short headerVersion = key.requestHeaderVersion(version);
      header = new RequestHeader(new RequestHeaderData(in, headerVersion), headerVersion);
      if (key == ApiKeys.API_VERSIONS && !supported) {
        return offerOlderVersions(header);
      }
      request = in.readBody();
    } catch (RuntimeException e) {
      if (unsupported != null) { // The decoder's error would only describe a symptom.
        return close(connection, "Unsupported Kafka request", unsupported);
      }
      return caller == null && e instanceof CloseConnectionException
          ? close(connection, "Unauthenticated Kafka request", String.valueOf(e.getMessage()))
          : close(connection, "Invalid Kafka request", (key == null ? "" : key.name + ": ") + e);
    }
    Account account = connection.account();
    long heapBytes = in.heapBytes();
    if (budget.tryAcquire(account, heapBytes)) {
      return serve(
          connection,
          caller,
          header,
          request,
          () -> budget.release(account, heapBytes),
          PIPELINED.contains(key));
    }
    if (heapBytes <= SMALL_REQUEST_BYTES) {
      return serve(connection, caller, header, request, () -> {}, false);
    }
    if (key == ApiKeys.PRODUCE && retries > 0) {
      return handleLater(connection, frame, retries - 1);
    }
    return close(
        connection,
        "No memory for a Kafka request",
        "it needs %d bytes: %s. Raise network.request.bytes"
            .formatted(heapBytes, budget.describeUse(account)));
  }

  /** Keeps a Produce as bytes, because closing would lose the records of a client with acks=0. */
  private Exchange handleLater(Connection connection, ByteBuffer frame, int retries) {
    CompletableFuture<Exchange> later =
        CompletableFuture.supplyAsync(
            () -> handle(connection, frame, retries),
            task ->
                connection.eventLoop().schedule(task, MEMORY_RETRY_MILLIS, TimeUnit.MILLISECONDS));
    return new Exchange(
        later.thenCompose(Exchange::response), false, later.thenCompose(Exchange::admitted));
  }

  private Exchange serve(
      Connection connection,
      Caller caller,
      RequestHeader header,
      AbstractRequest request,
      Runnable release,
      boolean pipelined) {
    var admitted = new AtomicReference<CompletableFuture<?>>(completedFuture(null));
    String clientId = Objects.toString(header.clientId(), "");
    connection.activity().setClient("kafka", clientId);
    var decoded =
        new KafkaRequest<>(
            request.data(), header.apiVersion(), clientId, connection, caller, admitted::set);
    Timer.Sample started = Timer.start();
    CompletableFuture<Response> response =
        call(header, decoded)
            .exceptionally(failure -> errorResponse(request, requireNonNull(failure.getCause())))
            .thenApply(body -> encode(header, request, body, release))
            .whenComplete(
                (encoded, failure) -> {
                  started.stop(timerOf(header.apiKey()));
                  if (failure != null) {
                    release.run();
                    logClose(connection, header.apiKey(), requireNonNull(failure.getCause()));
                  }
                });
    return new Exchange(response, pipelined, requireNonNull(admitted.get()));
  }

  /** Bare SASL tokens have no error code, so a failed login closes the connection. */
  private Exchange exchangeBareToken(Connection connection, ByteBuffer token) {
    CompletableFuture<Response> response =
        login
            .step(connection, token)
            .thenApply(
                next ->
                    ByteBuffer.allocate(Integer.BYTES + next.length)
                        .putInt(next.length)
                        .put(next)
                        .flip())
            .thenApply(frame -> new Response(List.of(frame), List.of(), () -> {}))
            .whenComplete(
                (sent, failure) -> {
                  if (failure != null) {
                    logClose(
                        connection, ApiKeys.SASL_AUTHENTICATE, requireNonNull(failure.getCause()));
                  }
                });
    return new Exchange(response, false);
  }

  private Timer timerOf(ApiKeys api) {
    return timers.computeIfAbsent(api, key -> Meters.requestTimer(meters, "kafka", key.name()));
  }

  /**
   * Clients choose their requests by these features (KIP-584). User interfaces take the broker's
   * version from the first.
   */
  private static ApiVersionsResponseData withFeatures(ApiVersionsResponseData response) {
    addFeature(response, "metadata.version", KAFKA_3_9_METADATA_VERSION);
    addFeature(response, "transaction.version", (short) 2);
    addFeature(response, "group.version", (short) 1);
    addFeature(response, "share.version", (short) 1);
    return response.setFinalizedFeaturesEpoch(0);
  }

  private static void addFeature(ApiVersionsResponseData response, String name, short level) {
    response
        .supportedFeatures()
        .add(new SupportedFeatureKey().setName(name).setMinVersion(level).setMaxVersion(level));
    response
        .finalizedFeatures()
        .add(
            new FinalizedFeatureKey()
                .setName(name)
                .setMinVersionLevel(level)
                .setMaxVersionLevel(level));
  }

  /** A newer client expects this error in version 0, and then retries (KIP-511). */
  private Exchange offerOlderVersions(RequestHeader request) {
    var header = new RequestHeader(ApiKeys.API_VERSIONS, (short) 0, "", request.correlationId());
    var body = apis.describe().setErrorCode(Errors.UNSUPPORTED_VERSION.code());
    return new Exchange(completedFuture(ResponseEncoder.encode(header, body, () -> {})), false);
  }

  /** Runs the handler. The future wraps any failure in a {@code CompletionException}. */
  private CompletableFuture<ApiMessage> call(
      RequestHeader header, KafkaRequest<ApiMessage> request) {
    return completedFuture(request)
        .thenCompose(
            decoded -> handlerOf(header).handle(decoded).thenApply(ApiMessage.class::cast));
  }

  private ApiTable.Handler<ApiMessage> handlerOf(RequestHeader header) {
    ApiTable.Handler<ApiMessage> handler = apis.find(header.apiKey(), header.apiVersion());
    if (handler == null) {
      throw new UnsupportedVersionException(
          describeUnsupported(header.apiKey(), header.apiVersion()));
    }
    return handler;
  }

  private static String describeUnsupported(ApiKeys key, short version) {
    return "Millrace does not support %s version %d".formatted(key.name, version);
  }

  /** A handler whose response has long {@link HashTables} must build its error response itself. */
  private static ApiMessage errorResponse(AbstractRequest request, Throwable failure) {
    if (failure instanceof ApiException && !isOneWay(request)) {
      return request.getErrorResponse(ApiErrors.of(failure).exception()).data();
    }
    throw new CompletionException(failure);
  }

  private static boolean isOneWay(AbstractRequest request) {
    return request instanceof ProduceRequest produce && produce.acks() == 0;
  }

  private static Response encode(
      RequestHeader header, AbstractRequest request, ApiMessage body, Runnable releaseRequest) {
    Runnable releaseBody =
        body instanceof BudgetedResponse budgeted ? budgeted.release() : () -> {};
    Response response =
        isOneWay(request) ? Response.NONE : ResponseEncoder.encode(header, body, releaseBody);
    Runnable release =
        () -> {
          releaseBody.run();
          releaseRequest.run();
        };
    return new Response(response.buffers(), response.slices(), release);
  }

  private Exchange close(Connection connection, String problem, String details) {
    errors.recordEvent(problem, problem + " from " + connection.remote() + ": " + details);
    return new Exchange(
        CompletableFuture.failedFuture(new CloseConnectionException(problem)), false);
  }

  private void logClose(Connection connection, ApiKeys key, Throwable failure) {
    if (failure instanceof CloseConnectionException || failure instanceof ApiException) {
      errors.recordEvent(
          key.name,
          "Closing the connection from " + connection.remote() + ": " + failure.getMessage());
    } else {
      errors.record("Kafka " + key.name + " request", failure);
    }
  }
}
