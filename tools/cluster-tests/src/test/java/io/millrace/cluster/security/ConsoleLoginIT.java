package io.millrace.cluster.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.embedded.ClusterFixture;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Changes the password of a user who has the console open. */
@Tag("faults")
class ConsoleLoginIT {
  private static final int MAX_FAILURES = 4;
  private static final List<String> POLLED = List.of("cluster", "groups", "queues", "actions");

  private ClusterFixture secure;
  private HttpClient http;

  @Test
  void openTabsDoNotLockOutTheNewPasswordButWrongOnesDo(@TempDir Path directory) throws Exception {
    var builder = ClusterFixture.builder().brokers(1).http().secure(directory);
    try (var cluster = builder.setting("auth.max.failed.logins", MAX_FAILURES).start()) {
      secure = cluster;
      http = HttpClient.newBuilder().sslContext(secure.sslContext()).build();
      secure.addUser("ann");
      String old = ClusterFixture.passwordOf("ann");
      poll(old, 200);

      secure.client().admin().security().setPassword("ann", "the new password").join();
      for (int tab = 0; tab < 3; tab++) {
        poll(old, 401);
      }
      poll("the new password", 200);

      // A login with the right password does not reset the count, which ends after a minute.
      await()
          .untilAsserted(
              () -> {
                for (int i = 0; i < MAX_FAILURES; i++) {
                  get("cluster", "the new password");
                  assertThat(get("cluster", "typo " + i).statusCode()).isEqualTo(401);
                }
                assertThat(get("cluster", "the new password").body()).contains("too many logins");
              });
    }
  }

  private void poll(String password, int status) {
    for (String endpoint : POLLED) {
      var response = get(endpoint, password);
      assertThat(response.statusCode()).as(response.body()).isEqualTo(status);
    }
  }

  /** Retries after 503, because the console's timeouts are short for a busy machine. */
  private HttpResponse<String> get(String endpoint, String password) {
    String login = Base64.getEncoder().encodeToString(("ann:" + password).getBytes(UTF_8));
    var request =
        HttpRequest.newBuilder(URI.create(secure.httpUrl(1) + "/api/" + endpoint))
            .header("Authorization", "Basic " + login)
            .build();
    return await()
        .pollDelay(Duration.ZERO)
        .until(
            () -> http.send(request, HttpResponse.BodyHandlers.ofString()),
            response -> response.statusCode() != 503);
  }
}
