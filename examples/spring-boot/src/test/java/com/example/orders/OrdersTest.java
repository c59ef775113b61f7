package com.example.orders;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.producer.RecordMetadata;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.embedded.EmbeddedMillrace;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.web.server.LocalServerPort;
import org.springframework.test.web.reactive.server.WebTestClient;

@EmbeddedMillrace
@SpringBootTest(webEnvironment = SpringBootTest.WebEnvironment.RANDOM_PORT)
class OrdersTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);

  @Test
  void shipsOrdersAcrossAFailover(@LocalServerPort int port, EmbeddedCluster cluster) {
    WebTestClient web =
        WebTestClient.bindToServer()
            .baseUrl("http://127.0.0.1:" + port)
            .responseTimeout(TIMEOUT)
            .build();
    int partition = order(web, "bread").partition();
    awaitPage(web, "/orders/anna", "billed bread, shipped bread");
    cluster.kill(cluster.leaderOf("shop-orders", partition));
    order(web, "salt");
    awaitPage(web, "/orders/anna", "billed salt, shipped salt");

    awaitPage(web, "/actuator/health/millrace", "\"UP\"");
    awaitPage(web, "/actuator/metrics/millrace.client.handler.duration", "shop-orders");
  }

  private static RecordMetadata order(WebTestClient web, String item) {
    var response = web.post().uri("/orders/anna").bodyValue(item).exchange().expectStatus().isOk();
    return response.expectBody(RecordMetadata.class).returnResult().getResponseBody();
  }

  private static void awaitPage(WebTestClient web, String path, String text) {
    await().atMost(TIMEOUT).untilAsserted(() -> assertThat(get(web, path)).contains(text));
  }

  private static String get(WebTestClient web, String path) {
    return web.get().uri(path).exchange().expectBody(String.class).returnResult().getResponseBody();
  }
}
