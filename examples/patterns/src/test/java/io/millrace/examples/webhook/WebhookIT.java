package io.millrace.examples.webhook;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.examples.harness.Sandbox;
import io.millrace.examples.webhook.WebhookStore.Attempt;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

class WebhookIT {

  private static final String SECRET = SigningKey.newSecret();
  private static final Duration COOLDOWN = Duration.ofMillis(500);
  @AutoClose private static final Sandbox SANDBOX = Sandbox.embedded();

  private final QueueAdmin queues = SANDBOX.client().admin().queues();
  private final String topic = SANDBOX.createTopic("events", 1);
  private QueueSpec queue;

  @AutoClose
  private final WebhookStore store =
      new WebhookStore(SANDBOX.client(), topic, SANDBOX.createTopic("log", 1));

  /** It never times out, so no test can pass by outwaiting a hanging server. */
  @AutoClose
  private final WebhookSender sender =
      new WebhookSender(new PublicAddressResolver("127.0.0.1/32"), Duration.ofHours(1));

  @Test
  void onlySharedWorkersWaitForTheBacklogOfAHangingEndpoint() throws Exception {
    List<WebhookExample.Row> rows = new WebhookExample().run(SANDBOX);

    int timedOut = WebhookExample.BACKLOG - WebhookExample.WORKERS;
    assertThat(rows.get(0).hangingRequests()).isGreaterThanOrEqualTo(timedOut);
    assertThat(rows.get(1).hangingRequests()).isLessThan(timedOut);
  }

  @Test
  void hangingEndpointHoldsOneRequestWhileOthersAreServed() throws Exception {
    try (var hanging = new CustomerServer(SECRET, CustomerServer.HANG);
        var healthy = new CustomerServer(SECRET, 204);
        var dispatcher = start(1, 1_000, Map.of("hanging", hanging, "healthy", healthy))) {
      publish("hanging", 20_000);
      SANDBOX.await("the first request", () -> hanging.requests() > 0);
      List<String> ids = publish("healthy", 20);

      SANDBOX.await("the acks", () -> counts().acked() == 20);
      assertThat(healthy.accepted()).isEqualTo(ids);
      assertThat(hanging.requests()).isOne();
    }
  }

  @Test
  void waitingForTheRateLimitUsesNoAttempt() throws Exception {
    long startMillis = System.currentTimeMillis();
    try (var server = new CustomerServer(SECRET, 204);
        var dispatcher = start(1, 2, Map.of("a", server))) {
      List<String> ids = publish("a", 6);

      SANDBOX.await("an empty queue", () -> counts().unfinished() == 0);
      assertThat(server.accepted()).isEqualTo(ids);
      // A lower bound, which a slow machine cannot violate.
      assertThat(store.attempts("a", 1).get(0).timestampMillis() - startMillis)
          .as("a burst of two requests, then four at two per second")
          .isGreaterThanOrEqualTo(2_000);
    }
  }

  @Test
  void eventGetsAllAttemptsDespiteAnOpenBreakerAndCanBeRedelivered() throws Exception {
    try (var server = new CustomerServer(SECRET, 503);
        var dispatcher = start(5, 1_000, Map.of("a", server))) {
      List<String> ids = publish("a", 1);
      SANDBOX.await("the dead letter", () -> counts().deadLettered() == 1);
      assertThat(server.requests()).isEqualTo(5);

      server.respondWith(204);
      store.publish(store.attempts("a", 1).get(0).event()).join();
      SANDBOX.await("the ack", () -> counts().acked() == 1);
      assertThat(server.accepted()).isEqualTo(ids);
      List<Attempt> log = store.attempts("a", 10);
      assertThat(log).extracting(Attempt::number).containsExactly(1, 2, 3, 4, 5, 1);
      assertThat(log.get(5).timestampMillis() - log.get(1).timestampMillis())
          .as("a cooldown after the third, fourth and fifth failure")
          .isGreaterThanOrEqualTo(3 * COOLDOWN.toMillis());
    }
  }

  @Test
  void undeliverableEventsAreDeadLetteredAtOnce() throws Exception {
    try (var server = new CustomerServer(SECRET, 410);
        var dispatcher = start(5, 1_000, Map.of("gone", server))) {
      publish("gone", 1);
      publish("unknown", 1);

      SANDBOX.await("the dead letters", () -> counts().deadLettered() == 2);
      assertThat(store.attempts("gone", 10)).hasSize(1);
      assertThat(store.attempts("unknown", 10)).hasSize(1);
    }
  }

  private WebhookDispatcher start(int attempts, int rate, Map<String, CustomerServer> servers) {
    queue =
        WebhookDispatcher.queue(SANDBOX.uniqueName("queue"), topic)
            .lease(Duration.ofHours(1))
            .maxAttempts(attempts)
            .backoff(Duration.ofMillis(10), Duration.ofMillis(10))
            .build();
    queues.create(queue).join();
    var dispatcher = new WebhookDispatcher(SANDBOX.client(), queue, store, sender);
    List<SigningKey> keys = List.of(new SigningKey(SECRET));
    servers.forEach(
        (id, server) -> dispatcher.register(id, new Endpoint(server.url(), keys, rate), COOLDOWN));
    dispatcher.start();
    return dispatcher;
  }

  private List<String> publish(String endpointId, int count) {
    List<String> ids = IntStream.range(0, count).mapToObj(i -> "msg_" + i).toList();
    var sends = ids.stream().map(id -> store.publish(new Event(id, endpointId, "{}"))).toList();
    sends.forEach(CompletableFuture::join);
    return ids;
  }

  private QueueAdmin.Counts counts() {
    return queues.describe(queue.name()).join().counts();
  }
}
