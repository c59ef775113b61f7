package com.example.orders;

import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.embedded.EmbeddedMillrace;
import java.time.Duration;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.test.web.reactive.server.WebTestClient;

@EmbeddedMillrace
@SpringBootTest(webEnvironment = SpringBootTest.WebEnvironment.RANDOM_PORT)
@DirtiesContext // Closes the application before the cluster.
class OrdersTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);
  private static EmbeddedCluster cluster;

  @BeforeAll
  static void createTopic(EmbeddedCluster started) {
    cluster = started;
    try (MillraceClient client = MillraceClient.connect(cluster.bootstrapServers())) {
      client.admin().createTopic(TopicSpec.of("orders", 1, 3)).join();
    }
  }

  @DynamicPropertySource
  static void properties(DynamicPropertyRegistry registry) {
    registry.add("millrace.bootstrap-servers", () -> cluster.bootstrapServers());
  }

  @Test
  void shipsOrdersAcrossAFailover(@Autowired WebTestClient client) {
    WebTestClient web = client.mutate().responseTimeout(TIMEOUT).build();
    orderAndAwaitShipping(web, "bread");
    cluster.kill(cluster.leaderOf("orders", 0));
    orderAndAwaitShipping(web, "salt");
  }

  private static void orderAndAwaitShipping(WebTestClient web, String item) {
    web.post().uri("/orders/anna").bodyValue(item).exchange().expectStatus().isOk();
    await()
        .atMost(TIMEOUT)
        .untilAsserted(
            () ->
                web.get().uri("/orders/anna").exchange().expectBody(String.class).isEqualTo(item));
  }
}
