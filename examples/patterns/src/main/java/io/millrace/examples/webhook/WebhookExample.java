package io.millrace.examples.webhook;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueHandler;
import io.millrace.client.serialization.Serdes;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import io.millrace.examples.webhook.WebhookSender.Result;
import io.millrace.examples.webhook.WebhookSender.Status;
import io.millrace.examples.webhook.WebhookStore.Attempt;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;

/** One customer's server hangs and has a backlog. How long do another customer's events wait? */
@Command(
    name = "webhooks",
    description = "Signed webhooks: one hanging endpoint must not delay the others.")
public final class WebhookExample implements Example {

  static final int BACKLOG = 24;
  static final int EVENTS = 10;
  static final int WORKERS = 8;
  private static final Duration TIMEOUT = Duration.ofSeconds(2);
  private static final Duration COOLDOWN = Duration.ofSeconds(1);

  /** The state at the moment when the healthy customer has received all its events. */
  record Row(String variant, int verifiedEvents, int hangingRequests, long waitMillis) {}

  private final String oldSecret = SigningKey.newSecret();
  private final String newSecret = SigningKey.newSecret();

  @Override
  public List<Row> run(Sandbox sandbox) throws Exception {
    Row naive = sharedWorkers(sandbox);
    try (Scenario scenario = new Scenario(sandbox);
        WebhookDispatcher dispatcher = scenario.newDispatcher()) {
      dispatcher.start();
      Row right = scenario.measure("one lease per endpoint");
      scenario.showRedelivery();
      return List.of(naive, right);
    }
  }

  /** The naive way: workers take events in arrival order, so they all end up at the same server. */
  private Row sharedWorkers(Sandbox sandbox) throws Exception {
    MillraceClient client = sandbox.client();
    try (Scenario scenario = new Scenario(sandbox)) {
      String queue = sandbox.uniqueName("workers");
      client
          .admin()
          .queues()
          .create(QueueSpec.builder(queue, scenario.topic).maxAttempts(2).build())
          .join();
      QueueHandler<String, Event> handler =
          job -> {
            Result result = scenario.sender.send(scenario.endpoints.get(job.key()), job.value());
            if (result.status() != Status.DELIVERED) {
              job.retry();
            }
          };
      var config = QueueConsumerConfig.builder(queue).workers(WORKERS).build();
      try (var workers =
          client.subscribeQueue(config, Serdes.string(), WebhookStore.EVENT, handler)) {
        return scenario.measure(WORKERS + " shared workers");
      }
    }
  }

  /** The topics and customers of one run. Only the healthy customer has switched to the new key. */
  private final class Scenario implements AutoCloseable {
    final Sandbox sandbox;
    final String topic;
    final WebhookStore store;
    final WebhookSender sender =
        new WebhookSender(new PublicAddressResolver("127.0.0.1/32"), TIMEOUT);
    final CustomerServer healthy = new CustomerServer(newSecret, 204);
    final CustomerServer hanging = new CustomerServer(oldSecret, CustomerServer.HANG);
    final CustomerServer broken = new CustomerServer(oldSecret, 503);
    final Map<String, Endpoint> endpoints =
        Map.of(
            "healthy", endpoint(healthy.url()),
            "hanging", endpoint(hanging.url()),
            "broken", endpoint(broken.url()),
            "internal", endpoint(URI.create("http://[::1]/admin")));

    Scenario(Sandbox sandbox) throws Exception {
      this.sandbox = sandbox;
      topic = sandbox.createTopic("events", 1);
      store = new WebhookStore(sandbox.client(), topic, sandbox.createTopic("deliveries", 1));
    }

    Endpoint endpoint(URI url) {
      return new Endpoint(url, List.of(new SigningKey(oldSecret), new SigningKey(newSecret)), 100);
    }

    WebhookDispatcher newDispatcher() {
      QueueSpec queue =
          WebhookDispatcher.queue(sandbox.uniqueName("dispatcher"), topic)
              .maxAttempts(3)
              .backoff(Duration.ofMillis(200), Duration.ofSeconds(1))
              .build();
      sandbox.client().admin().queues().create(queue).join();
      var dispatcher = new WebhookDispatcher(sandbox.client(), queue, store, sender);
      endpoints.forEach((id, endpoint) -> dispatcher.register(id, endpoint, COOLDOWN));
      return dispatcher;
    }

    Row measure(String variant) throws Exception {
      sandbox.say(
          "%s: %d events for a hanging server, then %d for a healthy one",
          variant, BACKLOG, EVENTS);
      publish("hanging", BACKLOG);
      long start = System.nanoTime();
      publish("healthy", EVENTS);
      sandbox.await("the healthy server", () -> Set.copyOf(healthy.accepted()).size() == EVENTS);
      long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start);
      return new Row(variant, healthy.accepted().size(), hanging.requests(), millis);
    }

    void showRedelivery() throws Exception {
      sandbox.say("The delivery log of a private URL, and of a server that is repaired too late:");
      publish("internal", 1);
      publish("broken", 1);
      awaitAttempts("internal", 1).forEach(this::print);
      Attempt last = awaitAttempts("broken", 3).get(2);
      broken.respondWith(204);
      store.publish(last.event()).join();
      awaitAttempts("broken", 4).forEach(this::print);
    }

    void publish(String endpointId, int count) {
      for (int i = 1; i <= count; i++) {
        String payload = "{\"type\":\"invoice.paid\",\"data\":{\"invoice\":" + i + "}}";
        store.publish(new Event(endpointId + "-" + i, endpointId, payload)).join();
      }
    }

    List<Attempt> awaitAttempts(String endpointId, int count) throws Exception {
      sandbox.await("the delivery log", () -> store.attempts(endpointId, count).size() == count);
      return store.attempts(endpointId, count);
    }

    void print(Attempt attempt) {
      Result result = attempt.result();
      sandbox.say(
          "  %tT.%<tL  %-10s  attempt %d  %-13s  %s",
          attempt.timestampMillis(),
          attempt.event().id(),
          attempt.number(),
          result.status(),
          result.detail());
    }

    @Override
    public void close() {
      sender.close();
      store.close();
      List.of(healthy, hanging, broken).forEach(CustomerServer::close);
    }
  }
}
