package io.millrace.cluster.monitoring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Base64;
import java.util.concurrent.CompletableFuture;

/** Calls the endpoints of one console as its page does. A user's {@code login} may be empty. */
record ConsoleRequests(HttpClient http, String url, String login) {

  static ConsoleRequests of(ClusterFixture cluster) {
    return new ConsoleRequests(HttpClient.newHttpClient(), cluster.httpUrl(1), "");
  }

  HttpResponse<String> get(String endpoint) {
    return send(endpoint, HttpRequest.newBuilder()).join();
  }

  /** Retries after the console's short timeout. */
  JsonNode query(String endpoint) throws IOException {
    return json(
        await()
            .pollDelay(Duration.ZERO)
            .until(() -> get(endpoint), response -> response.statusCode() != 503));
  }

  CompletableFuture<HttpResponse<String>> post(String action, String body) {
    return send(action, HttpRequest.newBuilder().POST(HttpRequest.BodyPublishers.ofString(body)));
  }

  static JsonNode json(HttpResponse<String> response) throws IOException {
    assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
    return new ObjectMapper().readTree(response.body());
  }

  private CompletableFuture<HttpResponse<String>> send(
      String endpoint, HttpRequest.Builder request) {
    request.uri(URI.create(url + "/api/" + endpoint)).header("Origin", url);
    request.version(HttpClient.Version.HTTP_1_1);
    if (!login.isEmpty()) {
      String encoded = Base64.getEncoder().encodeToString(login.getBytes(UTF_8));
      request.header("Authorization", "Basic " + encoded);
    }
    return http.sendAsync(request.build(), HttpResponse.BodyHandlers.ofString());
  }
}
