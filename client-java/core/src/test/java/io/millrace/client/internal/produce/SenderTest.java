package io.millrace.client.internal.produce;

import static io.millrace.client.Records.get;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.Records;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.RecordMetadata;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests the sender's internal state against fake brokers. */
class SenderTest {

  /** Runs a hook as soon as a route becomes visible. */
  private static final class Routes extends ConcurrentHashMap<String, TopicRoute> {
    private static final long serialVersionUID = 1;
    private transient Runnable onNew = () -> {};

    private void added() {
      Runnable task = onNew;
      onNew = () -> {};
      task.run();
    }

    @Override
    public TopicRoute putIfAbsent(String topic, TopicRoute route) {
      TopicRoute before = super.putIfAbsent(topic, route);
      added();
      return before;
    }

    @Override
    public TopicRoute computeIfAbsent(
        String topic, Function<? super String, ? extends TopicRoute> make) {
      TopicRoute route = super.computeIfAbsent(topic, make);
      added();
      return route;
    }
  }

  private final FakeCluster cluster = new FakeCluster(1);
  private final Routes routes = new Routes();
  private ClientContext context;
  private Sender sender;

  @BeforeEach
  void start() {
    context = new ClientContext(Records.settings(ClientConfig.of(cluster.bootstrap())), () -> {});
    ProducerConfig producer = ProducerConfig.builder().build();
    MemoryBudget budget = new MemoryBudget(producer.bufferBytes(), context.callbacks());
    sender = new Sender(context, producer, budget, routes, "test-sender");
    sender.start();
  }

  @AfterEach
  void stop() throws Exception {
    sender.stop();
    assertThat(sender.join(180_000)).isTrue();
    context.close();
    cluster.close();
  }

  private CompletableFuture<RecordMetadata> send(String topic) {
    CompletableFuture<RecordMetadata> future = new CompletableFuture<>();
    sender.appender.append(to(topic, 0, "v"), future);
    return future;
  }

  /** A second thread finds the new topic's route, sends there and flushes. */
  @Test
  void flushWaitsForRouteCreatedByAnotherThread() {
    cluster.createTopic("t", 1);
    CompletableFuture<Void> second = new CompletableFuture<>();
    routes.onNew =
        () ->
            second
                .completeAsync(
                    () -> {
                      send("t");
                      awaitFlush();
                      assertThat(cluster.values("t", 0)).isNotEmpty();
                      return null;
                    })
                .join();
    get(send("t"));
    assertThat(second).isCompleted();
  }

  private void awaitFlush() {
    try {
      sender.flush().await();
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  /** A service that creates a topic per job must not leak routes. */
  @Test
  void dropsRoutesOfDeletedTopics() {
    for (int i = 0; i < 3; i++) {
      cluster.createTopic("job-" + i, 1);
      get(send("job-" + i));
    }
    assertThat(routes).hasSize(3);
    cluster.deleteTopic("job-0");
    cluster.deleteTopic("job-2");
    context.metadata().refresh().join();
    await().untilAsserted(() -> assertThat(routes).containsOnlyKeys("job-1"));
  }
}
