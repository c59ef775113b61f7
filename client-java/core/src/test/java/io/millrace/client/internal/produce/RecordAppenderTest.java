package io.millrace.client.internal.produce;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.Records;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

class RecordAppenderTest {

  private Sender sender;

  /** Stops the sender after it has resolved a new route, but before that route is in the map. */
  @SuppressWarnings("serial")
  private final class ClosingRoutes extends ConcurrentHashMap<String, TopicRoute> {
    @Override
    public TopicRoute computeIfAbsent(
        String topic, Function<? super String, ? extends TopicRoute> create) {
      TopicRoute route = create.apply(topic);
      await().until(() -> route.resolved() != null);
      sender.stop();
      assertThatCode(() -> sender.join(60_000)).doesNotThrowAnyException();
      put(topic, route);
      return route;
    }
  }

  @Test
  void firstSendToATopicFailsIfTheProducerClosesMeanwhile() {
    try (var cluster = new FakeCluster(1);
        var client = MillraceClient.connect(ClientConfig.of(cluster.bootstrap()))) {
      cluster.createTopic("t", 1);
      var budget = new MemoryBudget(1 << 20, Records.context(client).callbacks());
      sender =
          new Sender(
              Records.context(client),
              ProducerConfig.builder().build(),
              budget,
              new ClosingRoutes(),
              "sender");
      sender.start();

      assertThatThrownBy(
              () ->
                  sender.appender.append(
                      ProducerRecord.of("t", new byte[1]), new CompletableFuture<>()))
          .isInstanceOf(ClientClosedException.class);
    }
  }
}
