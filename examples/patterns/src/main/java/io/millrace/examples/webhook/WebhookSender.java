package io.millrace.examples.webhook;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.hc.client5.http.classic.methods.HttpPost;
import org.apache.hc.client5.http.config.ConnectionConfig;
import org.apache.hc.client5.http.impl.classic.CloseableHttpClient;
import org.apache.hc.client5.http.impl.classic.HttpClients;
import org.apache.hc.client5.http.impl.io.ManagedHttpClientConnectionFactory;
import org.apache.hc.client5.http.impl.io.PoolingHttpClientConnectionManagerBuilder;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.ContentType;
import org.apache.hc.core5.http.HttpHost;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.io.entity.StringEntity;
import org.apache.hc.core5.io.CloseMode;
import org.apache.hc.core5.util.Timeout;

/** Posts signed events to servers that may be slow or hostile. Thread-safe. */
final class WebhookSender implements AutoCloseable {

  static final int MAX_CONNECTIONS = 1_000;
  static final int MAX_RESPONSE_BYTES = 1_024;

  enum Status {
    DELIVERED,
    /** A retry may succeed. */
    FAILED,
    /** The address is blocked, or the endpoint no longer exists. */
    UNDELIVERABLE
  }

  /** The detail is an error, or the HTTP status followed by the start of the body. */
  record Result(Status status, String detail) {}

  private final CloseableHttpClient http;
  private final Duration timeout;

  /** The timeout covers a whole request, but cannot interrupt the system's DNS lookup. */
  WebhookSender(PublicAddressResolver resolver, Duration timeout) {
    this.timeout = timeout;
    var headerLimits = Http1Config.custom().setMaxHeaderCount(100).setMaxLineLength(8_192).build();
    var connections =
        PoolingHttpClientConnectionManagerBuilder.create()
            .setDnsResolver(resolver)
            .setConnectionFactory(
                ManagedHttpClientConnectionFactory.builder().http1Config(headerLimits).build())
            .setDefaultConnectionConfig(
                ConnectionConfig.custom().setConnectTimeout(Timeout.of(timeout)).build())
            .setMaxConnTotal(MAX_CONNECTIONS)
            .setMaxConnPerRoute(MAX_CONNECTIONS) // Endpoints may share a host.
            .build();
    // The minimal client has no redirects, proxies, retries, cookies or decompression.
    http = HttpClients.createMinimal(connections);
  }

  /** Makes one attempt, and blocks until it has ended. */
  Result send(Endpoint endpoint, Event event) {
    HttpPost request = signedRequest(endpoint, event);
    // A socket timeout would never end a response that arrives one byte at a time.
    var deadline =
        new CompletableFuture<Boolean>().orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS);
    deadline.exceptionally(expired -> request.cancel());
    try {
      return read(http.executeOpen(HttpHost.create(endpoint.url()), request, null));
    } catch (PublicAddressResolver.BlockedAddressException e) {
      return new Result(Status.UNDELIVERABLE, e.getMessage());
    } catch (IOException | RuntimeException e) { // Cancellation and odd URLs cause unchecked ones.
      String timedOut = "timed out after " + timeout.toMillis() + " ms";
      return new Result(Status.FAILED, request.isCancelled() ? timedOut : e.toString());
    } finally {
      deadline.complete(false);
      // Drops the connection unless the body was read to its end. Closing would read the rest.
      request.cancel();
    }
  }

  private static HttpPost signedRequest(Endpoint endpoint, Event event) {
    long now = Instant.now().getEpochSecond();
    List<String> signatures = endpoint.keys().stream().map(key -> key.sign(event, now)).toList();
    HttpPost request = new HttpPost(endpoint.url());
    request.setHeader("webhook-id", event.id());
    request.setHeader("webhook-timestamp", now);
    request.setHeader("webhook-signature", String.join(" ", signatures));
    request.setEntity(new StringEntity(event.payload(), ContentType.APPLICATION_JSON));
    return request;
  }

  private static Result read(ClassicHttpResponse response) throws IOException {
    int code = response.getCode();
    String detail = "HTTP " + code;
    if (response.getEntity() != null) {
      byte[] body = response.getEntity().getContent().readNBytes(MAX_RESPONSE_BYTES);
      detail = (detail + " " + new String(body, UTF_8)).strip();
    }
    Status failure = code == 410 ? Status.UNDELIVERABLE : Status.FAILED;
    return new Result(code / 100 == 2 ? Status.DELIVERED : failure, detail);
  }

  /** Fails the requests in flight. */
  @Override
  public void close() {
    http.close(CloseMode.IMMEDIATE);
  }
}
