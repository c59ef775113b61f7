package io.millrace.client;

import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.read;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.Reader;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.RecordMetadata;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

/** A closed client leaves no thread. These tests look at all threads of the JVM. */
@Isolated
class ClientThreadsTest {

  private final FakeCluster cluster = new FakeCluster(3);

  @AfterEach
  void stop() {
    cluster.close();
  }

  @BeforeEach
  void createTopic() {
    cluster.createTopic("t", 6);
  }

  private MillraceClient connect() {
    return MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  }

  @Test
  void noThreadIsLeftAfterClose() {
    Set<Long> before = ourThreads().keySet();
    for (int i = 0; i < 3; i++) {
      MillraceClient client =
          MillraceClient.connect(ClientConfig.of("localhost:" + cluster.broker(1).port()));
      Producer<byte[], byte[]> producer = client.producer();
      Reader<byte[], byte[]> reader = client.reader();
      get(producer.send(to("t", 0, "a")));
      reader.assignAll("t");
      read(reader, 1);
      assertThat(ourThreads().size()).isGreaterThan(before.size());
      client.close();
      cluster.broker(1).dropConnections();
      cluster.deleteTopic("t");
      cluster.createTopic("t", 6);
    }
    await()
        .untilAsserted(
            () -> {
              Map<Long, String> left = ourThreads();
              left.keySet().removeAll(before);
              assertThat(left).isEmpty();
            });
  }

  @Test
  void noThreadIsLeftWhenClosedInACallbackOrWithoutBrokers() {
    MillraceClient client = connect();
    get(client.producer().send(to("t", 0, "a")).whenComplete((r, e) -> client.close()));
    cluster.brokersDown();
    MillraceClient lonely = connect();
    CompletableFuture<RecordMetadata> never = lonely.producer().send(to("t", 0, "b"));
    lonely.close(Duration.ofMillis(50));
    assertThat(failure(never)).isInstanceOf(ClientClosedException.class);
    await().untilAsserted(() -> assertThat(ourThreads()).isEmpty());
  }

  /** Returns the names of all client threads by id. */
  private static Map<Long, String> ourThreads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(t -> t.getName().startsWith("millrace-"))
        .collect(Collectors.toMap(Thread::getId, Thread::getName));
  }
}
